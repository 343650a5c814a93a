//! The promise that no open alert says to start a node that another says not to start. It reads only the texts.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::IssueEvent;

/// The time in which one alert follows another. A close needs two gossip rounds.
const GRACE: TimeDelta = TimeDelta::seconds(10);

/// Returns the pairs of remedies that contradict each other for longer than a moment.
pub(crate) fn contradictions(events: &[IssueEvent]) -> BTreeSet<String> {
    let (mut open, mut current, mut found) = (BTreeMap::new(), BTreeMap::new(), BTreeSet::new());
    for event in events {
        let lasting = current.values().filter(|(since, _)| event.at - *since > GRACE);
        found.extend(lasting.map(|(_, text): &(DateTime<Utc>, String)| text.clone()));
        open.insert(&event.key, event);
        open.retain(|_, alert| !alert.is_closed() && !alert.is_recovered());
        let before = std::mem::take(&mut current);
        for (one, other) in open.values().flat_map(|one| open.values().map(move |other| (one, other))) {
            if one.key.resource().cluster == other.key.resource().cluster && ignores(one, &other.remedy) {
                let pair = (one.episode, other.episode);
                let text = format!("\"{}: {}\" contradicts \"{}\"", one.summary, one.remedy, other.remedy);
                current.insert(pair, (before.get(&pair).map_or(event.at, |(since, _)| *since), text));
            }
        }
    }
    found.into_iter().chain(current.into_values().map(|(_, text)| text)).collect()
}

/// Returns whether an alert says to start a node without the step that the `other` remedy puts before that.
fn ignores(alert: &IssueEvent, other: &str) -> bool {
    let remedy = &*alert.remedy;
    let others = remedy.lines().find_map(|line| line.split_once("Start all ")?.1.split_once(", except "));
    let own = alert.key.resource().node.as_deref();
    let starts_own = ["Start it if", "tart the node"].iter().any(|words| remedy.contains(words));
    let named = || remedy.split("Start ").skip(1).filter_map(|rest| rest.split_once(" stopped")).map(|(list, _)| list);
    let named = || named().filter(|list| !list.contains(['\n', '`']) && !list.starts_with("or restart"));
    if other.starts_with("Start or restart no node") {
        return (others.is_some() || starts_own || named().next().is_some()) && !remedy.contains("no node yet");
    }
    let is_started = |node: &str| {
        others.is_some_and(|(_, except)| !except.contains(node))
            || named().any(|list| list.contains(node))
            || (starts_own && own.map_or(alert.cause.contains(node), |own| own == node))
    };
    to_copy(other).any(|node| is_started(node) && to_copy(remedy).all(|copied| copied != node))
}

/// Returns the nodes whose data a remedy says to copy before their next start.
fn to_copy(remedy: &str) -> impl Iterator<Item = &str> {
    let lines = remedy.split("Disable the automatic restart of ").skip(1).filter_map(|rest| rest.lines().next());
    let lists = lines.map(|line| line.split_once(", and copy").map_or(line.trim_end_matches('.'), |(list, _)| list));
    lists.flat_map(|list| list.split([' ', ','])).filter(|word| !["", "and"].contains(word))
}
