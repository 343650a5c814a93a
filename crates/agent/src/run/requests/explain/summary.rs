//! The short form of `tidegate explain`, for a query that matches many episodes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use tidegate::event::{IssueEvent, figure};
use tidegate::router::{Attempt, Stage};
use tidegate::sinks::console::escape;

use super::{Episode, attempts};
use crate::program::command;
use crate::report::status;
use crate::run::requests::{Tools, reach};

/// The most episodes that are listed.
const EPISODES: usize = 10;
/// The most different results that are listed for an integration.
const RESULTS: usize = 5;

/// Lists the most urgent episodes, and counts the results of all for each integration.
pub(super) fn describe(tools: &Tools, episodes: &[&Episode<'_>], problems: &BTreeMap<String, String>) -> String {
    let mut issues: Vec<&IssueEvent> = episodes.iter().filter_map(|episode| episode.events.last()).collect();
    issues.sort_by_cached_key(|issue| (issue.is_closed(), status::urgency(issue)));
    let open = issues.iter().filter(|issue| !issue.is_closed()).count();
    let mut text = format!("{} episodes match, {open} of them open:\n", episodes.len());
    // Writing to a String cannot fail.
    for issue in issues.iter().take(EPISODES) {
        let state = issue.state.as_str();
        let severity = issue.severity.as_str();
        let opened = figure::time(issue.opened_at);
        let episode = status::short_episode(issue);
        let _ = writeln!(text, "  {episode}  {state:<6}  {severity:<8}  {}, opened {opened}", status::title(issue));
    }
    let omitted = episodes.len() - issues.len().min(EPISODES);
    if omitted > 0 {
        let _ = writeln!(text, "  and {omitted} more");
    }
    let attempted = episodes.iter().flat_map(|episode| episode.attempts.keys().chain(episode.group_attempts.keys()));
    let names: BTreeSet<&str> = attempted.copied().chain(tools.integrations.iter().map(|one| &**one.name())).collect();
    for name in names {
        let problem = problems.get(name).map(|problem| format!(" ({problem})")).unwrap_or_default();
        let _ = writeln!(text, "Deliveries to {}{problem}:", escape(name));
        write_counts(&mut text, episodes.iter().map(|episode| result(episode, name)));
    }
    let _ = writeln!(
        text,
        "For the history of one, run `{command}`; for that of all, add --all.",
        command = command("explain EPISODE")
    );
    text
}

/// The result of an episode in an integration.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Outcome {
    is_failure: bool,
    text: String,
}

impl Outcome {
    fn of(attempt: &Attempt) -> Self {
        Self { is_failure: attempt.outcome != "accepted", text: attempts::result(attempt) }
    }

    fn without_attempt(text: impl Into<String>) -> Self {
        Self { is_failure: false, text: text.into() }
    }
}

/// Writes how often each result occurs: failures first, then the most frequent.
fn write_counts(text: &mut String, results: impl Iterator<Item = Outcome>) {
    let mut counts: BTreeMap<Outcome, usize> = BTreeMap::new();
    for result in results {
        *counts.entry(result).or_default() += 1;
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(result, count)| Reverse((result.is_failure, *count)));
    // Writing to a String cannot fail.
    for (result, count) in counts.iter().take(RESULTS) {
        let _ = writeln!(text, "  {count:>5}  {}", result.text);
    }
    for (is_failure, name) in [(true, "failures"), (false, "results")] {
        let others = counts.iter().skip(RESULTS).filter(|(result, _)| result.is_failure == is_failure);
        let others: usize = others.map(|(_, count)| count).sum();
        if others > 0 {
            let _ = writeln!(text, "  {others:>5}  other {name}");
        }
    }
}

/// Describes the last attempt of an episode, or why there is none.
fn result(episode: &Episode<'_>, name: &str) -> Outcome {
    if let Some(attempt) = episode.attempts.get(name).and_then(|attempts| attempts.last()) {
        return Outcome::of(attempt);
    }
    let standing = episode.reach.iter().flat_map(|reach| &reach.standings).find(|one| *one.integration == *name);
    let Some(standing) = standing else { return Outcome::without_attempt("no attempt") };
    let reason = escape(&reach::reason(standing).unwrap_or_default()).into_owned();
    match standing.stage {
        Stage::Delivered if episode.digests.contains(name) => Outcome::without_attempt("listed in the issue-digest"),
        Stage::Delivered if standing.group.is_some() => Outcome::without_attempt("its group: accepted"),
        Stage::Delivered => Outcome::without_attempt("accepted"),
        Stage::Failing => Outcome { is_failure: true, text: format!("not delivered: {reason}") },
        Stage::Waiting if reason.is_empty() => Outcome::without_attempt("no attempt"),
        Stage::Escalating => Outcome::without_attempt("waits for its escalation"),
        Stage::Waiting | Stage::Held | Stage::Unknown => Outcome::without_attempt(reason),
        Stage::Skipped | Stage::Excluded => Outcome::without_attempt(format!("not sent: {reason}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_failures_come_before_frequent_other_results() {
        let muted = (0..60).map(|number| Outcome::without_attempt(format!("mute {}", number % 6)));
        let failures = (0..7).map(|number| Outcome { is_failure: true, text: format!("rejected: {number}") });
        let mut text = String::new();
        write_counts(&mut text, muted.chain(failures));
        let lines: Vec<&str> = text.lines().map(str::trim).collect();
        assert_eq!(lines[0], "1  rejected: 0");
        assert_eq!(lines[RESULTS..], ["2  other failures", "60  other results"]);
    }
}
