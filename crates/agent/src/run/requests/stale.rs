//! Closes stale issues, for `tidegate close`.

use std::fmt::Write as _;

use tidegate::detect::Ledger;
use tidegate::router::Handle;

use crate::failure::chain;
use crate::program::PROGRAM;
use crate::run::requests::ack::open_issues;
use crate::run::requests::close::Request;
use crate::run::requests::selection;

pub(super) async fn close(handle: &Handle, request: &Request) -> Result<String, String> {
    let Request { words, author, all, .. } = request;
    if author.trim().is_empty() {
        return Err("your name is unknown; add --by NAME".to_owned());
    }
    let open = open_issues(handle).await?;
    let issues = selection::to_change(handle, selection::find(&open, words)?, words, *all).await?;
    let stale: Vec<_> = issues.iter().filter(|issue| Ledger::can_close(issue)).map(|issue| issue.episode).collect();
    let advice =
        format!("Such an issue closes when its problem ends; to stop its alerts until then, use `{PROGRAM} mute`.");
    if stale.is_empty() {
        return Err(format!("nothing was closed: no issue that matches {words:?} is stale. {advice}"));
    }
    for (index, batch) in stale.chunks(Handle::ACKNOWLEDGEMENT_BATCH).enumerate() {
        handle.close_all_stale(batch, author.trim()).await.map_err(|error| {
            match index * Handle::ACKNOWLEDGEMENT_BATCH {
                0 => chain(&error),
                count => format!("after {count} of {} issues: {}", stale.len(), chain(&error)),
            }
        })?;
    }
    // The router skips an issue that has been measured meanwhile.
    let mut after: Vec<_> = open_issues(handle).await?.iter().map(|issue| issue.episode).collect();
    after.sort_unstable();
    let (left, closed): (Vec<_>, Vec<_>) = issues.iter().partition(|issue| after.binary_search(&issue.episode).is_ok());
    let mut text = format!("Issues closed: {}\n", closed.len());
    text.push_str(&selection::list(&closed, |issue| format!("  {}", selection::title(issue))));
    if !left.is_empty() {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "Not stale, so still open: {}. {advice}", left.len());
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use tidegate::{IssueDetails, IssueKey, Resource, Router, Severity};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_command_closes_all_issues_without_measurements() {
        let router = Router::builder().build().expect("a valid router");
        let handle = router.handle();
        tokio::spawn(router.run());
        for pod in 0..=600 {
            let annotations = (pod > 0).then_some((Ledger::ABSENT, "true")).into_iter().collect();
            let key = IssueKey::new("pods", Resource::new().with_node(format!("p{pod}"))).with_annotations(annotations);
            handle.raise(key, IssueDetails::new(Severity::Error, "Restarts")).await.expect("a free kind");
        }
        let run = async |all| {
            let (words, author) = ("pods".to_owned(), "anna".to_owned());
            close(&handle, &Request { words, author, all, only_issues: all, only_integration: false }).await
        };

        assert!(run(false).await.expect_err("several match").contains("add --all"));
        let text = run(true).await.expect("saved");
        assert!(text.starts_with("Issues closed: 600\n") && text.contains("still open: 1."), "{text}");
        assert!(run(false).await.expect_err("not stale").contains("mute"));
        assert_eq!(open_issues(&handle).await.expect("the router runs").len(), 1);
    }
}
