//! The settings of routes, and their defaults in the integration.

use std::time::Duration;

use tidegate_config::{Config, Registry};
use tidegate_router::RouteSettings;

const FILE: &str = r#"
[[integration]]
name = "ops"
sink = "console"
group_by = ["cluster"]
group_wait = "30s"
group_interval = "5m"
repeat_interval = "4h"
escalate_after = "15m"
send_resolved = false
own_issues = true

[[integration.route]]
group_by = ["..."]
group_wait = "0"
group_interval = "1s"
repeat_interval = "1m"
escalate_after = "0"
send_resolved = true
own_issues = false

[[integration.route]]
group_by = []

[[integration.route]]
"#;

#[test]
fn a_route_has_only_the_settings_that_it_names() {
    let plan = Config::parse("tidegate.toml", FILE).unwrap().build(&Registry::standard()).unwrap();
    let subscription = plan.integrations()[0].integration().subscription();
    let defaults = RouteSettings::new()
        .with_group_by(["cluster"])
        .with_group_wait(Duration::from_secs(30))
        .with_group_interval(Duration::from_mins(5))
        .with_repeat_interval(Duration::from_hours(4))
        .with_escalate_after(Duration::from_mins(15))
        .with_send_resolved(false)
        .with_own_issues(true);
    assert_eq!(*subscription.route_defaults(), defaults);
    let first = RouteSettings::new()
        .without_groups()
        .with_group_wait(Duration::ZERO)
        .with_group_interval(Duration::from_secs(1))
        .with_repeat_interval(Duration::from_mins(1))
        .with_escalate_after(Duration::ZERO)
        .with_send_resolved(true)
        .with_own_issues(false);
    let found: Vec<_> = subscription.routes().iter().map(|route| route.settings().clone()).collect();
    assert_eq!(found, [first, RouteSettings::new().with_group_by([""; 0]), RouteSettings::new()]);
}

#[test]
fn an_acknowledgement_timeout_of_zero_is_refused() {
    let build = |timeout: &str| {
        let file = format!("acknowledgement_timeout = {timeout:?}\n{FILE}");
        Config::parse("tidegate.toml", file).unwrap().build(&Registry::standard())
    };
    assert!(build("4h").is_ok());
    assert!(build("0").unwrap_err().to_string().contains("the timeout must be at least 1s"));
}
