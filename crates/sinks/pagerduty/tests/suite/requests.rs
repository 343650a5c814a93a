//! Complete requests, compared with the files in `tests/golden`.

use serde_json::json;
use tidegate_event::{IssueEvent, IssueState, Severity};
use tidegate_http::{Dialect, ProbeStep};
use tidegate_testkit::sample;

use crate::common::{KEY, dialect, now, request, response};
use tidegate_harness::golden::{self, Golden};

const GOLDEN: Golden = Golden { sensitive: None, masks: &[(KEY, "REDACTED")] };

#[test]
fn requests_match_the_golden_files() {
    let disk = golden::disk("412.3 GiB of 500.0 GiB used (82.5 %, limit 80 %).");
    let worse = IssueEvent { severity: Severity::Critical, stale: true, ..golden::later(disk.clone(), 12, 2) };
    let closed = IssueEvent { state: IssueState::Closed, ..golden::later(disk.clone(), 125, 3) };
    let disk = sample::delivery(disk);
    GOLDEN.check("trigger_open", &request(&disk, &[]));
    GOLDEN.check("trigger_worse", &request(&sample::delivery(worse), &[]));
    GOLDEN.check("resolve", &request(&sample::delivery(closed), &[]));
    GOLDEN.check("trigger_least", &request(&disk, &[response(413, &json!(""))]));
    let ProbeStep::Send { request, .. } = dialect().probe(&[], now()).expect("a probe") else { panic!("done") };
    GOLDEN.check("probe", &request);
}
