//! The source labels in the details of a pager's alert. Routing rules in the service depend on them.

use crate::origin::BASE_LABELS;
use crate::plain::{full, word};
use crate::{GroupedAlert, IssueEvent, IssueKey, Labels, Name, text};

/// The longest name or value, in UTF-16 units.
const TEXT: usize = 255;

impl IssueKey {
    /// Returns the labels that the configuration sets for the resource. The [extra labels](Self::extra_labels) take precedence.
    pub fn source_labels(&self) -> &Labels {
        &self.stated().source_labels
    }
}

impl IssueEvent {
    /// Returns the names and values of the [source labels](IssueKey::source_labels) for the details of an alert.
    ///
    /// Together they have at most `room` UTF-16 units, and each at most 255. The longest labels are omitted first, and those
    /// for which `is_taken` is true always. The labels of a [plain](IssueEvent::is_plain) issue are short and ASCII.
    pub fn labels_within(&self, room: usize, is_taken: impl Fn(&str) -> bool) -> Vec<(String, String)> {
        let shorten = |name: &Name| if self.is_plain() { word(name).to_string() } else { text::line(name, TEXT) };
        let mut details: Vec<(String, String)> = source_labels(full(self))
            .iter()
            .filter(|(name, _)| !BASE_LABELS.contains(&&***name) && !name.starts_with("__"))
            .map(|(name, value)| (shorten(name), shorten(value)))
            .filter(|(name, value)| !name.is_empty() && !value.is_empty() && !is_taken(name))
            .collect();
        let width = |(name, value): &(String, String)| name.encode_utf16().count() + value.encode_utf16().count();
        details.sort_by_key(width);
        let mut total = 0;
        details.retain(|detail| {
            total += width(detail);
            total <= room
        });
        details
    }
}

/// Returns the source labels with the values that routes see, or the shared labels of a group with a built-in alert.
fn source_labels(issue: &IssueEvent) -> Labels {
    if let Some(group) = issue.key.group() {
        return if group.alerts.iter().any(GroupedAlert::is_own) { group.labels.clone() } else { Labels::new() };
    }
    let view = issue.label_view();
    let labels = issue.key.source_labels().iter();
    labels.filter_map(|(name, _)| Some((name.clone(), view.value(name)?.clone()))).collect()
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;
    use crate::internal::{to_plain, with_source_labels};
    use crate::{EpisodeId, Event, GroupContent, IssueKey, Origin, Resource, Severity};

    fn labels(pairs: &[(&str, &str)]) -> Labels {
        pairs.iter().copied().collect()
    }

    fn key(source: &[(&str, &str)]) -> IssueKey {
        with_source_labels(IssueKey::new("backup", Resource::new().with_cluster("shop")), labels(source))
    }

    fn issue(key: IssueKey) -> IssueEvent {
        let at = DateTime::UNIX_EPOCH;
        IssueEvent::new(key, EpisodeId::new(at, [0; 10]), Severity::Critical, "Backup failed", at)
    }

    fn details(issue: &IssueEvent, room: usize) -> Vec<String> {
        issue.labels_within(room, |_| false).iter().map(|(name, value)| format!("{name}={value}")).collect()
    }

    #[test]
    fn a_label_has_the_value_that_routes_see() {
        let key = key(&[("env", "prod"), ("team", "dba"), ("zone", "")]);
        let key = key.with_extra_labels(labels(&[("team", "payments"), ("job", "nightly")]));
        assert_eq!(details(&issue(key), 100), ["env=prod", "team=payments"]);
    }

    #[test]
    fn the_longest_labels_are_omitted_first() {
        let issue = issue(key(&[("about", "😀😀"), ("team", "dba")]));
        assert_eq!(details(&issue, 16), ["team=dba", "about=😀😀"]);
        assert_eq!(details(&issue, 15), ["team=dba"]);
    }

    #[test]
    fn a_group_with_a_built_in_alert_has_its_shared_labels() {
        let shared = labels(&[("cluster", "shop"), ("team", "dba"), ("__id", "1")]);
        let (own, alert) = (issue(key(&[("team", "dba")])), issue(key(&[]).with_labels(shared.clone())));
        let group = |members: &[&IssueEvent]| {
            let alerts = members.iter().copied().map(Into::into).collect();
            let key = IssueKey::new(Origin::GROUP_KIND, Resource::new()).with_labels(labels(&[("cluster", "shop")]));
            issue(key.with_group(GroupContent::new(shared.clone(), members.len(), alerts)))
        };
        assert_eq!(details(&group(&[&alert, &own]), 100), ["team=dba"]);
        assert_eq!(details(&group(&[&alert]), 100), [""; 0]);
        assert_eq!(details(&alert, 100), [""; 0]);
    }

    #[test]
    fn a_plain_issue_has_short_ascii_labels() {
        let full = issue(key(&[("team", "dba"), ("site", &"ö".repeat(100))]));
        let Event::Issue(plain) = to_plain(&full.into(), false) else { panic!("not an issue") };
        assert_eq!(details(&plain, 1_000), ["team=dba".to_owned(), format!("site={}", "?".repeat(64))]);
    }
}
