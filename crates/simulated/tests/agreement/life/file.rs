//! The settings of the source.

use tidegate_base::Secret;
use tidegate_source_kurrentdb::KurrentDb;
use tidegate_testkit::TokioClock;

use super::site::{BALANCER, Host, address};

/// The ways to list a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    All,
    AllWithDiscovery,
    OneWithDiscovery,
    Balancer,
    /// A lasting name for each node.
    Names,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct File {
    pub(super) nodes: Vec<Host>,
    pub(super) discover: bool,
    pub(super) expected_nodes: Option<usize>,
    pub(super) removed: Vec<Host>,
}

impl Style {
    pub(super) const ALL: [Self; 5] =
        [Self::All, Self::AllWithDiscovery, Self::OneWithDiscovery, Self::Balancer, Self::Names];
}

impl File {
    pub(super) fn new(style: Style, members: &[Host], names: Vec<Host>, expected_nodes: Option<usize>) -> Self {
        let nodes = match style {
            Style::All | Style::AllWithDiscovery => members.to_vec(),
            Style::OneWithDiscovery => vec![members[0]],
            Style::Balancer => vec![BALANCER],
            Style::Names => names,
        };
        Self { nodes, discover: !matches!(style, Style::All | Style::Names), expected_nodes, removed: Vec::new() }
    }

    pub(super) fn source(&self, seed: u32, clock: TokioClock) -> KurrentDb {
        let mut source = KurrentDb::builder("orders")
            .with_nodes(self.nodes.iter().map(|host| format!("http://{}", address(seed, *host))))
            .with_removed(self.removed.iter().map(|host| address(seed, *host).to_string()))
            .with_discover(self.discover)
            .with_credentials("admin", Secret::literal("changeit"))
            .with_clock(clock);
        if let Some(size) = self.expected_nodes {
            source = source.with_expected_nodes(size.try_into().expect("small"));
        }
        source.build().expect("valid settings")
    }
}
