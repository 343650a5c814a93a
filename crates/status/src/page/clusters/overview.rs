//! The clusters at the top of the home page.

use std::cmp::Reverse;
use std::sync::Arc;

use askama::Template;
use tidegate_detect::internal::Impact;
use tidegate_event::IssueEvent;
use tidegate_health::Problem;
use tidegate_health::internal::Reader;

use super::{Incidents, Mark, ROW_NODES, Strip, current_severity, name_of, row_nodes, verdict_class};
use crate::api::clusters::{Details, State};
use crate::monitor::Monitor;
use crate::page::Layout;
use crate::response::Refusal;

const CARDS: usize = 6;

#[derive(Template)]
#[template(path = "cluster_cards.html")]
pub(in crate::page) struct Overview {
    layout: Layout,
    cards: Vec<Card>,
    total: usize,
    with_issues: usize,
}

struct Card {
    details: Details,
    strip: Option<Strip>,
    /// The last closed incident.
    incident: Option<Arc<IssueEvent>>,
}

impl Overview {
    /// Returns `None` without clusters.
    pub(in crate::page) async fn read(monitor: &Monitor) -> Result<Option<Self>, Refusal> {
        let (snapshot, now) = (monitor.snapshot().await?, monitor.now());
        if monitor.handle.readings().nodes(now).is_empty() {
            return Ok(None);
        }
        let reader = Reader::new(&monitor.handle, &snapshot, now);
        let incidents = Incidents::new(monitor.closed_issues().await?);
        let mut all = reader.by_urgency();
        // Among many clusters without open issues, those with a recent incident get the cards.
        all.sort_by_cached_key(|(name, parts)| parts.severity().is_none().then(|| Reverse(incidents.last_at(name))));
        let (total, with_issues) = (all.len(), all.iter().filter(|(_, parts)| parts.severity().is_some()).count());
        let mut cards = Vec::new();
        for (name, parts) in all.into_iter().take(CARDS) {
            let pending = monitor.pending_issues(Some(name.clone())).await?;
            let incident = incidents.last(&name);
            let details = reader.details(Some(name), parts, pending);
            cards.push(Card { strip: Strip::new(&details.figures.uptime, now), incident, details });
        }
        cards.sort_by_cached_key(|card| {
            (Reverse(current_severity(&card.details)), card.details.verdict.state == State::Healthy)
        });
        Ok((total > 0).then(|| Self { layout: Layout::new(monitor, "Issues"), cards, total, with_issues }))
    }
}

impl Card {
    /// Returns the state in a word or two. The effect on clients matters more than a severity.
    fn badge(&self) -> &'static str {
        match (self.details.cluster.impact, self.details.verdict.state) {
            (Some(Impact::NoWrites), _) => "down",
            (Some(Impact::SeveralLeaders), _) => "several leaders",
            (Some(Impact::NoReadableLeader), _) => "may be down",
            (Some(Impact::Unreachable), _) => "unreachable",
            (_, State::Unknown) => "unknown",
            (_, State::Healthy | State::Problem) => verdict_class(&self.details),
        }
    }

    /// Returns the outage, or else the most severe open or pending issue that has not recovered.
    fn worst_issue(&self) -> Option<&Problem> {
        let current = self.details.problems.iter().filter(|issue| !issue.recovered);
        current.min_by_key(|issue| (!issue.is_outage, Reverse(issue.severity), issue.muted, issue.pending))
    }

    /// Returns the line for a cluster without such an issue.
    fn note(&self) -> &str {
        if self.details.verdict.state == State::Healthy {
            "Nothing needs attention"
        } else {
            &self.details.verdict.text
        }
    }
}
