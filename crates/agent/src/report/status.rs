//! The state of the running agent: its issues, sources and integrations.

pub(crate) mod issues;
pub(crate) mod json;
pub(crate) mod node_agents;

use std::cmp::Reverse;
use std::fmt::Write as _;

use chrono::{DateTime, Utc};
use tidegate::event::{Acknowledgement, IssueEvent, Origin, figure};
use tidegate::router::{Health, Snapshot};
use tidegate::sinks::console::escape;

use crate::program::command;

/// The format of the times, which omits the seconds.
const TIME: &str = "%Y-%m-%d %H:%M UTC";
const LISTED_MUTES: usize = 5;

/// Returns the key that sorts issues: the most severe first, then own issues before alerts, then the latest.
pub(crate) fn urgency(issue: &IssueEvent) -> impl Ord + use<> {
    (Reverse(issue.severity), issue.key.origin() != Origin::Own, Reverse(issue.opened_at), issue.episode)
}

/// Returns the end of an episode, as the console prints it. `explain` and `ack` accept it.
pub(crate) fn short_episode(issue: &IssueEvent) -> String {
    issue.episode.to_string().rsplit('-').next().unwrap_or_default().to_owned()
}

/// Returns the summary, with the node if the summary lacks it: the alerts of one rule often have the same summary.
pub(crate) fn title(issue: &IssueEvent) -> String {
    let node = issue.key.resource().node.as_deref().filter(|node| !issue.summary.contains(node));
    let node = node.filter(|_| issue.key.origin() == Origin::Alert).map(|node| format!(" ({})", escape(node)));
    format!("{}{}", escape(&issue.summary), node.unwrap_or_default())
}

/// Lists the first mutes that are active. Empty if there are none.
pub(crate) fn mutes(snapshot: &Snapshot, now: DateTime<Utc>) -> String {
    let mut active: Vec<_> = snapshot.mutes.iter().filter(|mute| mute.is_active(now)).collect();
    active.sort_by_key(|mute| Reverse(mute.end));
    let mut text = String::from(if active.is_empty() { "" } else { "Muted:\n" });
    // Writing to a String cannot fail.
    for mute in active.iter().take(LISTED_MUTES) {
        let _ = writeln!(text, "  {}, until {}", escape(&mute.matcher.to_string()), mute.end.format(TIME));
    }
    if active.len() > LISTED_MUTES {
        let _ = writeln!(
            text,
            "  and {} more (see `{command}`)",
            active.len() - LISTED_MUTES,
            command = command("mute list")
        );
    }
    text
}

/// Describes the sources, the integrations and a failing store.
pub(crate) fn components(snapshot: &Snapshot, store: &str) -> String {
    let mut text = String::from("Sources:\n");
    // Writing to a String cannot fail.
    for source in &snapshot.sources {
        let details = match source.problem() {
            Some((_, why)) if source.ended => format!(": {}", escape(why)),
            _ if source.resting => ": its resources are retired".to_owned(),
            Some((since, why)) => format!(" since {}: {}", since.format(TIME), escape(why)),
            None => String::new(),
        };
        let _ = writeln!(text, "  {}: {}{details}", escape(&source.name), source.label());
    }
    text.push_str("Integrations:\n");
    for integration in &snapshot.integrations {
        let state = problem(&integration.health)
            .map_or_else(|| integration.label().to_owned(), |(state, why)| format!("{state}: {}", escape(why)));
        let waiting = integration.issues_waiting + integration.batch_waiting;
        let _ = write!(text, "  {}: {state}; delivered {}, waiting {waiting}", integration.name, integration.delivered);
        if let Some(delay) = integration.batch_delay {
            let _ = write!(text, ", oldest log line or sample has waited {}", figure::span(delay));
        }
        if integration.lost > 0 {
            let _ = write!(text, ", dropped up to {}", integration.lost);
        }
        if integration.dead_letters > 0 {
            let _ = write!(
                text,
                ", dead letters {} (see `{command}`)",
                integration.dead_letters,
                command = command("dead list")
            );
        }
        text.push('\n');
    }
    if let Some(why) = &snapshot.store_failing {
        let _ = writeln!(text, "{store} cannot be written: {}", escape(why));
    }
    text
}

/// Returns the state of an integration that does not work, and the cause.
pub(crate) fn problem(health: &Health) -> Option<(&'static str, &str)> {
    match health {
        Health::Working => None,
        Health::Failing { why, .. } => Some(("failing", why)),
        Health::Paused { why, .. } => Some(("paused", why)),
        Health::Stopped { why, .. } => Some(("stopped", why)),
    }
}

/// Describes an acknowledgement for the terminal, with its end.
pub(crate) fn acknowledgement(acknowledgement: &Acknowledgement) -> String {
    let until = acknowledgement.until.map(|until| format!(" (until {})", figure::time(until)));
    format!("{}{}", escape(&acknowledgement.to_string()), until.unwrap_or_default())
}
