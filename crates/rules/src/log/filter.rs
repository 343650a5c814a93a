//! Selects nodes and log lines. Each rule checks every line, so the usual line is rejected without an allocation.

use std::borrow::Cow;
use std::collections::BTreeMap;

use memchr::memmem::Finder;
use regex_automata::Input;
use regex_automata::meta::{BuildError, Cache, Regex};
use regex_automata::util::syntax;
use serde_json::Value;
use tidegate_event::{LogLevel, LogRecord, Resource};
use tidegate_matcher::Matchers;

use super::quote::quote;
use super::visible::{visible, without_colours};
use super::{fields, level};
use crate::RuleError;

/// The conditions as configured.
#[derive(Debug, Clone, Default)]
pub(super) struct Selection {
    pub(super) pattern: Option<String>,
    pub(super) level: Option<LogLevel>,
    pub(super) fields: BTreeMap<String, String>,
    pub(super) matchers: Matchers,
}

/// The compiled conditions for a line.
#[derive(Debug)]
pub(super) struct Filter {
    pattern: Option<Pattern>,
    level: Option<LogLevel>,
    fields: Vec<Field>,
}

impl Selection {
    pub(super) fn has_node(&self, resource: &Resource) -> bool {
        self.matchers.as_slice().iter().all(|matcher| {
            let value = if matcher.name() == "cluster" { &resource.cluster } else { &resource.node };
            matcher.matches(value.as_deref().unwrap_or_default())
        })
    }
}

impl Filter {
    pub(super) fn new(Selection { pattern, level, fields, matchers }: &Selection) -> Result<Self, RuleError> {
        if pattern.is_none() && level.is_none() && fields.is_empty() {
            return Err(RuleError::new("a rule on logs needs `log`, `level` or at least one of `fields`"));
        }
        if let Some(other) = matchers.as_slice().iter().find(|one| !matches!(one.name(), "cluster" | "instance")) {
            let name = other.name().escape_debug();
            return Err(RuleError::new(format!(
                "`match` has the label `{name}`, but logs have only `cluster` and `instance`; for a field, use `fields`"
            )));
        }
        Ok(Self {
            pattern: pattern.as_deref().map(Pattern::new).transpose()?,
            level: *level,
            fields: fields.iter().map(|(name, value)| Field::new(name, value)).collect(),
        })
    }

    pub(super) fn matches(&mut self, record: &LogRecord) -> bool {
        // `None` is lower than any level. Searching the text for a level is slow, so it comes last.
        (record.level.is_none() || record.level >= self.level)
            && self.pattern.as_mut().is_none_or(|pattern| pattern.occurs_in(record))
            && self.fields.iter().all(|field| field.is_in(record))
            && (self.level.is_none() || level::of(record) >= self.level)
    }

    /// Returns the part of a matching line for the alert.
    pub(super) fn quote(&mut self, record: &LogRecord) -> String {
        quote(record, |text| match &mut self.pattern {
            Some(Pattern { regex, cache, .. }) => Some(regex.search_with(cache, &Input::new(text))?.start()),
            None => self.fields.first()?.plain.find(text.as_bytes()),
        })
    }
}

/// A regular expression with its own cache. The shared one would need a lock, because the router changes threads.
#[derive(Debug)]
struct Pattern {
    regex: Regex,
    cache: Box<Cache>,
    /// Whether a match can depend on the start or end of a text.
    may_have_anchor: bool,
}

impl Pattern {
    fn new(pattern: &str) -> Result<Self, RuleError> {
        let syntax = syntax::Config::new().multi_line(true);
        let regex = Regex::builder().syntax(syntax).build(pattern).map_err(|error| invalid(&error))?;
        if regex.is_match("") && regex.is_match("\u{1}") {
            return Err(RuleError::new(
                "`log` matches every line; check for an empty alternative, or use '.' to count all lines",
            ));
        }
        let may_have_anchor = ["^", "$", r"\A", r"\z"].into_iter().any(|anchor| pattern.contains(anchor));
        Ok(Self { cache: Box::new(regex.create_cache()), regex, may_have_anchor })
    }

    fn occurs_in(&mut self, record: &LogRecord) -> bool {
        let mut occurs = |text: &str| {
            let input = Input::new(text).earliest(true);
            self.regex.search_half_with(&mut self.cache, &input).is_some()
        };
        // The original counts too, because a pattern may contain the escapes.
        let mut is_seen = |text: &str| occurs(text) || matches!(visible(text), Cow::Owned(text) if occurs(&text));
        if is_seen(&record.message) || record.exception.as_deref().is_some_and(&mut is_seen) {
            return true;
        }
        // Searching the JSON is faster than parsing it, but the names of fields do not count.
        let json = record.fields.as_json();
        if self.may_have_anchor {
            let may_be_in_fields = json.contains('\\') || json.split('"').skip(1).step_by(2).any(&mut is_seen);
            return may_be_in_fields && record.fields.to_map().values().flat_map(fields::texts).any(is_seen);
        }
        let may_be_in_fields = !record.fields.is_empty() && occurs(json);
        may_be_in_fields && record.fields.to_map().values().flat_map(fields::texts).any(occurs)
    }
}

fn invalid(error: &BuildError) -> RuleError {
    // A syntax error draws the pattern above its last line.
    let text = error.syntax_error().map_or_else(|| "it is too large".to_owned(), ToString::to_string);
    let cause = text.lines().last().unwrap_or_default().trim_start_matches("error: ");
    RuleError::new(format!("`log` is not a valid regular expression: {cause}"))
}

/// A field with its required value.
#[derive(Debug)]
struct Field {
    name: String,
    value: String,
    /// The longest part of the value that JSON writers do not escape. Searching for it is much faster than parsing.
    plain: Finder<'static>,
}

impl Field {
    fn new(name: &str, value: &str) -> Self {
        let parts = value.split(|letter: char| !letter.is_ascii_alphanumeric() && !" .-_".contains(letter));
        let plain = Finder::new(parts.max_by_key(|part| part.len()).unwrap_or_default()).into_owned();
        Self { name: name.to_owned(), value: value.to_owned(), plain }
    }

    fn is_in(&self, record: &LogRecord) -> bool {
        let text = if record.fields.is_empty() { &record.message } else { record.fields.as_json() };
        if self.plain.find(text.as_bytes()).is_none() {
            return false;
        }
        if !record.fields.is_empty() && !self.name.contains('.') {
            return record.fields.get(&self.name).is_some_and(|found| self.equals(&found));
        }
        fields::find(&fields::of(record), &self.name).into_iter().any(|found| self.equals(found))
    }

    fn equals(&self, found: &Value) -> bool {
        let text = found.as_str().map_or_else(|| found.to_string(), str::to_owned);
        text == self.value || without_colours(&text) == self.value
    }
}
