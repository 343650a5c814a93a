//! The keys that a sink declares for an integration and its routes.

use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Waker};

use async_trait::async_trait;
use chrono::DateTime;
use serde::Deserialize;
use tidegate_config::{Config, Registry};
use tidegate_event::internal::Addressee;
use tidegate_event::{
    EpisodeId, Event, Facts, GroupContent, IssueEvent, IssueKey, IssueState, Labels, Notification, Origin, Resource,
    Severity,
};
use tidegate_sink::{Delivery, DeliveryId, FieldValues, Outcome, Probe, Profile, Registration, Sink, SinkError};

use crate::schema::form;

#[derive(Clone)]
struct Recorder {
    profile: Profile,
    received: Arc<Mutex<Vec<FieldValues>>>,
}

#[async_trait]
impl Sink for Recorder {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, _: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        panic!("the fields were dropped")
    }

    async fn deliver_with_fields(&self, _: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        self.received.lock().unwrap().extend_from_slice(fields);
        Ok(vec![Outcome::Accepted(None)])
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }
}

/// Returns the values that a sink with the fields of Slack, PagerDuty and Opsgenie receives.
fn fields(keys: &str, event: impl Into<Event>) -> FieldValues {
    #[derive(Deserialize)]
    struct Keys {
        #[serde(rename = "channel")]
        _channel: Option<String>,
    }
    let recorder = Recorder { profile: Profile::new("recorder"), received: Arc::default() };
    let received = Arc::clone(&recorder.received);
    let declared = [
        tidegate_sink_slack::registration().metadata.fields,
        tidegate_sink_pagerduty::registration().metadata.fields,
        tidegate_sink_opsgenie::registration().metadata.fields,
    ];
    let registration = Registration::new("recorder", move |_: Keys| Ok(recorder.clone()));
    let registry =
        Registry::new().with_registration(declared.concat().into_iter().fold(registration, Registration::with_field));
    let file = format!("[[integration]]\nname = 'ops'\nsink = 'recorder'\nrate = '1/s'\n{keys}");
    let plan = Config::parse("tidegate.toml", file).unwrap().build(&registry).unwrap();
    let batch = [Delivery::new(DeliveryId::new("ops", "1"), Arc::new(event.into()))];
    let call = pin!(plan.integrations()[0].integration().sink().deliver(&batch));
    assert!(call.poll(&mut Context::from_waker(Waker::noop())).is_ready());
    received.lock().unwrap().remove(0)
}

fn alert(severity: Severity, labels: &[(&'static str, &'static str)]) -> IssueEvent {
    IssueEvent {
        key: IssueKey::new("Slow", Resource::new()).with_labels(labels.iter().copied().collect()),
        episode: EpisodeId::new(DateTime::UNIX_EPOCH, [0; 10]),
        sequence: 1,
        state: IssueState::Open,
        severity,
        summary: "Queries are slow".to_owned(),
        cause: String::new(),
        remedy: "".into(),
        evidence: Vec::new(),
        stale: false,
        opened_at: DateTime::UNIX_EPOCH,
        at: DateTime::UNIX_EPOCH,
        facts: Facts::default(),
    }
}

const ROUTES: &str = r#"
priority = "P4"
channel = "{{ cluster or 'ops' }}"
responders = [{ type = "team", name = "ops" }]
tags = ["{{ severity }}", "{{ labels.site }}"]
details = { env = "{{ summary }}" }
text.summary = "changed"

[[integration.route]]
match = 'team="db"'
priority = "{{ labels.priority }}"
responders = [{ type = "user", username = "{{ labels.owner }}" }]

[[integration.route]]
"#;

#[test]
fn a_route_overrides_the_integration_also_for_its_groups() {
    let member = alert(Severity::Error, &[("team", "db"), ("priority", "P1"), ("owner", "ada")]);
    let content =
        GroupContent::new(Labels::from_iter([("priority", "P1"), ("owner", "ada")]), 1, vec![(&member).into()]);
    let key = IssueKey::new(Origin::GROUP_KIND, Resource::new()).with_labels(Labels::from_iter([("__group__", "7")]));
    let group = IssueEvent { key: key.with_group(content), ..member.clone() };
    for issue in [member, group] {
        let fields = fields(ROUTES, issue);
        assert_eq!(fields.text("priority"), Some("P1"));
        assert_eq!(fields.tables("responders")[0]["username"], "ada");
        assert_eq!(fields.list("tags"), ["error"]);
        assert_eq!(fields.map("details")["env"], "Queries are slow");
    }
    assert_eq!(fields(ROUTES, alert(Severity::Error, &[("priority", "P1")])).text("priority"), Some("P4"));
    assert_eq!(
        fields(ROUTES, Notification::new("1", "backup", "done", DateTime::UNIX_EPOCH)).text("channel"),
        Some("ops")
    );
}

#[test]
fn an_invalid_or_failed_result_leaves_the_default() {
    let issue = alert(Severity::Error, &[("team", "db"), ("priority", "high")]);
    let routed = fields(ROUTES, issue.clone());
    assert_eq!(routed.text("priority"), Some("P4"));
    assert_eq!(routed.tables("responders")[0]["name"], "ops");
    assert_eq!(fields("class = '{{ readings[0].name }}'", issue).text("class"), None);
}

#[test]
fn a_mention_applies_from_its_severity_to_open_issues() {
    let keys = "mention = { warning = '<!here>', critical = '<!channel> <@U1>' }";
    let mentions = |issue: IssueEvent| fields(keys, issue).list("mention").join(" ");
    let found = [Severity::Info, Severity::Error, Severity::Critical].map(|severity| mentions(alert(severity, &[])));
    assert_eq!(found, ["", "<!here>", "<!channel> <@U1>"]);
    assert_eq!(mentions(IssueEvent { state: IssueState::Closed, ..alert(Severity::Critical, &[]) }), "");
}

#[test]
fn a_label_can_select_a_mention_but_not_add_one() {
    let keys = r#"
mention = "{{ {'db': '<!subteam^S1>'}.get(labels.team, '') }} {{ labels.note }}"
text.cause = "{% if severity == 'critical' %}<!channel>{% endif %} {{ labels.note }} <@{{ labels.user }}>"
"#;
    let labels = [("team", "db"), ("note", "<!channel> <!here>"), ("user", "U1")];
    assert_eq!(fields(keys, alert(Severity::Error, &labels)).list("mention"), ["<!subteam^S1>"]);
    assert_eq!(fields(keys, alert(Severity::Critical, &labels[1..])).list("mention"), ["<!channel>"]);
}

#[test]
fn invalid_values_are_errors() {
    let slack = "sink = 'slack'\ntoken = 'xoxb-1'";
    let opsgenie = "sink = 'opsgenie'\napi_key = '00000000-0000-0000-0000-000000000000'";
    let build = |sink: &str, keys: &str| {
        let file = format!("[[integration]]\nname = 'ops'\n{sink}\n{keys}");
        Config::parse("tidegate.toml", file).unwrap().build(&Registry::standard())
    };
    assert!(build(slack, "channel = 'ops'").is_ok());
    for (sink, keys, expected) in [
        (slack, "channel = '#{{labels.team}}'", "`channel_id` is missing; unless"),
        (slack, "channel = 'ops'\nmention = '@here'", "`mention` is \"@here\", which mentions nobody"),
        (slack, "channel = 'ops'\nmention = { critcal = '<!here>' }", "did you mean `critical`"),
        (slack, "channel = 'ops'\n[[integration.route]]\npriority = 'P1'", "unknown key `priority`"),
        (opsgenie, "[[integration.route]]\npriority = 'P0'", "`priority` is \"P0\"; it must be one of P1"),
        (opsgenie, "tags = ['{{ lables.a }}']", "the template `tags` is invalid"),
        (opsgenie, "responders = [{ name = 'dba' }]", "entry 1 of `responders`"),
    ] {
        let errors = build(sink, keys).expect_err(keys).to_string();
        assert!(errors.contains(expected), "{errors}");
    }
}

#[test]
fn the_schema_has_the_fields_in_routes() {
    let schema = Registry::standard().schema();
    let sinks = schema["properties"]["integration"]["items"]["anyOf"].as_array().unwrap();
    let opsgenie = &sinks.iter().find(|sink| sink["properties"]["responders"].is_object()).unwrap()["properties"];
    assert_eq!(form(&opsgenie["route"]["items"]["properties"]["responders"]), form(&opsgenie["responders"]));
}

#[test]
fn a_preview_has_the_fields_with_the_external_url() {
    let file = r#"
status = { listen = "127.0.0.1:9464", external_url = "https://tidegate.example.com" }

[[integration]]
name = "ops"
sink = "pagerduty"
routing_key = "00000000000000000000000000000000"
rate = "1/s"
text.summary = "changed"
details = { page = "{{ external_url }}/issues" }
"#;
    let plan = Config::parse("tidegate.toml", file).unwrap().build(&Registry::standard()).unwrap();
    let delivery = Delivery::new(DeliveryId::new("ops", "1"), Arc::new(alert(Severity::Error, &[]).into()));
    let preview = plan.integrations()[0].integration().sink().preview(&delivery).unwrap();
    assert!(preview.contains(r#""page": "https://tidegate.example.com/issues""#), "{preview}");
    assert!(preview.contains(r#""summary": "changed""#), "{preview}");
}

#[test]
fn an_integration_with_several_audiences_has_a_storm_limit_too() {
    let policy = |keys: &str| {
        let text = format!(
            "[[integration]]\nname = 'ops'\nsink = 'slack'\nwebhook_url = 'https://hooks.slack.com/services/x'\n{keys}"
        );
        let plan = Config::parse("tidegate.toml", text).unwrap().build(&Registry::standard()).unwrap();
        format!("{:?}", plan.integrations()[0].integration().policy())
    };
    for (keys, limit) in [
        ("channel = '#ops'\nmention = { critical = '<!here>' }", "Some(10)"),
        ("channel = '#{{ labels.team }}'", "Some(10)"),
        ("[[integration.route]]\nmatch = 'team=db'\nmention = '<!here>'", "Some(10)"),
        ("channel = '#{{ labels.team }}'\nnew_issues_per_minute = 5", "Some(5)"),
    ] {
        assert!(policy(keys).contains(&format!("new_issues_per_minute: {limit}")), "{keys}: {}", policy(keys));
    }
}

#[test]
fn route_with_min_severity_has_its_values_for_any_word_of_that_severity() {
    let keys = "priority = 'P4'\nroute = [{ min_severity = 'critical', priority = 'P1' }, {}]";
    for (severity, priority) in [(Severity::Critical, "P1"), (Severity::Error, "P4")] {
        assert_eq!(fields(keys, alert(severity, &[("severity", "page")])).text("priority"), Some(priority));
    }
}

#[test]
fn channel_of_a_group_is_that_of_its_addressee_with_the_labels_of_the_group() {
    let member = alert(Severity::Error, &[("team", "DB"), ("site", "eu")]);
    let content = GroupContent::new(Labels::from_iter([("site", "eu")]), 2, Vec::new());
    let key = IssueKey::new(Origin::GROUP_KIND, Resource::new()).with_labels(Labels::from_iter([("site", "eu")]));
    let facts = Facts::of_group(Some(Arc::new(Addressee::new(&member))), member.facts.circumstances().clone());
    let keys = "channel = '{{ kind }}-{{ labels.team | lower }}-{{ group_labels.site }}'\nclass = '{{ kind }}{{ labels.team }}'";
    let fields = fields(keys, IssueEvent { key: key.with_group(content), facts, ..member });
    assert_eq!([fields.text("channel"), fields.text("class")], [Some("Slow-db-eu"), Some(Origin::GROUP_KIND)]);
}
