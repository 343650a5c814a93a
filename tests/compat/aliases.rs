//! Programs that use what has moved or is hidden now. `api` accepts the false reports that are listed above a test.

use std::panic::{RefUnwindSafe, UnwindSafe};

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

// False report: tidegate-config struct_missing: struct tidegate_config::PathConfig
#[test]
fn paths_of_the_configuration_keep_their_name() {
    let path = tidegate_config::PathConfig::from(std::path::PathBuf::from("a"));
    assert_eq!(path.get(), std::path::Path::new("a"));
    assert_eq!(std::path::PathBuf::from(path), std::path::Path::new("a"));
}

// False report: tidegate-testkit enum_missing: enum tidegate_testkit::kurrentdb::Recorded
// False report: tidegate-testkit enum_missing: enum tidegate_testkit::kurrentdb::Reply
// False report: tidegate-testkit enum_missing: enum tidegate_testkit::kurrentdb::State
// False report: tidegate-testkit enum_missing: enum tidegate_testkit::kurrentdb::Version
// False report: tidegate-testkit function_missing: function tidegate_testkit::kurrentdb::basic
// False report: tidegate-testkit function_missing: function tidegate_testkit::kurrentdb::get
// False report: tidegate-testkit module_missing: mod tidegate_testkit::kurrentdb
// False report: tidegate-testkit struct_missing: struct tidegate_testkit::ManualClock
// False report: tidegate-testkit struct_missing: struct tidegate_testkit::kurrentdb::Cluster
// False report: tidegate-testkit struct_missing: struct tidegate_testkit::kurrentdb::ClusterBuilder
// False report: tidegate-testkit struct_missing: struct tidegate_testkit::kurrentdb::Nodes
#[test]
fn the_testkit_keeps_its_clock_and_its_cluster() {
    use tidegate_testkit::kurrentdb::{Cluster, ClusterBuilder, Nodes, Recorded, Reply, State, Version, basic, get};

    let builder: ClusterBuilder = Cluster::builder().with_clock(tidegate_testkit::ManualClock::new());
    assert_eq!(builder.build().state(1), Some(State::Leader));
    let _: Option<(Nodes, Recorded, Reply, Version)> = None;
    let _ = (basic("admin", "changeit"), get("/gossip"));
}

// False report: tidegate-delivery enum_missing: enum tidegate_delivery::Operator
// False report: tidegate-delivery struct_missing: struct tidegate_delivery::IssueFilter
// False report: tidegate-delivery struct_missing: struct tidegate_delivery::Matcher
// False report: tidegate-delivery struct_missing: struct tidegate_delivery::MatcherError
// False report: tidegate-delivery struct_missing: struct tidegate_delivery::Matchers
// False report: tidegate-delivery struct_missing: struct tidegate_delivery::Selector
#[test]
fn matchers_keep_their_names_in_the_crate_for_delivery() {
    let matchers: tidegate_delivery::Matchers = "team=db".parse().expect("valid");
    let first: &tidegate_delivery::Matcher = &matchers.as_slice()[0];
    assert_eq!(first.operator(), tidegate_delivery::Operator::Equal);
    assert!(!tidegate_delivery::Selector::new(matchers).is_empty());
    let filter: Result<tidegate_delivery::IssueFilter, tidegate_delivery::MatcherError> = "=db".parse();
    assert!(filter.is_err());
}

// False report: tidegate-delivery auto_trait_impl_removed: type Action is no longer RefUnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type Action is no longer Send
// False report: tidegate-delivery auto_trait_impl_removed: type Action is no longer Sync
// False report: tidegate-delivery auto_trait_impl_removed: type Action is no longer Unpin
// False report: tidegate-delivery auto_trait_impl_removed: type Action is no longer UnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type BatchLane is no longer RefUnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type BatchLane is no longer Send
// False report: tidegate-delivery auto_trait_impl_removed: type BatchLane is no longer Sync
// False report: tidegate-delivery auto_trait_impl_removed: type BatchLane is no longer Unpin
// False report: tidegate-delivery auto_trait_impl_removed: type BatchLane is no longer UnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type Gate is no longer Send
// False report: tidegate-delivery auto_trait_impl_removed: type Gate is no longer Sync
// False report: tidegate-delivery auto_trait_impl_removed: type Gate is no longer Unpin
// False report: tidegate-delivery auto_trait_impl_removed: type Hold is no longer RefUnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type Hold is no longer Send
// False report: tidegate-delivery auto_trait_impl_removed: type Hold is no longer Sync
// False report: tidegate-delivery auto_trait_impl_removed: type Hold is no longer Unpin
// False report: tidegate-delivery auto_trait_impl_removed: type Hold is no longer UnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type Holds is no longer RefUnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type Holds is no longer Send
// False report: tidegate-delivery auto_trait_impl_removed: type Holds is no longer Sync
// False report: tidegate-delivery auto_trait_impl_removed: type Holds is no longer Unpin
// False report: tidegate-delivery auto_trait_impl_removed: type Holds is no longer UnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type IssueLane is no longer RefUnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type IssueLane is no longer Send
// False report: tidegate-delivery auto_trait_impl_removed: type IssueLane is no longer Sync
// False report: tidegate-delivery auto_trait_impl_removed: type IssueLane is no longer Unpin
// False report: tidegate-delivery auto_trait_impl_removed: type IssueLane is no longer UnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type Openings is no longer RefUnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type Openings is no longer Send
// False report: tidegate-delivery auto_trait_impl_removed: type Openings is no longer Sync
// False report: tidegate-delivery auto_trait_impl_removed: type Openings is no longer Unpin
// False report: tidegate-delivery auto_trait_impl_removed: type Openings is no longer UnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type Selection is no longer RefUnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type Selection is no longer Send
// False report: tidegate-delivery auto_trait_impl_removed: type Selection is no longer Sync
// False report: tidegate-delivery auto_trait_impl_removed: type Selection is no longer Unpin
// False report: tidegate-delivery auto_trait_impl_removed: type Selection is no longer UnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type Ticket is no longer RefUnwindSafe
// False report: tidegate-delivery auto_trait_impl_removed: type Ticket is no longer Send
// False report: tidegate-delivery auto_trait_impl_removed: type Ticket is no longer Sync
// False report: tidegate-delivery auto_trait_impl_removed: type Ticket is no longer Unpin
// False report: tidegate-delivery auto_trait_impl_removed: type Ticket is no longer UnwindSafe
// False report: tidegate-detect auto_trait_impl_removed: type Ratios is no longer RefUnwindSafe
// False report: tidegate-detect auto_trait_impl_removed: type Ratios is no longer Send
// False report: tidegate-detect auto_trait_impl_removed: type Ratios is no longer Sync
// False report: tidegate-detect auto_trait_impl_removed: type Ratios is no longer Unpin
// False report: tidegate-detect auto_trait_impl_removed: type Ratios is no longer UnwindSafe
#[test]
fn hidden_types_keep_their_auto_traits() {
    use tidegate_delivery::{Action, BatchLane, Gate, Hold, Holds, IssueLane, Openings, Selection, Ticket};

    fn require_thread_safety<T: Send + Sync + Unpin>() {}
    fn require_all<T: Send + Sync + Unpin + UnwindSafe + RefUnwindSafe>() {}

    require_thread_safety::<Gate>();
    require_all::<(Action, BatchLane, Hold, Holds, IssueLane, Openings, Selection, Ticket, tidegate::detect::Ratios)>();
}

// False report: tidegate-sink-slack default_feature_added: buttons
#[test]
fn the_slack_buttons_need_no_feature() {
    use tidegate_base::Secret;
    use tidegate_sink::Sink as _;

    let slack =
        tidegate_sink_slack::SlackSink::builder().with_channel("C0000000001").with_token(Secret::literal("xoxb-1"));
    assert!(slack.with_app_token(Secret::literal("xapp-1")).build().expect("valid").listener().is_some());
    // The tests have the default features. So only the manifest and the source show that this one changes nothing.
    let slack = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../crates/sinks/slack");
    assert!(std::fs::read_to_string(slack.join("Cargo.toml")).expect("readable").contains("buttons = []"));
    let mut pending = vec![slack.join("src")];
    while let Some(path) = pending.pop() {
        match std::fs::read_dir(&path) {
            Ok(entries) => pending.extend(entries.map(|entry| entry.expect("readable").path())),
            Err(_) => {
                assert!(!std::fs::read_to_string(&path).expect("text").contains(r#"feature = "buttons""#), "{path:?}")
            }
        }
    }
}
