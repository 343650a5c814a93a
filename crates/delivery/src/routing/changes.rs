//! The difference between two tables.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::Severity;

use super::table::{Cluster, Row, Subject, Table, Target};
use super::text::{LINES, Lines, NAMES, alerts, by_cluster, names};

impl Table {
    /// Returns a line for each change, such as `orders: critical alerts no longer reach pagerduty`. Losses come first.
    pub fn changes_since(&self, before: &Self) -> Vec<String> {
        let (old, new) = (before.row_numbers(), self.row_numbers());
        let mut pairs: BTreeMap<_, BTreeSet<&Cluster>> = BTreeMap::new();
        for cluster in old.keys().chain(new.keys()) {
            pairs.entry((old.get(cluster), new.get(cluster))).or_default().insert(cluster);
        }
        let empty = Row { clusters: BTreeSet::new(), entries: Vec::new() };
        let mut all: BTreeMap<String, BTreeSet<&Cluster>> = BTreeMap::new();
        for ((old, new), clusters) in pairs {
            let old = old.and_then(|old| before.rows.get(*old));
            let lines = match new.and_then(|new| self.rows.get(*new)) {
                Some(new) => compare(old.unwrap_or(&empty), new),
                None => vec!["no longer monitored".to_owned()],
            };
            let is_unrouted = old.is_none() && lines.is_empty();
            for line in
                lines.into_iter().chain(is_unrouted.then(|| "monitored now, but no alert reaches anyone".to_owned()))
            {
                all.entry(line).or_default().extend(&clusters);
            }
        }
        let mut lines: Vec<String> =
            by_cluster(all).map(|(clusters, line)| format!("{}: {line}", names(clusters))).collect();
        lines.sort_by_cached_key(|line| line.contains(GAIN));
        lines.extend(self.holds.difference(&before.holds).map(|hold| format!("new {hold}")));
        lines.extend(before.holds.difference(&self.holds).map(|hold| format!("removed {hold}")));
        lines.extend(self.notes.difference(&before.notes).map(|note| format!("now: {note}")));
        lines.extend(before.notes.difference(&self.notes).map(|note| format!("before: {note}")));
        let hidden = lines.drain(lines.len().min(LINES)..).count();
        lines.extend((hidden > 0).then(|| format!("and {hidden} more")));
        lines
    }

    fn row_numbers(&self) -> BTreeMap<&Cluster, usize> {
        let rows = self.rows.iter().enumerate();
        rows.flat_map(|(number, row)| row.clusters.iter().map(move |cluster| (cluster, number))).collect()
    }
}

const GAIN: &str = "now reach";

fn compare(old: &Row, new: &Row) -> Vec<String> {
    if old.entries == new.entries {
        return Vec::new();
    }
    // Another delay is one change, and no loss.
    let is_same = |one: &Target, other: &Target| one.integration == other.integration && one.address == other.address;
    let mut lines = only_in(old, new, is_same, |target| format!("no longer reach {target}"));
    let gain = |target: &Target| {
        format!("{GAIN} {target}{}", if target.after.is_zero() { " at once".to_owned() } else { target.delay() })
    };
    lines.extend(only_in(new, old, Target::eq, gain));
    for (subject, outcome) in new.entries.iter().filter(|(_, outcome)| !outcome.targets.is_empty()) {
        if old.outcome(subject).is_some_and(|old| !old.targets.keys().eq(outcome.targets.keys())) {
            let severities: Vec<_> = outcome.targets.keys().map(|severity| severity.as_str()).collect();
            let alerts = alerts(&BTreeSet::new(), &[&*subject.kind].into(), &subject.only, NAMES);
            lines.push(format!("{alerts} now have the severity {}", severities.join(" or ")));
        }
    }
    lines
}

/// Describes the deliveries that `one` has and `other` lacks.
fn only_in(
    one: &Row,
    other: &Row,
    is_same: fn(&Target, &Target) -> bool,
    effect: fn(&Target) -> String,
) -> Vec<String> {
    let subjects: BTreeSet<&Subject> = one.entries.iter().chain(&other.entries).map(|(subject, _)| subject).collect();
    let mut whole: BTreeMap<String, BTreeSet<Severity>> = BTreeMap::new();
    let mut lines = Lines::default();
    for severity in Severity::ALL {
        let mut missing: BTreeMap<&Target, Vec<&Subject>> = BTreeMap::new();
        let mut count = 0;
        for subject in &subjects {
            let Some(targets) = one.outcome(subject).and_then(|outcome| outcome.targets.get(&severity)) else {
                continue;
            };
            count += 1;
            let outcome = other.outcome(subject);
            // If its severity has changed, it may still reach the same people.
            let has_severity = outcome.is_some_and(|outcome| outcome.targets.contains_key(&severity));
            let kept = outcome
                .into_iter()
                .flat_map(|outcome| &outcome.targets)
                .filter(|(its, _)| **its == severity || !has_severity);
            let is_kept = |target| kept.clone().flat_map(|(_, targets)| targets).any(|kept| is_same(kept, target));
            targets
                .iter()
                .filter(|target| !is_kept(target))
                .for_each(|target| missing.entry(target).or_default().push(subject));
        }
        for (target, affected) in missing {
            if affected.len() == count {
                whole.entry(effect(target)).or_default().insert(severity);
            } else {
                for subject in affected {
                    lines.add(effect(target), subject, severity);
                }
            }
        }
    }
    let whole = whole
        .iter()
        .map(|(effect, severities)| format!("{} {effect}", alerts(severities, &BTreeSet::new(), "", NAMES)));
    whole.chain(lines.into_texts(one, NAMES)).collect()
}
