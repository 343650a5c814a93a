//! The drawing of a cluster: its members on a ring, with a line for each pair.

use chrono::{DateTime, Utc};

use super::{Mark, Tone, is_following, name_of};
use crate::api::clusters::{Cluster, Health, Node};

/// More members would hide each other's lines.
const MAX_MEMBERS: usize = 12;
/// The most links of one state that are named.
const MAX_FAULTS: usize = 2;
const WIDTH: f64 = 480.0;
/// Half the width of the ring. The rest is for the labels.
const RADIUS: f64 = 84.0;
/// The space for a label above or below the ring.
const LABEL: f64 = 76.0;
/// The smallest vertical distance of two members, so that their labels do not overlap.
const ROW: f64 = 60.0;
/// The most characters of a label.
const CHARACTERS: usize = 18;

pub(super) struct Drawing<'a> {
    pub(super) height: f64,
    /// The voting members by name, then the read-only replicas.
    pub(super) members: Vec<Member<'a>>,
    /// The faulty ones last, so that they are on top.
    pub(super) links: Vec<Link<'a>>,
    /// The number of members that are left out.
    pub(super) omitted: usize,
    /// The time of the oldest current gossip.
    pub(super) at: Option<DateTime<Utc>>,
}

pub(super) struct Member<'a> {
    pub(super) node: &'a Node,
    pub(super) centre: Point,
    /// The start of the first line of the label.
    pub(super) label: Point,
    /// The SVG `text-anchor` of the label.
    pub(super) anchor: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Point {
    pub(super) x: f64,
    pub(super) y: f64,
}

pub(super) struct Link<'a> {
    pub(super) state: LinkState,
    pub(super) names: [&'a str; 2],
    pub(super) from: Point,
    pub(super) to: Point,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LinkState {
    /// An end is down, or neither has current gossip.
    Unknown,
    Working,
    /// It was broken in the last minute.
    Unstable,
    /// One end does not list the other as alive, although that one is.
    Broken,
}

impl<'a> Drawing<'a> {
    /// Creates the drawing; `None` for a cluster without gossip.
    pub(super) fn new(cluster: &'a Cluster) -> Option<Self> {
        let mut nodes: Vec<&Node> = cluster.nodes.iter().filter(|node| node.is_member).collect();
        nodes.sort_by_key(|node| node.read_only);
        let omitted = nodes.len().saturating_sub(MAX_MEMBERS);
        nodes.truncate(MAX_MEMBERS);
        let count = nodes.len();
        let at = nodes.iter().filter_map(|node| node.gossip_at).min();
        let members: Vec<_> =
            nodes.into_iter().enumerate().map(|(index, node)| Member::new(node, index, count)).collect();
        let lowest = members.iter().map(|member| member.centre.y.max(member.label.y)).reduce(f64::max)?;
        let mut links = Vec::new();
        for (index, one) in members.iter().enumerate() {
            links.extend(members.iter().skip(index + 1).map(|other| Link::new(one, other)));
        }
        links.sort_by_key(|link| link.state);
        Some(Self { height: lowest + 44.0, members, links, omitted, at })
    }

    /// Returns the number of a node in the drawing, from 1.
    pub(super) fn number(&self, node: &Node) -> Option<usize> {
        self.members.iter().position(|member| member.node.name == node.name).map(|index| index + 1)
    }

    /// Returns a line for each faulty link, or only their number if there are many.
    pub(super) fn faults(&self) -> Vec<Mark> {
        let mut faults = Vec::new();
        for (state, word, tone) in
            [(LinkState::Broken, "Broken", Tone::Down), (LinkState::Unstable, "Unstable", Tone::Unsure)]
        {
            let links: Vec<_> = self.links.iter().filter(|link| link.state == state).collect();
            if links.len() > MAX_FAULTS {
                faults.push(Mark::new(format!("{word} links: {}", links.len()), tone));
                continue;
            }
            for Link { names: [one, other], .. } in links {
                faults.push(Mark::new(format!("{word} link between {one} and {other}"), tone));
            }
        }
        faults
    }

    pub(super) fn has_unstable_link(&self) -> bool {
        self.links.iter().any(|link| link.state == LinkState::Unstable)
    }

    pub(super) fn has_replica(&self) -> bool {
        self.members.iter().any(|member| member.node.read_only)
    }

    pub(super) fn faulty_links(&self) -> impl Iterator<Item = &Link<'a>> {
        self.links.iter().filter(|link| link.state >= LinkState::Unstable)
    }
}

impl<'a> Member<'a> {
    /// Places the members clockwise from the top, at equal vertical distances.
    fn new(node: &'a Node, index: usize, count: usize) -> Self {
        let half = count as f64 / 2.0;
        let depth = index.min(count - index) as f64 / half;
        let side = if index * 2 <= count { 1.0 } else { -1.0 };
        let offset = (side * RADIUS * 2.0 * (depth * (1.0 - depth)).sqrt()).round();
        let height = (half * ROW).max(2.0 * RADIUS + 20.0);
        let centre = Point { x: WIDTH / 2.0 + offset, y: (LABEL + depth * height).round() };
        let (right, down, anchor) = match index {
            0 => (0.0, -58.0, "middle"),
            _ if index * 2 == count => (0.0, 36.0, "middle"),
            _ if index * 2 < count => (24.0, -11.0, "start"),
            _ => (-24.0, -11.0, "end"),
        };
        Self { node, centre, label: Point { x: centre.x + right, y: centre.y + down }, anchor }
    }

    /// Returns how this member lists another one in its gossip.
    pub(super) fn view_of(&self, other: &Self) -> Mark {
        if self.node.name == other.node.name {
            return Mark::new("itself", Tone::Itself);
        }
        match self.node.sees.iter().find(|peer| Some(&peer.name) == other.node.name.as_ref()) {
            None => Mark::new("missing", Tone::Down),
            Some(peer) if !peer.alive => Mark::new("dead", Tone::Down),
            Some(peer) if peer.recently_lost => Mark::new("unstable", Tone::Unsure),
            Some(peer) if is_following(&peer.state) => Mark::new("alive", Tone::Plain),
            Some(peer) => Mark::new(&*peer.state, Tone::Plain),
        }
    }

    fn link_to(&self, other: &Self) -> LinkState {
        let peer = self.node.sees.iter().find(|peer| Some(&peer.name) == other.node.name.as_ref());
        match peer {
            _ if self.node.gossip_at.is_none() => LinkState::Unknown,
            Some(peer) if peer.alive && peer.recently_lost => LinkState::Unstable,
            Some(peer) if peer.alive => LinkState::Working,
            _ if matches!(other.node.health, Health::Up | Health::NotPolled) => LinkState::Broken,
            _ => LinkState::Unknown,
        }
    }
}

impl<'a> Link<'a> {
    fn new(one: &Member<'a>, other: &Member<'a>) -> Self {
        let state = one.link_to(other).max(other.link_to(one));
        Self { state, names: [name_of(one.node), name_of(other.node)], from: one.centre, to: other.centre }
    }

    pub(super) fn class(&self) -> &'static str {
        match self.state {
            LinkState::Unknown => "unknown",
            LinkState::Working => "intact",
            LinkState::Unstable => "unstable",
            LinkState::Broken => "broken",
        }
    }

    /// Returns the position of the sign on a faulty link. It avoids the middle, where diagonals cross.
    pub(super) fn sign(&self) -> Point {
        let between = |from: f64, to: f64| (from + (to - from) * 0.42).round();
        Point { x: between(self.from.x, self.to.x), y: between(self.from.y, self.to.y) }
    }
}

/// Shortens a text in the middle: the names of nodes differ at their start, or in the port.
pub(super) fn short(text: &str) -> String {
    let count = text.chars().count();
    if count <= CHARACTERS {
        return text.to_owned();
    }
    let end = 5;
    text.chars().take(CHARACTERS - end - 1).chain(['…']).chain(text.chars().skip(count - end)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_of_up_to_twelve_members_do_not_overlap() {
        let node = Node::default();
        for count in 1..=MAX_MEMBERS {
            let members: Vec<_> = (0..count).map(|index| Member::new(&node, index, count)).collect();
            for (index, one) in members.iter().enumerate() {
                for other in members.iter().skip(index + 1).filter(|other| other.anchor == one.anchor) {
                    assert!((one.label.y - other.label.y).abs() >= ROW, "{count} members: {:?}", one.label);
                }
            }
        }
    }
}
