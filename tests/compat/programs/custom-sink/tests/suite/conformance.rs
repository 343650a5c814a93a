//! The rules that every sink must keep.

use tidegate::event::IssueEvent;
use tidegate_testkit::acceptance::SinkTests;
use tidegate_testkit::sample;

use crate::programs::custom_sink_tests::board::{BoardSink, MockBoard, REJECTED, TOKEN};

#[tokio::test]
async fn keeps_the_rules_of_every_sink() {
    let tests = SinkTests::http(MockBoard::default, BoardSink::new)
        .with_secrets([TOKEN])
        .with_rejected(IssueEvent { cause: REJECTED.to_owned(), ..sample::issue() })
        .with_slow([MockBoard::default()])
        .with_deletion(MockBoard::delete)
        .with_rotation(|board| board.set_token_revoked(true), |board| board.set_token_revoked(false));
    let skipped = tests.run().await;
    assert_eq!(skipped, ["a_receipt_is_short", "a_notification_is_revised"]);
}
