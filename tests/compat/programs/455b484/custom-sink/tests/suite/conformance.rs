//! The rules that every sink must keep.

use tidegate::event::IssueEvent;
use tidegate_testkit::conformance::Suite;
use tidegate_testkit::sample;
use tidegate_testkit::server::Fault;

use super::board::{BoardSink, REJECTED, TOKEN};

#[tokio::test]
async fn keeps_the_rules_of_every_sink() {
    let sink = BoardSink::start(Fault::None).await;
    let suite = Suite::new(async || sink.reset())
        .with_view(|sink: &BoardSink, issue| sink.board.shown(issue))
        .with_rejected(IssueEvent { cause: REJECTED.to_owned(), ..sample::issue() })
        .with_secrets([TOKEN])
        .with_slow([sink.reset()])
        .with_deletion(|sink: &BoardSink, issue| sink.board.delete(issue))
        .with_rotation(
            |sink: &BoardSink| sink.board.set_token_revoked(true),
            |sink| sink.board.set_token_revoked(false),
        )
        .with_server_faults(BoardSink::start)
        .await;
    let report = suite.run().await;
    println!("{report}");
    report.assert_passed();
    assert_eq!(report.skipped().len(), 2, "only the rules for receipts and notifications do not apply");
}
