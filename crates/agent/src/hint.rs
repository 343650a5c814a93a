//! The hints for command lines that are valid, but probably not what the user meant.

use std::path::Path;

use tidegate::event::Severity;
use tidegate::event::internal::Kind;
use tidegate::sinks::console::escape;

use crate::args::{Command, DEFAULT_FILE};
use crate::program::PROGRAM;

/// Returns one line with what happens, and what to type instead.
pub(crate) fn of(command: &Command) -> Option<String> {
    let hint = match command {
        Command::Status(args) => file_as_filter(&args.filter)?,
        Command::Route(args) => assumed_label(|name| {
            args.labels.iter().find(|label| label.0 == name && !label.1.is_empty()).map(|label| &*label.1)
        })?,
        Command::Run(args) if args.file().is_none() && Path::new(DEFAULT_FILE).exists() => {
            let settings = if args.state_dir.is_some() { "`state_dir`" } else { "these options" };
            format!(
                "{DEFAULT_FILE} is ignored, because the flags replace it, so alerts go only to this terminal; to use the \
                 file, set {settings} in it and run: {PROGRAM} run --config {DEFAULT_FILE}"
            )
        }
        _ => return None,
    };
    Some(format!("note: {}\n", escape(&hint)))
}

fn file_as_filter(words: &[String]) -> Option<String> {
    let is_toml = |word: &&String| Path::new(word).extension().is_some_and(|end| end.eq_ignore_ascii_case("toml"));
    let file = words.iter().filter(|word| !word.contains('=')).find(is_toml)?;
    Some(format!(
        "{file} is used as a filter, which hides other issues; to read that file, run: {PROGRAM} status --config {file}"
    ))
}

fn assumed_label<'a>(label: impl Fn(&str) -> Option<&'a str>) -> Option<String> {
    let name = label("alertname")?;
    let severities = Kind::named(name)?.severities(None);
    let highest = severities.last().filter(|highest| **highest > Severity::Warning && label("severity").is_none());
    match (label("origin"), highest) {
        (None, _) => {
            let severity = highest.map(|highest| format!(" severity={highest}")).unwrap_or_default();
            Some(format!(
                "this is routed as a Prometheus alert; for the built-in {name}, add origin=tidegate{severity}"
            ))
        }
        (Some("tidegate"), Some(highest)) => Some(format!(
            "without a severity, this is routed as a warning; {name} can be more severe, so add severity={highest}"
        )),
        _ => None,
    }
}
