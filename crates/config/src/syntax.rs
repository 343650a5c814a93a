//! Parses TOML text and reports syntax errors.

use std::collections::BTreeMap;

use toml::Spanned;
use toml::de::{DeTable, Error};

use crate::document::{Document, Masks};
use crate::habits::{explain, other_format};
use crate::keys::is_common;
use crate::redact::holds_secret;
use crate::report::Problem;
use crate::tree::{Span, Table};
use crate::{ConfigErrorKind, ConfigErrors, nesting};

/// The maximum number of syntax errors reported. A file with more of them is probably not TOML at all.
const MAX_ERRORS: usize = 20;
/// The largest file of which all syntax errors are collected. Each byte can be one, and needs about 100 bytes then.
const MAX_RECOVERED: usize = 256 * 1024;

pub(crate) fn parse(document: &Document) -> Result<Table, ConfigErrors> {
    let problems = match nesting::check(&document.text).map(|()| parse_toml(&document.text)) {
        Ok(Ok(table)) => return Ok(Table::new(table)),
        Ok(Err(errors)) => problems(document, &errors),
        Err(problem) => vec![problem],
    };
    let problems = match other_format(&document.text) {
        Some(format) => {
            let message =
                format!("this is {format}; the configuration must be TOML, such as state_dir = \"/var/lib/tidegate\"");
            vec![Problem::of_file(ConfigErrorKind::Syntax, format!("{}: {message}", document.name))]
        }
        None => problems,
    };
    let errors = problems.into_iter().map(|problem| {
        let hidden = problem.span.as_ref().and_then(|span| hidden(document, span));
        problem.into_error(document, &Masks { hidden: hidden.as_slice(), covered: &[] })
    });
    Err(ConfigErrors::new(errors.collect()))
}

fn parse_toml(text: &str) -> Result<DeTable<'_>, Vec<Error>> {
    if text.len() > MAX_RECOVERED {
        return DeTable::parse(text).map(Spanned::into_inner).map_err(|first| vec![first]);
    }
    let (table, errors) = DeTable::parse_recoverable(text);
    if errors.is_empty() { Ok(table.into_inner()) } else { Err(errors) }
}

/// Keeps the first error of each line: it usually causes the others.
fn problems(document: &Document, errors: &[Error]) -> Vec<Problem> {
    let mut firsts: BTreeMap<usize, (Span, &Error)> = BTreeMap::new();
    for error in errors {
        let span = error.span().unwrap_or(document.text.len()..document.text.len());
        let (line, _) = document.line(document.clamp(&span).start);
        let is_first = match firsts.get(&line) {
            Some((first, _)) => span.start < first.start,
            None if firsts.len() > MAX_ERRORS => break,
            None => true,
        };
        if is_first {
            firsts.insert(line, (span, error));
        }
    }
    let mut problems: Vec<Problem> = firsts.values().map(|(span, error)| problem(document, span, error)).collect();
    let help = if document.text.len() > MAX_RECOVERED {
        "only the first error of a large file is listed".to_owned()
    } else if problems.len() > MAX_ERRORS {
        format!("{} more syntax errors", errors.len() - 1)
    } else {
        return problems;
    };
    problems.truncate(1);
    problems.into_iter().map(|first| first.with_help(format!("{help}; is this the right file?"))).collect()
}

fn problem(document: &Document, span: &Span, error: &Error) -> Problem {
    let at = document.clamp(span).start;
    let (_, bytes) = document.line(at);
    let text = document.text.get(bytes.clone()).unwrap_or_default();
    let is_route = text.trim_start().starts_with("[[integration.route]]");
    let message = match (explain(text, at.saturating_sub(bytes.start)), error.message()) {
        (Some(habit), _) => habit.to_owned(),
        (None, "duplicate key") if is_route => {
            "this integration already has `route`; add the route to that list: route = [{ match = \"…\" }, …]"
                .to_owned()
        }
        (None, text) if text.starts_with("string values must be quoted") => "text needs quotes: \"…\"".to_owned(),
        (None, text) => format!("invalid TOML: {text}"),
    };
    Problem::new(ConfigErrorKind::Syntax, span, message)
}

/// Returns the part of the line at `span` to mask. With broken syntax the types are unknown, so a value is printed only
/// under a key that never holds a secret.
fn hidden(document: &Document, span: &Span) -> Option<Span> {
    let (_, line) = document.line(document.clamp(span).start);
    let text = document.text.get(line.clone()).unwrap_or_default();
    let before = document.text.get(..line.start).unwrap_or_default();
    let in_multiline_text = ["\"\"\"", "'''"].into_iter().any(|quotes| before.matches(quotes).count() % 2 == 1);
    let is_header = text.trim_start().starts_with('[') && !text.contains(['"', '\'']);
    let start = match text.split_once('=') {
        _ if in_multiline_text => 0,
        _ if is_header => return None,
        Some((key, rest)) if is_public(key.trim()) && !looks_secret(rest) && !holds_secret(rest) => return None,
        Some((key, _)) if key.trim().chars().all(is_of_key) => key.len() + 1,
        _ => 0,
    };
    let blank = text.get(start..).map_or(0, |rest| rest.len() - rest.trim_start().len());
    Some(line.start + start + blank..line.end)
}

/// Returns whether `key` never holds a secret.
fn is_public(key: &str) -> bool {
    is_common(key) || PUBLIC.contains(&key)
}

/// Keys that never hold a secret, besides the common ones.
const PUBLIC: [&str; 17] = [
    "state_dir",
    "listen",
    "timeout",
    "cluster",
    "node",
    "nodes",
    "interval",
    "volumes",
    "open",
    "close",
    "critical",
    "severity",
    "remedy",
    "stale_after",
    "channel_id",
    "region",
    "format",
];

fn is_of_key(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '_' | '-' | '.' | ' ' | '\t')
}

/// Returns whether a key of this name may hold a secret, whatever its type.
pub(crate) fn looks_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let words = ["token", "secret", "passw", "key", "credential", "private", "auth", "webhook", "xox"];
    words.into_iter().any(|word| name.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> String {
        parse(&Document::new("a.toml", text.to_owned())).expect_err("invalid TOML").to_string()
    }

    #[test]
    fn a_large_file_stops_at_its_first_error() {
        let text = |bytes: usize| format!("a = ?\nb = ?\n{}", "#".repeat(bytes - 12));
        assert!(shown(&text(MAX_RECOVERED)).ends_with("2 errors in a.toml"));
        assert!(shown(&text(MAX_RECOVERED + 1)).ends_with("1 error in a.toml"));
    }

    #[test]
    fn explains_a_route_table_after_inline_routes() {
        assert!(shown("[[integration]]\nroute = [{}]\n[[integration.route]]\n").contains("add the route to that list"));
    }

    #[test]
    fn deep_nesting_is_an_error() {
        let level = format!("{{ {}a = ", "a.".repeat(70));
        let text = format!("x = {}1{}", level.repeat(70), " }".repeat(70));
        assert!(shown(&text).contains("nested more than 64 levels deep"));
    }

    #[test]
    fn prints_values_only_under_keys_that_never_hold_a_secret() {
        for public in ["sink = console\n", "linger = 5s\n", "enabled = yes\n", "type = host\n", "region = eu\n"] {
            assert!(shown(public).contains(&format!("1 | {public}")), "{public}{}", shown(public));
        }
        for text in [
            "token = xoxb-1\n",
            "pin = xoxb-1\n",
            "tokens = [\n  'a',\n  xoxb-1\n]\n",
            "open = { token = xoxb-1 }\n",
            "pem = \"\"\"\nxoxb-1 = \\q\n\"\"\"\n",
            "pem = '''\nname = xoxb-1\n",
            "'xoxb-1 = 5\n",
            "xoxb-1\n",
        ] {
            let shown = shown(text);
            assert!(shown.contains("***") || !shown.contains("xoxb-1"), "{text}{shown}");
            assert!(!shown.contains("xoxb-1"), "{text}{shown}");
        }
    }
}
