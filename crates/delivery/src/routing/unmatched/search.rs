//! Compares a selector with all possible issues. An open label may have any value, so a match is possible or certain.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::internal::{BASE_LABELS, is_same_node};
use tidegate_event::{Name, Severity};

use super::nearest_name;
use crate::routing::example::Example;
use crate::routing::variants::{alternatives, listed_names};
use crate::routing::{Class, FoundNames, PossibleKind, Routing, names};
use crate::{Integration, Matcher, Matchers, Operator, Route, Selector};

/// A selector, with the other limits of its route or override.
pub(super) struct Filter<'a> {
    selector: &'a Selector,
    min_severity: Severity,
    integration: Option<&'a Integration>,
    kind: Option<&'a Name>,
}

pub(super) struct Search<'a> {
    routing: &'a Routing<'a>,
    /// The examples of each class, once they are needed.
    examples: Vec<OnceCell<Vec<Example<'a>>>>,
    /// The known values of each label.
    values: BTreeMap<Name, BTreeSet<Name>>,
    /// The open labels whose values are all known.
    complete: BTreeSet<&'a str>,
}

impl<'a> Filter<'a> {
    pub(super) fn new(selector: &'a Selector) -> Self {
        Self { selector, min_severity: Severity::Info, integration: None, kind: None }
    }

    pub(super) fn of_route(route: &'a Route, integration: &'a Integration) -> Self {
        let min_severity =
            route.min_severity().unwrap_or(Severity::Info).max(integration.subscription().min_severity());
        Self { min_severity, integration: Some(integration), ..Self::new(route.selector()) }
    }

    pub(super) fn of_override(selector: &'a Selector, kind: &'a PossibleKind) -> Self {
        Self { kind: Some(&kind.name), ..Self::new(selector) }
    }

    /// Returns whether it matches everything that `other` does, with any labels.
    pub(super) fn includes(&self, other: &Self) -> bool {
        self.min_severity <= other.min_severity
            && self.matchers().iter().all(|matcher| other.implies(matcher))
            && self.selector.except.iter().all(|except| other.selector.except.contains(except))
    }

    fn matchers(&self) -> &'a [Matcher] {
        self.selector.matchers.as_slice()
    }

    fn implies(&self, matcher: &Matcher) -> bool {
        let is_narrower = |own: &Matcher| {
            !own.operator().is_negated()
                && listed_names(own).is_some_and(|names| names.iter().all(|name| matcher.matches(name)))
        };
        self.matchers().iter().any(|own| own == matcher || (own.name() == matcher.name() && is_narrower(own)))
    }
}

impl<'a> Search<'a> {
    pub(super) fn new(routing: &'a Routing<'a>, found: &'a FoundNames) -> Self {
        let (mut values, mut complete) = (routing.catalog.values(), BTreeSet::new());
        for (label, names) in found.iter().chain(&routing.catalog.names) {
            values.entry((*label).into()).or_default().extend(names.iter().cloned());
            complete.insert(*label);
        }
        Self { routing, examples: routing.classes.iter().map(|_| OnceCell::new()).collect(), values, complete }
    }

    /// Returns whether Prometheus can send an alert for a selector.
    pub(super) fn may_match_alert(&self, selector: &Selector) -> bool {
        let is_own =
            |one: &Matcher| (one.name(), one.operator(), one.value()) == ("origin", Operator::Equal, "tidegate");
        self.routing.catalog.accepts_alerts && !selector.matchers.as_slice().iter().any(is_own)
    }

    /// Returns whether a selector seems to be for notifications: only they can match it, and it has no likely typo.
    pub(super) fn may_match_notification(&self, selector: &Selector) -> bool {
        let is_possible = |one: &Matcher| match one.name() {
            "severity" | "origin" => self.known(one.name()).any(|value| one.matches(value)),
            name if BASE_LABELS.contains(&name) => {
                let is_typo = |value: &str| {
                    nearest_name(value, self.known(name)).is_some_and(|near| near != value || name == "alertname")
                };
                one.operator().is_negated() || !alternatives(one).iter().filter_map(listed_names).flatten().any(is_typo)
            }
            _ => one.matches(""),
        };
        self.routing.catalog.accepts_notifications
            && selector.matchers.as_slice().iter().all(is_possible)
            && self.problem(&Filter::new(selector)).is_some()
    }

    pub(super) fn may_have_cluster(&self, cluster: &str) -> bool {
        self.values.get("cluster").is_some_and(|known| known.contains(cluster))
            || self.routing.catalog.accepts_alerts
            || self.routing.classes.iter().any(|class| class.first.unknown.cluster)
    }

    pub(super) fn has_node(&self, node: &Name) -> bool {
        self.values.get("instance").into_iter().flatten().any(|known| is_same_node(node, known))
    }

    /// Returns why a filter, or one of the names that it lists, matches no issue.
    pub(super) fn problem(&self, filter: &Filter<'_>) -> Option<String> {
        // An unused exclusion is harmless.
        let typo = filter
            .matchers()
            .iter()
            .filter(|one| !one.matches(""))
            .flat_map(alternatives)
            .find_map(|one| self.unknown_name(&one));
        if self.candidates(filter).next().is_some() {
            return typo.map(|typo| format!("lists a name that matches nothing: {typo}"));
        }
        let is_excluded = self.candidates(&Filter::new(filter.selector)).next().is_some();
        let without_except = Selector::new(filter.selector.matchers.clone());
        let reason = typo.unwrap_or_else(|| match filter.kind {
            Some(kind) => format!("no issue of {kind} can have these labels"),
            None if is_excluded => "`cluster_ids` or `min_severity` excludes all such issues".to_owned(),
            None if self.candidates(&Filter::new(&without_except)).next().is_some() => {
                "`except` excludes all such issues".to_owned()
            }
            None => "the configured sources and detectors open no such issue".to_owned(),
        });
        Some(format!("matches nothing: {reason}"))
    }

    /// Returns the indices of the `earlier` filters that take all issues of a filter; `None` if any issue gets past them.
    pub(super) fn hiding(&self, filter: &Filter<'_>, earlier: &[Filter<'_>]) -> Option<BTreeSet<usize>> {
        let first = |(example, severity): (&Example<'_>, Severity)| {
            let is_certain =
                |matcher: &Matcher| self.result(example, severity, matcher) == Some(true) || filter.implies(matcher);
            let is_avoided = |except: &Matchers| {
                !self.may_match(example, severity, except) || filter.selector.except.contains(except)
            };
            earlier.iter().position(|other| {
                other.min_severity <= severity
                    && other.matchers().iter().all(is_certain)
                    && other.selector.except.iter().all(is_avoided)
            })
        };
        self.candidates(filter).map(first).collect()
    }

    /// Returns a text such as `; did you mean "orders"?`, or else the first known values.
    pub(super) fn suggestion(&self, label: &str, value: &str) -> String {
        match nearest_name(value, self.known(label)) {
            Some(nearest) => format!("; did you mean {nearest:?}?"),
            None if label == "alertname" || self.known(label).next().is_none() => String::new(),
            None => format!("; known values: {}", names(self.known(label))),
        }
    }

    /// Describes a label that no alert can have.
    pub(super) fn unknown_label(&self, name: &str) -> Option<String> {
        (!self.routing.catalog.accepts_alerts).then(|| self.missing_label(name))?
    }

    fn missing_label(&self, name: &str) -> Option<String> {
        if self.values.contains_key(name) || self.all_examples().any(|example| self.is_open(example, name)) {
            return None;
        }
        let hint = self.nearest_label(name).map(|nearest| format!("; did you mean `{nearest}`?"));
        Some(format!("no issue has the label `{name}`{}", hint.unwrap_or_default()))
    }

    /// Describes the label or the first value of a matcher that no issue has.
    fn unknown_name(&self, matcher: &Matcher) -> Option<String> {
        let name = matcher.name();
        if let Some(reason) = self.missing_label(name) {
            return Some(reason);
        }
        let is_known = |value: &&str| self.values.get(name).is_some_and(|known| known.contains(*value));
        let listed = listed_names(matcher).filter(|_| !matcher.operator().is_negated());
        let (value, text) = match listed {
            Some(listed) => {
                listed.into_iter().find(|value| !is_known(value)).map(|value| (value, format!("{name}={value:?}")))?
            }
            None if self.known(name).any(|value| matcher.matches(value)) => return None,
            None => (matcher.value().trim_matches(['.', '*', '+']), matcher.to_string()),
        };
        let is_free =
            self.all_examples().any(|example| self.is_open(example, name) && !self.is_complete(example, name));
        (!is_free).then(|| format!("no issue has {text}{}", self.suggestion(name, value)))
    }

    /// Returns the examples that a filter may match, with each of their severities.
    fn candidates<'s>(&'s self, filter: &'s Filter<'_>) -> impl Iterator<Item = (&'s Example<'a>, Severity)> {
        let is_in_scope = move |class: &Class<'_>| {
            filter.integration.is_none_or(|one| class.may_be_in_scope(one)) && class.allows(&filter.selector.matchers)
        };
        let is_covered = |example: &&Example<'_>| {
            let covers = |one: &Integration| {
                example.is_open("cluster") || example.is_open("tenant") || one.subscription().covers_issue(&example.key)
            };
            filter.kind.is_none_or(|kind| example.kind.name == *kind) && filter.integration.is_none_or(covers)
        };
        let with_severities = |example| Severity::ALL.map(|severity| (example, severity));
        self.examples_of(is_in_scope).filter(is_covered).flat_map(with_severities).filter(|(example, severity)| {
            let is_certain = |except: &Matchers| {
                except.as_slice().iter().all(|one| self.result(example, *severity, one) == Some(true))
            };
            filter.min_severity <= *severity
                && self.may_match(example, *severity, &filter.selector.matchers)
                && !filter.selector.except.iter().any(is_certain)
                && (filter.kind.is_some() || self.may_have_severity(example, *severity))
        })
    }

    fn may_have_severity(&self, example: &Example<'_>, severity: Severity) -> bool {
        let mut overrides = example.kind.overrides.iter().filter(|(_, severities)| severities.contains(&severity));
        example.kind.severities.contains(&severity)
            || overrides.any(|(selector, _)| self.may_match(example, severity, &selector.matchers))
    }

    fn may_match(&self, example: &Example<'_>, severity: Severity, matchers: &Matchers) -> bool {
        matchers.as_slice().iter().all(|matcher| self.result(example, severity, matcher) != Some(false))
    }

    /// Returns whether a matcher matches the issues of an example; `None` if that depends on an open label.
    fn result(&self, example: &Example<'_>, severity: Severity, matcher: &Matcher) -> Option<bool> {
        match matcher.name() {
            "severity" => Some(matcher.matches(severity.as_str())),
            name if !self.is_open(example, name) => Some(matcher.matches(example.value(name))),
            name if self.is_complete(example, name)
                && !matcher.matches("*")
                && !self.known(name).any(|value| matcher.matches(value)) =>
            {
                Some(false)
            }
            _ => None,
        }
    }

    /// The series of built-in sources have labels too, but none that resembles a configured one.
    fn is_open(&self, example: &Example<'_>, name: &str) -> bool {
        let is_unrelated =
            || ["projection", "consumer", "connector"].contains(&name) || self.nearest_label(name).is_none();
        example.is_open(name) || (example.may_get_from_series(name) && is_unrelated())
    }

    fn is_complete(&self, example: &Example<'_>, name: &str) -> bool {
        self.complete.contains(name) && !(example.place.unknown.series && example.may_get_from_series(name))
    }

    fn nearest_label(&self, name: &str) -> Option<&str> {
        nearest_name(name, self.values.keys().map(|label| &**label))
    }

    fn known(&self, label: &str) -> impl Iterator<Item = &str> + Clone + use<'_> {
        self.values.get(label).into_iter().flatten().map(|value| &**value)
    }

    fn all_examples(&self) -> impl Iterator<Item = &Example<'a>> {
        self.examples_of(|_| true)
    }

    fn examples_of(&self, is_selected: impl Fn(&Class<'_>) -> bool) -> impl Iterator<Item = &Example<'a>> {
        let classes = self.routing.classes.iter().zip(&self.examples).filter(move |(class, _)| is_selected(class));
        classes
            .flat_map(|(class, examples)| examples.get_or_init(|| self.routing.catalog.examples(class.first).collect()))
    }
}
