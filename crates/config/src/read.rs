//! Deserializes a section and reports all errors in it, not only the first.
//!
//! serde stops at the first error. So a type is deserialized repeatedly: each pass skips the values that were invalid and
//! fills in the keys that were missing, until there is no new error.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};

use serde::de::DeserializeOwned;

use crate::ConfigErrorKind;
use crate::report::{Problem, Refused, Report};
use crate::tree::{Node, Span, Value};

mod access;
mod error;
mod filler;
mod reader;
mod secret;
#[cfg(test)]
mod tests;
mod text;

pub(crate) use error::ReadError;
pub(crate) use reader::Reader;
pub(crate) use text::text_of;

/// The maximum number of passes, and so of errors reported for one section.
const MAX_PASSES: usize = 100;

/// The results of earlier passes.
#[derive(Default)]
pub(crate) struct Pass {
    /// Invalid values, which are skipped.
    skipped: HashSet<usize>,
    /// Missing keys of each table, which are filled in.
    filled: HashMap<usize, Vec<&'static str>>,
}

/// The context of a reader, the same for the whole section.
pub(crate) struct Scope<'a> {
    pub(crate) report: &'a Report<'a>,
    pub(crate) pass: RefCell<Pass>,
    /// The section in words: ``integration `ops` ``.
    pub(crate) label: &'a str,
    /// Common keys of the outermost table, which are read separately.
    pub(crate) hidden: &'a [&'a str],
    /// The location of errors about missing keys of the outermost table.
    pub(crate) header: &'a Span,
    /// Set once an error was recorded that does not end a pass, such as an unknown key.
    pub(crate) failed: RefCell<Option<Refused>>,
}

impl Scope<'_> {
    pub(crate) fn record(&self, problem: Problem) {
        *self.failed.borrow_mut() = Some(self.report.record(problem));
    }
}

/// The cause of an error in the tree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fault {
    /// Not located yet.
    Unknown,
    /// An invalid value. `skip` is the entry or element to skip in the next pass.
    Value { span: Span, scalar: bool, skip: Option<usize> },
    /// A missing key, with its table once that is known.
    Missing { key: &'static str, table: Option<MissingFrom> },
    /// A value that was filled in does not fit.
    Filler,
}

/// The table that lacks a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MissingFrom {
    pub(crate) id: usize,
    pub(crate) span: Span,
    pub(crate) label: String,
}

/// Deserializes the value of `node`, or records all errors in it.
pub(crate) fn read<T: DeserializeOwned>(scope: &Scope<'_>, node: &Node, key: Option<&str>) -> Result<T, Refused> {
    let mut read = None;
    for _ in 0..MAX_PASSES {
        match T::deserialize(Reader::new(scope, node, key)) {
            Ok(value) => {
                read = Some(value);
                break;
            }
            Err(error) => {
                if !record_error(scope, node, key, error) || scope.report.is_full() {
                    break;
                }
            }
        }
    }
    match (read, *scope.failed.borrow()) {
        (Some(value), None) => Ok(value),
        (_, Some(refused)) => Err(refused),
        // Only for a type whose errors have no message.
        (None, None) => {
            let message = format!("{} cannot be read", scope.label);
            Err(scope.report.record(Problem::new(ConfigErrorKind::InvalidValue, &node.span, message)))
        }
    }
}

/// Records an error. Returns whether another pass may find more.
fn record_error(scope: &Scope<'_>, root: &Node, key: Option<&str>, error: ReadError) -> bool {
    let has_fillers = !scope.pass.borrow().filled.is_empty();
    match error.fault {
        // The cause may be a value that was filled in.
        Fault::Filler | Fault::Value { scalar: false, .. } | Fault::Unknown if has_fillers => false,
        Fault::Filler => false,
        Fault::Unknown => {
            let span = if matches!(root.value, Value::Table(_)) { scope.header } else { &root.span };
            scope.record(Problem::new(error.kind, span, error.message).with_help(error.help));
            false
        }
        Fault::Value { span, skip, .. } => {
            let message = match skip {
                Some(_) => error.message,
                None => format!("{}: {}", Reader::new(scope, root, key).label(), error.message),
            };
            scope.record(Problem::new(error.kind, &span, message).with_help(error.help));
            skip.is_some_and(|id| scope.pass.borrow_mut().skipped.insert(id))
        }
        Fault::Missing { key, table } => {
            let Some(MissingFrom { id, span, label }) = table else {
                scope.record(Problem::new(error.kind, scope.header, error.message).with_absent_key(key));
                return false;
            };
            let mut pass = scope.pass.borrow_mut();
            let fields = pass.filled.entry(id).or_default();
            if fields.contains(&key) {
                return false;
            }
            fields.push(key);
            if !was_skipped(&pass, root, id, key) {
                let message = format!("`{key}` is missing in {label}");
                scope.record(Problem::new(ConfigErrorKind::Missing, &span, message).with_absent_key(key));
            }
            true
        }
    }
}

/// Returns whether `key` of the table `id` exists and was skipped because it is invalid.
fn was_skipped(pass: &Pass, node: &Node, id: usize, key: &str) -> bool {
    match &node.value {
        Value::Table(table) if node.id() == id => table.get(key).is_some_and(|node| pass.skipped.contains(&node.id())),
        Value::Table(table) => table.entries.iter().any(|(_, node)| was_skipped(pass, node, id, key)),
        Value::List(nodes) => nodes.iter().any(|node| was_skipped(pass, node, id, key)),
        _ => false,
    }
}
