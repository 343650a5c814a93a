//! Restarts and elections are not an issue.

use std::time::Duration;

use futures::{FutureExt, StreamExt};
use tidegate_base::Random;
use tidegate_detect::{ClusterConsensus, Condition, ConsensusCheck, Detector};
use tidegate_event::Signal;
use tidegate_mock_kurrentdb::Cluster;
use tidegate_source::Source;
use tidegate_source_kurrentdb::KurrentDb;

const STEP: Duration = Duration::from_millis(100);

#[tokio::test(start_paused = true)]
async fn a_restart_or_election_each_minute_opens_no_issue() {
    let cluster = Cluster::builder().insecure().build();
    let nodes = cluster.serve().await.expect("free ports");
    let source = KurrentDb::builder("orders")
        .with_nodes(nodes.urls())
        .with_confirm(Duration::from_secs(15))
        .with_clock(cluster.clock())
        .without_metrics();
    let mut intakes = source.build().expect("valid settings").open(None).await.expect("an open source");
    let mut detector = ClusterConsensus::builder().build().expect("valid settings");
    let (mut random, mut findings, mut bad_rounds) = (Random::seeded(1), Vec::new(), 0);
    for minute in 0..120 {
        // The change is over before the next one, and so is the confirming round 15 s later.
        let change_at = random.below(350);
        for step in 0..600 {
            match minute % 2 {
                _ if step != change_at => {}
                0 => cluster.restart(minute / 2 % 3 + 1),
                _ => cluster.elect(),
            }
            cluster.advance(STEP);
            tokio::time::sleep(STEP).await;
            while let Some(Some(intake)) = intakes.next().now_or_never() {
                for signal in intake.expect("no error").signals {
                    bad_rounds +=
                        u32::from(matches!(&signal, Signal::Views(views) if ConsensusCheck::of(views).is_bad()));
                    detector.observe(&signal, &mut findings);
                }
            }
        }
    }
    assert!(bad_rounds > 5, "most changes were not detected: {bad_rounds}");
    assert!(!findings.iter().any(|finding| matches!(finding.condition, Condition::Met(_))), "{findings:#?}");
}
