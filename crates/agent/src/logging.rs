//! Log messages on standard error.

mod json;
mod notes;

use std::io::{self, Write};
use std::sync::OnceLock;

use clap::ValueEnum;
use tidegate::sinks::console::{Screen, escape};
use tracing::Level;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use crate::args::Command;

/// The environment variable with the log level. Default: `warn`, and one line for each issue and alert.
const VARIABLE: &str = "TIDEGATE_LOG";

/// The environment variable with the format, if `--log-format` is not given.
const FORMAT_VARIABLE: &str = "TIDEGATE_LOG_FORMAT";

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum LogFormat {
    Text,
    Json,
}

/// The format of the process, like its subscriber.
static FORMAT: OnceLock<LogFormat> = OnceLock::new();

const LEVELS: [(&str, Level); 5] = [
    ("error", Level::ERROR),
    ("warn", Level::WARN),
    ("info", Level::INFO),
    ("debug", Level::DEBUG),
    ("trace", Level::TRACE),
];

/// The module that logs issues and alerts.
const ISSUES: &str = "tidegate_router::issue_log";

/// Prints log messages on `screen`. They have no colours, which could be confused with those of quoted text.
///
/// Only `tidegate run` logs issues and supports JSON. Other commands print only [notes], unless the log level is set.
///
/// # Errors
/// If an environment variable is invalid.
pub(crate) fn start(screen: &Screen, command: &Command) -> Result<(), String> {
    let run = if let Command::Run(args) = command { Some(args) } else { None };
    let format = run.map_or(Ok(LogFormat::Text), |args| args.log_format.map_or_else(format_of_variable, Ok))?;
    FORMAT.get_or_init(|| format);
    let with_issues = run.is_some_and(|args| args.file().is_some());
    let text = variable(VARIABLE);
    let targets = targets(&text).map_err(|why| {
        format!(
            "the environment variable {VARIABLE} is {text:?}: {why}; use error, warn, info, debug or trace, also for \
             single modules, such as warn,tidegate_router=debug"
        )
    })?;
    let targets = match command {
        _ if !text.is_empty() => targets,
        // The warnings about the simulated faults would look like faults of the demo.
        Command::Demo => targets.with_default(Level::ERROR),
        _ if run.is_none() => notes::targets(),
        _ if with_issues => targets.with_target(ISSUES, Level::INFO),
        _ => targets,
    };
    let subscriber = tracing_subscriber::registry().with(targets);
    let lines = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(Writer { screen: screen.clone() });
    // This fails only if the program has installed its own subscriber, which then receives the messages.
    let _ = match format {
        LogFormat::Text if run.is_none() && text.is_empty() => {
            subscriber.with(lines.event_format(notes::Note)).try_init()
        }
        LogFormat::Text => subscriber.with(lines).try_init(),
        LogFormat::Json => subscriber.with(json::Lines { screen: screen.clone() }).try_init(),
    };
    Ok(())
}

/// Formats a report that is printed at any log level, such as the summary at the start.
pub(crate) fn report(level: Level, text: String) -> String {
    if FORMAT.get() == Some(&LogFormat::Json) && !text.is_empty() { json::report(level, text.trim_end()) } else { text }
}

fn variable(name: &str) -> String {
    std::env::var_os(name).unwrap_or_default().to_string_lossy().into_owned()
}

fn format_of_variable() -> Result<LogFormat, String> {
    match variable(FORMAT_VARIABLE).trim() {
        "" => Ok(LogFormat::Text),
        text => LogFormat::from_str(text, true)
            .map_err(|_| format!("the environment variable {FORMAT_VARIABLE} is {text:?}; use text or json")),
    }
}

/// The modules of the AWS SDK. From `debug` on they log whole requests, with signatures and tokens, so their level is
/// limited to `info`.
const SDK: [&str; 5] = ["aws_config", "aws_runtime", "aws_sdk", "aws_sigv4", "aws_smithy"];

const CRATE: &str = env!("CARGO_CRATE_NAME");

/// Parses the default level and the levels of single modules.
fn targets(text: &str) -> Result<Targets, String> {
    let mut targets = Targets::new().with_default(LevelFilter::WARN);
    let is_sdk = |target: &str| SDK.iter().any(|part| target.starts_with(part));
    for directive in text.split(',').map(str::trim).filter(|directive| !directive.is_empty()) {
        let (target, word) = match directive.split_once('=') {
            Some((target, word)) => (Some(target.trim()), word.trim()),
            None => (None, directive),
        };
        let level = LEVELS.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(word));
        let (_, level) = level.ok_or_else(|| format!("{word:?} is not a log level"))?;
        targets = match target {
            Some("") => return Err(format!("{directive:?} has no module")),
            Some(target) if is_sdk(target) && level > Level::INFO => {
                return Err(format!("{directive:?} would log keys; the highest level of the AWS SDK is info"));
            }
            // `tidegate` is short for the name of this crate.
            Some(target) => match target.strip_prefix("tidegate::") {
                Some(module) => targets.with_target(format!("{CRATE}::{module}"), level),
                None => targets.with_target(target, level),
            },
            None => targets.with_default(level),
        };
    }
    if targets.default_level().is_some_and(|level| level > LevelFilter::INFO) {
        targets = SDK.into_iter().fold(targets, |targets, part| targets.with_target(part, Level::INFO));
    }
    Ok(targets)
}

/// Prints each message as one line without control characters, as it may quote text of other programs.
struct Writer {
    screen: Screen,
}

impl<'a> MakeWriter<'a> for Writer {
    type Writer = &'a Self;

    fn make_writer(&'a self) -> &'a Self {
        self
    }
}

impl Write for &Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // The lossy conversion is much slower.
        let text = str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Into::into);
        self.screen.print(one_line(&text));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Escapes `text`, except for the line break at its end.
fn one_line(text: &str) -> String {
    let (line, end) = text.strip_suffix('\n').map_or((text, ""), |line| (line, "\n"));
    [&escape(line), end].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_escaped_to_one_line() {
        let message = one_line("WARN a\u{1b}[2J\nforged\n");
        assert_eq!(message, "WARN a\\u{1b}[2J\\nforged\n");
        assert_eq!(one_line("no end"), "no end");
    }

    #[test]
    fn modules_of_this_crate_can_start_with_tidegate() {
        for (directive, module) in [
            ("tidegate::run::reload=error", "tidegate_agent_lib::run::reload"),
            ("tidegate_agent_lib::run::shard=error", "tidegate_agent_lib::run::shard::member"),
            ("tidegate::run::requests::close=error", "tidegate_agent_lib::run::requests::close"),
        ] {
            let targets = targets(directive).expect(directive);
            assert!(!targets.would_enable(module, &Level::WARN), "{directive}");
            assert!(targets.would_enable("tidegate_agent_lib::run::heartbeat", &Level::WARN), "{directive}");
        }
    }

    #[test]
    fn only_levels_are_valid_and_errors_are_always_logged() {
        for text in ["", " ", ",", "warn", "WARN", "tidegate_router=debug", "info, hyper=error"] {
            let targets = targets(text).expect(text);
            assert!(targets.would_enable("tidegate", &Level::ERROR), "{text}");
            assert_eq!(targets.would_enable("tidegate", &Level::INFO), text.starts_with("info"), "{text}");
        }
        let all = targets("trace").expect("valid");
        assert!(all.would_enable("tidegate_aws", &Level::TRACE) && !all.would_enable("aws_sigv4::sign", &Level::DEBUG));
        let some = targets("error,tidegate_router=debug").expect("valid");
        assert!(some.would_enable("tidegate_router::core", &Level::DEBUG) && !some.would_enable("a", &Level::WARN));
        for text in [
            "warning",
            "wran",
            "aws_smithy_runtime=debug",
            "off",
            "tidegate=",
            "=warn",
            "a=b=c",
            "tidegate_router",
            "info;debug",
        ] {
            targets(text).expect_err(text);
        }
    }
}
