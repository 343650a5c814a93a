//! Checks the names of sources and integrations.

use std::collections::BTreeMap;

use tidegate_source::unnamed::second_name;

use crate::read::text_of;
use crate::report::Problem;
use crate::tree::Node;
use crate::{ConfigErrorKind, Section};

/// The longest name of a source or an integration.
pub(super) const MAX_NAME: usize = 128;

/// Returns the default name of a source: its type, or if that is taken, its type and its cluster.
pub(crate) fn source_name(kind: &str, cluster: Option<&Node>, is_taken: bool) -> String {
    let Some(cluster) = cluster.filter(|_| is_taken).and_then(|node| text_of(node).ok()?) else {
        return kind.to_owned();
    };
    second_name(kind, &cluster)
}

pub(super) fn is_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '.' | '_' | '-')
}

/// The names of all sources or integrations, each with its line.
pub(super) struct Names {
    sort: &'static str,
    pub(super) lines: BTreeMap<String, usize>,
}

impl Names {
    pub(super) fn new(sort: &'static str) -> Self {
        Self { sort, lines: BTreeMap::new() }
    }

    /// Rejects an invalid or duplicate name.
    pub(super) fn check(&mut self, section: &Section<'_>, name: &str) {
        let (sort, span) = (self.sort, section.span_of("name"));
        if name.is_empty() || name.len() > MAX_NAME || !name.chars().all(is_of_name) {
            let message = format!("invalid {sort} name; use 1 to {MAX_NAME} letters, digits, `.`, `_` and `-`");
            section.report.record(Problem::new(ConfigErrorKind::InvalidValue, span, message));
            return;
        }
        let (line, _) = section.report.document.line(span.start);
        if let Some(first) = self.lines.get(name) {
            let message = format!("two {sort}s are named `{name}`; give this one another `name`");
            let problem = Problem::new(ConfigErrorKind::Duplicate, span, message);
            section.report.record(problem.with_help(format!("the first one is in line {first}")));
        } else {
            self.lines.insert(name.to_owned(), line + 1);
        }
    }
}
