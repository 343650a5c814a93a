//! Former names.

use std::time::Duration;

use crate::{ConsensusCheck, DiskFullSoonBuilder, IssueDetails, Ledger, ThresholdBuilder};

/// The former name of [`IssueDetails`].
#[deprecated(since = "0.1.0", note = "use `IssueDetails`")]
#[doc(hidden)]
pub type Symptom = IssueDetails;

/// The former name of [`ConsensusCheck`].
#[deprecated(since = "0.1.0", note = "use `ConsensusCheck`")]
#[doc(hidden)]
pub type Judgement = ConsensusCheck;

/// The kinds of issues about a target of the source `prometheus`.
#[deprecated(since = "0.1.1", note = "use `Kind::needs`; this list lacks newer kinds")]
pub const TARGET_KINDS: [&str; 2] = ["target-unavailable", "target-incomplete"];

/// The kinds of issues that need the gossip of KurrentDB.
#[deprecated(since = "0.1.1", note = "use `Kind::needs`; this list lacks newer kinds")]
pub const GOSSIP_KINDS: [&str; 6] = [
    "certificate-expiry",
    "cluster-consensus",
    "cluster-unavailable",
    "node-restarting",
    "replication-lag",
    "unstable-leadership",
];

/// The kinds of issues that need the metrics of KurrentDB.
#[deprecated(since = "0.1.1", note = "use `Kind::needs`; this list lacks newer kinds")]
pub const METRICS_KINDS: [&str; 11] = [
    "calls-failing",
    "client-leak",
    "gc-pause",
    "license-expiry",
    "projection-faulted",
    "projection-stalled",
    "projection-state-size",
    "queue-delay",
    "scavenge-slow",
    "subscription-parked",
    "subscription-stalled",
];

/// The kinds of issues that need the metrics of KurrentDB, or else a source on the machine.
#[deprecated(since = "0.1.1", note = "use `Kind::needs`; this list lacks newer kinds")]
pub const MACHINE_KINDS: [&str; 5] = ["core-load", "disk-full-soon", "disk-usage", "memory-usage", "not-measured"];

impl DiskFullSoonBuilder {
    /// The former name of [`with_max_volumes`](Self::with_max_volumes).
    #[deprecated(since = "0.1.0", note = "use `with_max_volumes`")]
    pub fn with_most_volumes(self, max: usize) -> Self {
        self.with_max_volumes(max)
    }

    /// Returns [`close_above`](Self::close_above) and [`close_after`](Self::close_after).
    #[deprecated(since = "0.1.0", note = "use `close_above` and `close_after`")]
    pub fn close(&self) -> (Duration, Duration) {
        (self.close_above(), self.close_after())
    }
}

impl ThresholdBuilder {
    /// The former name of [`with_max_series`](Self::with_max_series).
    #[deprecated(since = "0.1.0", note = "use `with_max_series`")]
    pub fn with_most_series(self, max: usize) -> Self {
        self.with_max_series(max)
    }
}

impl Ledger {
    /// The former name of [`skip_lost`](Self::skip_lost).
    #[deprecated(since = "0.1.0", note = "use `Ledger::skip_lost`")]
    pub fn leap(&mut self, lost: u64) {
        self.skip_lost(lost);
    }
}

/// The former view of the incidents in the table of kinds.
#[expect(deprecated, reason = "it implements what is deprecated")]
pub(crate) mod incidents {
    use std::collections::BTreeMap;
    use std::sync::LazyLock;

    use chrono::TimeDelta;
    use tidegate_event::internal::Kind;

    /// Kinds of issues that one incident opens on the same resource.
    #[deprecated(since = "0.1.0", note = "use a `Router`, which finds duplicates itself")]
    #[derive(Debug, Clone, Copy)]
    pub struct Incident {
        /// The kinds.
        pub kinds: &'static [&'static str],
        /// The longest time between their starts.
        pub within: TimeDelta,
    }

    /// Returns the incident that an issue of `kind` can be a part of.
    #[deprecated(since = "0.1.0", note = "use a `Router`, which finds duplicates itself")]
    pub fn incident(kind: &str) -> Option<Incident> {
        static KINDS: LazyLock<BTreeMap<&str, Vec<&str>>> = LazyLock::new(|| {
            let names = |kind: &Kind| kind.related().map(|other| other.name).chain([kind.name]).collect();
            Kind::ALL.iter().map(|kind| (kind.name, names(kind))).collect()
        });
        Some(Incident { kinds: KINDS.get(kind)?, within: Kind::named(kind)?.incident?.within })
    }

    /// Returns how long an issue of `kind` stays open after its incident has ended, with a margin.
    #[deprecated(since = "0.1.0", note = "use a `Router`, which finds duplicates itself")]
    pub fn outlasts_incident(kind: &str) -> TimeDelta {
        Kind::named(kind).and_then(|kind| kind.incident).map_or(TimeDelta::zero(), |incident| incident.outlasts)
    }
}
