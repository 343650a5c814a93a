//! The saved facts about the size of a cluster.

use serde::{Deserialize, Serialize};
use tidegate_event::Name;

use crate::address::Address;

/// The most suspects, and the most harmless seeds.
const ADDRESS_LIMIT: usize = 32;

/// The part of the [`SizeTracker`](super::SizeTracker) that is saved.
#[derive(Debug, Default, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SizeMemory {
    /// These two are the saved form of [`Assumed`].
    assumed: Option<usize>,
    is_learned: bool,
    /// The dead addresses that may be missing nodes.
    pub(super) suspects: Vec<Address>,
    /// The size if all suspects are missing nodes.
    pub(super) possible: usize,
    /// The seeds that are second addresses of members, or outdated.
    pub(super) harmless: Vec<Address>,
    pub(super) excess: Option<Excess>,
    /// The configured size in the last round with a leader; 0 for none.
    pub(super) configured: Option<usize>,
}

/// The number of voters that counts while none is configured or reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Assumed {
    /// No round has had a leader yet.
    Unknown,
    /// A guess from the first round with a leader, or from more voters in later rounds.
    Estimated(usize),
    /// The server has reported it, or the cluster was healthy with that many voters for several rounds.
    /// Deleting voters from the configuration lowers it.
    Learned(usize),
}

/// The proof that the configured size is too small. A resize restarts all nodes, so it holds while one of them runs.
#[derive(Debug, Hash, Serialize, Deserialize)]
pub(super) struct Excess {
    pub(super) configured: usize,
    /// The processes that were the leader and its followers at the same time.
    pub(super) instances: Vec<Name>,
}

impl SizeMemory {
    pub(crate) fn learned(voters: Option<usize>) -> Self {
        Self { assumed: voters, is_learned: voters.is_some(), ..Self::default() }
    }

    pub(super) fn assumed(&self) -> Assumed {
        match self.assumed {
            None => Assumed::Unknown,
            Some(voters) if self.is_learned => Assumed::Learned(voters),
            Some(voters) => Assumed::Estimated(voters),
        }
    }

    /// Returns the learned or estimated size.
    pub(super) fn voters(&self) -> Option<usize> {
        self.assumed
    }

    pub(crate) fn learned_voters(&self) -> Option<usize> {
        match self.assumed() {
            Assumed::Learned(voters) => Some(voters),
            Assumed::Unknown | Assumed::Estimated(_) => None,
        }
    }

    pub(super) fn learn(&mut self, voters: usize) {
        self.assumed = Some(voters);
        self.is_learned = true;
    }

    /// Replaces the size by a guess, even if it was learned.
    pub(super) fn estimate(&mut self, voters: usize) {
        self.assumed = Some(voters);
        self.is_learned = false;
    }

    /// Lowers the size by the voters that were deleted from the configuration. The server may still count them.
    pub(crate) fn shrink(&mut self, deleted: &[Address]) {
        let Some(size) = self.assumed else { return };
        if deleted.is_empty() {
            return;
        }
        self.assumed = Some(size.saturating_sub(deleted.len()).max(1));
        self.possible = self.possible.max(size);
        for address in deleted {
            self.suspect(address);
        }
    }

    /// Records that an address may be a missing node.
    pub(super) fn suspect(&mut self, address: &Address) {
        add(&mut self.suspects, address);
    }

    /// Records that an address is not a missing node.
    pub(super) fn explain(&mut self, address: &Address) {
        self.suspects.retain(|suspect| suspect != address);
        add(&mut self.harmless, address);
    }

    pub(super) fn explain_all(&mut self) {
        for suspect in std::mem::take(&mut self.suspects) {
            add(&mut self.harmless, &suspect);
        }
        self.possible = 0;
    }
}

fn add(addresses: &mut Vec<Address>, address: &Address) {
    if !addresses.contains(address) {
        addresses.push(address.clone());
        addresses.drain(..addresses.len().saturating_sub(ADDRESS_LIMIT));
    }
}
