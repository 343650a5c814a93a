//! The short form of `tidegate explain`, for a query that matches many episodes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use tidegate::event::{Event, IssueEvent, figure};
use tidegate::router::{Attempt, Hold, Holds, Integration};
use tidegate::sinks::console::escape;

use super::{Episode, attempts};
use crate::program::PROGRAM;
use crate::query::Tools;
use crate::status;

/// The most episodes that are listed.
const EPISODES: usize = 10;
/// The most different results that are listed for an integration.
const RESULTS: usize = 5;

/// Lists the most urgent episodes, and counts the results of all for each integration.
pub(super) fn describe(
    tools: &Tools,
    episodes: &[&Episode<'_>],
    holds: &Holds,
    problems: &BTreeMap<String, String>,
) -> String {
    let mut issues: Vec<&IssueEvent> = episodes.iter().filter_map(|episode| episode.events.last()).collect();
    issues.sort_by_key(|issue| (issue.is_closed(), status::urgency(issue)));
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
        let integration = tools.integration(name).ok();
        write_counts(&mut text, episodes.iter().map(|episode| result(episode, name, integration, holds)));
    }
    let _ = writeln!(text, "For the history of one, run `{PROGRAM} explain EPISODE`; for that of all, add --all.");
    text
}

/// Writes how often each result occurs, the most frequent first.
fn write_counts(text: &mut String, results: impl Iterator<Item = String>) {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for result in results {
        *counts.entry(result).or_default() += 1;
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    // Writing to a String cannot fail.
    for (result, count) in counts.iter().take(RESULTS) {
        let _ = writeln!(text, "  {count:>5}  {result}");
    }
    let others: usize = counts.iter().skip(RESULTS).map(|(_, count)| count).sum();
    if others > 0 {
        let _ = writeln!(text, "  {others:>5}  other results");
    }
}

/// Describes the last attempt of an episode, or why there is none.
fn result(episode: &Episode<'_>, name: &str, integration: Option<&Integration>, holds: &Holds) -> String {
    let last = |attempts: Option<&Vec<&Attempt>>| attempts?.last().map(|attempt| attempts::result(attempt));
    if let Some(result) = last(episode.attempts.get(name)) {
        return result;
    }
    let Some(issue) = episode.events.last() else { return "no attempt".to_owned() };
    match holds.reason(issue, name).filter(|_| !issue.is_closed()) {
        Some(Hold::Escalation(_)) => return "waits for its escalation".to_owned(),
        Some(hold) => return escape(&crate::holds::describe(hold)).into_owned(),
        None => {}
    }
    if let Some(result) = last(episode.group_attempts.get(name)) {
        return format!("its group: {result}");
    }
    if episode.digests.contains(name) {
        return "listed in the issue-digest".to_owned();
    }
    let is_selected = integration.is_some_and(|integration| integration.select(issue).is_ok());
    let rule = integration.and_then(|integration| integration.excludes(&Event::from(issue.clone())));
    rule.filter(|_| !is_selected).map_or_else(|| "no attempt".to_owned(), |rule| format!("not sent: {rule}"))
}
