//! The random setup and history of a seed.

use std::time::Duration;

use tidegate_base::Random;

#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent choices")]
pub(crate) struct Plan {
    pub(crate) seed: u32,
    pub(crate) voters: usize,
    pub(crate) replicas: usize,
    pub(crate) is_busy: bool,
    pub(crate) addresses: Addresses,
    /// Whether a node gets a new IP address at each start.
    pub(crate) has_pod_ips: bool,
    pub(crate) rights: Rights,
    pub(crate) has_expected_nodes: bool,
    pub(crate) steps: Vec<(Step, Option<Interruption>)>,
    /// The number of steps before the agent's first start.
    pub(crate) first_start: usize,
    pub(crate) has_time_to_learn: bool,
    /// The time from a step to its interruption.
    pub(crate) interrupt_after: Duration,
    /// The node behind a single configured address, and the node for `--ok-to-stop`.
    pub(crate) entry: usize,
    pub(crate) target: usize,
}

/// The configured addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Addresses {
    All,
    /// The first two nodes, without discovery.
    Some,
    OneWithDiscovery,
    Balancer,
    /// A lasting address for each node, which the gossip does not contain.
    Names,
    /// The same, and the nodes advertise them to clients.
    ClientNames,
    /// One forwarded port. Nothing listens at the advertised addresses.
    Unreachable,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rights {
    NoUser,
    PlainUser,
    Ops,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    Death(usize),
    /// The node ends if it runs, and starts.
    Replacement(usize),
    /// All nodes end, and this number of them starts again.
    PowerFailure(usize),
    HungDisk(usize),
    /// Enough time passes for the dead members and seeds to leave the gossip.
    Expiry,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interruption {
    Reload,
    /// The agent stops before the step, and starts after it.
    Restart,
    /// The agent is killed, and another one takes over its state.
    Failover,
}

impl Plan {
    pub(crate) fn new(seed: u32) -> Self {
        use Addresses::{All, Balancer, ClientNames, Names, OneWithDiscovery, Unreachable};
        let mut random = Random::seeded(seed.into());
        let mut below = |limit: usize| usize::try_from(random.below(limit as u64)).expect("small");
        let voters = [1, 3, 3, 5, 5][below(5)];
        let replicas = usize::from(below(3) == 0);
        let nodes = voters + replicas;
        let addresses =
            [All, Addresses::Some, OneWithDiscovery, Balancer, Balancer, Names, ClientNames, Unreachable][below(8)];
        let mut steps = Vec::new();
        for _ in 0..below(5) {
            let step = match below(10) {
                0..3 => Step::Death(1 + below(nodes)),
                3..6 => Step::Replacement(1 + below(nodes)),
                6 => Step::PowerFailure([voters / 2 + 1, nodes][below(2)]),
                7 => Step::HungDisk(1 + below(voters)),
                _ => Step::Expiry,
            };
            steps.push((
                step,
                [Interruption::Reload, Interruption::Restart, Interruption::Failover].get(below(6)).copied(),
            ));
        }
        Self {
            seed,
            voters,
            replicas,
            is_busy: below(3) > 0,
            has_pod_ips: matches!(addresses, Balancer | Names | ClientNames | Unreachable) && below(3) > 0,
            addresses,
            rights: [Rights::NoUser, Rights::PlainUser, Rights::PlainUser, Rights::Ops][below(4)],
            has_expected_nodes: below(6) == 0,
            first_start: below(steps.len() + 1),
            steps,
            has_time_to_learn: below(2) == 0,
            interrupt_after: Duration::from_secs(below(25) as u64),
            entry: 1 + below(voters),
            target: 1 + below(voters),
        }
    }

    pub(crate) fn nodes(&self) -> std::ops::RangeInclusive<usize> {
        1..=self.voters + self.replicas
    }

    pub(crate) fn discovers(&self) -> bool {
        matches!(self.addresses, Addresses::OneWithDiscovery | Addresses::Balancer | Addresses::Unreachable)
    }

    /// Returns whether a configured address leads to a node.
    pub(crate) fn leads_to(&self, node: usize) -> bool {
        match self.addresses {
            Addresses::Some => node <= 2,
            Addresses::OneWithDiscovery | Addresses::Unreachable => node == self.entry,
            _ => true,
        }
    }

    /// Returns whether the source can poll a node while the cluster is healthy.
    pub(crate) fn reaches(&self, node: usize) -> bool {
        self.leads_to(node) || self.addresses == Addresses::OneWithDiscovery
    }

    pub(crate) fn has_known_size(&self) -> bool {
        self.has_expected_nodes || self.rights == Rights::Ops
    }
}
