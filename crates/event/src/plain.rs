//! The plain form of an alert, for a service that has rejected the full one. It has short ASCII texts without markup.

use std::sync::Arc;

use crate::alias::Alias;
use crate::facts::{Composed, Published};
use crate::stated::Stated;
use crate::{
    Acknowledgement, Event, Facts, GroupContent, GroupedAlert, IssueEvent, IssueKey, Labels, Name, Notification,
    Resource, text,
};

/// The longest name or value, and the longest line, in characters.
const WORD: usize = 64;
const LINE: usize = 200;
/// The labels that always stay, and the number of others.
const MAIN_LABELS: [&str; 4] = ["alertname", "severity", "cluster", "instance"];
const OTHER_LABELS: usize = 12;
/// The most alerts of a group.
const MEMBERS: usize = 5;

impl IssueEvent {
    /// Returns whether this is the minimal text of an alert that the service has rejected. A sink then omits its templates.
    pub fn is_plain(&self) -> bool {
        self.facts.presentation().full.is_some()
    }
}

/// Returns the event that a [plain](IssueEvent::is_plain) one stands for, or else `issue`.
pub fn full(issue: &IssueEvent) -> &IssueEvent {
    issue.facts.presentation().full.as_deref().unwrap_or(issue)
}

/// Returns the plain form of an issue or a notification. An issue keeps its ID.
///
/// `keeps_alerts`: the service identifies each alert by its labels, so all labels and members stay.
pub fn to_plain(event: &Event, keeps_alerts: bool) -> Event {
    match event {
        Event::Issue(issue) => plain_issue(issue, keeps_alerts).into(),
        Event::Notification(full) => {
            let ends = text::cut_middle(&full.message, LINE - "..".len(), |_| None);
            let mut message = ascii(&ends.replacen('…', "...", 1), LINE);
            if message != full.message {
                message.push_str(" (The service has rejected the full text.)");
            }
            Notification { message, ..Notification::clone(full) }.into()
        }
        Event::Log(_) | Event::Metric(_) => event.clone(),
    }
}

fn plain_issue(full: &IssueEvent, keeps_alerts: bool) -> IssueEvent {
    let mut key = plain_key(full);
    let summary = summary(&key);
    if keeps_alerts {
        key = without_annotations(full, &key);
    }
    IssueEvent {
        summary,
        cause: "The service has rejected the full text of this alert.".to_owned(),
        remedy: format!("For the details, run: `tidegate explain {}`", full.key.id()).into(),
        evidence: Vec::new(),
        key,
        facts: plain_facts(full),
        ..full.clone()
    }
}

fn plain_key(full: &IssueEvent) -> IssueKey {
    let Resource { cluster, node, part } = full.key.resource();
    let [cluster, node, part] = [cluster, node, part].map(|name| name.as_deref().map(word));
    let mut key = IssueKey::new(word(full.key.kind()), Resource { cluster, node, part });
    key = key.with_labels(plain_labels(full.key.labels()));
    // It lists the values that stay, so that a new text is left out.
    let Stated { ref group, within_limit, catching_up, times, waits_for_streams, raised, .. } = *full.key.stated();
    let group = group.as_deref().map(plain_group).map(Arc::new);
    *key.stated_mut() =
        Stated { group, within_limit, catching_up, times, waits_for_streams, raised, ..Stated::default() };
    *key.alias_mut() = Alias { full: Some(full.key.clone()), agent: full.key.alias().agent };
    key
}

fn plain_facts(full: &IssueEvent) -> Facts {
    let mut facts = Facts::new(Published {
        composed: Composed { notes: None, ..full.facts.composed().clone() },
        acknowledgement: full.acknowledgement().map(plain_acknowledgement).map(Arc::new),
        moved: full.is_moved(),
        ..Published::default()
    });
    let presentation = facts.presentation_mut();
    (presentation.notice, presentation.full) = (full.notice(), Some(Arc::new(full.clone())));
    presentation.at_destination = full.facts.presentation().at_destination;
    facts
}

fn plain_acknowledgement(given: &Acknowledgement) -> Acknowledgement {
    Acknowledgement { author: ascii(&given.author, WORD), note: String::new(), ..given.clone() }
}

/// Returns the key of `full` without any annotations, and with the other values of `plain`.
fn without_annotations(full: &IssueEvent, plain: &IssueKey) -> IssueKey {
    let mut key = full.key.clone();
    let Stated { extra_labels, source_labels, .. } = full.key.stated().clone();
    *key.stated_mut() = Stated { extra_labels, source_labels, ..plain.stated().clone() };
    let Some(group) = full.key.group() else { return key };
    let exact = |alert: &GroupedAlert| GroupedAlert { labels: alert.labels.clone(), ..plain_alert(alert) };
    key.with_group(GroupContent::new(group.labels.clone(), group.firing, group.alerts.iter().map(exact).collect()))
}

fn plain_group(group: &GroupContent) -> GroupContent {
    let alerts = group.alerts.iter().take(MEMBERS).map(plain_alert).collect();
    GroupContent::new(plain_labels(&group.labels), group.firing, alerts)
}

fn plain_alert(alert: &GroupedAlert) -> GroupedAlert {
    GroupedAlert {
        labels: plain_labels(&alert.labels),
        routing_labels: None,
        annotations: Labels::new(),
        summary: ascii(alert.labels.value("alertname").map_or("alert", |name| name), WORD),
        ..alert.clone()
    }
}

fn plain_labels(labels: &Labels) -> Labels {
    let (main, others): (Vec<_>, Vec<_>) = labels.iter().partition(|(name, _)| MAIN_LABELS.contains(&&***name));
    let kept = main.into_iter().chain(others.into_iter().take(OTHER_LABELS));
    kept.map(|(name, value)| (word(name), word(value))).collect()
}

fn summary(key: &IssueKey) -> String {
    let Some(group) = key.group() else {
        return key.to_string();
    };
    let mut names: Vec<&str> = group.alerts.iter().map(|alert| alert.summary.as_str()).collect();
    names.dedup();
    ascii(&format!("{} firing: {}", group.firing, names.join(", ")), LINE)
}

pub(crate) fn word(text: &str) -> Name {
    ascii(text, WORD).into()
}

/// Returns the start of a text. Each character that can be markup, or is not ASCII, becomes a question mark.
fn ascii(text: &str, limit: usize) -> String {
    let plain = |character: char| match character {
        _ if character.is_ascii_alphanumeric() || ".,:-_/%=()".contains(character) => character,
        _ if character.is_whitespace() => ' ',
        _ => '?',
    };
    text.chars().take(limit).map(plain).collect()
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;
    use crate::{Acknowledgement, EpisodeId, Notice, Severity};

    #[test]
    fn keeps_the_id_and_no_odd_character() {
        let odd = "größe <b>\0😀".repeat(500);
        let labels: Labels = [("alertname", "Disk😀"), ("team", &odd)].into_iter().collect();
        let key = IssueKey::new("Disk😀", Resource::new().with_node(&*odd)).with_labels(labels.clone());
        let at = DateTime::UNIX_EPOCH;
        let mut issue =
            IssueEvent::new(key.with_annotations(labels), EpisodeId::new(at, [0; 10]), Severity::Critical, &odd, at);
        issue.cause.clone_from(&odd);
        let content = GroupContent::new(Labels::new(), 1, vec![GroupedAlert::from(&issue); 100]);
        issue = issue.with_acknowledgement(Some(Acknowledgement::new(&*odd, at)));
        let group = IssueEvent { key: issue.key.clone().with_group(content), ..issue.clone() };

        for (full, start) in [(issue, "Disk? at node gr??e ?b???"), (group, "1 firing: Disk?")] {
            let plain = plain_issue(&full.clone().with_notice(Notice::Reminder), false);
            let json = serde_json::to_string(&plain).expect("valid JSON");
            assert!(json.is_ascii() && !json.contains(['<', '\\']) && json.len() < 3_000, "{json}");
            assert!(plain.summary.starts_with(start), "{}", plain.summary);
            assert_eq!((plain.key.id(), plain.severity), (full.key.id(), Severity::Critical));
            assert_eq!(plain.notice(), Some(Notice::Reminder));
            assert!(plain.is_plain() && !full.is_plain() && plain.acknowledgement().is_some());

            let exact = plain_issue(&full, true);
            let labels = |issue: &IssueEvent| {
                let members = issue
                    .key
                    .group()
                    .iter()
                    .flat_map(|group| &group.alerts)
                    .map(|alert| alert.labels.clone())
                    .collect();
                (issue.label_view(), members)
            };
            let expected: (Labels, Vec<Labels>) = labels(&full);
            assert_eq!((labels(&exact), exact.key.annotations()), (expected, &Labels::new()));
        }
    }
}
