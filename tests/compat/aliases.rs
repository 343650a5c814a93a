//! Types of earlier versions that are aliases to types in other crates now. `api` reads this list.

/// Builds only if each error type still has its name, its kinds and its methods.
macro_rules! errors {
    ($($error:ty, $kind:ty;)*) => {
        $({
            type Kind = $kind;
            let describe = |error: $error| (error.kind() == Kind::Missing, error.kind() == Kind::Invalid, error.key());
            let _ = describe;
        })*
    };
}

#[test]
fn errors_of_settings_keep_their_names() {
    errors! {
        tidegate_aws::AwsError, tidegate_aws::AwsErrorKind;
        tidegate_sink_cloudwatch_logs::CloudWatchLogsError, tidegate_sink_cloudwatch_logs::CloudWatchLogsErrorKind;
        tidegate_sink_cloudwatch_metrics::CloudWatchMetricsError, tidegate_sink_cloudwatch_metrics::CloudWatchMetricsErrorKind;
        tidegate_sink_opsgenie::OpsgenieError, tidegate_sink_opsgenie::OpsgenieErrorKind;
        tidegate_sink_pagerduty::PagerDutyError, tidegate_sink_pagerduty::PagerDutyErrorKind;
        tidegate_sink_slack::SlackError, tidegate_sink_slack::SlackErrorKind;
        tidegate_sink_webhook::WebhookError, tidegate_sink_webhook::WebhookErrorKind;
    }
}

#[test]
fn units_of_the_configuration_keep_their_names() {
    let duration: Option<tidegate_config::DurationConfig> = None;
    let size: Option<tidegate_config::SizeConfig> = None;
    assert_eq!((duration.map(|duration| duration.get()), size.map(|size| size.bytes())), (None, None));
}

#[test]
fn paths_of_the_configuration_keep_their_name() {
    let path = tidegate_config::PathConfig::from(std::path::PathBuf::from("a"));
    assert_eq!(path.get(), std::path::Path::new("a"));
    assert_eq!(std::path::PathBuf::from(path), std::path::Path::new("a"));
}

#[test]
fn the_testkit_keeps_its_clock_and_its_cluster() {
    use tidegate_testkit::kurrentdb::{Cluster, ClusterBuilder, Nodes, Recorded, Reply, State, Version, basic, get};

    let builder: ClusterBuilder = Cluster::builder().with_clock(tidegate_testkit::ManualClock::new());
    assert_eq!(builder.build().state(1), Some(State::Leader));
    let _: Option<(Nodes, Recorded, Reply, Version)> = None;
    let _ = (basic("admin", "changeit"), get("/gossip"));
}

#[test]
fn matchers_keep_their_names_in_the_crate_for_delivery() {
    let matchers: tidegate_delivery::Matchers = "team=db".parse().expect("valid");
    let first: &tidegate_delivery::Matcher = &matchers.as_slice()[0];
    assert_eq!(first.operator(), tidegate_delivery::Operator::Equal);
    assert!(!tidegate_delivery::Selector::new(matchers).is_empty());
    let filter: Result<tidegate_delivery::IssueFilter, tidegate_delivery::MatcherError> = "=db".parse();
    assert!(filter.is_err());
}
