//! The request of `tidegate ack`.

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tidegate::event::{Acknowledgement, EpisodeId, IssueEvent};
use tidegate::router::{Handle, RouterErrorKind, is_group};

use crate::failure::chain;
use crate::program::PROGRAM;
use crate::report::status;
use crate::run::requests::{Tools, selection};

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
        return Err(format!(
            "{PROGRAM} is not running with this configuration, and only a running agent takes acknowledgements"
        ));
    };
    let snapshot = handle.snapshot().await.map_err(|error| chain(&error))?;
    let mut found = selection::find_alerts(&snapshot, &request.issue)?;
    if request.undo {
        selection::prefer(&mut found, |issue| issue.acknowledgement().is_some());
    }
    let found = selection::confirm(found, &request.issue, request.all)?;
    let issues = selection::to_change(handle, found.clone(), &request.issue, request.all).await?;
    let (groups, singles): (Vec<_>, Vec<_>) = found.into_iter().partition(|issue| is_group(&issue.key));
    for group in groups {
        apply_to_group(handle, group, &request).await?;
    }
    apply_all(handle, &singles.into_iter().cloned().collect::<Vec<_>>(), None, &request).await?;
    // An earlier acknowledgement may have stayed in effect.
    let after = open_issues(handle).await?;
    Ok(selection::list(&issues, |issue| {
        let present = after.iter().find(|present| present.episode == issue.episode);
        let state = match present.map(IssueEvent::acknowledgement) {
            None => "Resolved".to_owned(),
            Some(None) => "Not acknowledged".to_owned(),
            Some(Some(given)) => status::acknowledgement(given),
        };
        format!("{}\n  {state}", selection::title(issue))
    }))
}

pub(super) async fn open_issues(handle: &Handle) -> Result<Vec<IssueEvent>, String> {
    Ok(handle.snapshot().await.map_err(|error| chain(&error))?.issues)
}

async fn apply_to_group(handle: &Handle, group: &IssueEvent, request: &Request) -> Result<(), String> {
    let members = handle.members(group.episode).await.map_err(|error| chain(&error))?;
    // With `--all`, the members are a selection.
    if request.undo && !request.all {
        let result = handle.unacknowledge(group.episode, &*request.acknowledgement.author).await;
        return result.map_err(|error| match error.kind() {
            RouterErrorKind::InvalidAcknowledgement => {
                format!("{}\nTo take back the acknowledgements of all its alerts, add `--all`.", chain(&error))
            }
            _ => chain(&error),
        });
    }
    apply_all(handle, &members, Some(group.episode), request).await
}

/// Changes the issues in batches, because the router searches all open issues for each request. They can be the members of a `group`.
async fn apply_all(
    handle: &Handle,
    issues: &[IssueEvent],
    group: Option<EpisodeId>,
    request: &Request,
) -> Result<(), String> {
    let batches: Vec<_> = issues.chunks(Handle::ACKNOWLEDGEMENT_BATCH).collect();
    // Concurrent requests share their saves.
    let results = join_all(batches.iter().map(|batch| apply(handle, batch, group, request))).await;
    let failed: usize =
        batches.iter().zip(&results).filter(|(_, result)| result.is_err()).map(|(batch, _)| batch.len()).sum();
    match (results.into_iter().find_map(Result::err), issues.len()) {
        (None, _) => Ok(()),
        (Some(first), 1) => Err(first),
        (Some(first), count) => Err(format!("{failed} of {count} issues were not changed: {first}")),
    }
}

async fn apply(
    handle: &Handle,
    batch: &[IssueEvent],
    group: Option<EpisodeId>,
    request: &Request,
) -> Result<(), String> {
    let Request { acknowledgement, undo, all, .. } = request;
    let seen = || batch.iter().map(|issue| (issue.episode, issue.severity)).collect();
    let result = match (batch, undo) {
        ([issue], false) if group.is_none() && !all => {
            handle.acknowledge_up_to(issue.episode, issue.severity, acknowledgement.clone()).await
        }
        ([issue], true) => handle.unacknowledge(issue.episode, &*acknowledgement.author).await,
        (_, false) => handle.acknowledge_all(seen(), group, acknowledgement.clone()).await,
        (_, true) => handle.unacknowledge_all(seen(), &acknowledgement.author).await,
    };
    result.map_err(|error| chain(&error))
}

#[cfg(test)]
mod tests {
    use tidegate::{IssueDetails, IssueKey, Resource, Router, Severity};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn all_leaves_the_notes_of_other_people() {
        let router = Router::builder().build().expect("a valid router");
        let handle = router.handle();
        tokio::spawn(router.run());
        let key = IssueKey::new("full", Resource::new().with_node("a"));
        handle.raise(key, IssueDetails::new(Severity::Warning, "Full")).await.expect("a free kind");
        for (author, all, expected) in [("anna", false, "anna"), ("ben", true, "anna"), ("ben", false, "ben")] {
            let issues = open_issues(&handle).await.expect("the router runs");
            let acknowledgement = Acknowledgement::new(author, issues[0].at).with_note(author);
            let request = Request { issue: "full".to_owned(), acknowledgement, all, undo: false };
            assert_eq!(apply_all(&handle, &issues, None, &request).await, Ok(()));
            let after = open_issues(&handle).await.expect("the router runs");
            assert_eq!(after[0].acknowledgement().map(|given| &*given.note), Some(expected));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn single_issue_that_has_risen_since_the_snapshot_is_refused() {
        let router = Router::builder().build().expect("a valid router");
        let handle = router.handle();
        tokio::spawn(router.run());
        let raise = async |severity| {
            let key = IssueKey::new("full", Resource::new().with_node("a"));
            handle.raise(key, IssueDetails::new(severity, "Full")).await.expect("a free kind");
            open_issues(&handle).await.expect("the router runs")
        };
        let before = raise(Severity::Warning).await;
        let after = raise(Severity::Critical).await;
        let acknowledgement = Acknowledgement::new("anna", after[0].at);
        let request = Request { issue: "full".to_owned(), acknowledgement, all: false, undo: false };

        let error = apply_all(&handle, &before, None, &request).await.expect_err("it has risen");
        assert!(error.contains("the severity has risen from warning to critical"), "{error}");
        assert_eq!(apply_all(&handle, &after, None, &request).await, Ok(()));
    }
}
