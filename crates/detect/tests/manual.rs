//! Alerts link to a section of `docs/issues.md`, which must exist for every kind of issue.

use std::path::Path;

use tidegate_detect::kinds::TARGET_KINDS;
use tidegate_detect::{NodeFatal, ScavengeFailed, standard};
use tidegate_event::{Guide, IssueKey, Resource};

/// The kinds of issue that the router and the agent raise about tidegate itself.
const OWN_KINDS: [&str; 11] = [
    "alerts-refused",
    "api-integrations-failing",
    "detector-failing",
    "issue-digest",
    "listener-unavailable",
    "monitoring-down",
    "sink-unavailable",
    "source-unavailable",
    "standby-missing",
    "store-failing",
    "test-failed",
];

#[test]
fn manual_has_a_section_for_each_kind_of_issue() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/issues.md");
    let page = std::fs::read_to_string(page).expect("the page");
    let mut sections: Vec<&str> = page.lines().filter_map(|line| line.strip_prefix("## ")).collect();
    sections.sort_unstable();

    let detectors = standard();
    let mut kinds: Vec<&str> = detectors.iter().map(|detector| detector.kind()).collect();
    kinds.extend([NodeFatal::KIND, ScavengeFailed::KIND]);
    kinds.extend(TARGET_KINDS);
    kinds.extend(OWN_KINDS);
    for kind in &kinds {
        assert!(Guide::explains(&IssueKey::new(*kind, Resource::new())), "{kind}");
    }
    kinds.sort_unstable();
    assert_eq!(sections, kinds);
}
