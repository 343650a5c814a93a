//! Complete requests, compared with the files in `tests/golden`.

use tidegate_event::{Event, Guide, IssueEvent, IssueState, Notification, Resource, Severity};
use tidegate_http::{Dialect, ProbeStep};
use tidegate_testkit::sample;

use crate::common::{TOKEN, bot, error, later as edited, now, request, webhook};
use tidegate_harness::golden::{self, Golden};

const GOLDEN: Golden =
    Golden { sensitive: Some("authorization"), masks: &[(TOKEN, "xoxb-REDACTED"), ("s3cretHook", "REDACTED")] };

fn disk() -> IssueEvent {
    golden::disk("412.3 GiB of 500.0 GiB used (82.5 %, limit 80 %); a < b && c > d, <!channel>.")
}

#[test]
fn footer_names_the_command_for_the_guide() {
    let issue = disk().with_guide(Guide::command("tidegate guide"));
    let request = request(&bot(), &sample::delivery(issue), &[]);
    let body = String::from_utf8_lossy(request.body());
    assert!(body.contains("\"Guide: `tidegate guide disk-usage` · disk-usage · warning"), "{body}");
}

#[test]
fn requests_match_the_golden_files() {
    let notification =
        Notification::new("n-1", "instances-provision-failed", "No instance available.\nSeen twice.", sample::at())
            .with_severity(Severity::Error)
            .with_resource(Resource::new().with_cluster("orders"))
            .with_revision(2);
    let worse = IssueEvent { severity: Severity::Critical, stale: true, ..golden::later(disk(), 12, 2) };
    let closed = IssueEvent { state: IssueState::Closed, ..golden::later(disk(), 125, 3) };
    let maybe_applied = sample::delivery(closed.clone()).with_maybe_applied();
    let post = |event: Event| request(&bot(), &sample::delivery(event), &[]);

    GOLDEN.check("post_open", &post(disk().into()));
    GOLDEN.check("update_worse", &request(&bot(), &edited(worse), &[]));
    GOLDEN.check("update_closed", &request(&bot(), &edited(closed), &[]));
    GOLDEN.check("post_plain", &request(&bot(), &sample::delivery(disk()), &[error("invalid_blocks")]));
    GOLDEN.check("history", &request(&bot(), &maybe_applied, &[]));
    GOLDEN.check("post_marked", &request(&bot(), &maybe_applied, &[error("missing_scope")]));
    GOLDEN.check("post_notification", &post(notification.into()));
    GOLDEN.check("webhook_open", &request(&webhook(), &sample::delivery(disk()), &[]));
    let ProbeStep::Send { request, .. } = bot().probe(&[], now()).expect("a probe") else { panic!("done") };
    GOLDEN.check("auth_test", &request);
}
