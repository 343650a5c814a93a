use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::ConfigErrorKind;
#[cfg(feature = "source-kurrentdb")]
use crate::PathConfig;
use crate::keys::YIELDING;
use crate::read::{Scope, read};
use crate::recorder::Recorder;
use crate::report::{Problem, Refused, Report};
use crate::tree::{Key, Node, Span, Value};

/// The longest polling intervals of all sources.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Intervals {
    pub(crate) measure: Option<Duration>,
    pub(crate) round: Option<Duration>,
}

/// The table of one source, sink or detector, without the keys that all of them share.
///
/// A factory [parses](Section::parse) it, builds its component and [refuses](Section::refuse) invalid settings. All errors
/// are recorded with their location and returned together with the other errors of the file.
pub struct Section<'a> {
    pub(crate) report: &'a Report<'a>,
    pub(crate) node: &'a Node,
    pub(crate) kind: String,
    pub(crate) name: String,
    /// The table in words, for messages: ``integration `ops` ``.
    pub(crate) label: String,
    pub(crate) header: Span,
    /// The keys that the factory does not receive.
    pub(crate) common: Vec<&'static str>,
    pub(crate) intervals: Intervals,
    /// `status.external_url`, for the templates of an integration, a route, a rule or a check.
    pub(crate) external_url: String,
    /// The key `concurrency` of an integration.
    pub(crate) concurrency: Option<u16>,
    pub(crate) rule: RefCell<String>,
    parsed: Cell<bool>,
    /// The common keys that the component has read as its own settings.
    own_keys: RefCell<Vec<&'static str>>,
}

impl<'a> Section<'a> {
    pub(crate) fn new(report: &'a Report<'a>, node: &'a Node, common: &'static [&'static str], label: &str) -> Self {
        Self {
            report,
            node,
            kind: String::new(),
            name: String::new(),
            label: label.to_owned(),
            header: node.span.clone(),
            common: common.to_vec(),
            intervals: Intervals::default(),
            external_url: String::new(),
            concurrency: None,
            rule: RefCell::default(),
            parsed: Cell::new(false),
            own_keys: RefCell::default(),
        }
    }

    /// Returns the type under which the factory is registered.
    pub fn kind(&self) -> &str {
        &self.kind
    }

    /// Returns the name of the integration or source, or the type of the detector.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the longest measurement interval of all sources; `None` if none measures.
    pub fn measure_interval(&self) -> Option<Duration> {
        self.intervals.measure
    }

    /// Returns the longest gossip interval of all sources; `None` if none polls gossip.
    pub fn round_interval(&self) -> Option<Duration> {
        self.intervals.round
    }

    /// Deserializes the section. Use [`DurationConfig`](crate::DurationConfig), [`SizeConfig`](crate::SizeConfig),
    /// [`RateConfig`](crate::RateConfig) and [`SecretConfig`](crate::SecretConfig) for durations, sizes, rates and
    /// secrets.
    ///
    /// Keys that `T` does not have are errors, also in nested tables, except in types with `#[serde(flatten)]`.
    ///
    /// # Errors
    /// If a key is unknown or missing, or a value is invalid. All errors are recorded, not only the first.
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T, Refused> {
        self.parsed.set(true);
        if let Some(recorder) = self.report.recorder {
            recorder.table::<T>(self.node);
        }
        let is_own = |key: &&str| {
            let recorder = Recorder::default();
            recorder.table::<T>(self.node);
            recorder.keys(self.node).contains_key(*key)
        };
        let is_used = |key: &&str| self.common.contains(key) && (self.has(key) || self.report.recorder.is_some());
        self.own_keys.replace(YIELDING.into_iter().filter(is_used).filter(is_own).collect());
        let hidden: Vec<_> = self.common.iter().copied().filter(|key| !self.is_own(key)).collect();
        read(&self.scope(&hidden), self.node, None)
    }

    /// Returns whether the component has read a common key as its own setting.
    pub(crate) fn is_own(&self, key: &str) -> bool {
        self.own_keys.borrow().contains(&key)
    }

    /// Records that the component cannot be built with these settings. Return the result from the factory.
    ///
    /// If `reason` starts with a key of the section, such as `interval is 0; it must be longer`, the error points to its
    /// value, otherwise to the header of the section. The reason must not contain a secret.
    pub fn refuse(&self, reason: impl fmt::Display) -> Refused {
        self.refuse_without(None, &reason.to_string())
    }

    /// Like [`refuse`](Self::refuse), if the section may lack `key`.
    pub(crate) fn refuse_without(&self, key: Option<&str>, reason: &str) -> Refused {
        let word = reason.split([' ', ':']).next().unwrap_or_default();
        let first = word.trim_matches('`');
        let problem = self.problem(ConfigErrorKind::Contradiction, first, &reason);
        let absent_key = key.or(Some(first).filter(|_| word.starts_with('`'))).filter(|_| !self.has(first));
        self.report.record(absent_key.into_iter().fold(problem, Problem::with_absent_key))
    }

    /// Records an invalid value of `key`, such as `url` or `open.above`. If the key is missing, the error points to the
    /// header of the section.
    pub fn refuse_at(&self, key: &str, reason: impl fmt::Display) -> Refused {
        let problem = self.problem(ConfigErrorKind::InvalidValue, key, &reason);
        self.report.record(if self.has(key) { problem } else { problem.with_absent_key(key) })
    }

    /// Returns a path that is a part of the value of `key`. A relative path starts in the folder of the file.
    #[cfg(feature = "source-kurrentdb")]
    pub(crate) fn path(&self, key: &str, path: &str) -> Result<PathConfig, Refused> {
        self.report.path(path).map(Into::into).map_err(|problem| self.refuse_at(key, problem))
    }

    fn problem(&self, kind: ConfigErrorKind, key: &str, reason: &dyn fmt::Display) -> Problem {
        Problem::new(kind, self.span_of(key), format!("{reason} ({})", self.label))
    }

    /// Sets the rule of a detector in words, such as `opens above 80 % for 2 min, closes below 80 %`. Programs print it
    /// at the start: see [`Plan::detector_rule`](crate::Plan::detector_rule).
    pub fn set_rule(&self, rule: impl Into<String>) {
        *self.rule.borrow_mut() = rule.into();
    }

    /// Returns whether the section has the key, such as `open.above`.
    pub fn has(&self, key: &str) -> bool {
        self.find(key).is_some()
    }

    /// Returns the texts and lists of texts that hold no secret, by key. The section must have been parsed.
    pub(crate) fn public_texts(&self) -> BTreeMap<String, String> {
        let Value::Table(table) = &self.node.value else { return BTreeMap::new() };
        let text = |node: &Node| match &node.value {
            Value::Text(text) if self.report.is_public(&node.span, text) => Some(text.clone()),
            _ => None,
        };
        let entry = |(key, node): &(Key, Node)| {
            let value = match &node.value {
                Value::List(items) => items.iter().map(text).collect::<Option<Vec<_>>>()?.join(","),
                _ => text(node)?,
            };
            Some((key.name.clone(), value))
        };
        table.entries.iter().filter_map(entry).collect()
    }

    pub(crate) fn find(&self, path: &str) -> Option<&'a Node> {
        match &self.node.value {
            Value::Table(table) => table.find(path),
            _ => None,
        }
    }

    /// Reads one of the keys that all sections of this sort share.
    pub(crate) fn common<T: DeserializeOwned>(&self, key: &str) -> Option<T> {
        self.declare::<T>(key);
        let node = self.find(key)?;
        read(&Scope { header: &node.span, ..self.scope(&[]) }, node, Some(key)).ok()
    }

    /// Reads the section itself as the value of `key`.
    pub(crate) fn value<T: DeserializeOwned>(&self, key: &str) -> Option<T> {
        self.declare::<T>(key);
        read(&self.scope(&[]), self.node, Some(key)).ok()
    }

    /// Returns the location of the value of `key`, or of the header of the section.
    pub(crate) fn span_of(&self, key: &str) -> &Span {
        self.find(key).map_or(&self.header, |node| &node.span)
    }

    /// Reads a common key that must be present.
    pub(crate) fn required<T: DeserializeOwned>(&self, key: &str, example: &str) -> Option<T> {
        if self.find(key).is_none() {
            self.report_missing(key, &format!("; set it, such as {example}"));
        }
        self.common(key)
    }

    /// Records that a key is missing. `advice` ends the message.
    pub(crate) fn report_missing(&self, key: &str, advice: &str) {
        let message = format!("`{key}` is missing in {}{advice}", self.label);
        self.report.record(Problem::new(ConfigErrorKind::Missing, &self.header, message).with_absent_key(key));
    }

    /// Records all keys as unknown if the factory did not parse the section.
    pub(crate) fn finish(&self) {
        #[derive(Deserialize)]
        struct NoKeys {}
        if !self.parsed.get() {
            let _ = self.parse::<NoKeys>();
        }
    }

    /// Adds the type of a key to the schema.
    pub(crate) fn declare<T: DeserializeOwned>(&self, key: &str) {
        if let Some(recorder) = self.report.recorder {
            recorder.key::<T>(self.node, key);
        }
    }

    fn scope<'s>(&'s self, hidden: &'s [&'s str]) -> Scope<'s> {
        Scope {
            report: self.report,
            pass: RefCell::default(),
            label: &self.label,
            hidden,
            header: &self.header,
            failed: RefCell::new(None),
        }
    }
}

impl fmt::Debug for Section<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Section").field("kind", &self.kind).field("name", &self.name).finish_non_exhaustive()
    }
}
