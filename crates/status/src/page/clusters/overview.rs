//! The clusters at the top of the home page.

use std::cmp::Reverse;
use std::sync::Arc;

use askama::Template;
use tidegate_detect::kinds::charts::WRITES;
use tidegate_event::{EpisodeId, IssueEvent, Resource};
use tidegate_health::internal::Reader;

use super::{Incidents, Mark, ROW_NODES, Strip, name_of, row_nodes, verdict_class};
use crate::api::clusters::{Details, State};
use crate::monitor::Monitor;
use crate::page::Layout;
use crate::page::chart::{Axis, Chart};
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
    writes: Option<Chart>,
    strip: Option<Strip>,
    incidents: Vec<Arc<IssueEvent>>,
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
            let writes = monitor.handle.readings().course(&Resource::new().with_cluster(name.clone()), WRITES);
            let writes = writes
                .map(|writes| Chart::new("writes".to_owned(), &writes, &Axis::last_hour([&writes], now, Vec::new())));
            let pending = monitor.pending_issues(Some(name.clone())).await?;
            let incidents = incidents.of(&name);
            let details = reader.details(Some(name), parts, pending);
            cards.push(Card { writes, strip: Strip::new(&details.figures.uptime, now), incidents, details });
        }
        cards.sort_by_key(|Card { details, .. }| {
            (details.verdict.state != State::Problem, details.verdict.state == State::Healthy)
        });
        Ok((total > 0).then(|| Self { layout: Layout::new(monitor, "Issues"), cards, total, with_issues }))
    }
}

/// Returns the most severe issue that is neither muted nor recovered, with its summary.
fn worst_issue(details: &Details) -> Option<(EpisodeId, &str)> {
    let current = details.problems.iter().filter(|problem| !problem.muted && !problem.recovered);
    let issues = current.filter_map(|problem| Some((problem, problem.episode?)));
    issues.rev().max_by_key(|(problem, _)| problem.severity).map(|(problem, episode)| (episode, &*problem.summary))
}

/// Returns the problems that the verdict counts, but the list of issues lacks.
fn pending(details: &Details) -> Vec<&str> {
    details.problems.iter().filter(|problem| problem.pending).map(|problem| &*problem.summary).collect()
}
