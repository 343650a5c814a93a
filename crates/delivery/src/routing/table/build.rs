//! Computes the table.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::internal::Part;
use tidegate_event::{Name, Severity};

use super::addresses::{Rendered, Sample, Samples};
use super::{Cluster, Outcome, Row, Subject, Table, Target, most_common};
use crate::routing::variants::{Variant, is_named, variants};
use crate::routing::{Class, Place, PossibleKind, Routing};
use crate::{Integration, Matcher, Matchers};

type Entries = Vec<(Subject, Outcome)>;

/// The issues to evaluate for each place of a class, and the integrations that may select them.
struct Trial<'a> {
    issues: Vec<(&'a PossibleKind, Variant)>,
    integrations: Vec<&'a Integration>,
}

/// The outcome of an issue for all places of a class, without the addresses.
struct Draft {
    subject: Subject,
    /// Whether it is a variant for one node.
    names_node: bool,
    outcome: Outcome,
    /// The index of the sample for each target, in the order of the outcome.
    samples: Vec<usize>,
}

impl<'a> Routing<'a> {
    /// Returns the recipients of all issues in the catalog.
    pub fn table(&self) -> Table {
        // A template that fails for an example must not log a warning about an issue that does not exist.
        tracing::subscriber::with_default(tracing::subscriber::NoSubscriber::new(), || self.compute())
    }

    fn holds(&self) -> BTreeSet<String> {
        let scheduled = self.windows.iter().filter(|window| !window.schedule().is_permanent());
        let mutes = scheduled.map(|window| format!("mute of {}: {}", window.matcher(), window.schedule()));
        let rules = self.catalog.inhibit_rules.iter().filter(|rule| rule.own_issues);
        mutes.chain(rules.map(|rule| format!("inhibition of {} by {}", rule.target, rule.source))).collect()
    }

    fn compute(&self) -> Table {
        let mut notes = BTreeSet::new();
        if self.catalog.accepts_alerts {
            notes.insert("Prometheus alerts are not listed, because their labels are unknown.".to_owned());
        }
        let (values, conditions) = (self.catalog.values(), self.conditions().collect::<Vec<_>>());
        let mut results: Vec<Entries> = Vec::new();
        let mut clusters: BTreeMap<Cluster, Vec<(usize, &Place)>> = BTreeMap::new();
        let mut unowned: BTreeMap<Name, BTreeSet<Cluster>> = BTreeMap::new();
        let mut rendered = Rendered::default();
        for class in &self.classes {
            let trial = self.trial(class, &conditions, &values, &mut notes);
            let mut samples = Samples::default();
            let drafts: Vec<Draft> = (trial.issues.iter())
                .map(|(kind, variant)| self.draft(kind, variant, class.first, &trial.integrations, &mut samples))
                .collect();
            let mut by_addresses = BTreeMap::new();
            for place in &class.places {
                let named = || place.resource.cluster.clone().map_or(Cluster::None, Cluster::Named);
                let cluster = if place.is_agent { Cluster::Agent } else { named() };
                let addresses = samples.addresses(self.catalog, place, &mut rendered);
                for integration in samples.without_responders(&addresses) {
                    unowned.entry(integration.clone()).or_default().insert(cluster.clone());
                }
                let result = *by_addresses.entry(addresses).or_insert_with_key(|addresses| {
                    results.push(entries(&drafts, addresses));
                    results.len() - 1
                });
                clusters.entry(cluster).or_default().push((result, place));
            }
        }
        Table { rows: rows(clusters, &results), notes, holds: self.holds(), unowned }
    }

    /// `values`: the configured values of each label.
    fn trial(
        &self,
        class: &Class<'a>,
        conditions: &[&Matchers],
        values: &BTreeMap<Name, BTreeSet<Name>>,
        notes: &mut BTreeSet<String>,
    ) -> Trial<'a> {
        let conditions: Vec<&Matchers> = conditions.iter().copied().filter(|one| class.allows(one)).collect();
        let mut issues = Vec::new();
        for example in self.catalog.examples(class.first) {
            let is_new = |matcher: &Matcher| match matcher.name() {
                // A configured cluster or node has its own place.
                name @ ("cluster" | "instance") => {
                    example.is_open(name)
                        && !class.first.is_agent
                        && !values.get(name).into_iter().flatten().any(|value| is_named(matcher, value))
                }
                "part" => {
                    example.kind.part() == Part::Other || example.kind.part().labels(matcher.value()).next().is_some()
                }
                name => example.is_open(name) || (example.may_get_from_series(name) && !values.contains_key(name)),
            };
            let mut all = BTreeMap::from([(String::new(), Variant::default())]);
            for matchers in &conditions {
                match variants(&example, matchers, is_new) {
                    Ok(found) => all.extend(found.into_iter().map(|variant| (variant.text.clone(), variant))),
                    Err(matcher) => _ = notes.insert(format!("The recipients also depend on {matcher}.")),
                }
            }
            let names: BTreeSet<_> =
                all.values().flat_map(|variant| variant.names.iter()).map(|(name, _)| name).collect();
            if names.len() > 1 {
                notes.insert(format!(
                    "Combinations of these labels can have other recipients: {}.",
                    crate::routing::names(names)
                ));
            }
            issues.extend(all.into_values().map(|variant| (example.kind, variant)));
        }
        let may_select = |one: &&Integration| {
            let routes = one.subscription().routes();
            class.may_be_in_scope(one)
                && (routes.is_empty() || routes.iter().any(|route| class.allows(&route.selector().matchers)))
        };
        Trial { issues, integrations: self.alert_integrations().filter(may_select).collect() }
    }

    /// Evaluates the routes for an issue at the `first` place of its class, and adds the samples for its addresses.
    fn draft(
        &self,
        kind: &'a PossibleKind,
        variant: &Variant,
        first: &'a Place,
        integrations: &[&'a Integration],
        samples: &mut Samples<'a>,
    ) -> Draft {
        let example = self.catalog.example(kind, first, &variant.names);
        let severities = kind.severities_of(&example.labels);
        let (mut targets, mut indices) = (BTreeMap::new(), Vec::new());
        let mut has_recipient = false;
        for severity in severities {
            let steps = Target::steps(&example.issue(*severity), integrations.iter().copied(), self.windows);
            for (integration, selection) in &steps {
                has_recipient |= self.is_recipient(integration);
                let sample = Sample {
                    integration,
                    route: selection.route,
                    kind,
                    names: variant.names.clone(),
                    severity: *severity,
                };
                indices.push(samples.add(sample, self.catalog, first));
            }
            let unaddressed = steps.iter().map(|(one, selection)| Target::new(one, selection, String::new()));
            targets.insert(*severity, unaddressed.collect::<Vec<_>>());
        }
        let is_selected = |severity| {
            integrations.iter().any(|one| self.is_recipient(one) && one.select(&example.issue(severity)).is_ok())
        };
        // A route may select a rule or a check by the labels of a series.
        let may_be_lost = !kind.is_named && !targets.is_empty() && !has_recipient;
        let outcome = Outcome {
            is_lost: may_be_lost && !Severity::ALL.into_iter().any(is_selected),
            is_overridden: *severities != kind.severities,
            targets,
        };
        let subject = Subject { kind: kind.name.clone(), only: variant.text.clone() };
        Draft { subject, names_node: variant.names.value("instance").is_some(), outcome, samples: indices }
    }
}

/// Returns the outcome of each kind, and those of the variants that differ from it. `addresses`: one for each sample.
fn entries(drafts: &[Draft], addresses: &[String]) -> Entries {
    let mut entries = Entries::new();
    for Draft { subject, names_node, outcome, samples } in drafts {
        let mut outcome = outcome.clone();
        for (target, address) in
            outcome.targets.values_mut().flatten().zip(samples.iter().map(|index| &addresses[*index]))
        {
            target.address.clone_from(address);
        }
        let of_kind = entries.iter().rfind(|(subject, _)| subject.only.is_empty()).map(|(_, outcome)| outcome);
        // A node that only a selector names may be a typo, so it does not make the kind count as routed.
        outcome.is_lost |= *names_node && of_kind.is_some_and(|kind| kind.is_lost);
        if subject.only.is_empty() || of_kind != Some(&outcome) {
            entries.push((subject.clone(), outcome));
        }
    }
    entries
}

/// Combines the `results` for the places of each cluster.
fn rows(clusters: BTreeMap<Cluster, Vec<(usize, &Place)>>, results: &[Entries]) -> Vec<Row> {
    let mut rows: Vec<Row> = Vec::new();
    let mut known: BTreeMap<BTreeSet<usize>, usize> = BTreeMap::new();
    for (cluster, places) in clusters {
        let parts: BTreeSet<usize> = places.iter().map(|(result, _)| *result).collect();
        if let Some(row) = known.get(&parts).and_then(|row| rows.get_mut(*row)) {
            row.clusters.insert(cluster);
            continue;
        }
        let (entries, names_nodes) =
            merge(places.iter().filter_map(|(result, place)| Some((results.get(*result)?, *place))));
        known.extend((!names_nodes).then_some((parts, rows.len())));
        rows.push(Row { clusters: [cluster].into(), entries });
    }
    rows
}

/// Returns the entries of a cluster, and whether any is about one node that differs from the others.
fn merge<'a>(places: impl Iterator<Item = (&'a Entries, &'a Place)>) -> (Entries, bool) {
    let mut all: BTreeMap<&Subject, Vec<(&Outcome, &Place)>> = BTreeMap::new();
    for (entries, place) in places {
        for (subject, outcome) in entries {
            all.entry(subject).or_default().push((outcome, place));
        }
    }
    let (mut entries, mut names_nodes) = (BTreeMap::new(), false);
    for (subject, outcomes) in &all {
        let count = all.get(&Subject { kind: subject.kind.clone(), only: String::new() }).map_or(0, Vec::len);
        // A variant that only some nodes have is listed for each of them.
        let usual = most_common(outcomes.iter().map(|(outcome, _)| *outcome));
        let usual = usual.filter(|_| outcomes.len() == count || subject.only.contains("instance="));
        entries.extend(usual.map(|usual| ((*subject).clone(), usual.clone())));
        for (outcome, place) in outcomes.iter().filter(|(outcome, _)| Some(*outcome) != usual) {
            let node = format!("instance={:?}, {}", place.resource.node.as_deref().unwrap_or_default(), subject.only);
            let only = node.trim_end_matches(", ").to_owned();
            entries.insert(Subject { kind: subject.kind.clone(), only }, (*outcome).clone());
            names_nodes = true;
        }
    }
    (entries.into_iter().collect(), names_nodes)
}
