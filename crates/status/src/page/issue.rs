//! The page of an issue, or of a group that has closed.

use askama::Template;
use axum::extract::State;
use axum::http::Uri;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::IntoResponse as _;
use chrono::TimeDelta;
use tidegate_detect::Ledger;
use tidegate_detect::kinds::charts;
use tidegate_event::internal::{is_permanent, web_address};
use tidegate_event::{EpisodeId, IssueEvent, Link, Name, Reading};
use tidegate_health::PostMortem;
use tidegate_router::{Evidence, Mute, is_group};

use super::capacity::Capacity;
use super::chart::{Axis, Chart};
use super::list::{self, Query};
use super::{Html, Layout, Muted, Shared, history, html, issue, logs, markers, mutes};
use crate::api::{self, issues};
use crate::monitor::Monitor;
use crate::response::Id;

#[derive(Template)]
#[template(path = "issue.html")]
struct IssuePage {
    layout: Layout,
    issue: issues::Issue,
    worst: Option<issues::Worst>,
    /// Whether a rule or check has opened the issue.
    has_rule: bool,
    reopened_as: Option<EpisodeId>,
    continued_as: Option<EpisodeId>,
    history: Vec<history::Line>,
    history_error: Option<String>,
    groups: Vec<history::Group>,
    logs: Option<logs::Logs>,
    charts: Vec<Chart>,
    capacity: Option<Capacity>,
    evidence: Evidence,
    mutes: Vec<Mute>,
}

pub(super) async fn show(State(monitor): Shared, Id(episode): Id, uri: Uri) -> Html {
    let mut found = issues::find(&monitor, &episode).await?.ok_or_else(|| api::unknown_issue(&episode))?;
    // The page describes a closed issue at its worst.
    if let Some(remedy) = found.worst.as_ref().and_then(|worst| worst.remedy.clone()) {
        found.issue.event.remedy = remedy;
    }
    let event = &found.issue.event;
    if is_group(&event.key) && !event.is_closed() {
        if monitor.current().await?.find(event.episode).is_none() {
            monitor.forget_snapshot().await;
        }
        return list::of_group(&monitor, Query::parse(&uri)?, found).await;
    }
    let episode = event.episode;
    let mut evidence = Evidence::default();
    if found.history_error.is_none() {
        evidence = monitor
            .read_details(async move |records| records.evidence(episode).await)
            .await
            .ok()
            .flatten()
            .unwrap_or_default();
    }
    Ok(html(&IssuePage {
        layout: Layout::new(&monitor, "Issue"),
        has_rule: monitor.handle.rule_names().contains(event.key.kind()),
        charts: draw(&monitor, event, &evidence).await,
        capacity: Capacity::of_issue(&monitor, event).await,
        logs: logs::Logs::of(&monitor, event, &evidence).await,
        evidence,
        mutes: issues::active_mutes(&monitor).await?,
        history: history::lines(found.story, found.attempts),
        history_error: found.history_error,
        groups: found.groups.into_iter().map(history::Group::new).collect(),
        reopened_as: found.reopened_as,
        continued_as: found.continued_as,
        worst: found.worst,
        issue: found.issue,
    }))
}

async fn draw(monitor: &Monitor, issue: &IssueEvent, evidence: &Evidence) -> Vec<Chart> {
    let Some(last) = evidence.courses().filter_map(|course| course.points.last_at()).max() else { return Vec::new() };
    let end = if issue.is_closed() { issue.at.max(last) } else { monitor.now() };
    let range = issue.opened_at - TimeDelta::minutes(30)..end;
    let mut markers = markers::of_changes(monitor, issue.key.resource().cluster.as_ref(), range.clone()).await;
    markers.extend(markers::of_issue(issue));
    let axis = Axis::new(evidence.courses(), range, markers);
    evidence.courses().map(|course| Chart::new(charts::title_in(issue, &course.metric), course, &axis)).collect()
}

/// Downloads the report on an issue.
pub(super) async fn export(State(monitor): Shared, Id(episode): Id) -> Html {
    let issues::Issue { event, reach, .. } =
        issues::find(&monitor, &episode).await?.ok_or_else(|| api::unknown_issue(&episode))?.issue;
    let file = format!("attachment; filename=\"tidegate-{}.md\"", event.episode);
    let (mutes, now) = (issues::active_mutes(&monitor).await?, monitor.now());
    let report = monitor
        .read(async move |records| {
            Ok(PostMortem::read(&records, event, &mutes, now).await?.with_recipients(reach.to_string()).to_string())
        })
        .await?;
    Ok(([(CONTENT_TYPE, "text/markdown; charset=utf-8"), (CONTENT_DISPOSITION, &file)], report).into_response())
}

impl IssuePage {
    fn title_of(&self, reading: &Reading) -> String {
        charts::title_in(&self.issue.event, &reading.name)
    }

    fn can_close(&self) -> bool {
        self.layout.can_change && Ledger::can_close(&self.issue.event)
    }

    fn is_permanent(&self) -> bool {
        is_permanent(&self.issue.event.key)
    }

    fn heading(&self) -> &str {
        self.worst.as_ref().map_or(&self.issue.event.summary, |worst| &worst.summary)
    }

    fn readings(&self) -> &[Reading] {
        self.worst.as_ref().map_or(&self.issue.event.evidence, |worst| &worst.evidence)
    }

    /// Returns the query for the closed issues with the labels of a group.
    fn link_to_members(&self) -> Option<String> {
        let key = &self.issue.event.key;
        is_group(key).then(|| list::link_to_closed(key.labels().iter().filter(|(name, _)| !name.starts_with("__"))))
    }
}

/// Returns the annotations that the texts and links of an issue lack, each with its value and, if that is one, its address.
pub(super) fn annotations(issue: &IssueEvent) -> Vec<(&Name, &Name, Option<String>)> {
    let is_omitted = |name: &str, value: &str| match name {
        "runbook_url" | Link::SOURCE => true,
        "summary" | "description" | "message" => issue.summary == value || issue.cause.contains(value),
        _ => name.starts_with("__") || name.starts_with("tidegate_"),
    };
    let annotations = issue.key.annotations().iter().filter(|(name, value)| !is_omitted(name, value));
    annotations.map(|(name, value)| (name, value, web_address(value))).collect()
}
