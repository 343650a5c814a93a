//! Counts the issues of each cluster that need attention, for the essential metrics.

use foldhash::HashMap;
use tidegate_delivery::{Hold, Holds};
use tidegate_detect::Ledger;
use tidegate_detect::internal::Essentials;
use tidegate_event::{ClusterViews, Name, Sample, Severity};

type Counts = HashMap<(Option<Name>, Severity), usize>;

/// The counts of all clusters, so that their gossip rounds share one pass over the issues.
#[derive(Default)]
pub(super) struct IssueCounts(Option<Counts>);

impl IssueCounts {
    /// Notes that an issue or a mute may have changed.
    pub(super) fn invalidate(&mut self) {
        self.0 = None;
    }

    /// Returns the samples after a gossip round.
    pub(super) fn samples(&mut self, round: &ClusterViews, ledger: &Ledger, holds: &Holds) -> Vec<Sample> {
        let counts = self.0.get_or_insert_with(|| count(ledger, holds));
        let of_severity = |severity| counts.get(&(round.resource.cluster.clone(), severity)).copied().unwrap_or(0);
        Essentials::open_issues(&round.resource, of_severity, round.at)
    }
}

fn count(ledger: &Ledger, holds: &Holds) -> Counts {
    let mut counts = Counts::default();
    for issue in ledger.open().filter(|issue| issue.key.resource().cluster.is_some() && !issue.waits_to_close()) {
        // No integration has an empty name, so only mutes for all integrations apply.
        let is_muted = !holds.mutes().is_empty() && matches!(holds.reason(issue, ""), Some(Hold::Mute(_)));
        *counts.entry((issue.key.resource().cluster.clone(), issue.severity)).or_default() += usize::from(!is_muted);
    }
    counts
}
