//! The rules that every sink must keep, for both services.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use tempfile::NamedTempFile;
use tidegate_base::{Random, Secret};
use tidegate_event::IssueEvent;
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};
use tidegate_sink_opsgenie::{Flavor, OpsgenieSink};
use tidegate_testkit::conformance::Suite;
use tidegate_testkit::model::OpsgenieService;
use tidegate_testkit::sample;
use tidegate_testkit::server::Fault;

use crate::common::KEY;
use crate::mock::MockedSink;

/// A summary that the mock rejects.
const REJECTED: &str = "rejected by the service";
const ROTATED_KEY: &str = "an0ther-s3cret";

fn mock(flavor: Flavor) -> OpsgenieService {
    if flavor == Flavor::Jsm { OpsgenieService::jsm(KEY) } else { OpsgenieService::new(KEY) }
}

/// The sink with its mock and its key file.
struct Rig {
    mocked: MockedSink<OpsgenieSink, OpsgenieService>,
    key: NamedTempFile,
}

impl Rig {
    async fn new(flavor: Flavor, fault: Fault) -> Self {
        Self::with_service(flavor, fault, mock(flavor)).await
    }

    async fn with_service(flavor: Flavor, fault: Fault, service: OpsgenieService) -> Self {
        let key = NamedTempFile::new().expect("a file");
        std::fs::write(&key, KEY).expect("written");
        let mocked = MockedSink::new(service.with_refused(REJECTED), fault, |url| {
            let builder = OpsgenieSink::builder()
                .with_api_key(Secret::from_file(key.path()))
                .with_flavor(flavor)
                .with_endpoint(url);
            builder.with_polls([Duration::from_millis(3); 3]).build().expect("a sink")
        });
        Self { mocked: mocked.await, key }
    }

    fn delete(&self, issue: &IssueEvent) {
        for alert in self.mocked.mock.alerts_of(&issue.key) {
            self.mocked.mock.delete(&alert.id);
        }
    }

    fn revoke_key(&self) {
        self.mocked.mock.set_key(ROTATED_KEY);
    }

    fn write_new_key(&self) {
        std::fs::write(&self.key, ROTATED_KEY).expect("written");
    }
}

impl fmt::Debug for Rig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {:?}", self.mocked, self.mocked.sink.dialect())
    }
}

#[async_trait]
impl Sink for Rig {
    fn profile(&self) -> &Profile {
        self.mocked.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.mocked.deliver(batch).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.mocked.probe().await
    }
}

/// Checks the rules against the mock of `flavor`, with and without a queue.
async fn assert_keeps_the_rules(flavor: Flavor) {
    let with_service = async |service| Rig::with_service(flavor, Fault::None, service).await;
    let mut slow = Vec::new();
    for seed in 0..8 {
        slow.push(with_service(mock(flavor).with_lag(Random::seeded(seed), Duration::from_millis(8))).await);
    }
    let turned_off = mock(flavor);
    turned_off.set_enabled(false);
    let failing = [with_service(mock(flavor).with_filter("Disk")).await, with_service(turned_off).await];
    let suite = Suite::new(async || Rig::new(flavor, Fault::None).await)
        .with_view(|rig: &Rig, issue| rig.mocked.mock.shown(issue))
        .with_rejected(IssueEvent { summary: REJECTED.to_owned(), ..sample::issue() })
        .with_secrets([KEY, ROTATED_KEY])
        .with_rotation(Rig::revoke_key, Rig::write_new_key)
        .with_slow(slow)
        .with_deletion(Rig::delete)
        .with_failing(failing)
        .with_server_faults(async |fault| Rig::new(flavor, fault).await)
        .await;
    let report = suite.run().await;
    println!("{report}");
    report.assert_passed();
    assert_eq!(report.skipped(), ["a_notification_is_revised"], "the sink accepts issues only");
}

#[tokio::test]
async fn opsgenie_keeps_the_rules_of_every_sink() {
    assert_keeps_the_rules(Flavor::Opsgenie).await;
}

#[tokio::test]
async fn jira_service_management_keeps_the_rules_of_every_sink() {
    assert_keeps_the_rules(Flavor::Jsm).await;
}
