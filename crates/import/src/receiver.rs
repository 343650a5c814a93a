//! Converts receivers into integrations.

use std::collections::BTreeSet;

use crate::error::{Result, excerpt};
use crate::field::Field;
use crate::files::Files;
use crate::flatten::FlatRoute;
use crate::integration::Integration;
use crate::interval::Intervals;
use crate::note::{NoteKind, Notes};
use crate::texts::Texts;
use crate::toml::Toml;
use crate::yaml::{Node, Value};
use crate::{leftover, matcher, sink};

/// The parts of the file that all receivers share.
pub(crate) struct Context<'a> {
    pub(crate) global: Option<Field<'a>>,
    pub(crate) routes: Vec<FlatRoute<'a>>,
    pub(crate) intervals: Intervals<'a>,
    pub(crate) texts: Texts,
    pub(crate) files: Files<'a>,
}

pub(crate) fn write(receivers: &[Field<'_>], context: &Context<'_>, toml: &mut Toml, notes: &mut Notes) -> Result<()> {
    let (mut names, mut has_integration) = (BTreeSet::new(), false);
    for receiver in receivers {
        let name = receiver.require("name")?.text()?;
        let routes: Vec<_> = context.routes.iter().filter(|flat| flat.route.options.receiver == name).collect();
        if routes.is_empty() {
            notes.add(
                NoteKind::NotConverted,
                &receiver.path,
                &format!("No alert reaches the receiver `{}`.", excerpt(name)),
            );
            leftover::skip(receiver);
            continue;
        }
        let sinks = sink::read(receiver, context, notes)?;
        let has_destination = sinks.iter().any(|sink| sink.is_complete);
        has_integration |= has_destination;
        if receiver.entries()?.iter().all(|(key, node)| key == "name" || is_empty(node)) {
            let message =
                format!("The empty receiver `{}` discards the alerts of these routes, as before.", excerpt(name));
            for flat in routes {
                notes.add(NoteKind::NotConverted, &flat.route.field.path, &message);
            }
            continue;
        }
        let lost = lost_entries(receiver, &sinks)?;
        if !has_destination || !lost.is_empty() {
            let change = if has_destination { &format!("has lost {}", lost.join(", ")) } else { "was not converted" };
            for flat in &routes {
                report_loss(flat, change, notes);
            }
        }
        for routes in &partition(&routes) {
            for sink in &sinks {
                let name = if sinks.len() == 1 { name } else { &format!("{name}-{}", sink.kind) };
                let integration = Integration { name: unique_name(name, &mut names), sink, routes };
                toml.append(&integration.to_toml(&context.intervals, notes)?)?;
            }
        }
    }
    if !has_integration {
        let message = "No receiver was converted, so alerts are only printed on the console.";
        notes.add(NoteKind::Review, "receivers", message);
        toml.table("[[integration]]", message)?;
        toml.string("name", &unique_name("console", &mut names));
        toml.string("sink", "console");
    }
    Ok(())
}

fn is_empty(node: &Node) -> bool {
    matches!(node.value, Value::Null) || matches!(&node.value, Value::List(items) if items.is_empty())
}

/// Returns the paths of the destinations of a receiver that are not converted, or lack a value.
fn lost_entries(receiver: &Field<'_>, sinks: &[sink::Sink]) -> Result<Vec<String>> {
    let mut lost: Vec<_> = sinks.iter().filter(|sink| !sink.is_complete).map(|sink| sink.path.clone()).collect();
    for (key, node) in receiver.entries()? {
        if key.ends_with("_configs") && !node.is_used.get() && !is_empty(node) {
            lost.push(receiver.child(key, node).path);
        }
    }
    Ok(lost)
}

fn report_loss(flat: &FlatRoute<'_>, change: &str, notes: &mut Notes) {
    let alerts = if flat.matchers.is_empty() { "all other alerts".to_owned() } else { matcher::join(&flat.matchers) };
    let receiver = excerpt(flat.route.options.receiver);
    let message =
        format!("The receiver `{receiver}` {}. Add an integration for {}.", excerpt(change), excerpt(&alerts));
    notes.add(NoteKind::NoDestination, &flat.route.field.path, &message);
}

/// Divides the routes of a receiver into integrations.
///
/// A mute applies to all routes of an integration. A route with time intervals therefore gets its own integration if
/// it may share alerts with another route.
fn partition<'a>(routes: &[&'a FlatRoute<'a>]) -> Vec<Vec<&'a FlatRoute<'a>>> {
    let may_overlap = routes.iter().any(|flat| flat.continues);
    let (separate, shared): (Vec<_>, Vec<_>) =
        routes.iter().copied().partition(|flat| may_overlap && flat.route.has_intervals());
    let parts = std::iter::once(shared).chain(separate.into_iter().map(|flat| vec![flat]));
    parts.filter(|part| !part.is_empty()).collect()
}

fn unique_name(name: &str, taken: &mut BTreeSet<String>) -> String {
    let valid = |letter: char| if letter.is_ascii_alphanumeric() || matches!(letter, '.' | '_') { letter } else { '-' };
    // Leaves room for a number within the limit of 128 characters.
    let base: String = name.chars().take(120).map(valid).collect();
    let (mut name, mut number) = (base.clone(), 1);
    while !taken.insert(name.clone()) {
        number += 1;
        name = format!("{base}-{number}");
    }
    name
}
