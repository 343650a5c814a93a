//! Collects the errors of a file.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashSet};
use std::path::PathBuf;

use tidegate_base::{Secret, expand_home};
use tidegate_router::Allowance;

use crate::document::{Document, Masks};
use crate::error::MAX_COLLECTED;
use crate::recorder::Recorder;
use crate::redact::{holds_secret, redact};
use crate::tree::{Span, Table, Value};
use crate::{ConfigError, ConfigErrorKind, ConfigErrors, UnreadableSetting};

/// Proof that an error was recorded: a factory returns it if it cannot build its component.
///
/// The error itself is part of the [`ConfigErrors`] of the whole file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Refused {
    _recorded: (),
}

/// An error before its location is resolved and secrets are masked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Problem {
    pub(crate) kind: ConfigErrorKind,
    pub(crate) span: Option<Span>,
    /// The key that it concerns, if the table at `span` lacks that.
    pub(crate) absent_key: Option<String>,
    pub(crate) message: String,
    pub(crate) help: Option<String>,
}

impl Problem {
    pub(crate) fn new(kind: ConfigErrorKind, span: &Span, message: impl Into<String>) -> Self {
        Self { kind, span: Some(span.clone()), absent_key: None, message: message.into(), help: None }
    }

    /// Creates a problem that concerns the whole file.
    pub(crate) fn of_file(kind: ConfigErrorKind, message: impl Into<String>) -> Self {
        Self { kind, span: None, absent_key: None, message: message.into(), help: None }
    }

    pub(crate) fn with_help(mut self, help: impl Into<Option<String>>) -> Self {
        self.help = help.into();
        self
    }

    pub(crate) fn with_absent_key(self, key: &str) -> Self {
        Self { absent_key: Some(key.to_owned()), ..self }
    }

    fn start(&self) -> Option<usize> {
        self.span.as_ref().map(|span| span.start)
    }

    /// Adds the location. The texts are redacted, as they may quote a value whose type is not known yet.
    pub(crate) fn into_error(self, document: &Document, masks: &Masks<'_>) -> ConfigError {
        let location = self.span.map(|span| document.locate(&span, masks));
        let (message, help) = (redact(&self.message), self.help.as_deref().map(redact));
        ConfigError { kind: self.kind, file: document.name.clone(), location, key: None, message, help }
    }
}

pub(crate) struct Report<'a> {
    pub(crate) document: &'a Document,
    problems: RefCell<Vec<Problem>>,
    warnings: RefCell<Vec<Problem>>,
    recorded: RefCell<HashSet<(Option<usize>, String)>>,
    /// Offsets of the values that were read as a type other than a secret.
    public: RefCell<HashSet<usize>>,
    /// The secrets that were read since they were last taken.
    pub(crate) secrets: RefCell<Vec<Secret>>,
    /// The paths that the file names, including those of secrets.
    pub(crate) files: RefCell<BTreeSet<PathBuf>>,
    /// Whether secrets are read and checked.
    pub(crate) reads_secrets: bool,
    /// Whether an unreadable secret or file is a warning instead of an error.
    pub(crate) allows_unreadable: bool,
    pub(crate) unreadable: RefCell<Vec<UnreadableSetting>>,
    /// For the regular expressions of a tenant.
    pub(crate) allowance: Allowance,
    /// Records the types of the values that are read.
    pub(crate) recorder: Option<&'a Recorder>,
    /// The connections of all clusters. A reload creates new ones, which read the machine's CA certificates again.
    #[cfg(feature = "source-kurrentdb")]
    pub(crate) connections: tidegate_source_kurrentdb::Connections,
}

impl<'a> Report<'a> {
    pub(crate) fn new(document: &'a Document) -> Self {
        Self {
            document,
            problems: RefCell::default(),
            warnings: RefCell::default(),
            recorded: RefCell::default(),
            public: RefCell::default(),
            secrets: RefCell::default(),
            files: RefCell::default(),
            reads_secrets: true,
            allows_unreadable: false,
            unreadable: RefCell::default(),
            allowance: Allowance::default(),
            recorder: None,
            #[cfg(feature = "source-kurrentdb")]
            connections: tidegate_source_kurrentdb::Connections::new(),
        }
    }

    pub(crate) fn without_secrets(mut self) -> Self {
        self.reads_secrets = false;
        self
    }

    pub(crate) fn with_unreadable_allowed(mut self) -> Self {
        self.allows_unreadable = true;
        self
    }

    pub(crate) fn with_recorder(mut self, recorder: &'a Recorder) -> Self {
        self.recorder = Some(recorder);
        self
    }

    /// Records a path that the file names, and returns it. A relative one starts in the directory of the file.
    pub(crate) fn path(&self, text: &str) -> Result<PathBuf, String> {
        let path = self.document.folder().join(expand_home(text)?);
        self.files.borrow_mut().insert(path.clone());
        Ok(path)
    }

    /// Records a problem; duplicates are ignored.
    pub(crate) fn record(&self, problem: Problem) -> Refused {
        if !self.is_full() && self.is_new(&problem) {
            self.problems.borrow_mut().push(problem);
        }
        Refused { _recorded: () }
    }

    /// Records a value that is valid but probably not intended; duplicates are ignored.
    pub(crate) fn warn(&self, problem: Problem) {
        if self.is_new(&problem) {
            self.warnings.borrow_mut().push(problem);
        }
    }

    /// Records an unreadable setting with a warning; duplicates are ignored.
    pub(crate) fn add_unreadable(&self, span: &Span, setting: UnreadableSetting) {
        let kind = if setting.is_secret() { ConfigErrorKind::Secret } else { ConfigErrorKind::InvalidValue };
        let problem = Problem::new(kind, span, format!("{}: {}", setting.name(), setting.cause));
        if self.is_new(&problem) {
            self.warnings.borrow_mut().push(problem);
            self.unreadable.borrow_mut().push(setting);
        }
    }

    fn is_new(&self, problem: &Problem) -> bool {
        self.recorded.borrow_mut().insert((problem.start(), problem.message.clone()))
    }

    /// Returns whether further problems are dropped, so that there is no need to look for them.
    pub(crate) fn is_full(&self) -> bool {
        self.problems.borrow().len() >= MAX_COLLECTED
    }

    /// Allows the value at `span` to be printed.
    pub(crate) fn mark_public(&self, span: &Span) {
        self.public.borrow_mut().insert(span.start);
    }

    /// Returns whether the text at `span` can be printed.
    pub(crate) fn is_public(&self, span: &Span, text: &str) -> bool {
        self.public.borrow().contains(&span.start) && !holds_secret(text)
    }

    /// Returns the recorded errors without their locations.
    pub(crate) fn into_problems(self) -> Vec<Problem> {
        self.problems.into_inner()
    }

    /// Returns the recorded errors, or else the warnings. `table` is the whole file, whose secret values are masked.
    pub(crate) fn finish(self, table: &Table) -> Result<Vec<ConfigError>, ConfigErrors> {
        let mut problems = self.problems.take();
        let mut warnings = self.warnings.take();
        warnings.sort_by_key(Problem::start);
        if problems.is_empty() {
            return Ok(self.locate(warnings, table));
        }
        // A warning about an invalid value is its likely cause.
        for problem in problems.iter_mut().filter(|problem| problem.help.is_none()) {
            let found = warnings.binary_search_by_key(&problem.start(), Problem::start).ok();
            problem.help = found.and_then(|index| warnings.get(index)).map(|warning| warning.message.clone());
        }
        Err(ConfigErrors::new(self.locate(problems, table)))
    }

    fn locate(&self, problems: Vec<Problem>, table: &Table) -> Vec<ConfigError> {
        if problems.is_empty() {
            return Vec::new();
        }
        let (mut hidden, mut covered) = (Vec::new(), Vec::new());
        table.walk(&mut |span, value| {
            covered.push(span.clone());
            let shown = match value {
                None => !holds_secret(self.document.text.get(span.clone()).unwrap_or_default()),
                Some(Value::Flag(_)) => true,
                Some(Value::Text(text)) => self.is_public(span, text),
                Some(_) => self.public.borrow().contains(&span.start),
            };
            if !shown {
                hidden.push(span.clone());
            }
        });
        covered.sort_by_key(|span| span.start);
        hidden.sort_by_key(|span| span.start);
        let masks = Masks { hidden: &hidden, covered: &covered };
        problems.into_iter().map(|problem| problem.into_error(self.document, &masks)).collect()
    }
}
