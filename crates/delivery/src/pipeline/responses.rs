//! The acknowledgements of an isolated tenant.
//!
//! They are not in the ledger, whose events everyone receives. The tenant's integrations get a *view* of each event instead: it
//! has the tenant's acknowledgement, and a sequence number that also counts the tenant's responses.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::internal::advance_time;
use tidegate_event::{Acknowledgement, EpisodeId, IssueEvent, IssueKey, Labels, Severity, time};
use tidegate_store::Space;

use crate::saved::record::Record;

/// By episode.
#[derive(Debug, Default)]
pub(super) struct Responses(pub(super) BTreeMap<EpisodeId, Response>);

/// The responses of a tenant to one episode.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Response {
    pub(super) issue: IssueKey,
    pub(super) episode: EpisodeId,
    /// The number of events that they have caused.
    events: u32,
    /// The time of the last one.
    #[serde(with = "time")]
    at: DateTime<Utc>,
    /// The sequence number of the issue at that time. Its later events have their own times.
    sequence: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) acknowledgement: Option<Acknowledgement>,
    /// That of the last event of the issue.
    severity: Severity,
    /// Whether the problem has ended in that event.
    has_ended: bool,
}

impl Record for Response {
    const SPACE: Space = Space::Catalog;
}

impl Response {
    /// Returns the response after an event of its issue. A higher severity ends the acknowledgement.
    pub(super) fn after(mut self, issue: &IssueEvent) -> Self {
        if issue.severity > self.severity {
            self.acknowledgement = None;
        }
        Self { severity: issue.severity, has_ended: issue.is_closed() || issue.waits_to_close(), ..self }
    }
}

impl Responses {
    /// Those of the operator, which are in the ledger.
    pub(super) const NONE: &Self = &Self(BTreeMap::new());

    /// Returns the response that gives an issue another acknowledgement.
    pub(super) fn next(
        &self,
        issue: &IssueEvent,
        acknowledgement: Option<Acknowledgement>,
        now: DateTime<Utc>,
    ) -> Response {
        let events = self.0.get(&issue.episode).map_or(0, |last| last.events).saturating_add(1);
        let key = issue.key.clone().with_annotations(Labels::new());
        Response {
            issue: key,
            episode: issue.episode,
            events,
            at: time::truncate(now),
            sequence: issue.sequence,
            acknowledgement,
            severity: issue.severity,
            has_ended: issue.waits_to_close(),
        }
    }

    /// Returns an event as the tenant receives it. The operator's acknowledgement takes precedence.
    pub(super) fn view<'a>(&self, issue: &'a IssueEvent) -> Cow<'a, IssueEvent> {
        let Some(response) = self.0.get(&issue.episode) else { return Cow::Borrowed(issue) };
        let mut view = IssueEvent { sequence: issue.sequence.saturating_add(response.events), ..issue.clone() };
        if issue.acknowledgement().is_none() && issue.severity <= response.severity {
            view = view.with_acknowledgement(response.acknowledgement.clone());
        }
        if let Some(text) = &mut view.facts.memo_mut().pager {
            Arc::make_mut(text).remark_events =
                text.remark_events.min(issue.sequence.saturating_sub(response.sequence));
        }
        if issue.sequence == response.sequence {
            advance_time(&mut view, response.at);
        }
        Cow::Owned(view)
    }

    /// Returns the episode and the severity of an issue that is acknowledged, and whose problem has not ended.
    pub(super) fn as_cover(&self, issue: &IssueKey) -> Option<(EpisodeId, Severity)> {
        let mut handled = self.0.values().filter(|response| response.acknowledgement.is_some() && !response.has_ended);
        handled.find(|response| response.issue == *issue).map(|response| (response.episode, response.severity))
    }
}
