use std::collections::BTreeSet;

use tidegate_event::{Cursor, Name};

/// The facts about a cluster that the source keeps over a restart.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Learned {
    /// The expected number of voting members.
    pub(crate) voters: Option<u32>,
    /// The nodes found by gossip. Their issues must close if they leave while the source is closed.
    pub(crate) discovered: BTreeSet<Name>,
    /// The configured nodes whose place a new member has taken.
    pub(crate) replaced: BTreeSet<Name>,
    /// The recent starts of nodes.
    pub(crate) started: BTreeSet<Name>,
}

impl Learned {
    /// Parses a cursor; `None` if it is not one of this source. The size counts only for the same configured nodes, whose
    /// hash is `nodes`, or if discovered nodes are part of it.
    pub(crate) fn parse(cursor: &Cursor, nodes: u64) -> Option<Self> {
        let (voters, rest) = cursor.as_str().strip_prefix("voters=")?.split_once(" nodes=")?;
        let (rest, started) = rest.split_once(" started=").unwrap_or((rest, ""));
        let (rest, replaced) = rest.split_once(" replaced=").unwrap_or((rest, ""));
        let (hash, discovered) = rest.split_once(" discovered=").unwrap_or((rest, ""));
        let voters: u32 = voters.parse().ok()?;
        let has_same_nodes = u64::from_str_radix(hash, 16).ok()? == nodes;
        Some(Self {
            voters: Some(voters).filter(|voters| *voters > 0 && (has_same_nodes || !discovered.is_empty())),
            discovered: discovered.split_terminator(',').map(Name::from).collect(),
            started: started.split_terminator(',').map(Name::from).collect(),
            replaced: replaced.split_terminator(',').filter(|_| has_same_nodes).map(Name::from).collect(),
        })
    }

    pub(crate) fn to_cursor(&self, nodes: u64) -> Cursor {
        let size = format!("voters={} nodes={nodes:x}", self.voters.unwrap_or(0));
        Cursor::new(
            size + &list("discovered", &self.discovered)
                + &list("replaced", &self.replaced)
                + &list("started", &self.started),
        )
    }
}

fn list(key: &str, names: &BTreeSet<Name>) -> String {
    let names: Vec<&str> = names.iter().map(|name| &**name).collect();
    if names.is_empty() { String::new() } else { format!(" {key}={}", names.join(",")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_only_its_own_cursors() {
        let size = Learned { voters: Some(3), ..Learned::default() };
        assert_eq!(size.to_cursor(0xfeed).as_str(), "voters=3 nodes=feed");
        let discovered = Learned {
            voters: None,
            discovered: ["a:1".into(), "[::1]:2".into()].into(),
            replaced: ["b:1".into()].into(),
            started: ["60/1f/a:1".into()].into(),
        };
        for learned in [size, discovered] {
            assert_eq!(Learned::parse(&learned.to_cursor(0xfeed), 0xfeed), Some(learned));
        }
        let voters = |text: &str| Learned::parse(&Cursor::new(text), 2).expect("valid").voters;
        assert_eq!([voters("voters=3 nodes=1"), voters("voters=3 nodes=1 discovered=a:1")], [None, Some(3)]);
        for text in ["", "3", "voters=3", "voters=x nodes=1", "voters=3 nodes=x"] {
            assert_eq!(Learned::parse(&Cursor::new(text), 1), None, "{text}");
        }
    }
}
