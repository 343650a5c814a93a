//! The table for people: a cell for each cluster and severity, and a line for each exception.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};

use tidegate_event::Severity;

use super::table::{Cluster, Row, Subject, Table, Target, most_common};

/// The most names of a list, and the most clusters before a row.
pub(super) const NAMES: usize = 5;
const CLUSTERS: usize = 3;
/// The most rows, and the most lines below them, unless all are requested.
pub(super) const LINES: usize = 20;
/// A longer cell moves the rest of its row, instead of widening the column.
const WIDEST: usize = 60;

/// The table with equal clusters in one row.
#[derive(Debug, Default)]
pub struct Overview {
    /// The titles of the columns.
    pub header: Vec<String>,
    /// The cells of each row, beginning with its clusters.
    pub rows: Vec<Vec<String>>,
    /// The alerts that go elsewhere, and those that the table cannot predict.
    pub exceptions: Vec<String>,
}

/// Lists the first names, such as `a, b, c, d, e and 3 more`.
pub fn names(all: impl IntoIterator<Item = impl Display>) -> String {
    first_names(all, NAMES)
}

fn first_names(all: impl IntoIterator<Item = impl Display>, most: usize) -> String {
    let mut all = all.into_iter();
    let first = all.by_ref().take(most).map(|name| name.to_string()).collect::<Vec<_>>().join(", ");
    match all.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

/// Names some alerts, such as `critical alerts for disk-usage with volume="/data"`. `kinds` is empty for all kinds.
pub(super) fn alerts(severities: &BTreeSet<Severity>, kinds: &BTreeSet<&str>, only: &str, most: usize) -> String {
    let mut words: Vec<String> = severities.iter().rev().map(Severity::to_string).collect();
    let last = words.pop().map(|last| last + " ").unwrap_or_default();
    let others = if words.is_empty() { String::new() } else { words.join(", ") + " and " };
    let kinds = if kinds.is_empty() { String::new() } else { format!(" for {}", first_names(kinds, most)) };
    format!("{others}{last}alerts{kinds}{}{only}", if only.is_empty() { "" } else { " with " })
}

impl Table {
    /// Returns its texts. `is_complete`: whether to name all clusters and kinds, instead of fitting on a screen.
    pub fn overview(&self, is_complete: bool) -> Overview {
        let limit = |usual| if is_complete { usize::MAX } else { usual };
        let has_info = self.rows.iter().any(|row| row.cell(Severity::Info).is_some());
        let columns: Vec<Severity> =
            Severity::ALL.into_iter().rev().filter(|one| has_info || *one > Severity::Info).collect();
        let mut rows: BTreeMap<Vec<String>, BTreeSet<&Cluster>> = BTreeMap::new();
        let mut exceptions: BTreeMap<String, BTreeSet<&Cluster>> = BTreeMap::new();
        for row in &self.rows {
            let cell = |severity: &Severity| row.cell(*severity).map_or("-".to_owned(), Target::list);
            rows.entry(columns.iter().map(cell).collect()).or_default().extend(&row.clusters);
            for line in row.exceptions(limit(NAMES)).into_iter().chain(row.overrides(limit(NAMES))) {
                exceptions.entry(line).or_default().extend(&row.clusters);
            }
        }
        let hidden = rows.len().saturating_sub(limit(LINES)) + exceptions.len().saturating_sub(limit(LINES));
        let mut rows: Vec<_> = by_cluster(rows).collect();
        if rows.len() > limit(LINES) {
            // The rows with the fewest recipients must stay visible.
            rows.sort_by_cached_key(|(_, cells)| {
                cells.first().map(|critical| (*critical != Target::list(&[]), critical.matches([',', ';']).count()))
            });
        }
        let rows = rows.into_iter().take(limit(LINES));
        let exceptions = by_cluster(exceptions).take(limit(LINES));
        let exceptions =
            exceptions.map(|(clusters, line)| format!("{}: {line}", first_names(clusters, limit(CLUSTERS))));
        let more = (hidden > 0).then(|| format!("Use `check --verbose` to list {hidden} more."));
        let holds = (!self.holds.is_empty()).then(|| "Scheduled mutes and inhibitions are not included.".to_owned());
        Overview {
            header: std::iter::once("cluster".to_owned()).chain(columns.iter().map(Severity::to_string)).collect(),
            rows: rows
                .map(|(clusters, cells)| std::iter::once(first_names(clusters, limit(CLUSTERS))).chain(cells).collect())
                .collect(),
            exceptions: exceptions.chain(more).chain(self.notes.iter().cloned()).chain(holds).collect(),
        }
    }
}

/// Sorts texts by their clusters.
pub(super) fn by_cluster<T: Ord>(
    texts: BTreeMap<T, BTreeSet<&Cluster>>,
) -> impl Iterator<Item = (BTreeSet<&Cluster>, T)> {
    texts.into_iter().map(|(text, clusters)| (clusters, text)).collect::<BTreeSet<_>>().into_iter()
}

impl Row {
    /// Returns the recipients of most kinds with a severity; `None` if no kind has it.
    fn cell(&self, severity: Severity) -> Option<&[Target]> {
        let kinds = self.entries.iter().filter(|(subject, _)| subject.only.is_empty());
        most_common(kinds.filter_map(|(_, outcome)| outcome.targets.get(&severity).map(Vec::as_slice)))
    }

    /// Describes the alerts whose recipients differ from their cell, or from the rest of their kind.
    fn exceptions(&self, most: usize) -> Vec<String> {
        let mut lines = Lines::default();
        for severity in Severity::ALL {
            let cell = self.cell(severity);
            for (subject, outcome) in &self.entries {
                let Some(targets) = outcome.targets.get(&severity) else { continue };
                let kind = || {
                    self.outcome(&Subject { kind: subject.kind.clone(), only: String::new() })?.targets.get(&severity)
                };
                let usual = if subject.only.is_empty() { cell } else { kind().map(Vec::as_slice).or(cell) };
                if usual != Some(targets) {
                    lines.add(format!("go to {}", Target::list(targets)), subject, severity);
                }
            }
        }
        lines.into_texts(self, most)
    }

    fn overrides(&self, most: usize) -> Vec<String> {
        let mut all: BTreeMap<(String, &str), BTreeSet<&str>> = BTreeMap::new();
        for (subject, outcome) in &self.entries {
            let kind = || self.outcome(&Subject { kind: subject.kind.clone(), only: String::new() });
            let differs = || kind().is_some_and(|kind| !kind.targets.keys().eq(outcome.targets.keys()));
            let is_listed = if subject.only.is_empty() { outcome.is_overridden } else { differs() };
            if is_listed {
                let severities: Vec<&str> = outcome.targets.keys().map(|severity| severity.as_str()).collect();
                let effect = if severities.is_empty() {
                    "are turned off".to_owned()
                } else {
                    format!("have the severity {}", severities.join(" or "))
                };
                all.entry((effect, &subject.only)).or_default().insert(&subject.kind);
            }
        }
        all.iter()
            .map(|((effect, only), kinds)| format!("{} {effect}", alerts(&BTreeSet::new(), kinds, only, most)))
            .collect()
    }
}

/// Collects the alerts with the same effect, to describe them in few lines.
#[derive(Default)]
pub(super) struct Lines<'a>(BTreeMap<(String, &'a str), BTreeMap<&'a str, BTreeSet<Severity>>>);

impl<'a> Lines<'a> {
    pub(super) fn add(&mut self, effect: String, subject: &'a Subject, severity: Severity) {
        self.0.entry((effect, &subject.only)).or_default().entry(&subject.kind).or_default().insert(severity);
    }

    /// Returns the lines. They name severities only for a kind that has others too in `row`.
    pub(super) fn into_texts(self, row: &Row, most: usize) -> Vec<String> {
        let mut texts = Vec::new();
        for ((effect, only), kinds) in self.0 {
            let mut by_severities: BTreeMap<BTreeSet<Severity>, BTreeSet<&str>> = BTreeMap::new();
            for (kind, severities) in kinds {
                let outcome = row.outcome(&Subject { kind: kind.into(), only: only.to_owned() });
                let is_whole = outcome.is_none_or(|outcome| outcome.targets.keys().all(|one| severities.contains(one)));
                by_severities.entry(if is_whole { BTreeSet::new() } else { severities }).or_default().insert(kind);
            }
            texts.extend(
                by_severities
                    .iter()
                    .map(|(severities, kinds)| format!("{} {effect}", alerts(severities, kinds, only, most))),
            );
        }
        texts
    }
}

impl Display for Overview {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rows = || std::iter::once(&self.header).chain(&self.rows);
        let width = |column| {
            rows().filter_map(|row| row.get(column)).map(|cell: &String| cell.chars().count().min(WIDEST)).max()
        };
        let widths: Vec<usize> = (0..self.header.len()).filter_map(width).collect();
        for row in rows() {
            let cells: Vec<String> = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
            writeln!(f, "{}", cells.join("  ").trim_end())?;
        }
        self.exceptions.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}
