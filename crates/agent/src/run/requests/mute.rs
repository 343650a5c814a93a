//! The requests of `tidegate mute`.

use serde::{Deserialize, Serialize};
use tidegate::base::{Clock, SystemClock};
use tidegate::event::{IssueEvent, figure};
use tidegate::router::{Mute, MuteWindow, is_group};
use tidegate::sinks::console::escape;

use crate::failure::chain;
use crate::program::{PROGRAM, command};
use crate::run::requests::{Tools, ack, selection};

/// The error of [`Request::AddOpen`] without such issues.
pub(crate) const NO_MATCH: &str = "no open issue matches";

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Add(Box<Mute>),
    /// A mute for the open issues that words name. These replace its kind.
    AddOpen {
        mute: Box<Mute>,
        words: String,
        all: bool,
    },
    List,
    /// The ID, or its first characters.
    End(String),
    /// The same, with the name of the person.
    EndAs {
        id: String,
        author: String,
    },
}

pub(crate) async fn answer(tools: &Tools, request: Request) -> Result<String, String> {
    match request {
        Request::Add(mute) => add(tools, *mute, None).await,
        Request::AddOpen { mute, words, all } => add_open(tools, *mute, &words, all).await,
        Request::List => {
            let (mutes, windows) = current(tools).await?;
            let line = |mute: &Mute| {
                let (matcher, times) = (mute.matcher.to_string(), mute.describe());
                let window = windows.iter().find(|window| *window.id() == mute.id).map(|window| {
                    let repetition = window.repetition().map(|times| format!(": {times}")).unwrap_or_default();
                    format!("    a window of the configuration file{repetition}\n")
                });
                format!("{}  {}\n    {}\n{}", mute.id, escape(&matcher), escape(&times), window.unwrap_or_default())
            };
            let list: String = mutes.iter().map(line).collect();
            Ok(if list.is_empty() { "There are no mutes.\n".to_owned() } else { list })
        }
        Request::End(id) => end(tools, &id, "").await,
        Request::EndAs { id, author } => end(tools, &id, &author).await,
    }
}

async fn add_open(tools: &Tools, mut mute: Mute, words: &str, all: bool) -> Result<String, String> {
    let handle = tools.handle.as_ref().ok_or(NO_MATCH)?;
    let snapshot = handle.snapshot().await.map_err(|error| chain(&error))?;
    let open = &snapshot.issues;
    let mut found = selection::find_alerts(&snapshot, words)?;
    // The name of an alert is a kind, so the mute covers later alerts too.
    if found.iter().any(|issue| !is_group(&issue.key) && **issue.key.kind() == *words) {
        return add(tools, mute, Some(open)).await;
    }
    mute.matcher.kind = None;
    mute.matcher.episodes = found.iter().map(|issue| issue.episode).collect();
    found.retain(|issue| is_group(&issue.key) || mute.matcher.holds_episode(issue, &issue.label_view(), None));
    if found.is_empty() {
        return Err(NO_MATCH.to_owned());
    }
    let issues = selection::to_change(handle, found, words, all).await?;
    mute.matcher = mute.matcher.with_episodes(issues.iter().map(|issue| (issue.episode, issue.severity)));
    mute.matcher.add_listed_streams(&Vec::from_iter(open), &Vec::from_iter(&tools.integrations));
    let issues: Vec<_> = open.iter().filter(|issue| mute.matcher.episodes.contains(&issue.episode)).collect();
    let titles = selection::list(&issues, |issue| format!("  {}", selection::title(issue)));
    Ok(format!(
        "{titles}Later issues and higher severities are not muted; for that, use --match.\n{}",
        add(tools, mute, Some(open)).await?
    ))
}

/// Adds a mute. `open`: the open issues, if the caller has them already.
async fn add(tools: &Tools, mute: Mute, open: Option<&[IssueEvent]>) -> Result<String, String> {
    if let Some(name) = mute.matcher.integration.as_ref().filter(|_| !tools.integrations.is_empty()) {
        tools.integration(name)?;
    }
    let records = tools.state.records();
    let saved = match &tools.handle {
        Some(handle) => handle.mute(mute.clone()).await,
        None => records.mute(&mute, SystemClock::new().now()).await,
    };
    saved.map_err(|error| chain(&error))?;
    let journal = tools.state.journal();
    let issues = records.issues(&journal, |issue| mute.matcher.holds_episode(issue, &issue.label_view(), None)).await;
    let issues = issues.map_err(|error| chain(&error))?;
    let count = issues.values().filter(|events| events.last().is_some_and(|last| !last.is_closed())).count();
    let (matcher, end) = (mute.matcher.to_string(), figure::time(mute.end));
    let note = note(tools, &mute, open).await.map(|note| format!("note: {note}\n"));
    // Scripts take the ID from the last word.
    Ok(format!(
        "Muted until {end}: {}\nMatching issues that are open now: {count}\n{}To end the mute: {command} {}\n",
        escape(&matcher),
        note.unwrap_or_default(),
        mute.id,
        command = command("mute end")
    ))
}

/// Returns the note about a probable typo. Without a running agent, the nodes are unknown.
async fn note(tools: &Tools, mute: &Mute, open: Option<&[IssueEvent]>) -> Option<&'static str> {
    let handle = tools.handle.as_ref()?;
    let note_with =
        |open: &[IssueEvent]| mute.matcher.note(&handle.readings().known_nodes(open, SystemClock::new().now()));
    if let Some(open) = open {
        return note_with(open);
    }
    // A snapshot copies all open issues, so take one only for a cluster or node that has no readings.
    note_with(&[])?;
    note_with(&ack::open_issues(handle).await.ok()?)
}

async fn end(tools: &Tools, id: &str, author: &str) -> Result<String, String> {
    let (mutes, _) = current(tools).await?;
    let is_complete = mutes.iter().any(|mute| *mute.id == *id);
    let is_meant = |mute: &&Mute| *mute.id == *id || (!is_complete && !id.is_empty() && mute.id.starts_with(id));
    let mut found = mutes.iter().filter(is_meant);
    let mute = match (found.next(), found.next()) {
        (Some(mute), None) => mute,
        (None, _) => return Err(format!("no mute {id:?}; `{command}` shows all", command = command("mute list"))),
        (Some(_), Some(_)) => return Err(format!("several mutes start with {id:?}; add more characters")),
    };
    if mute.is_window {
        return Err(format!("the mute `{}` is a window of the configuration; change it there", mute.id));
    }
    let author = if author.is_empty() { "a user of the command line" } else { author };
    let ended = match &tools.handle {
        Some(handle) => handle.unmute_as(mute.id.clone(), author).await,
        None => tools.state.records().unmute(&mute.id).await,
    };
    let effect = match tools.handle {
        Some(_) => "Alerts about issues that are still open will be sent.".to_owned(),
        None => format!("Delayed alerts are sent after the next start of {PROGRAM}."),
    };
    ended.map_err(|error| chain(&error))?;
    Ok(format!("Ended: {}. {effect}\n", escape(&mute.matcher.to_string())))
}

/// Returns the current and planned mutes, the earliest start first, and the windows of the configuration.
async fn current(tools: &Tools) -> Result<(Vec<Mute>, Vec<MuteWindow>), String> {
    let now = SystemClock::new().now();
    let Some(handle) = &tools.handle else {
        let mut mutes = tools.state.records().mutes().await.map_err(|error| chain(&error))?;
        mutes.retain(|mute| mute.end > now);
        return Ok((MuteWindow::add_planned(&tools.windows, mutes, now), tools.windows.clone()));
    };
    let snapshot = handle.snapshot().await.map_err(|error| chain(&error))?;
    Ok((snapshot.planned_mutes(now), snapshot.windows))
}
