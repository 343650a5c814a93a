//! The variables that templates get from the configuration.

use futures::FutureExt as _;
use tidegate_config::{Config, Registry};
use tidegate_event::Event;
use tidegate_sink::Profile;
use tidegate_testkit::model::BatchService;
use tidegate_testkit::sample;

#[test]
fn templates_get_the_external_url() {
    let text = r#"
        status = { listen = ":2115", external_url = "https://alerts.example/" }
        integration = [{ name = "ops", sink = "summaries", text.summary = "{{ external_url }}/page" }]
    "#;
    let service = BatchService::new("summaries").with_profile(Profile::new("summaries"));
    let registered = service.clone();
    let registry = Registry::standard().with_sink("summaries", move |_| Ok(registered.clone()));
    let plan = Config::parse("a.toml", text).unwrap().build(&registry).unwrap();
    let sink = plan.integrations()[0].integration().sink();
    sink.deliver(&[sample::delivery(sample::issue())]).now_or_never().unwrap().unwrap();
    let items = service.items();
    let Event::Issue(issue) = &*items[0].event else { panic!("not an issue: {items:?}") };
    assert_eq!(issue.summary, "https://alerts.example/page");
}

#[test]
fn an_invalid_external_url_is_reported_once() {
    let text = r#"
        status = { listen = ":2115", external_url = { env = "TIDEGATE_UNSET" } }
        integration = [{ name = "ops", sink = "console", text.summary = "{{ external_url }}" }]
    "#;
    let errors = Config::parse("a.toml", text).unwrap().build(&Registry::standard()).unwrap_err();
    assert_eq!(errors.iter().count(), 1, "{errors}");
}

#[cfg(feature = "sink-webhook")]
#[test]
fn webhooks_get_the_external_url() {
    for (keys, expected) in [
        ("body.links = ['{{ external_url }}/mutes']", "https://alerts.example/mutes"),
        ("body.link = '{{ external_url }}/mutes', external_url = 'https://own.example'", "https://own.example/mutes"),
        ("format = 'alertmanager'", "https://alerts.example"),
    ] {
        let text = format!(
            "status = {{ listen = ':2115', external_url = 'https://alerts.example/' }}
             integration = [{{ name = 'ops', sink = 'webhook', url = 'https://hook.example/in', {keys} }}]"
        );
        let plan = Config::parse("a.toml", text).unwrap().build(&Registry::standard()).unwrap();
        let preview = plan.integrations()[0].integration().sink().preview(&sample::delivery(sample::issue())).unwrap();
        assert!(preview.contains(expected), "{preview}");
    }
}

#[cfg(feature = "rules")]
#[test]
fn a_variable_that_rules_lack_causes_a_warning() {
    let text = r#"
        integration = [{ name = "ops", sink = "console" }]
        [[rule]]
        name = "queue"
        metric = "queue_length"
        open = { above = 1 }
        summary = "{{ external_url }} {{ labels.url }}"
        remedy = "{% if labels.team %}{{ url }}{% endif %}"
    "#;
    let plan = Config::parse("a.toml", text).unwrap().build(&Registry::standard()).unwrap();
    let warns = |text: &str| plan.warnings().iter().any(|warning| warning.to_string().contains(text));
    assert!(warns("`url` is not available in `remedy`"));
    assert!(!warns("is not available in `summary`"));
}
