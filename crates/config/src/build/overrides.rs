//! `[detector.NAME]` with its `[[detector.NAME.override]]` tables.

use std::fmt::Write as _;

use tidegate_detect::Detector;
use tidegate_event::Severity;
use tidegate_event::internal::{Kind, ResourceLabels};
use tidegate_router::routing::PossibleKind;
use tidegate_router::{Matcher, Matchers, Overrides, Selector};

use super::Builder;
use super::alerts::selector;
use super::catalog::severities;
use crate::Section;
use crate::keys::{DETECTOR, OVERRIDE};
use crate::section::Intervals;
use crate::tree::{Node, Table, Value};

/// The keys of an override that are no settings of its detector.
const MATCHERS: [&str; 2] = ["match", "except"];

/// A detector with its rule in words.
pub(super) struct Built {
    /// `None` if it is turned off.
    pub(super) detector: Option<Box<dyn Detector>>,
    pub(super) rule: String,
    pub(super) kind: PossibleKind,
}

impl Built {
    fn describe(&self) -> &str {
        if self.detector.is_some() { &self.rule } else { "turned off" }
    }
}

impl Builder<'_> {
    /// Builds a detector with its overrides; `None` after an error.
    pub(super) fn detector(
        &self,
        kind: &str,
        node: &Node,
        intervals: Intervals,
        labels: &ResourceLabels,
    ) -> Option<Built> {
        let mut section = Section::new(self.report, node, DETECTOR, &format!("detector `{kind}`"));
        let default = self.build_detector(kind, &mut section, intervals)?;
        let nodes = section.find(OVERRIDE).filter(|_| !section.is_own(OVERRIDE));
        let nodes = self.tables_in(nodes, &format!("detector.{kind}.{OVERRIDE}"));
        if nodes.is_empty() {
            return Some(default);
        }
        let mut rule = default.describe().to_owned();
        let mut possible = default.kind;
        let all = default.detector.map_or_else(|| Overrides::turned_off(kind), Overrides::new);
        let mut all =
            labels.iter().fold(all, |all, (resource, labels)| all.with_labels(resource.clone(), labels.clone()));
        let label = format!("an override of detector `{kind}`");
        for own in nodes {
            let selector = read_selector(&Section::new(self.report, own, &[], &label));
            let merged = merge(&without(node, &[OVERRIDE]), without(own, &MATCHERS));
            let mut section = Section::new(
                self.report,
                &merged,
                &["enabled"],
                &format!("the override {selector} of detector `{kind}`"),
            );
            let Some(built) = self.build_detector(kind, &mut section, intervals) else { continue };
            // Writing to a String cannot fail.
            let _ = write!(rule, "; for {selector}: {}", built.describe());
            if let Some(Node { value: Value::Text(severity), .. }) =
                section.find("severity").filter(|_| built.detector.is_some())
            {
                let _ = write!(rule, ", severity {severity}");
            }
            possible.overrides.push((selector.clone(), built.kind.severities));
            all = match built.detector {
                Some(detector) => all.with_override(selector, detector),
                None => all.without(selector),
            };
        }
        Some(Built { detector: Some(Box::new(all)), rule, kind: possible })
    }

    fn build_detector(&self, kind: &str, section: &mut Section<'_>, intervals: Intervals) -> Option<Built> {
        section.intervals = intervals;
        kind.clone_into(&mut section.kind);
        kind.clone_into(&mut section.name);
        let is_enabled = section.common::<bool>("enabled").unwrap_or(true);
        let detector = (self.registry.detectors.get(kind)?.build)(section);
        section.finish();
        let built_in = Kind::named(kind);
        let mut severities = severities(section, built_in, &[Severity::Warning, Severity::Error, Severity::Critical]);
        severities.retain(|_| is_enabled);
        let kind = PossibleKind {
            name: kind.into(),
            built_in,
            severities,
            has_series: built_in.is_none(),
            ..PossibleKind::default()
        };
        Some(Built { detector: is_enabled.then_some(detector.ok()?), rule: section.rule.take(), kind })
    }
}

fn read_selector(section: &Section<'_>) -> Selector {
    let all = section.required::<String>("match", "'cluster=\"orders\"'");
    let selector = selector(section, all.as_deref(), section.common::<Vec<String>>("except").as_deref());
    let matchers = selector.except.iter().chain([&selector.matchers]).flat_map(Matchers::as_slice);
    if matchers.map(Matcher::name).any(|name| name == "severity") {
        section.refuse_at("match", "an override cannot match `severity`, because it decides the severity; use a route");
    }
    selector
}

fn without(node: &Node, keys: &[&str]) -> Node {
    let mut node = node.clone();
    if let Value::Table(table) = &mut node.value {
        table.entries.retain(|(key, _)| !keys.contains(&&*key.name));
    }
    node
}

/// Adds the keys of `default` that `own` omits, also in nested tables.
fn merge(default: &Node, mut own: Node) -> Node {
    if let (Value::Table(defaults), Value::Table(Table { entries })) = (&default.value, &mut own.value) {
        for (key, default) in &defaults.entries {
            match entries.iter_mut().find(|(other, _)| other.name == key.name) {
                Some((_, value)) => *value = merge(default, value.clone()),
                None => entries.push((key.clone(), default.clone())),
            }
        }
    }
    own
}
