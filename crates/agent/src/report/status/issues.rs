//! The list of open issues in `tidegate status`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use tidegate::event::IssueEvent;
use tidegate::event::internal::BASE_LABELS;
use tidegate::router::{Hold, Holds};
use tidegate::sinks::console::escape;

use super::{TIME, short_episode, title};
use crate::program::command;
use crate::report::holds;

/// The most issues that are listed without groups.
const UNGROUPED: usize = 20;
/// The fewest issues of one kind and severity that become one line.
const SMALLEST_GROUP: usize = 4;
/// The most issues and groups that are listed.
const ROWS: usize = 40;
/// The most nodes that the line of a group names.
const NODES: usize = 3;

/// Describes the sorted `issues` that a filter has selected from `open` ones.
pub(crate) fn describe(issues: &[&IssueEvent], open: usize, holds: &Holds, all: bool) -> String {
    let mut text = heading(issues, open);
    let rows = if all || issues.len() <= UNGROUPED { singles(issues) } else { grouped(issues) };
    let (listed, omitted) = rows.split_at(if all { rows.len() } else { rows.len().min(ROWS) });
    for row in listed {
        match row.as_slice() {
            [issue] => write_issue(&mut text, issue, holds),
            group => write_group(&mut text, group, holds),
        }
    }
    // Writing to a String cannot fail.
    if !omitted.is_empty() {
        let _ = writeln!(text, "  and {} more", omitted.iter().map(Vec::len).sum::<usize>());
    }
    if listed.len() < issues.len() {
        let _ = writeln!(
            text,
            "  To see each issue, add --all, or a filter: {command}",
            command = command("status WORD LABEL=VALUE")
        );
    }
    text
}

/// Returns a line such as `Open issues: 3 of 300 (1 critical, 2 warning)`.
fn heading(issues: &[&IssueEvent], open: usize) -> String {
    let total = if issues.len() == open { String::new() } else { format!(" of {open}") };
    let severities = issues.chunk_by(|one, other| one.severity == other.severity);
    let counts: Vec<_> =
        severities.filter_map(|same| Some(format!("{} {}", same.len(), same.first()?.severity.as_str()))).collect();
    let counts = if counts.is_empty() { String::new() } else { format!(" ({})", counts.join(", ")) };
    let recovered = match issues.iter().filter(|issue| issue.is_recovered()).count() {
        0 => String::new(),
        1 => "; 1 has recovered and is closing".to_owned(),
        count if count == issues.len() => format!("; all {count} have recovered and are closing"),
        count => format!("; {count} have recovered and are closing"),
    };
    format!("Open issues: {}{total}{counts}{recovered}\n", issues.len())
}

fn singles<'a>(issues: &[&'a IssueEvent]) -> Vec<Vec<&'a IssueEvent>> {
    issues.iter().map(|issue| vec![*issue]).collect()
}

/// Combines the issues of one kind and severity, at the position of the first one.
fn grouped<'a>(issues: &[&'a IssueEvent]) -> Vec<Vec<&'a IssueEvent>> {
    let mut groups: BTreeMap<_, (usize, Vec<&IssueEvent>)> = BTreeMap::new();
    for (position, issue) in issues.iter().enumerate() {
        let (_, members) = groups.entry((issue.severity, issue.key.kind())).or_insert((position, Vec::new()));
        members.push(issue);
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_by_key(|(position, _)| *position);
    let rows = |members: Vec<_>| if members.len() < SMALLEST_GROUP { singles(&members) } else { vec![members] };
    groups.into_iter().flat_map(|(_, members)| rows(members)).collect()
}

fn write_issue(text: &mut String, issue: &IssueEvent, holds: &Holds) {
    let severity = issue.severity.as_str();
    let since = issue.began_at().format(TIME);
    // Writing to a String cannot fail.
    let _ = writeln!(text, "  {severity:<8}  {}  {}, since {since}", short_episode(issue), kind_and_title(issue));
    let acknowledgement = issue.acknowledgement().map(super::acknowledgement);
    let hold = holds::for_all(holds, issue).map(|hold| escape(&holds::describe(hold)).into_owned());
    let stale = issue.stale.then(|| "stale: no recent measurements".to_owned());
    for note in [extra_labels(issue), acknowledgement, hold, stale].into_iter().flatten() {
        let _ = writeln!(text, "{:26}{note}", "");
    }
}

/// Returns the kind, which `mute` and `ack` accept, and the title. The title of an alert often starts with its kind already.
fn kind_and_title(issue: &IssueEvent) -> String {
    let (kind, title) = (escape(issue.key.kind()), title(issue));
    if title.split([' ', ':']).next() == Some(&kind) { title } else { format!("{kind}: {title}") }
}

/// Lists the further labels of an own issue, as routes and filters see them.
fn extra_labels(issue: &IssueEvent) -> Option<String> {
    let view = issue.label_view();
    let extra = view.iter().filter(|(name, _)| !BASE_LABELS.contains(&&***name) && issue.key.labels().is_empty());
    let pairs: Vec<String> = extra.map(|(name, value)| format!("{name}={value:?}")).collect();
    (!pairs.is_empty()).then(|| format!("labels: {}", escape(&pairs.join(", "))))
}

fn write_group(text: &mut String, members: &[&IssueEvent], holds: &Holds) {
    let Some(oldest) = members.iter().min_by_key(|issue| issue.began_at()) else { return };
    let severity = oldest.severity.as_str();
    let size = format!("{} issues", members.len());
    let kind = escape(oldest.key.kind());
    let since = oldest.began_at().format(TIME);
    // Writing to a String cannot fail.
    let _ = write!(text, "  {severity:<8}  {size:>12}  {kind}{}, since {since}", nodes(members));
    let acknowledged = members.iter().filter(|issue| issue.acknowledgement().is_some()).count();
    let held: Vec<Hold<'_>> = members.iter().filter_map(|issue| holds::for_all(holds, issue)).collect();
    let muted = held.iter().filter(|hold| matches!(hold, Hold::Mute(_))).count();
    let inhibited = held.iter().filter(|hold| matches!(hold, Hold::Inhibited(_))).count();
    let recovered = members.iter().filter(|issue| issue.is_recovered()).count();
    for (count, state) in
        [(recovered, "recovered"), (acknowledged, "acknowledged"), (muted, "muted"), (inhibited, "inhibited")]
    {
        if count > 0 {
            let _ = write!(text, "; {count} {state}");
        }
    }
    text.push('\n');
}

/// Names the nodes of a group, or counts them if there are many.
fn nodes(members: &[&IssueEvent]) -> String {
    let mut nodes: Vec<&str> = members.iter().filter_map(|issue| issue.key.resource().node.as_deref()).collect();
    nodes.sort_unstable();
    nodes.dedup();
    match nodes.len() {
        0 => String::new(),
        1..=NODES => format!(" on {}", escape(&nodes.join(", "))),
        count => format!(" on {count} nodes"),
    }
}

#[cfg(test)]
mod tests {
    use tidegate::event::Stability;
    use tidegate_testkit::sample;

    use super::*;

    #[test]
    fn heading_counts_the_recovered_issues() {
        let (open, recovered) = (&sample::issue(), &sample::issue().with_stability(Stability::Recovering));
        for (issues, end) in [
            ([open, open, open], ""),
            ([open, open, recovered], "; 1 has recovered and is closing"),
            ([open, recovered, recovered], "; 2 have recovered and are closing"),
            ([recovered; 3], "; all 3 have recovered and are closing"),
        ] {
            assert_eq!(heading(&issues, 3), format!("Open issues: 3 (3 warning){end}\n"));
        }
    }
}
