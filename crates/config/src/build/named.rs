//! The detectors that the file names: those of `[[rule]]` and `[[check]]`.

use std::collections::BTreeMap;

use tidegate_detect::Detector;
use tidegate_event::Origin;
use tidegate_event::internal::Kind;
use tidegate_router::routing::PossibleKind;

use super::Builder;
use super::catalog::{self, Input};
use super::names::{MAX_NAME, is_of_name};
use crate::report::Problem;
use crate::tree::Node;
use crate::{ConfigErrorKind, Section};

/// The keys of the tables whose `name` is a kind of issue.
const TABLES: [&str; 2] = ["rule", "check"];

/// The standard detectors, then those of the rules and checks in the order of the file.
#[derive(Default)]
pub(super) struct NamedDetectors {
    pub(super) detectors: Vec<Box<dyn Detector>>,
    /// The rules in words, by name.
    pub(super) rules: BTreeMap<String, String>,
    /// The hash of each section, by name.
    pub(super) settings: BTreeMap<String, u32>,
    pub(super) kinds: Vec<(PossibleKind, Input)>,
    /// The table and the line of each rule and check.
    pub(super) names: BTreeMap<String, (&'static str, usize)>,
}

#[cfg_attr(not(feature = "rules"), allow(dead_code))]
impl NamedDetectors {
    /// Adds the detector of a section, with the [rule in words](Section::set_rule). `check`: the name of its source.
    pub(super) fn add(&mut self, section: &Section<'_>, detector: Box<dyn Detector>, check: Option<String>) {
        self.kinds.push(catalog::named(section, check));
        self.rules.insert(section.name.clone(), section.rule.take());
        self.settings.insert(section.name.clone(), section.node.fingerprint());
        self.detectors.push(detector);
    }
}

impl<'a> Builder<'a> {
    /// Returns the section of a `[[table]]` with its `name`, which must be a new kind of issue. `common` includes `name`.
    pub(super) fn named_section(
        &self,
        table: &'static str,
        node: &'a Node,
        common: &'static [&'static str],
        named: &mut NamedDetectors,
    ) -> Section<'a> {
        let mut section = Section::new(self.report, node, common, &format!("this {table}"));
        table.clone_into(&mut section.kind);
        section.external_url = self.external_url();
        if let Some(name) = section.required::<String>("name", "\"mail-queue\"") {
            section.label = format!("{table} `{}`", name.escape_debug());
            section.name = name;
            self.check_kind(table, &section, named);
        }
        section
    }

    /// Returns all kinds of issues, also those of rules and checks with errors.
    pub(super) fn issue_kinds(&self) -> Vec<String> {
        let built_in = self.registry.issue_kinds().into_iter().map(str::to_owned);
        built_in.chain(TABLES.into_iter().flat_map(|table| self.names_of(table)).map(String::from)).collect()
    }

    /// Returns whether a rule or check replaces the built-in detector `kind`, which then must have no section.
    pub(super) fn is_replaced(&self, kind: &str) -> bool {
        let has_section = || self.root.find(&format!("detector.{kind}")).is_some();
        let is_named = || TABLES.into_iter().flat_map(|table| self.names_of(table)).any(|name| *name == *kind);
        Kind::named(kind).is_some_and(|kind| !kind.is_reserved) && is_named() && !has_section()
    }

    fn check_kind(&self, table: &'static str, section: &Section<'_>, named: &mut NamedDetectors) {
        let (name, span) = (section.name.as_str(), section.span_of("name"));
        if name.is_empty() || name.len() > MAX_NAME || !name.chars().all(is_of_name) {
            let message = format!("invalid {table} name; use 1 to {MAX_NAME} letters, digits, `.`, `_` and `-`");
            self.report.record(Problem::new(ConfigErrorKind::InvalidValue, span, message));
        } else if name == Origin::GROUP_KIND || (self.registry.issue_kinds().contains(&name) && !self.is_replaced(name))
        {
            let message = format!("`{name}` is a built-in kind of issue; give this {table} another `name`");
            self.report.record(Problem::new(ConfigErrorKind::Duplicate, span, message));
        } else if let Some((other, line)) = named.names.get(name) {
            let message = format!("the name `{name}` is used twice; give this {table} another `name`");
            let problem = Problem::new(ConfigErrorKind::Duplicate, span, message);
            self.report.record(problem.with_help(format!("the {other} in line {line} has the same name")));
        } else {
            let (line, _) = self.report.document.line(span.start);
            named.names.insert(name.to_owned(), (table, line + 1));
        }
    }
}
