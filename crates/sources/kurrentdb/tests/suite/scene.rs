//! A leader whose responses a test sets, with the source, the standard detectors and the ledger.

use std::collections::BTreeSet;

use tidegate_base::{Clock as _, Random};
use tidegate_detect::{Detector, Ledger, standard};
use tidegate_event::{Event, IssueEvent, Signal};
use tidegate_source_kurrentdb::KurrentDb;
use tidegate_testkit::ManualClock;
use tidegate_testkit::server::{Server, text};

use super::{Intakes, Pages, json, seconds};

const LEADER: &str = "kurrentdb_statuses{name=\"Node\",status=\"Leader\"} 1\n";
pub(super) const SYSTEM: &str = r#"{"name":"$streams","status":"Running"}"#;

/// A leader, and an agent that monitors it.
pub(super) struct Scene {
    pub(super) pages: Pages,
    pub(super) server: Server,
    clock: ManualClock,
    intakes: Intakes,
    detectors: Vec<Box<dyn Detector>>,
    pub(super) ledger: Ledger,
    /// The number of scrapes so far.
    pub(super) scrapes: u32,
}

impl Scene {
    pub(super) async fn start() -> Self {
        let pages = Pages::default();
        let shared = pages.clone();
        let server = Server::start(move |request| shared.get(request)).await;
        let clock = ManualClock::new();
        let intakes = open(&server, &clock).await;
        let ledger = Ledger::new(Random::seeded(1));
        Self { pages, server, clock, intakes, detectors: standard(), ledger, scrapes: 0 }
    }

    pub(super) async fn restart_agent(&mut self) {
        self.intakes = open(&self.server, &self.clock).await;
        self.detectors = standard();
        for issue in self.ledger.open() {
            for detector in &mut self.detectors {
                detector.observe(&Signal::from(issue.clone()), &mut Vec::new());
            }
        }
    }

    /// Like [`restart_agent`](Self::restart_agent), but the detectors keep their progress.
    pub(super) async fn reload_agent(&mut self) {
        let saved: Vec<_> = self.detectors.iter().map(Detector::save_progress).collect();
        self.restart_agent().await;
        for (detector, saved) in self.detectors.iter_mut().zip(saved) {
            detector.restore_progress(&saved.unwrap_or_default(), seconds(0));
        }
    }

    pub(super) fn set_lists(&self, projections: &str, subscriptions: &str) {
        self.pages.set("/projections/any", json(format!(r#"{{"projections":[{projections}]}}"#).into()));
        self.pages.set("/subscriptions", json(format!("[{subscriptions}]").into()));
    }

    /// Runs for so many minutes with the metrics that `metrics` returns for each scrape. Returns the closed issues.
    pub(super) async fn run(&mut self, minutes: u32, metrics: impl Fn(u32) -> String) -> BTreeSet<String> {
        let mut events = Vec::new();
        for _ in 0..minutes * 4 {
            self.scrapes += 1;
            self.pages.set("/metrics", text(200, format!("{LEADER}{}# EOF\n", metrics(self.scrapes))));
            let signals = self.intakes.next().await.signals;
            for signal in &signals {
                if let Signal::Event(Event::Metric(sample)) = signal {
                    self.ledger.observe(sample);
                }
            }
            let mut findings = Vec::new();
            for detector in &mut self.detectors {
                detector.tick(self.clock.now(), &mut findings);
                for signal in &signals {
                    detector.observe(signal, &mut findings);
                }
            }
            events.extend(findings.into_iter().filter_map(|finding| self.ledger.apply(finding)));
            self.clock.advance(seconds(15));
        }
        let closed = events.into_iter().filter(IssueEvent::is_closed);
        closed.map(|issue| format!("{}: {}", issue.key.kind(), issue.cause)).collect()
    }

    pub(super) fn open_kinds(&self) -> Vec<&str> {
        self.ledger.open().map(|issue| &**issue.key.kind()).collect()
    }

    /// Returns the summary and the cause of each open issue, with `a` for the node.
    pub(super) fn texts(&self) -> Vec<String> {
        let text = |issue: &IssueEvent| format!("{} | {}", issue.summary, issue.cause);
        self.ledger.open().map(|issue| text(issue).replace(&self.server.address().to_string(), "a")).collect()
    }

    pub(super) fn requests(&self, path: &str) -> usize {
        self.server.received().iter().filter(|received| received.request.uri().path() == path).count()
    }
}

async fn open(server: &Server, clock: &ManualClock) -> Intakes {
    let builder = KurrentDb::builder("orders").with_nodes([server.url()]).without_gossip();
    Intakes::open(builder.with_clock(clock.clone())).await
}

pub(super) fn subscription(group: &str, values: &[(&str, u32)]) -> String {
    let labels = format!(r#"{{event_stream_id="orders",group_name="{group}"}}"#);
    values
        .iter()
        .map(|(name, value)| format!("kurrentdb_persistent_sub_{name}{labels} {value}\n"))
        .collect::<Vec<_>>()
        .concat()
}

pub(super) fn listed(group: &str) -> String {
    format!(r#"{{"eventStreamId":"orders","groupName":"{group}"}}"#)
}
