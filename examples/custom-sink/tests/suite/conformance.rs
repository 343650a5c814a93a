//! The rules that every sink must keep.

use tidegate::event::IssueEvent;
use tidegate_testkit::acceptance::SinkTests;
use tidegate_testkit::sample;

use crate::mock::{MockPager, REJECTED, TOKEN, pager};

#[tokio::test]
async fn keeps_the_rules_of_every_sink() {
    let tests = SinkTests::http(MockPager::default, pager)
        .with_secrets([TOKEN])
        .with_response(MockPager::acknowledge)
        .with_deletion(MockPager::resolve)
        .with_rejected(IssueEvent { cause: REJECTED.to_owned(), ..sample::issue() })
        .with_rotation(|mock| mock.lock().is_token_revoked = true, |mock| mock.lock().is_token_revoked = false);
    let skipped = tests.run().await;
    assert_eq!(skipped, ["a_receipt_is_short", "a_notification_is_revised", "what_is_accepted_is_applied"]);
}
