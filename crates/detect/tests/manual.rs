//! Each row of the catalogue has its section in `docs/issues.md`, to which alerts link, and its detector.

use std::path::Path;

use tidegate_detect::standard;
use tidegate_event::internal::{Kind, NOT_MEASURED};

#[test]
fn manual_has_a_section_for_each_kind_of_issue() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/issues.md");
    let page = std::fs::read_to_string(page).expect("the page");
    let mut sections: Vec<&str> = page.lines().filter_map(|line| line.strip_prefix("## ")).collect();
    sections.sort_unstable();

    assert_eq!(sections, Kind::ALL.iter().map(|kind| kind.name).collect::<Vec<_>>());
}

#[test]
fn each_kind_with_needs_has_a_valid_standard_detector() {
    let detectors = standard();
    let mut kinds: Vec<&str> = detectors.iter().map(|detector| detector.kind()).collect();
    kinds.sort_unstable();
    let is_standard = |kind: &&Kind| kind.name == NOT_MEASURED || !(kind.needs.is_empty() || kind.is_only_with_source);
    assert_eq!(kinds, Kind::ALL.iter().filter(is_standard).map(|kind| kind.name).collect::<Vec<_>>());
}
