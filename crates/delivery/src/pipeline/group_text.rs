//! The message about a group.

use tidegate_event::internal::{is_own_or_raised, stated, with_source_labels};
use tidegate_event::{GroupContent, GroupedAlert, IssueEvent, IssueKey, Labels, Name, Origin, Severity, figure, text};
use tidegate_sink::{Keeps, Profile};

use super::lead::Leads;
use super::members::Members;

/// The longest parts of the cause, in characters. Together, they fit into a Slack message.
const LINE: usize = 250;
const DESCRIPTION: usize = 200;
const FIRING: usize = 1_500;
const CLOSED: usize = 500;
/// The most lines of a list.
const LINES: usize = 20;
const DESELECTED: &str = "The remaining alerts are no longer sent here";

/// The most alerts that an event of a group lists. There is a limit because each event is saved whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Capacity {
    firing: usize,
    firing_bytes: usize,
    pub(super) ended: usize,
}

impl Capacity {
    /// For messages and templates.
    const USUAL: Self = Self { firing: 100, firing_bytes: 32 * 1024, ended: 20 };
    /// For a service that tracks each alert.
    const WHOLE: Self = Self { firing: 1_000, firing_bytes: 1024 * 1024, ended: 1_000 };
}

/// How a destination shows groups.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Form {
    /// Whether it tracks each member.
    pub(super) is_whole: bool,
    /// Whether a digest states its count. That needs edits that page nobody, and a pager's edit can reopen an incident.
    pub(super) has_count: bool,
}

impl Form {
    pub(super) fn of(profile: &Profile) -> Self {
        Self {
            is_whole: profile.has_whole_groups(),
            has_count: profile.can_edit() && profile.keeps() == Keeps::Messages,
        }
    }

    pub(super) fn capacity(self) -> Capacity {
        if self.is_whole { Capacity::WHOLE } else { Capacity::USUAL }
    }
}

/// The parts of an event of a group.
pub(super) struct Content {
    /// With the shared annotations and the alerts.
    pub(super) key: IssueKey,
    pub(super) severity: Severity,
    pub(super) summary: String,
    pub(super) cause: String,
    pub(super) remedy: Name,
}

/// Returns the values of `group_by`. Labels that begin with `__` are internal.
pub(super) fn group_labels(group: &IssueKey) -> Labels {
    retain(group.labels(), |name, _| !name.starts_with("__"))
}

/// Returns the values of `group_by` that only an edit changes.
fn fixed_labels(group: &IssueKey) -> Labels {
    retain(&group_labels(group), |name, _| &**name != "severity")
}

/// Returns whether a member still has the labels of its group.
pub(super) fn fits(group: &IssueKey, member: &IssueEvent) -> bool {
    let labels = member.label_view();
    fixed_labels(group).iter().all(|(name, value)| labels.value(name) == Some(value))
}

/// Returns the source labels among the labels that the firing members share.
fn source_labels(members: &Members, shared: &Labels) -> Labels {
    let first = members.firing().next();
    retain(shared, |name, _| first.is_some_and(|first| stated(&first.key).source_labels.value(name).is_some()))
}

/// Converts a member that has closed.
pub(super) fn ended(member: &IssueEvent) -> GroupedAlert {
    let mut alert = GroupedAlert::from(member);
    member.title().clone_into(&mut alert.summary);
    alert.expired = member.key.origin() == Origin::Alert && member.stale;
    alert
}

/// Returns the texts of a group. `ended` has the latest first.
pub(super) fn describe(key: &IssueKey, members: &Members, ended: &[GroupedAlert], form: Form) -> Content {
    let firing = listed(members, form.capacity());
    let first = firing.first().or(ended.first());
    let severity = first.map_or(Severity::Info, |alert| alert.severity);
    if key.is_digest() {
        return describe_digest(key, members, ended, severity, form);
    }
    let is_shared = |of: fn(&GroupedAlert) -> &Labels, name: &Name, value: &Name| {
        ended.iter().all(|alert| of(alert).value(name) == Some(value))
    };
    let (labels, annotations) = members.shared().unwrap_or_else(|| {
        let labels = first.map(|alert| alert.labels.clone()).unwrap_or_default();
        let annotations = first.map(|alert| alert.annotations.clone()).unwrap_or_default();
        (labels, retain(&annotations, |name, value| is_shared(|alert| &alert.annotations, name, value)))
    });
    // Recipients depend on these labels, so a member that has changed teams must not remove them.
    let of_sources = source_labels(members, &labels);
    let of_all = retain(&labels, |name, value| is_shared(|alert| &alert.labels, name, value));
    let parts = [fixed_labels(key), of_sources, of_all];
    let labels: Labels =
        parts.iter().flat_map(Labels::iter).map(|(name, value)| (name.clone(), value.clone())).collect();
    let leads = Leads::of(members, Capacity::USUAL.firing);
    let (summary, cause, remedy) = match members.firing().next() {
        Some(only) if members.firing_count() == 1 && ended.is_empty() => {
            (only.summary.clone(), cause_of_one(key, only), only.remedy.clone())
        }
        _ => {
            (summary(key, members, leads.title(), ended), cause(members, ended, &labels, &annotations), leads.remedy())
        }
    };
    let lead = leads.index().filter(|index| *index < firing.len());
    let alerts = firing.into_iter().chain(ended.iter().cloned()).collect();
    let mut content = GroupContent::new(labels, members.firing_count(), alerts);
    content.lead = lead;
    Content { key: key.clone().with_annotations(annotations).with_group(content), severity, summary, cause, remedy }
}

/// Gives the `last` event of a version without leads the present texts, if nothing else has changed.
///
/// New words alone need no edit, which can reopen an incident that a person has resolved.
pub(super) fn adopt_texts(last: &mut IssueEvent, present: &IssueEvent) {
    let Some((former, content)) = last.key.group().zip(present.key.group()) else { return };
    let is_reworded = (former.lead.is_none() && content.lead.is_some())
        && (former.firing, &former.alerts) == (content.firing, &content.alerts)
        && last.facts.circumstances() == present.facts.circumstances();
    if is_reworded {
        let IssueEvent { key, summary, cause, remedy, .. } = present.clone();
        (last.key, last.summary, last.cause, last.remedy) = (key, summary, cause, remedy);
    }
}

/// Returns the first firing members, at least one.
fn listed(members: &Members, capacity: Capacity) -> Vec<GroupedAlert> {
    let mut bytes = 0;
    let has_room = |member: &&IssueEvent| {
        let texts = member.key.labels().iter().chain(member.key.annotations().iter());
        let fits = bytes < capacity.firing_bytes;
        bytes += member.summary.len() + texts.map(|(name, value)| name.len() + value.len()).sum::<usize>();
        fits
    };
    members.firing().take(capacity.firing).take_while(has_room).map(GroupedAlert::from).collect()
}

fn cause_of_one(group: &IssueKey, member: &IssueEvent) -> String {
    let location = Some(member.key.resource()).filter(|resource| *resource != group.resource());
    let location = location.map(|resource| format!(": {resource}")).unwrap_or_default();
    format!("{}\n{}{location}", member.cause, member.key.kind()).trim_start().to_owned()
}

fn summary(key: &IssueKey, members: &Members, lead: Option<&IssueEvent>, ended: &[GroupedAlert]) -> String {
    if let Some(lead) = lead {
        return match members.firing_count() - 1 {
            0 => lead.summary.clone(),
            others => format!("{} (and {others} more)", text::line(&lead.summary, LINE)),
        };
    }
    let count = match (members.firing_count(), ended) {
        (0, _) if members.has_deselected() => DESELECTED.to_owned(),
        (0, _) if members.held_count() > 0 => "Only muted or inhibited alerts are left".to_owned(),
        (0, [only]) => return only.summary.clone(),
        (0, _) => "All alerts closed".to_owned(),
        _ if members.are_recovered() => "No alert has a problem at present".to_owned(),
        (1, _) => "1 alert firing".to_owned(),
        (firing, _) => format!("{firing} alerts firing"),
    };
    let labels = list(&group_labels(key));
    if labels.is_empty() { count } else { text::line(&format!("{count}: {labels}"), LINE) }
}

fn cause(members: &Members, ended: &[GroupedAlert], labels: &Labels, annotations: &Labels) -> String {
    // The labels come first: they distinguish the lines, and a line may be cut.
    let line = |state: &str, own: &Labels, summary: &str| {
        let own = list(&retain(own, |name, value| &**name != "severity" && labels.value(name) != Some(value)));
        let separator = if own.is_empty() { "" } else { ", " };
        text::line(&format!("- {state}{separator}{own}: {summary}"), LINE)
    };
    let shared = description(annotations);
    let firing_line = |member: &IssueEvent| {
        let line = line(state(member), &member.label_view(), member.title());
        let (own, limit) = if is_own_or_raised(&member.key) && !member.cause.is_empty() {
            // A few members share the room of the list. 4: the line breaks and the indentation.
            let share = (FIRING / members.firing_count()).saturating_sub(line.chars().count() + 4);
            (&*member.cause, share.max(DESCRIPTION))
        } else {
            (description(member.key.annotations()), DESCRIPTION)
        };
        if own.is_empty() || own == shared { line } else { format!("{line}\n  {}", text::line(own, limit)) }
    };
    let closed_line = |alert: &GroupedAlert| {
        let state = if alert.expired { "no longer reported" } else { "resolved" };
        let at = alert.ends_at.map(figure::time).unwrap_or_default();
        line(&format!("{state} {at}"), &alert.labels, &alert.summary)
    };
    let firing = members.firing_count();
    let closed_limit = if firing == 0 { FIRING + CLOSED } else { CLOSED };
    let closed_title = if ended.len() < Capacity::USUAL.ended {
        "Closed:\n".to_owned()
    } else {
        format!("Closed (the latest {LINES}):\n")
    };
    let parts = [
        ("", text::cut(shared, LINE)),
        ("Firing:\n", lines(members.firing().map(firing_line), firing, FIRING, true)),
        (&closed_title, text::list(ended.iter().map(closed_line), LINES, closed_limit)),
        ("Labels: ", text::line(&list(labels), LINE)),
    ];
    let parts = parts.iter().filter(|(_, text)| !text.is_empty()).map(|(title, text)| format!("{title}{text}"));
    parts.collect::<Vec<_>>().join("\n")
}

fn describe_digest(
    key: &IssueKey,
    members: &Members,
    ended: &[GroupedAlert],
    severity: Severity,
    form: Form,
) -> Content {
    let line = |member: &IssueEvent| text::line(&format!("- {}: {}", state(member), member.title()), LINE);
    let count = members.firing_count();
    let list = if count == 0 && !ended.is_empty() {
        let closed_line = |alert: &GroupedAlert| text::line(&format!("- {}", alert.summary), LINE);
        format!(" The last to close:\n{}", text::list(ended.iter().map(closed_line), LINES, FIRING + CLOSED))
    } else {
        lines(members.firing().map(line), count, FIRING + CLOSED, form.has_count)
    };
    let (summary, cause) = match count {
        0 if members.has_deselected() => (DESELECTED.to_owned(), "The other issues of the list are closed."),
        0 if members.held_count() > 0 => {
            ("Only muted issues are left".to_owned(), "The other issues of the list are closed.")
        }
        0 => ("List of further issues".to_owned(), "All issues of the list are closed."),
        _ if !form.has_count => (
            "More issues are open".to_owned(),
            "Many issues opened at once, and more may follow. These have no message of their own:\n",
        ),
        1 => ("1 more issue is open".to_owned(), "Many issues opened at once. This one has no message of its own:\n"),
        _ => (
            format!("{count} more issues are open"),
            "Many issues opened at once. These have no message of their own:\n",
        ),
    };
    let remedy = "Look for a common cause first, such as the network or a shared disk.".into();
    let labels = members.shared().map(|(shared, _)| source_labels(members, &shared)).unwrap_or_default();
    Content { key: with_source_labels(key.clone(), labels), severity, summary, cause: format!("{cause}{list}"), remedy }
}

/// Returns the word before an open member in a list.
fn state(member: &IssueEvent) -> &'static str {
    if member.is_recovered() { "recovered" } else { member.severity.as_str() }
}

/// Joins the first of `count` lines, up to `limit` characters, and mentions the others.
fn lines(all: impl Iterator<Item = String>, count: usize, limit: usize, has_count: bool) -> String {
    let mut length = 0;
    let fits = |line: &String| {
        length += line.chars().count() + 1;
        length <= limit
    };
    let mut shown: Vec<String> = all.take(LINES).take_while(fits).collect();
    match count.saturating_sub(shown.len()) {
        0 => {}
        others if has_count => shown.push(format!("- and {others} more, not shown")),
        _ => shown.push("- and more, not shown".to_owned()),
    }
    shown.join("\n")
}

fn description(annotations: &Labels) -> &str {
    annotations.value("description").or(annotations.value("message")).map_or("", |text| text.trim())
}

fn list(labels: &Labels) -> String {
    let public = labels.iter().filter(|(name, _)| !name.starts_with("__"));
    public.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(", ")
}

fn retain(labels: &Labels, keeps: impl Fn(&Name, &Name) -> bool) -> Labels {
    labels
        .iter()
        .filter(|(name, value)| keeps(name, value))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}
