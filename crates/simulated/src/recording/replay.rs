use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::ManualClock;
use tidegate_mock_kurrentdb::Cluster;

use super::{BEFORE, Change, Expiry, Recording};
use crate::scenario::Report;
use crate::story::Play;

/// The recorded nodes at a position in the recording.
pub(crate) struct Replay {
    recording: Arc<Recording>,
    cluster: Cluster,
    started: DateTime<Utc>,
    elapsed: Duration,
    /// The index of the next step.
    next: usize,
    reports: Vec<Report>,
}

impl Replay {
    /// Creates the nodes with their first responses.
    pub(crate) fn new(recording: Arc<Recording>, now: DateTime<Utc>) -> Self {
        let clock = ManualClock::starting_at(now);
        let cluster = Cluster::builder().insecure().with_nodes(recording.nodes.len()).with_clock(clock).build();
        // The last call is for the first response.
        for step in recording.steps.iter().rev() {
            if let Change::Response(node, response) = &step.change {
                cluster.replay(recording.number(node), response.clone());
            }
        }
        Self { recording, cluster, started: now, elapsed: Duration::ZERO, next: 0, reports: Vec::new() }
    }
}

impl Play for Replay {
    fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    fn elapsed(&self) -> Duration {
        self.elapsed
    }

    fn advance(&mut self, time: Duration) {
        self.elapsed = (self.elapsed + time).min(self.recording.duration());
        let steps = self.recording.steps.iter().skip(self.next);
        for step in steps.take_while(|step| BEFORE + step.at <= self.elapsed) {
            self.next += 1;
            match &step.change {
                Change::Response(node, response) => {
                    self.cluster.replay(self.recording.number(node), response.clone());
                }
                Change::Certificate(node, expiry) => {
                    let after = match expiry {
                        Expiry::In(time) => *time,
                        Expiry::At(date) => *date - self.started,
                    };
                    let metric = "kurrentdb.certificate.not_after";
                    self.reports.push(Report::Expiry { metric, node: self.recording.number(node), after });
                }
                Change::Event(_) => {}
            }
        }
    }

    fn take_reports(&mut self) -> Vec<Report> {
        std::mem::take(&mut self.reports)
    }
}
