//! Finds the issues that the words of a command name. They are those that `tidegate status` lists for these words.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Write as _;

use tidegate::event::IssueEvent;
use tidegate::router::{Handle, IssueFilter, Snapshot, is_group};
use tidegate::sinks::console::escape;

use crate::failure::chain;
use crate::program::command;

/// The most issues that the output lists.
const LISTED: usize = 20;

pub(crate) fn filter(words: &str) -> Result<IssueFilter, String> {
    words.parse().map_err(|error| format!("invalid filter: {}", chain(&error)))
}

/// Returns the open issues and groups that words name.
pub(super) fn find<'a>(open: &'a [IssueEvent], words: &str) -> Result<Vec<&'a IssueEvent>, String> {
    let filter = filter(words)?;
    // A group lacks most labels of its members, so a filter would select members that do not match.
    let names_group = |group: &IssueEvent| {
        IssueFilter::ends_episode(group.episode, words) || **group.key.kind() == *words || group.key.id() == words
    };
    let is_named = |issue: &&IssueEvent| if is_group(&issue.key) { names_group(issue) } else { filter.matches(issue) };
    Ok(open.iter().filter(is_named).collect())
}

/// Like [`find`]. The alert of a stopped service can also be named by its first stream after that has recovered.
pub(super) fn find_alerts<'a>(snapshot: &'a Snapshot, words: &str) -> Result<Vec<&'a IssueEvent>, String> {
    let found = find(&snapshot.issues, words)?;
    if !found.is_empty() {
        return Ok(found);
    }
    let filter = filter(words)?;
    let named = snapshot.continued.iter().filter(|(alert, _)| filter.matches(alert));
    let episodes: BTreeSet<_> = named.map(|(_, episode)| episode).collect();
    Ok(snapshot.issues.iter().filter(|issue| episodes.contains(&issue.episode)).collect())
}

/// Replaces each group by its firing members.
pub(super) async fn with_members<'a>(
    handle: &Handle,
    found: &[&'a IssueEvent],
) -> Result<Vec<Cow<'a, IssueEvent>>, String> {
    let mut issues = Vec::new();
    for issue in found {
        if is_group(&issue.key) {
            let members = handle.members(issue.episode).await.map_err(|error| chain(&error))?;
            issues.extend(members.into_iter().map(Cow::Owned));
        } else {
            issues.push(Cow::Borrowed(*issue));
        }
    }
    // Several integrations can have a group with the same member.
    let mut episodes = BTreeSet::new();
    issues.retain(|issue| episodes.insert(issue.episode));
    Ok(issues)
}

/// Returns the issues to change, or an error if there are none.
pub(super) async fn to_change(
    handle: &Handle,
    found: Vec<&IssueEvent>,
    words: &str,
    all: bool,
) -> Result<Vec<IssueEvent>, String> {
    let issues = with_members(handle, &confirm(found, words, all)?).await?;
    if issues.is_empty() {
        return Err("all alerts of the group are muted, inhibited or resolved".to_owned());
    }
    Ok(issues.into_iter().map(Cow::into_owned).collect())
}

/// Requires that one issue or group was found, or with `all` at least one. An exact ID or kind wins over a part of a text.
pub(super) fn confirm<'a>(
    mut found: Vec<&'a IssueEvent>,
    words: &str,
    all: bool,
) -> Result<Vec<&'a IssueEvent>, String> {
    if !all {
        prefer(&mut found, |issue| issue.key.id() == words || **issue.key.kind() == *words);
    }
    match found.len() {
        count if count == 0 || filter(words)?.is_empty() => Err(format!(
            "no open issue matches {words:?}; use the words of `{command}`, an ID or an episode",
            command = command("status")
        )),
        count if count > 1 && !all => {
            let choices = list(&found, |issue| format!("  {}  {}", issue.episode, title(issue)));
            Err(format!("{count} open issues match {words:?}; name one of these episodes, or add --all:\n{choices}"))
        }
        _ => Ok(found),
    }
}

/// Returns the summary of an issue, with its node unless that is in it.
pub(crate) fn title(issue: &IssueEvent) -> String {
    let node = issue.key.resource().node.as_deref().filter(|node| !issue.summary.contains(node));
    escape(&node.map_or_else(|| issue.summary.clone(), |node| format!("{} ({node})", issue.summary))).to_string()
}

/// Keeps only the preferred issues, if there are any.
pub(super) fn prefer(issues: &mut Vec<&IssueEvent>, is_preferred: impl Fn(&&IssueEvent) -> bool) {
    if issues.iter().any(&is_preferred) {
        issues.retain(is_preferred);
    }
}

pub(crate) fn list<T>(issues: &[T], line: impl Fn(&T) -> String) -> String {
    let mut text: String = issues.iter().take(LISTED).map(|issue| line(issue) + "\n").collect();
    if issues.len() > LISTED {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "and {} more", issues.len() - LISTED);
    }
    text
}

#[cfg(test)]
mod tests {
    use tidegate::event::{EpisodeId, IssueKey, Resource, Severity};

    use super::*;

    fn issue(node: &str, number: u8) -> IssueEvent {
        let now = chrono::DateTime::UNIX_EPOCH;
        let key = IssueKey::new("disk_full", Resource::new().with_node(node));
        IssueEvent::new(key, EpisodeId::new(now, [number; 10]), Severity::Warning, format!("disk {number}"), now)
    }

    #[test]
    fn names_match_as_they_are_written_in_alerts() {
        let issues = [issue("10.0.0.3:2113", 1)];
        let matches = |words: &str| find(&issues, words).expect(words).len() == 1;
        assert!(matches("10.0.0.3:2113") && matches("disk_full") && matches(&issues[0].key.id()));
        assert!(!matches("10.0.0.3:2114"));
    }

    #[test]
    fn only_its_kind_id_or_episode_names_a_group() {
        let key = IssueKey::new("alert-group", Resource::new()).with_labels([("cluster", "web")].into_iter().collect());
        let groups = [IssueEvent { key, ..issue("", 1) }];
        let matches = |words: &str| find(&groups, words).expect(words).len() == 1;
        assert!(
            matches("alert-group") && matches(&groups[0].key.id()) && matches(&groups[0].episode.to_string()[30..])
        );
        assert!(!matches("env!=prod") && !matches("group") && !matches("web"));
    }

    #[test]
    fn several_matches_need_all_unless_one_has_this_id() {
        let issues = [issue("n1", 1), issue("n10", 2)];
        let select = |words: &str, all| confirm(find(&issues, words)?, words, all);
        let error = select("disk_full", false).expect_err("two issues match");
        assert!(error.contains(&format!("or add --all:\n  {}  disk 1 (n1)\n", issues[0].episode)), "{error}");
        assert_eq!(select("disk_full", true), Ok(vec![&issues[0], &issues[1]]));
        assert_eq!(select(&issues[0].key.id(), false), Ok(vec![&issues[0]]));
        assert_eq!(select(&issues[1].episode.to_string(), false), Ok(vec![&issues[1]]));
        assert!(select(",", true).is_err());
    }
}
