//! Log messages on standard error.

use std::env::VarError;
use std::io::{self, Write};

use tidegate::sinks::console::{Screen, escape};
use tracing::Level;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// The environment variable with the log level. Default: `warn`, and one line for each issue and alert.
const VARIABLE: &str = "TIDEGATE_LOG";

const LEVELS: [(&str, Level); 5] = [
    ("error", Level::ERROR),
    ("warn", Level::WARN),
    ("info", Level::INFO),
    ("debug", Level::DEBUG),
    ("trace", Level::TRACE),
];

/// The module that logs issues and alerts.
const ISSUES: &str = "tidegate_router::issue_log";

/// Prints log messages on `screen`, by default also about issues if `with_issues` is set. They have no colours, which could be confused with those of quoted text.
///
/// # Errors
/// If the environment variable is invalid.
pub(crate) fn start(screen: &Screen, with_issues: bool) -> Result<(), String> {
    let text = match std::env::var(VARIABLE) {
        Ok(text) => text,
        Err(VarError::NotPresent) => String::new(),
        Err(VarError::NotUnicode(text)) => text.to_string_lossy().into_owned(),
    };
    let targets = targets(&text).map_err(|why| {
        format!(
            "the environment variable {VARIABLE} is {text:?}: {why}; use error, warn, info, debug or trace, also for \
             single modules, such as warn,tidegate_router=debug"
        )
    })?;
    let targets = if with_issues && text.is_empty() { targets.with_target(ISSUES, Level::INFO) } else { targets };
    let messages = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(Writer { screen: screen.clone() });
    tracing_subscriber::registry().with(targets).with(messages).init();
    Ok(())
}

/// The modules of the AWS SDK. From `debug` on they log whole requests, with signatures and tokens, so their level is
/// limited to `info`.
const SDK: [&str; 5] = ["aws_config", "aws_runtime", "aws_sdk", "aws_sigv4", "aws_smithy"];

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
            Some(target) => targets.with_target(target, level),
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
