use std::borrow::Cow;

use chrono::DateTime;
use minijinja::value::{Serde, Value, merge_maps};
use serde::Serialize;
use tidegate_event::internal::{Addressee, desaturate};
use tidegate_event::{
    EpisodeId, Facts, GroupContent, GroupedAlert, IssueEvent, IssueKey, IssueState, Labels, Origin, Reading, Resource,
    Severity,
};

use crate::labels::LabelMap;

/// Returns the variables of a template. With `stand_in`, every label and annotation has this value.
pub(crate) fn variables(issue: &IssueEvent, stand_in: Option<&'static str>) -> Value {
    let map = |labels: &Labels| Value::from_object(LabelMap::new(labels.clone(), stand_in));
    let content = issue.key.group().map_or_else(|| Cow::Owned(group_of_one(issue)), Cow::Borrowed);
    let alerts_in = |state: IssueState| {
        content.alerts.iter().filter(|one| one.state == state).map(|one| alert(one, map)).collect::<Value>()
    };
    let group = minijinja::context! {
        labels => map(&content.labels),
        firing_labels => map(&firing_labels(&content)),
        annotations => map(issue.key.annotations()),
        group_labels => map(&group_labels(issue)),
        alerts => content.alerts.iter().map(|one| alert(one, map)).collect::<Value>(),
        firing_alerts => alerts_in(IssueState::Open),
        resolved_alerts => alerts_in(IssueState::Closed),
        firing => content.firing,
        status => status(issue.state),
        value => number(issue.evidence.first().map(|reading| reading.value)),
        limit => number(issue.evidence.first().and_then(|reading| reading.limit)),
    };
    merge_maps([group, Value::from(Serde(Context::new(issue)))])
}

/// Returns the variables for the channel or the responders. A group has those of its addressee, and its own `group_labels`.
pub(crate) fn address_variables(issue: &IssueEvent) -> Value {
    let Some(member) = Addressee::of(issue) else { return variables(issue, None) };
    let group_labels = Value::from_object(LabelMap::new(group_labels(issue), None));
    // The last map takes precedence.
    merge_maps([variables(&member, None), minijinja::context! { group_labels }])
}

fn group_labels(issue: &IssueEvent) -> Labels {
    let is_group = issue.key.origin() == Origin::Group;
    let labels = issue.key.labels().iter().filter(|(name, _)| is_group && !name.starts_with("__"));
    labels.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Returns the labels that the open alerts share; those of the group if it has none, or lists only some.
fn firing_labels(content: &GroupContent) -> Labels {
    let firing = || content.alerts.iter().filter(|alert| alert.state == IssueState::Open);
    let is_mixed = firing().count() == content.firing && content.firing < content.alerts.len();
    let Some(first) = firing().next().filter(|_| is_mixed) else { return content.labels.clone() };
    let shared = first.labels.iter().filter(|&(name, value)| firing().all(|one| one.labels.value(name) == Some(value)));
    shared.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Returns a number that prints well: whole from 1,000, or else with four significant digits. Empty if there is none.
fn number(value: Option<f64>) -> Value {
    let Some(value) = value else { return Value::from("") };
    if desaturate(value).is_infinite() {
        return Value::from(desaturate(value));
    }
    let rounded = if value.abs() >= 1000.0 { value.round() } else { format!("{value:.3e}").parse().unwrap_or(value) };
    rounded.to_string().parse::<i64>().map_or_else(|_| Value::from(rounded), Value::from)
}

fn group_of_one(issue: &IssueEvent) -> GroupContent {
    GroupContent::new(issue.label_view(), usize::from(!issue.is_closed()), vec![issue.into()])
}

fn alert(alert: &GroupedAlert, map: impl Fn(&Labels) -> Value) -> Value {
    minijinja::context! {
        labels => map(&alert.labels),
        annotations => map(&alert.annotations),
        state => alert.state.as_str(),
        status => status(alert.state),
        severity => alert.severity.as_str(),
        summary => alert.summary.as_str(),
        starts_at => alert.starts_at.to_rfc3339(),
        ends_at => alert.ends_at.map(|end| end.to_rfc3339()).unwrap_or_default(),
    }
}

/// Returns Alertmanager's name for a state.
fn status(state: IssueState) -> &'static str {
    if state == IssueState::Closed { "resolved" } else { "firing" }
}

#[derive(Serialize)]
struct Context<'a> {
    summary: &'a str,
    cause: &'a str,
    remedy: &'a str,
    kind: &'a str,
    severity: &'static str,
    state: &'static str,
    cluster: &'a str,
    node: &'a str,
    part: &'a str,
    id: String,
    episode: String,
    url: &'a str,
    acknowledgement: String,
    guide: String,
    opened_at: String,
    began_at: String,
    last_seen_at: String,
    readings: Vec<ReadingContext<'a>>,
}

#[derive(Serialize)]
struct ReadingContext<'a> {
    name: &'a str,
    value: f64,
    limit: Option<f64>,
    unit: &'a str,
}

impl<'a> Context<'a> {
    fn new(issue: &'a IssueEvent) -> Self {
        let Resource { cluster, node, part } = issue.key.resource();
        let reading = |reading: &'a Reading| ReadingContext {
            name: &reading.name,
            value: reading.value,
            limit: reading.limit,
            unit: &reading.unit,
        };
        Self {
            summary: if issue.is_closed() { issue.title() } else { &issue.summary },
            cause: &issue.cause,
            remedy: &issue.remedy,
            kind: issue.key.kind(),
            severity: issue.severity.as_str(),
            state: issue.state.as_str(),
            cluster: cluster.as_deref().unwrap_or_default(),
            node: node.as_deref().unwrap_or_default(),
            part: part.as_deref().unwrap_or_default(),
            id: issue.key.id(),
            episode: issue.episode.to_string(),
            url: issue.url().unwrap_or_default(),
            acknowledgement: issue.acknowledgement().map(ToString::to_string).unwrap_or_default(),
            guide: issue.guide_url().or_else(|| issue.guide_command()).unwrap_or_default(),
            opened_at: issue.opened_at.to_rfc3339(),
            began_at: issue.began_at().to_rfc3339(),
            last_seen_at: issue.last_seen_at().unwrap_or(issue.at).to_rfc3339(),
            readings: issue.evidence.iter().map(reading).collect(),
        }
    }
}

/// Returns an issue with a value for each variable, to validate templates.
pub(crate) fn sample(severity: Severity, state: IssueState) -> IssueEvent {
    let resource = Resource::new().with_cluster("orders").with_node("node1").with_part("/data");
    IssueEvent {
        key: IssueKey::new("disk-usage", resource),
        episode: EpisodeId::new(DateTime::UNIX_EPOCH, [0; 10]),
        sequence: 1,
        state,
        severity,
        summary: "Disk /data on node node1 is 92 % full (limit 80 %)".to_owned(),
        cause: "46 of 50 GiB are used.".to_owned(),
        remedy: "Delete old files.".into(),
        evidence: vec![Reading::new("tidegate.disk_usage", 0.92, "1").with_limit(0.8)],
        stale: false,
        opened_at: DateTime::UNIX_EPOCH,
        at: DateTime::UNIX_EPOCH,
        facts: Facts::default(),
    }
}
