//! The hints for command lines that are valid, but probably not what the user meant.

use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

use tidegate::detect::internal::shell_word;
use tidegate::event::Severity;
use tidegate::event::internal::Kind;
use tidegate::sinks::console::escape;

use crate::args::{Command, DEFAULT_FILE};
use crate::program::PROGRAM;
use crate::{service, user};

/// Returns one line with what happens, and what to type instead.
pub(crate) fn of(command: &Command) -> Option<String> {
    let hint = match command {
        Command::Status(args) => file_as_filter(&args.filter)?,
        Command::Route(args) => assumed_label(|name| {
            args.labels.iter().find(|label| label.0 == name && !label.1.is_empty()).map(|label| &*label.1)
        })?,
        _ => return None,
    };
    Some(format!("note: {}\n", escape(&hint)))
}

/// Returns what to type if a configuration file is missing or forbidden.
pub(crate) fn unreadable_file(file: &Path) -> Option<String> {
    // Opening a named pipe would block.
    let error = file.metadata().and_then(|found| found.is_file().then(|| File::open(file)).transpose()).err()?;
    match error.kind() {
        ErrorKind::PermissionDenied => with_sudo(),
        ErrorKind::NotFound if file == Path::new(DEFAULT_FILE) => Some(format!(
            "Run the command in the directory of {DEFAULT_FILE}, or name the file with --config FILE.\n{}",
            if service::is_installed() { for_service() } else { String::new() }
        )),
        _ => None,
    }
}

/// Returns the advice to repeat this command with `sudo`; `None` if root has run it.
pub(crate) fn with_sudo() -> Option<String> {
    user::lacks_root().then(|| format!("Run the command with sudo:\n  {}\n", sudo_command(&arguments())))
}

/// Returns the advice to repeat this command with the file of the service.
pub(crate) fn for_service() -> String {
    format!("For the service, run:\n  {}\n", sudo_command(&with_service_file(arguments())))
}

fn arguments() -> Vec<String> {
    std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect()
}

fn sudo_command(words: &[String]) -> String {
    format!("sudo {PROGRAM} {}", words.iter().map(|word| shell_word(word)).collect::<Vec<_>>().join(" "))
}

fn with_service_file(mut words: Vec<String>) -> Vec<String> {
    let names_file =
        |word: &String| word.strip_suffix(DEFAULT_FILE).is_some_and(|flag| ["", "-c", "--config="].contains(&flag));
    words.retain(|word| !names_file(word) && word != "--config" && word != "-c");
    let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
    words.splice(end..end, ["--config".to_owned(), service::FILE.to_owned()]);
    words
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_for_the_service_keeps_the_arguments_and_has_one_file() {
        for (words, expected) in [
            ("ack|01a2", "ack 01a2 FILE"),
            ("mute|--reason|new $disk|--|-a", "mute --reason 'new $disk' FILE -- -a"),
            ("check|tidegate.toml|--probe", "check --probe FILE"),
            ("status|-c|tidegate.toml|", "status '' FILE"),
        ] {
            let expected = expected.replace("FILE", "--config /etc/tidegate/tidegate.toml");
            let command = sudo_command(&with_service_file(words.split('|').map(str::to_owned).collect()));
            assert_eq!(command, format!("sudo {PROGRAM} {expected}"));
        }
    }
}
