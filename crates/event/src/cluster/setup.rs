use crate::Name;

/// The configured addresses of a cluster, and the ways in which the configuration differs from it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterSetup {
    /// The configured addresses. Empty if the source does not report its setup.
    pub configured: Vec<Name>,
    /// Whether the nodes are polled without TLS.
    pub is_plain: bool,
    /// The configured addresses that lead to another cluster.
    pub foreign: Vec<Name>,
    /// The configured addresses whose node was removed or replaced.
    pub outdated: Vec<Name>,
    /// The configured addresses that have led to any node, such as a load balancer, and no longer respond.
    pub silent: Vec<Name>,
    /// The addresses that are configured as removed, but where a new replica has run since.
    pub returned: Vec<Name>,
    /// The nodes whose certificates are accepted only because an earlier CA file has verified them.
    pub unverified: Vec<Name>,
    /// The voting nodes of the former cluster, for some time after the configured addresses have moved to this one.
    pub former_cluster: Vec<Name>,
}

impl ClusterSetup {
    pub(super) fn names_mut(&mut self) -> impl Iterator<Item = &mut Name> {
        let Self { configured, foreign, outdated, silent, returned, unverified, former_cluster, .. } = self;
        [configured, foreign, outdated, silent, returned, unverified, former_cluster].into_iter().flatten()
    }
}
