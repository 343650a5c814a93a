//! `Attempts` sets `prior` and `maybe_applied` as the real router does.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use tidegate_detect::IssueDetails;
use tidegate_event::{EventKind, Severity};
use tidegate_router::{Integration, Router, Subscription};
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Receipt, Sink, SinkError, SinkErrorKind};
use tidegate_testkit::TokioClock;
use tidegate_testkit::acceptance::Attempts;
use tidegate_testkit::sample;
use tokio::time::sleep;

/// Returns the outcomes of its script, and then accepts everything.
struct Scripted {
    profile: Profile,
    script: [Outcome; 2],
    received: Mutex<Vec<(Option<Receipt>, bool)>>,
}

#[async_trait]
impl Sink for Scripted {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let mut received = self.received.lock().expect("a lock");
        let outcome = self.script.get(received.len()).cloned().unwrap_or(Outcome::Accepted(None));
        received.push((batch[0].prior.clone(), batch[0].maybe_applied));
        Ok(vec![outcome])
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }
}

fn outcomes(id: u32) -> [Outcome; 7] {
    let receipt = Receipt::new(&id).expect("a receipt");
    let error = |kind| SinkError::new(kind, "failed");
    [
        Outcome::Accepted(None),
        Outcome::Accepted(Some(receipt.clone())),
        Outcome::Untouched,
        Outcome::Failed(error(SinkErrorKind::Unreachable)),
        Outcome::Failed(error(SinkErrorKind::Unreachable).with_receipt(receipt.clone())),
        Outcome::Failed(error(SinkErrorKind::Unconfirmed)),
        Outcome::Failed(error(SinkErrorKind::Unconfirmed).with_receipt(receipt)),
    ]
}

/// Sends an opening, a rise and a close through a router.
async fn route(sink: Arc<Scripted>) {
    let integration = Integration::new("scripted", sink, Subscription::new([EventKind::Issue]));
    let builder = Router::builder().with_integration(integration).with_clock(TokioClock::new());
    let router = builder.build().expect("a router");
    let handle = router.handle();
    let running = tokio::spawn(router.run());
    for severity in [Severity::Warning, Severity::Critical] {
        handle.raise(sample::key("disk"), IssueDetails::new(severity, "Disk full")).await.expect("raised");
        sleep(Duration::from_secs(20)).await;
    }
    handle.clear(sample::key("disk"), "The disk has space again.").await.expect("cleared");
    sleep(Duration::from_secs(20)).await;
    running.abort();
}

async fn compare(profile: &Profile, script: [Outcome; 2]) {
    let sink = Arc::new(Scripted { profile: profile.clone(), script, received: Mutex::default() });
    route(sink.clone()).await;
    let expected = std::mem::take(&mut *sink.received.lock().expect("a lock"));
    assert!(expected.len() >= 3, "{expected:?}");
    let mut attempts = Attempts::default();
    for _ in &expected {
        let _ = attempts.send(&sink, sample::issue()).await;
    }
    assert_eq!(*sink.received.lock().expect("a lock"), expected, "{:?} {profile:?}", sink.script);
}

#[tokio::test(start_paused = true)]
async fn matches_the_router_after_any_two_outcomes() {
    for profile in [Profile::new("tickets"), Profile::new("mail").without_edits()] {
        for first in outcomes(1) {
            for second in outcomes(2) {
                compare(&profile, [first.clone(), second]).await;
            }
        }
    }
}
