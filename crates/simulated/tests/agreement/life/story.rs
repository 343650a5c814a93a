//! The random setup and changes of a seed.

use std::time::Duration;

use tidegate_base::Random;
use tidegate_mock_kurrentdb::{Firewall, Version};

use super::file::Style;

#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent choices")]
pub(crate) struct Story {
    pub(super) seed: u32,
    pub(super) voters: usize,
    pub(super) replicas: usize,
    pub(super) style: Style,
    pub(super) version: Version,
    /// Whether the load balancer gives each connection to the next node.
    pub(super) takes_turns: bool,
    pub(super) reads_size: bool,
    pub(super) has_expected_nodes: bool,
    /// Whether the second cluster is restored from a backup of the first.
    pub(super) is_green_restored: bool,
    /// Each with whether the agent is off meanwhile.
    pub(super) changes: Vec<(Change, bool)>,
}

/// A number selects one of the running voters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    /// All names move to the second cluster. Other addresses are edited.
    Migration {
        stops_former: bool,
    },
    /// One name moves to the second cluster.
    NameMoves(usize),
    /// A voter ends, or all do. A node of the second cluster gets its address.
    AddressReused {
        node: usize,
        is_outage: bool,
    },
    /// From three voters to five, or from five to three.
    Resize {
        edit: Edit,
        restarts: Restarts,
    },
    Replacement {
        node: usize,
        edit: Edit,
    },
    /// The configuration lists the same cluster in another way.
    Rewrite(Style),
    /// The other voters end, and this one restarts with the size 1.
    LoneSurvivor(usize),
    /// A follower restarts with the size 1.
    StrayFollower(usize),
    /// All voters restart with the size 1.
    AllAlone,
    /// A firewall closes the HTTP port of all followers.
    PortClosed(Firewall),
    LeaderRestarts,
    /// A voter that does not lead restarts, or starts.
    PeerRestarts(usize),
    /// All nodes restart with an early backup.
    Restore,
    /// All nodes end, and a majority returns without its data.
    VolumesLost,
    /// All nodes end, and return with their data.
    PowerFailure,
    Death(usize),
    MajorityLost,
    /// The dead members leave the gossip.
    Expiry,
}

/// When the operator edits the configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Edit {
    Before,
    After,
    Never,
}

/// When the remaining voters of a smaller cluster restart, relative to the stop of the others.
pub(super) type Restarts = Edit;

impl Change {
    pub(super) fn time_to_notice(self) -> Duration {
        Duration::from_secs(match self {
            Self::Migration { .. } | Self::AddressReused { .. } | Self::Resize { .. } => 125,
            _ => 45,
        })
    }
}

impl Story {
    pub(crate) fn new(seed: u32) -> Self {
        let mut random = Random::seeded(u64::from(seed) + (1 << 32));
        let mut below = |limit: usize| usize::try_from(random.below(limit as u64)).expect("small");
        let orders = [Edit::Before, Edit::After, Edit::Never];
        let (node, edit, restarts) = (below(5), orders[below(3)], orders[below(3)]);
        let main = match below(16) {
            0..3 => Change::Migration { stops_former: below(2) == 0 },
            3 => Change::NameMoves(node),
            4..6 => Change::AddressReused { node, is_outage: below(2) == 0 },
            6..10 => Change::Resize { edit, restarts },
            10..12 => Change::Replacement { node, edit },
            12 => Change::LoneSurvivor(node),
            13 => Change::Restore,
            14 => Change::VolumesLost,
            _ => Change::PowerFailure,
        };
        let style = if matches!(main, Change::NameMoves(_)) { Style::Names } else { Style::ALL[below(5)] };
        let rewrite = Change::Rewrite(Style::ALL[below(5)]);
        let before = [rewrite, Change::PowerFailure].get(below(6)).copied();
        let after = [rewrite, Change::Death(below(5)), Change::MajorityLost, Change::Expiry].get(below(7)).copied();
        Self {
            seed,
            voters: [3, 3, 5][below(3)],
            replicas: usize::from(below(4) == 0),
            style,
            version: Version::default(),
            takes_turns: false,
            reads_size: below(2) == 0,
            has_expected_nodes: below(3) > 0,
            is_green_restored: below(2) == 0,
            changes: [before, Some(main), after].into_iter().flatten().map(|change| (change, below(4) == 0)).collect(),
        }
    }

    /// Creates a story with a fault whose cause the gossip does not show.
    pub(crate) fn with_hidden_cause(seed: u32) -> Self {
        use Change::{Death, Expiry, LeaderRestarts, PeerRestarts};
        let mut random = Random::seeded(u64::from(seed) + (2 << 32));
        let mut below = |limit: usize| usize::try_from(random.below(limit as u64)).expect("small");
        let rules = [Firewall::Incoming, Firewall::BothDirections, Firewall::BetweenNodes];
        let main = match below(12) {
            0..3 => Change::PortClosed(rules[below(3)]),
            3..6 => Change::StrayFollower(below(5)),
            6..8 => Change::LoneSurvivor(below(5)),
            8 => Change::AllAlone,
            9 => Change::VolumesLost,
            10 => Change::Restore,
            _ => Change::MajorityLost,
        };
        let mut changes = vec![main];
        for _ in 0..below(3) {
            changes.push([LeaderRestarts, PeerRestarts(below(5)), PeerRestarts(0), Death(below(5)), Expiry][below(5)]);
        }
        Self {
            style: Style::ALL[below(5)],
            version: [Version::V24_10, Version::V26_1][below(2)],
            takes_turns: below(2) == 0,
            changes: changes.into_iter().map(|change| (change, below(4) == 0)).collect(),
            // The other test uses the ports of the low seeds.
            ..Self::new(seed + 2_500)
        }
    }
}
