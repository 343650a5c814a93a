//! The requests of `tidegate explain`.

mod attempts;
mod groups;
mod markdown;
mod summary;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use chrono::{DateTime, TimeDelta};
use serde::{Deserialize, Serialize};
use tidegate::event::{EpisodeId, Event, IssueEvent, Origin, Severity, figure};
use tidegate::router::{
    About, Attempt, History, Holds, Integration, IssueFilter, Reach, RouterError, Stage, StoryEntry, Worst,
};
use tidegate::sinks::console::escape;

use self::groups::Groups;
use crate::failure::chain;
use crate::program::command;
use crate::report::{describe_event, holds, route, status};
use crate::run::requests::reach::{self, Deliveries};
use crate::run::requests::{Tools, selection};

/// The most episodes whose deliveries are read one by one.
const FEW: usize = 100;
/// The most episodes that are printed in full without `--all`.
const IN_FULL: usize = 3;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// The ID of an issue or a part of it, or an episode.
    Issue(String),
    /// The same, without a summary.
    EachEpisode(String),
    /// The same, as a report on the latest episode.
    Markdown(String),
    /// An event as JSON.
    Event(String),
}

pub(crate) async fn answer(tools: &Tools, request: Request) -> Result<String, String> {
    match request {
        Request::Event(json) => {
            // `from_str` would compile a second parser for events.
            let event: Event =
                serde_json::from_slice(json.as_bytes()).map_err(|error| format!("invalid event: {error}"))?;
            Ok(format!("{}\n{}", escape(&describe_event(&event)), recipients(tools, &event)))
        }
        Request::Issue(query) => issue(tools, &query, IN_FULL).await,
        Request::Markdown(query) => markdown::answer(tools, &query).await,
        Request::EachEpisode(query) => issue(tools, &query, usize::MAX).await,
    }
}

/// Describes the episodes that match, as a summary if there are more than `in_full`.
async fn issue(tools: &Tools, query: &str, in_full: usize) -> Result<String, String> {
    let records = tools.state.records();
    let filter = selection::filter(query)?;
    let events = records.issues(&tools.state.journal(), |issue| filter.matches(issue)).await;
    let events = match events {
        Ok(events) => events,
        Err(error) => return without_store(tools, &filter, &error).await,
    };
    let is_about = |about: &About| match about {
        About::Issue { episode, .. } if events.contains_key(episode) => true,
        // Only its key is known, so it must match at any severity.
        About::Issue { key, episode, .. } => Severity::ALL.into_iter().all(|severity| {
            filter.matches(&IssueEvent::new(key.clone(), *episode, severity, "", DateTime::UNIX_EPOCH))
        }),
        _ => false,
    };
    // Reading the whole history takes seconds. It may also have episodes whose last event was deleted.
    let history = if (1..=FEW).contains(&events.len()) {
        records.history_of(events.keys().copied()).await
    } else {
        records.history(is_about).await
    };
    let history = history.map_err(|error| chain(&error))?;
    let last_events: Vec<&IssueEvent> = events.values().filter_map(|events| events.last()).collect();
    let groups = Groups::read(tools, &last_events).await.map_err(|error| chain(&error))?;
    let deliveries = Deliveries::read(tools, &last_events).await?;
    let mut episodes = episodes(events, &history);
    if episodes.is_empty() {
        return Err(no_match(query));
    }
    let of_integrations = deliveries.recipients(tools);
    for (id, episode) in &mut episodes {
        episode.add_indirect_deliveries(tools, &groups).await.map_err(|error| chain(&error))?;
        let recap = deliveries.recaps.get(id);
        episode.worst = recap.and_then(|recap| recap.worst.as_deref());
        episode.reach = episode.events.last().map(|last| of_integrations.of(last, recap, &episode.attempts));
    }
    let holds = &deliveries.holds;
    let problems = problems(tools).await?;
    let mut text = String::new();
    if episodes.len() > in_full {
        text = summary::describe(tools, &episodes.values().collect::<Vec<_>>(), &problems);
        // Of a single issue that keeps returning, the latest episode follows in full.
        let issues: BTreeSet<&String> = episodes.values().map(|episode| &episode.issue).collect();
        let is_one_issue = issues.len() == 1;
        episodes = episodes.pop_last().filter(|_| is_one_issue).into_iter().collect();
        text.extend(is_one_issue.then_some("\nThe latest episode:\n"));
    }
    // Each story reads the store, so only the latest episodes get one.
    let latest = episodes.values().rev().filter_map(|episode| episode.events.last());
    let latest: Vec<IssueEvent> = latest.take(FEW).cloned().collect();
    let stories = records.stories(&latest, holds.mutes()).await.map_err(|error| chain(&error))?;
    let stories: BTreeMap<_, _> = latest.iter().map(|issue| issue.episode).zip(stories).collect();
    for (id, episode) in &episodes {
        episode.write(&mut text, *id, stories.get(id).map_or(&[], Vec::as_slice));
        if let Some(last) = episode.events.last() {
            text.push_str(&held(holds, episode, last));
            text.push_str(&failing(tools, &problems, last));
            text.push_str(&recipients(tools, &Event::from(last.clone())));
        }
        text.push('\n');
    }
    for error in &history.unreadable {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "{}", chain(error));
    }
    Ok(text)
}

fn no_match(query: &str) -> String {
    format!(
        "no issue matches {query:?}; use the words of `{command}`, an ID or an episode",
        command = command("status")
    )
}

/// Describes the open issues of a running agent whose store cannot be read.
async fn without_store(tools: &Tools, filter: &IssueFilter, error: &RouterError) -> Result<String, String> {
    let Some(handle) = &tools.handle else { return Err(chain(error)) };
    let deliveries = Deliveries::of_running(handle).await?;
    let recipients = deliveries.recipients(tools);
    let mut text = String::new();
    for issue in deliveries.open_issues().filter(|issue| filter.matches(issue)) {
        let reach = recipients.of(issue, None, &BTreeMap::new());
        // Writing to a String cannot fail.
        let _ = writeln!(text, "{}, episode {}", escape(&issue.key.id()), issue.episode);
        let _ = writeln!(text, "  {}: {}", issue.severity, escape(&issue.summary));
        let _ = writeln!(text, "  {}\n", escape(&reach.to_string()));
    }
    if text.is_empty() {
        return Err(format!("no open issue matches, and closed ones are unknown: {}", chain(error)));
    }
    Ok(format!("{text}Closed issues and the history are missing: {}\n", chain(error)))
}

/// The stored events and deliveries of one episode.
#[derive(Default)]
struct Episode<'a> {
    issue: String,
    events: Vec<IssueEvent>,
    attempts: BTreeMap<&'a str, Vec<&'a Attempt>>,
    /// The attempts to deliver its group, by integration.
    group_attempts: BTreeMap<&'a str, Vec<&'a Attempt>>,
    /// The integrations that list it in their digest.
    digests: BTreeSet<&'a str>,
    worst: Option<&'a Worst>,
    /// `None` if its last event was deleted.
    reach: Option<Reach>,
}

fn episodes(events: BTreeMap<EpisodeId, Vec<IssueEvent>>, history: &History) -> BTreeMap<EpisodeId, Episode<'_>> {
    let mut episodes: BTreeMap<EpisodeId, Episode<'_>> = BTreeMap::new();
    for (id, events) in events {
        let issue = events.first().map(|event| event.key.id()).unwrap_or_default();
        episodes.insert(id, Episode { issue, events, ..Episode::default() });
    }
    for (integration, attempts) in &history.attempts {
        for attempt in attempts {
            let About::Issue { key, episode, .. } = &attempt.about else { continue };
            let episode = episodes.entry(*episode).or_insert_with(|| Episode { issue: key.id(), ..Episode::default() });
            episode.attempts.entry(integration).or_default().push(attempt);
        }
    }
    episodes
}

impl<'a> Episode<'a> {
    /// Adds the groups and digests in which integrations receive the episode.
    async fn add_indirect_deliveries(&mut self, tools: &'a Tools, groups: &'a Groups) -> Result<(), RouterError> {
        let Some(issue) = self.events.last() else { return Ok(()) };
        for integration in &tools.integrations {
            let name = &**integration.name();
            if self.attempts.contains_key(name) {
                continue;
            }
            let attempts = groups.attempts(integration, issue);
            if !attempts.is_empty() {
                self.group_attempts.insert(name, attempts);
            } else if issue.key.origin() == Origin::Own
                && tools.state.records().is_in_digest(name, &issue.clone().into()).await?
            {
                self.digests.insert(name);
            }
        }
        Ok(())
    }

    fn write(&self, text: &mut String, id: EpisodeId, story: &[StoryEntry]) {
        // Writing to a String cannot fail.
        let opened = self.events.last().map(|last| format!(", opened {}", figure::time(last.opened_at)));
        let _ = writeln!(text, "{}{}, episode {id}", escape(&self.issue), opened.unwrap_or_default());
        for event in &self.events {
            let state = event.state.as_str();
            let suffix = if event.stale { ", stale" } else { "" };
            let (at, severity) = (figure::time(event.at), event.severity.as_str());
            let _ = writeln!(
                text,
                "  {at}  {:>2} {state:<6}  {severity}{suffix}: {}",
                event.sequence,
                escape(&event.summary)
            );
            if !event.cause.is_empty() {
                let _ = writeln!(text, "      {}", escape(&event.cause));
            }
        }
        if let Some(worst) = self.worst {
            let _ = writeln!(
                text,
                "  {}  at its worst {}: {}",
                figure::time(worst.at),
                worst.severity,
                escape(&worst.summary)
            );
            let _ = writeln!(text, "      {}", escape(&worst.cause));
        }
        if let Some(reach) = &self.reach {
            let _ = writeln!(text, "  {}", escape(&reach.to_string()));
        }
        if !story.is_empty() {
            let _ = writeln!(text, "  story:");
        }
        for step in story {
            let _ = writeln!(text, "    {}  {}", figure::time(step.at), escape(&step.to_string()));
        }
        if self.attempts.is_empty() && self.group_attempts.is_empty() && self.digests.is_empty() {
            let _ = writeln!(text, "  no deliveries in the last seven days");
        }
        for (integration, attempts) in &self.attempts {
            let _ = writeln!(text, "  deliveries to {}:", escape(integration));
            attempts::write(text, attempts);
        }
        for (integration, attempts) in &self.group_attempts {
            let _ = writeln!(text, "  deliveries of its group to {}:", escape(integration));
            attempts::write(text, attempts);
        }
        for integration in &self.digests {
            let _ = writeln!(text, "  for {}: listed in the issue-digest", escape(integration));
        }
    }
}

/// Returns the state and the error of each integration of the running agent that does not work.
async fn problems(tools: &Tools) -> Result<BTreeMap<String, String>, String> {
    let Some(handle) = &tools.handle else { return Ok(BTreeMap::new()) };
    let snapshot = handle.snapshot().await.map_err(|error| chain(&error))?;
    let problems = snapshot.integrations.iter().filter_map(|integration| {
        let (state, error) = status::problem(&integration.health)?;
        Some((integration.name.to_string(), format!("{state}: {}", escape(error))))
    });
    Ok(problems.collect())
}

/// Lists the recipients of an open issue that do not work. During an outage, most issues wait without an attempt.
fn failing(tools: &Tools, problems: &BTreeMap<String, String>, issue: &IssueEvent) -> String {
    let event = Event::from(issue.clone());
    let is_recipient = |one: &&Integration| one.excludes(&event).is_none() || group(one, &event).is_some();
    let recipients = tools.integrations.iter().filter(|_| !issue.is_closed()).filter(is_recipient);
    let line = |name: &str| Some(format!("  {} is {}\n", escape(name), problems.get(name)?));
    recipients.filter_map(|integration| line(integration.name())).collect()
}

/// Lists the hold for all integrations, then the integrations that hold back an issue for another reason.
fn held(holds: &Holds, episode: &Episode<'_>, issue: &IssueEvent) -> String {
    let for_all = holds::for_all(holds, issue).filter(|_| !issue.is_closed()).map(holds::describe);
    let mut text = for_all.as_ref().map(|hold| format!("  {}\n", escape(hold))).unwrap_or_default();
    let standings = episode.reach.iter().flat_map(|reach| &reach.standings);
    for standing in standings.filter(|one| matches!(one.stage, Stage::Held | Stage::Escalating | Stage::Skipped)) {
        if let Some(reason) = reach::reason(standing).filter(|reason| Some(reason) != for_all.as_ref()) {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "  for {}: {}", escape(&standing.integration), escape(&reason));
        }
    }
    text
}

/// Lists the integrations that would receive `event` if it were new, and the rule that excludes each other one. Without a
/// configuration, the integrations are unknown.
fn recipients(tools: &Tools, event: &Event) -> String {
    if tools.integrations.is_empty() {
        return String::new();
    }
    let mut text = String::from("  a new event like this would go to:\n");
    for integration in &tools.integrations {
        let name = integration.name();
        let delay = delay(integration, event).unwrap_or_default();
        // Writing to a String cannot fail.
        let _ = match (group(integration, event), integration.excludes(event)) {
            (Some(group), _) => writeln!(text, "    {}, in the group {}{delay}", escape(name), escape(&group)),
            (None, None) => writeln!(text, "    {}{delay}", escape(name)),
            (None, Some(_)) if matches!(event, Event::Issue(issue) if issue.key.origin() == Origin::Group) => Ok(()),
            (None, Some(rule)) => writeln!(text, "    not {}: {rule}", escape(name)),
        };
    }
    text
}

/// Describes the `escalate_after` with which an integration would receive an event, if there is one.
fn delay(integration: &Integration, event: &Event) -> Option<String> {
    let Event::Issue(issue) = event else { return None };
    let delay = TimeDelta::from_std(integration.select(issue).ok()?.timing.escalate_after).ok()?;
    (!delay.is_zero()).then(|| format!(", after {} without an acknowledgement", figure::span(delay)))
}

/// Describes the group in which an integration would receive an event, if there is one.
fn group(integration: &Integration, event: &Event) -> Option<String> {
    match event {
        Event::Issue(issue) if issue.key.origin() != Origin::Group => route::group_of(&integration.select(issue).ok()?),
        _ => None,
    }
}
