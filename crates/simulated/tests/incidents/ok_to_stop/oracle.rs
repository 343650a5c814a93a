//! The right results by `ok_to_stop.txt`. Times are seconds of the recording.

use std::collections::BTreeSet;
use std::ops::Range;

use super::Check;

const FOR_EVER: u64 = 1_000_000;
/// The time in which a check may miss a fault: its last responses are still on their way.
const UNSEEN: u64 = 2;
/// The same for a disk that hangs. It shows only if a write waits for the whole check.
const UNSEEN_HANG: u64 = 10;
/// The time after a fault in which a no is right too.
const RECOVERY: u64 = 15;
/// The time between two recorded responses.
const RESOLUTION: u64 = 5;

pub(super) struct Oracle {
    pub(super) name: &'static str,
    pub(super) nodes: BTreeSet<u8>,
    faults: Vec<Fault>,
    unsteady: Vec<Range<u64>>,
}

struct Fault {
    /// A node, or both ends of a link.
    nodes: BTreeSet<u8>,
    span: Range<u64>,
    unseen: u64,
}

impl Oracle {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        let lines = include_str!("../ok_to_stop.txt").lines();
        lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(Self::parse)
    }

    fn parse(line: &'static str) -> Self {
        let (name, entries) = line.split_once(':').expect(line);
        let mut oracle = Self { name, nodes: [11, 12, 13].into(), faults: Vec::new(), unsteady: Vec::new() };
        for entry in entries.split_terminator(',') {
            match entry.split_whitespace().collect::<Vec<_>>().as_slice() {
                ["single"] => oracle.nodes = [11].into(),
                ["unsteady", times @ ..] => oracle.unsteady.extend(times.iter().copied().map(span)),
                [kind @ ("out" | "hangs" | "cut"), nodes @ .., time] => {
                    let nodes: BTreeSet<u8> = nodes.iter().map(|node| node.parse().expect(line)).collect();
                    let unseen = if *kind == "hangs" { UNSEEN_HANG } else { UNSEEN };
                    oracle.nodes.extend(&nodes);
                    oracle.faults.push(Fault { nodes, span: span(time), unseen });
                }
                _ => panic!("invalid entry {entry:?} in {line}"),
            }
        }
        oracle
    }

    /// Returns whether the node may stop; `None` if both results are accepted.
    pub(super) fn expected(&self, check: &Check) -> Option<bool> {
        let &Check { node, began, ended, .. } = check;
        let is_visible = |fault: &Fault| (fault.span.start + fault.unseen..fault.span.end).contains(&ended);
        if self.working(Some(node), is_visible).len() < 2 {
            return Some(false);
        }
        let is_healthy = (began.saturating_sub(RECOVERY)..=ended).all(|at| self.healthy_at(at).contains(&node));
        let is_steady = self.unsteady.iter().all(|span| ended < span.start || span.end + RESOLUTION < began);
        (is_healthy && is_steady).then_some(true)
    }

    /// Returns whether a stop at the end of the check ends the writes, however new the fault is.
    pub(super) fn ends_writes(&self, check: &Check) -> bool {
        self.working(Some(check.node), |fault| fault.span.contains(&check.ended)).len() < 2
    }

    /// Returns each time at which the cluster is complete again, with each of its nodes.
    pub(super) fn joins(&self) -> impl Iterator<Item = (u64, u8)> {
        let ends = self.faults.iter().map(|fault| fault.span.end).filter(|end| *end < FOR_EVER);
        ends.flat_map(|at| self.healthy_at(at).into_iter().map(move |node| (at, node)))
    }

    /// Returns the voting nodes, if all three work.
    fn healthy_at(&self, at: u64) -> BTreeSet<u8> {
        let nodes = self.working(None, |fault| fault.span.contains(&at));
        if nodes.len() == 3 { nodes } else { BTreeSet::new() }
    }

    /// Returns the nodes that vote and flush; none if a link between them is cut.
    fn working(&self, stopped: Option<u8>, is_active: impl Fn(&Fault) -> bool) -> BTreeSet<u8> {
        let faults: Vec<&Fault> = self.faults.iter().filter(|fault| is_active(fault)).collect();
        let mut nodes = self.nodes.clone();
        nodes.retain(|node| Some(*node) != stopped && !faults.iter().any(|fault| fault.nodes.iter().eq([node])));
        if faults.iter().any(|fault| fault.nodes.is_subset(&nodes)) { BTreeSet::new() } else { nodes }
    }
}

/// Parses `5-9`, `5-` or `5`.
fn span(text: &str) -> Range<u64> {
    let second = |number: &str| number.parse::<u64>().expect(text);
    let (start, end) = match text.split_once('-') {
        Some((start, "")) => (second(start), FOR_EVER),
        Some((start, end)) => (second(start), second(end)),
        None => (second(text), second(text) + 1),
    };
    start..end
}
