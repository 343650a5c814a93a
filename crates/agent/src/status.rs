//! `tidegate status`: prints the state of the running program.

use std::fmt::Write as _;

use tidegate::router::{Health, Snapshot};
use tidegate::sinks::console::escape;

use crate::ack;
use crate::failure::chain;
use crate::query::Tools;

pub(crate) async fn answer(tools: &Tools) -> Result<String, String> {
    let Some(handle) = &tools.handle else { return Err("it is not running".to_owned()) };
    handle.snapshot().await.map(|snapshot| describe(&snapshot)).map_err(|error| chain(&error))
}

fn describe(snapshot: &Snapshot) -> String {
    let mut text = format!("Open issues: {}\n", snapshot.issues.len());
    // Writing to a String cannot fail.
    for issue in &snapshot.issues {
        let since = issue.opened_at.format("%Y-%m-%d %H:%M UTC");
        let _ = writeln!(text, "  {:<8}  {}, since {since}", issue.severity.as_str(), escape(&issue.summary));
        if let Some(acknowledgement) = issue.acknowledgement() {
            let _ = writeln!(text, "            {}", ack::describe(acknowledgement));
        }
    }
    text.push_str("Sources:\n");
    for source in &snapshot.sources {
        let state = match &source.away {
            Some((since, why)) => format!("unavailable since {}: {}", since.format("%Y-%m-%d %H:%M UTC"), escape(why)),
            None if source.resting => "paused: its resources are retired".to_owned(),
            None if source.ended => "ended".to_owned(),
            None => "working".to_owned(),
        };
        let _ = writeln!(text, "  {}: {state}", escape(&source.name));
    }
    text.push_str("Integrations:\n");
    for integration in &snapshot.integrations {
        let state = problem(&integration.health)
            .map_or_else(|| "working".to_owned(), |(state, why)| format!("{state}: {}", escape(why)));
        let waiting = integration.issues_waiting + integration.batch_waiting;
        let (delivered, rejected) = (integration.delivered, integration.rejected);
        let _ = writeln!(
            text,
            "  {}: {state}; delivered {delivered}, waiting {waiting}, rejected {rejected}",
            integration.name
        );
    }
    if let Some(why) = &snapshot.store_failing {
        let _ = writeln!(text, "The state folder cannot be written: {}", escape(why));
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
