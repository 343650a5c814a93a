//! The requests, compared with `tests/golden`. `TIDEGATE_GOLDEN=write cargo test` updates the files.

use bytes::Bytes;
use http::Request;
use tidegate_base::Secret;
use tidegate_event::{IssueEvent, IssueState, Severity};
use tidegate_http::{Dialect, ProbeStep};
use tidegate_sink_opsgenie::{Opsgenie, OpsgenieSink, Region};
use tidegate_testkit::sample;

use crate::common::{KEY, delivered_before, jsm, now, opsgenie, queued, request};
use tidegate_harness::golden::{self, Golden};

const GOLDEN: Golden = Golden { sensitive: Some("authorization"), masks: &[(KEY, "REDACTED")] };

fn disk() -> IssueEvent {
    golden::disk("412.3 GiB of 500.0 GiB used (82.5 %, limit 80 %); a < b && c > d.")
}

fn later(minutes: i64, sequence: u32) -> IssueEvent {
    golden::later(disk(), minutes, sequence)
}

fn closed() -> IssueEvent {
    IssueEvent { state: IssueState::Closed, ..later(125, 3) }
}

fn probe(dialect: &Opsgenie) -> Request<Bytes> {
    match dialect.probe(&[], now()) {
        Ok(ProbeStep::Send { request, .. }) => request,
        other => panic!("no request: {other:?}"),
    }
}

#[test]
fn requests_to_opsgenie() {
    let dialect = opsgenie();
    let worse = delivered_before(IssueEvent { severity: Severity::Critical, stale: true, ..later(12, 2) });
    GOLDEN.check("create", &request(&dialect, &sample::delivery(disk()), &[]).1);
    GOLDEN.check("status", &request(&dialect, &sample::delivery(disk()), &[queued()]).1);
    GOLDEN.check("message", &request(&dialect, &worse, &[]).1);
    GOLDEN.check("description", &request(&dialect, &worse, &[queued()]).1);
    GOLDEN.check("priority", &request(&dialect, &worse, &[queued(), queued()]).1);
    GOLDEN.check("close", &request(&dialect, &delivered_before(closed()), &[]).1);
    GOLDEN.check("lookup", &request(&dialect, &sample::delivery(disk()).with_maybe_applied(), &[]).1);
    GOLDEN.check("probe", &probe(&dialect));
}

#[test]
fn requests_to_jira_service_management() {
    let dialect = jsm();
    GOLDEN.check("jsm_create", &request(&dialect, &sample::delivery(disk()), &[]).1);
    GOLDEN.check("jsm_note", &request(&dialect, &delivered_before(later(12, 2)), &[]).1);
    GOLDEN.check("jsm_close", &request(&dialect, &delivered_before(closed()), &[]).1);
    GOLDEN.check("jsm_probe", &probe(&dialect));
}

#[test]
fn region_and_endpoint_set_the_address() {
    let builder = || OpsgenieSink::builder().with_api_key(Secret::literal(KEY));
    let address = |dialect: &Opsgenie| request(dialect, &sample::delivery(disk()), &[]).1.uri().to_string();
    let eu = builder().with_region(Region::Eu).build_dialect().expect("a dialect");
    assert_eq!(address(&eu), "https://api.eu.opsgenie.com/v2/alerts");
    let proxy = builder().with_endpoint("https://proxy.example/og/").build_dialect().expect("a dialect");
    assert_eq!(address(&proxy), "https://proxy.example/og/v2/alerts");
}
