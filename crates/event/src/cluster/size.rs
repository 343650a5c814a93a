use serde::Serialize;

use crate::Name;

/// The number of voting nodes that a cluster should have.
///
/// The configuration, the servers and the gossip can each suggest another number. The question selects the right one:
///
/// | Question | Answer | From |
/// |---|---|---|
/// | How many voters should there be? | [`voters`](Self::voters) | the first available [`source`](Self::source) |
/// | Is the configured size wrong? | [`contradiction`](Self::contradiction) | `reported`, or else `observed` |
/// | Is a voter certainly missing? | [`fewest`](Self::fewest) | `voters`, unless `reported` and `of_processes` are lower |
/// | Of how many does an election need a majority? | [`for_election`](Self::for_election) | `reported` or `voters`, and `of_processes` |
/// | Does the leader shut a voter down? | [`of_leader`](Self::of_leader) | the leader's setting |
/// | May a node stop? | [`for_stop_check`](Self::for_stop_check) | the largest number |
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ClusterSize {
    /// The number of voting nodes, without read-only replicas.
    pub voters: usize,
    /// The origin of that number.
    pub source: SizeSource,
    /// The largest `ClusterSize` of the nodes, if the user may read it.
    pub reported: Option<usize>,
    /// The number of nodes that have voted together, if that exceeds the configured size.
    #[serde(skip)]
    pub observed: Option<usize>,
    /// The largest size that a running voter has reported, or else has run with. It needs that majority until it restarts.
    #[serde(skip)]
    pub of_processes: Option<usize>,
    /// The `ClusterSize` of the leader, if the user may read it. The leader shuts down the voters beyond it.
    #[serde(skip)]
    pub of_leader: Option<usize>,
    /// Whether the gossip has shown signs of further nodes.
    #[serde(rename = "in_doubt")]
    pub is_in_doubt: bool,
    /// The dead addresses that are either missing nodes or outdated.
    pub suspects: Vec<Name>,
}

/// The origin of a cluster's size, in order of precedence.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SizeSource {
    /// The configuration.
    Configured,
    /// The server's setting.
    Reported,
    /// Earlier rounds in which the cluster was healthy.
    Learned,
    /// The members in the gossip.
    #[default]
    Estimated,
}

impl ClusterSize {
    /// Creates a size without any doubt.
    pub fn new(voters: usize, source: SizeSource) -> Self {
        Self { voters, source, ..Self::default() }
    }

    /// Returns whether the cluster could be larger without any sign. A node that leads alone proves a size of 1.
    pub fn is_assumed(&self) -> bool {
        matches!(self.source, SizeSource::Learned | SizeSource::Estimated) && self.voters > 1
    }

    /// Returns the reported or observed size if it differs from the configured one.
    pub fn contradiction(&self) -> Option<usize> {
        self.reported.or(self.observed).filter(|size| *size != self.voters)
    }

    /// Returns the number of voters below which one is certainly missing.
    pub fn fewest(&self) -> usize {
        self.reported.max(self.reported.and(self.of_processes)).map_or(self.voters, |size| size.min(self.voters))
    }

    /// Returns the size of which a leader needs a majority. A reported size of 1 may be that of a stray node.
    pub fn for_election(&self) -> usize {
        let voters = self.reported.filter(|size| *size > 1).unwrap_or(self.voters);
        voters.max(self.of_processes.unwrap_or_default())
    }

    /// Limits a number of voters to [`of_leader`](Self::of_leader).
    #[doc(hidden)]
    pub fn cap(&self, voters: usize) -> usize {
        self.of_leader.map_or(voters, |most| voters.min(most))
    }

    /// Returns the size for a decision that could stop all writes: the largest one, and an assumed one rounded up to odd.
    pub fn for_stop_check(&self) -> usize {
        let voters = if self.is_assumed() { self.voters | 1 } else { self.voters };
        voters.max(self.reported.or(self.observed).max(self.of_processes).unwrap_or_default())
    }
}
