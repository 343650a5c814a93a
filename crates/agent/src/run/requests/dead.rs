//! The requests of `tidegate dead`.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use serde::{Deserialize, Serialize};
use tidegate::base::Random;
use tidegate::event::figure;
use tidegate::router::{DeadLetters, KeptLetter};
use tidegate::sinks::console::escape;

use crate::failure::chain;
use crate::program::{PROGRAM, command};
use crate::report::describe_event;
use crate::run::requests::Tools;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    List { integration: Option<String> },
    Show { id: String },
    Retry(Selection),
    Drop(Selection),
}

/// Selects dead letters: by ID, otherwise all, or all of an integration.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Selection {
    /// IDs or their first characters.
    pub(crate) ids: Vec<String>,
    pub(crate) integration: Option<String>,
}

pub(crate) async fn answer(tools: &Tools, request: Request) -> Result<String, String> {
    let records = tools.state.records();
    match request {
        Request::List { integration } => {
            let found = load(tools, integration.as_deref()).await?;
            Ok(list(&found, integration.as_deref()))
        }
        Request::Show { id } => show(find(&load(tools, None).await?.letters, &id)?),
        Request::Retry(selection) => {
            let letters = select(tools, &selection).await?;
            let count =
                records.redeliver(&letters, &mut Random::from_entropy()).await.map_err(|error| chain(&error))?;
            let names: BTreeSet<_> = letters.iter().map(|letter| letter.integration.clone()).collect();
            let Some(handle) = &tools.handle else {
                return Ok(format!("Dead letters to retry after the next start of {PROGRAM}: {count}.\n"));
            };
            for name in names {
                handle.redeliver(name).await.map_err(|error| chain(&error))?;
            }
            Ok(format!(
                "Dead letters retried now: {count}. `{command}` shows those rejected again, and those that were \
                 skipped because they are outside of the integration's clusters and routes.\n",
                command = command("dead list")
            ))
        }
        Request::Drop(selection) => {
            let letters = select(tools, &selection).await?;
            records.drop_letters(&letters).await.map_err(|error| chain(&error))?;
            Ok(format!("Dead letters deleted: {}.\n", letters.len()))
        }
    }
}

/// Loads the dead letters of an integration, or all. A name without dead letters must be in the configuration; others may
/// belong to a deleted integration.
async fn load(tools: &Tools, integration: Option<&str>) -> Result<DeadLetters, String> {
    let found = tools.state.records().dead_letters(integration).await.map_err(|error| chain(&error))?;
    if let (Some(name), true) = (integration, found.letters.is_empty() && !tools.integrations.is_empty()) {
        tools.integration(name)?;
    }
    Ok(found)
}

fn list(found: &DeadLetters, integration: Option<&str>) -> String {
    let mut text = String::new();
    // Writing to a String cannot fail.
    for KeptLetter { integration, letter, .. } in &found.letters {
        let retry = if letter.asked.is_some() { ", retry pending" } else { "" };
        let outdated = if letter.outdated { ", outdated" } else { "" };
        let _ = writeln!(
            text,
            "{}  {}  {integration}{retry}{outdated}\n    {}\n    {}",
            letter.id,
            figure::time(letter.at),
            escape(&describe_event(&letter.event)),
            escape(&letter.reason.to_string())
        );
    }
    if found.letters.is_empty() {
        let of = integration.map(|name| format!(" for {name}")).unwrap_or_default();
        let _ = writeln!(text, "There are no dead letters{of}.");
    }
    for error in &found.unreadable {
        let _ = writeln!(text, "{}", chain(error));
    }
    text
}

fn show(KeptLetter { integration, letter, .. }: &KeptLetter) -> Result<String, String> {
    let event = serde_json::to_string_pretty(&letter.event).map_err(|error| error.to_string())?;
    let mut text = String::new();
    let mut row = |label: &str, value: &str| {
        let _ = writeln!(text, "{label:<13}{}", escape(value));
    };
    row("id", &letter.id.to_string());
    row("integration", integration);
    row("destination", &letter.destination);
    row("rejected", &figure::time(letter.at));
    row("reason", &letter.reason.message);
    if let Some(answer) = &letter.reason.answer {
        row("response", answer);
    }
    if letter.asked.is_some() {
        row("state", "retry pending");
    } else if letter.outdated {
        row("state", "outdated: a newer event about the same issue was sent or is waiting");
    }
    let _ = writeln!(text, "event");
    for line in event.lines() {
        let _ = writeln!(text, "    {}", escape(line));
    }
    Ok(text)
}

/// Returns the dead letter whose ID starts with `id`.
fn find<'a>(letters: &'a [KeptLetter], id: &str) -> Result<&'a KeptLetter, String> {
    let mut found = letters.iter().filter(|kept| !id.is_empty() && kept.letter.id.to_string().starts_with(id));
    match (found.next(), found.next()) {
        (Some(letter), None) => Ok(letter),
        (None, _) => Err(format!("no dead letter {id:?}; `{command}` shows all", command = command("dead list"))),
        (Some(_), Some(_)) => Err(format!("several dead letters start with {id:?}; add more characters")),
    }
}

async fn select(tools: &Tools, selection: &Selection) -> Result<Vec<KeptLetter>, String> {
    let letters = load(tools, selection.integration.as_deref()).await?.letters;
    if selection.ids.is_empty() {
        return Ok(letters);
    }
    selection.ids.iter().map(|id| find(&letters, id).cloned()).collect()
}
