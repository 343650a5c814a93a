//! The request of `tidegate ack`.

use std::fmt::Write as _;

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tidegate::event::{Acknowledgement, IssueEvent, Origin, Severity};
use tidegate::router::{Handle, is_group};
use tidegate::sinks::console::escape;

use crate::failure::chain;
use crate::program::PROGRAM;
use crate::report::status;
use crate::run::requests::{self, Tools};

/// The most issues that the output lists.
const LISTED: usize = 20;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) issue: String,
    /// To take one back, only its author is used.
    pub(crate) acknowledgement: Acknowledgement,
    pub(crate) all: bool,
    pub(crate) undo: bool,
}

pub(crate) async fn answer(tools: &Tools, request: Request) -> Result<String, String> {
    let Some(handle) = &tools.handle else {
        return Err(format!("{PROGRAM} is not running; start it, then run this command again"));
    };
    let issues = select(open_issues(handle).await?, &request)?;
    apply_all(handle, &issues, &request).await?;
    // An earlier acknowledgement may have stayed in effect.
    let after = open_issues(handle).await?;
    Ok(list(&issues, |issue| {
        let present = after.iter().find(|present| present.episode == issue.episode);
        let state = match present.map(IssueEvent::acknowledgement) {
            None => "Resolved".to_owned(),
            Some(None) => "Not acknowledged".to_owned(),
            Some(Some(given)) => status::acknowledgement(given),
        };
        format!("{}\n  {state}", escape(&issue.summary))
    }))
}

async fn open_issues(handle: &Handle) -> Result<Vec<IssueEvent>, String> {
    Ok(handle.snapshot().await.map_err(|error| chain(&error))?.issues)
}

/// Changes the issues in batches, because the router searches all open issues for each request.
async fn apply_all(handle: &Handle, issues: &[IssueEvent], request: &Request) -> Result<(), String> {
    // The router skips groups in a batch.
    let (groups, others): (Vec<_>, Vec<_>) = issues.iter().partition(|issue| is_group(&issue.key));
    let batches: Vec<_> = groups.chunks(1).chain(others.chunks(Handle::ACKNOWLEDGEMENT_BATCH)).collect();
    // Concurrent requests share their saves.
    let results = join_all(batches.iter().map(|batch| apply(handle, batch, request))).await;
    let failed: usize =
        batches.iter().zip(&results).filter(|(_, result)| result.is_err()).map(|(batch, _)| batch.len()).sum();
    match (results.into_iter().find_map(Result::err), issues.len()) {
        (None, _) => Ok(()),
        (Some(first), 1) => Err(first),
        (Some(first), count) => Err(format!("{failed} of {count} issues were not changed: {first}")),
    }
}

async fn apply(handle: &Handle, batch: &[&IssueEvent], request: &Request) -> Result<(), String> {
    let Request { acknowledgement, undo, .. } = request;
    let at_any_severity = || batch.iter().map(|issue| (issue.episode, Severity::Critical)).collect();
    let result = match (batch, undo) {
        ([issue], false) => handle.acknowledge(issue.episode, acknowledgement.clone()).await,
        ([issue], true) => handle.unacknowledge(issue.episode, &*acknowledgement.author).await,
        (_, false) => handle.acknowledge_all(at_any_severity(), acknowledgement.clone()).await,
        (_, true) => handle.unacknowledge_all(at_any_severity(), &acknowledgement.author).await,
    };
    result.map_err(|error| chain(&error))
}

/// Returns the issues that a request names. Without `--all`, that must be one.
fn select(mut issues: Vec<IssueEvent>, request: &Request) -> Result<Vec<IssueEvent>, String> {
    let query = &*request.issue;
    issues.retain(|issue| requests::matches(query, &issue.key.id(), issue.episode));
    // The ID of a group has the labels of its members, but it may have other members too.
    prefer(&mut issues, |issue| issue.key.origin() != Origin::Group);
    if !request.all {
        prefer(&mut issues, |issue| issue.key.id() == query);
    }
    if request.undo {
        prefer(&mut issues, |issue| issue.acknowledgement().is_some());
    }
    match issues.len() {
        0 => Err(format!(
            "no open issue matches {query:?}; use its ID or a part of it, such as disk-usage or a node, or an episode"
        )),
        count if count > 1 && !request.all => {
            let choices = list(&issues, |issue| format!("  {}  {}", issue.episode, escape(&issue.summary)));
            Err(format!("{count} open issues match {query:?}; name one of these episodes, or add --all:\n{choices}"))
        }
        _ => Ok(issues),
    }
}

/// Keeps only the preferred issues, if there are any.
fn prefer(issues: &mut Vec<IssueEvent>, is_preferred: impl Fn(&IssueEvent) -> bool) {
    if issues.iter().any(&is_preferred) {
        issues.retain(is_preferred);
    }
}

fn list(issues: &[IssueEvent], line: impl Fn(&IssueEvent) -> String) -> String {
    let mut text: String = issues.iter().take(LISTED).map(|issue| line(issue) + "\n").collect();
    if issues.len() > LISTED {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "and {} more", issues.len() - LISTED);
    }
    text
}

#[cfg(test)]
mod tests {
    use tidegate::event::{EpisodeId, IssueKey, Resource};

    use super::*;

    #[test]
    fn names_match_as_they_are_written_in_alerts() {
        let key = IssueKey::new("disk_full", Resource::new().with_node("10.0.0.3:2113"));
        let matches =
            |query: &str| requests::matches(query, &key.id(), EpisodeId::new(chrono::DateTime::UNIX_EPOCH, [0; 10]));
        assert!(matches("10.0.0.3:2113") && matches("disk_full") && matches(&key.id()));
        assert!(!matches("10.0.0.3:2114"));
    }

    #[test]
    fn several_matches_need_all_unless_one_has_this_id() {
        let now = chrono::DateTime::UNIX_EPOCH;
        let issue = |node: &str, number| {
            let key = IssueKey::new("disk-usage", Resource::new().with_node(node));
            IssueEvent::new(key, EpisodeId::new(now, [number; 10]), Severity::Warning, node, now)
        };
        let issues = vec![issue("n1", 1), issue("n10", 2)];
        let select = |query: &str, all| {
            let acknowledgement = Acknowledgement::new("anna", now);
            select(issues.clone(), &Request { issue: query.to_owned(), acknowledgement, all, undo: false })
        };
        let error = select("disk-usage", false).expect_err("two issues match");
        assert!(error.contains(&format!("or add --all:\n  {}  n1\n", issues[0].episode)), "{error}");
        assert_eq!(select("disk-usage", true).as_deref(), Ok(&issues[..]));
        assert_eq!(select(&issues[0].key.id(), false).as_deref(), Ok(&issues[..1]));
        assert_eq!(select(&issues[1].episode.to_string(), false).as_deref(), Ok(&issues[1..]));
    }
}
