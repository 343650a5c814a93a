//! Predicts who receives which built-in alert, before any has opened.
//!
//! A [`Catalog`] lists the issues that a configuration can open. [`Routing`] passes an example of each through the pipeline's own
//! selection. The result is a [`Table`], and a warning for each selector that matches none of them.
//!
//! That selection is `Integration::select`, so the table has no routing rules of its own. For a configuration file,
//! `config/src/build/catalog.rs` builds the catalog, with the severities from `event/src/kind.rs`.

mod catalog;
mod changes;
mod example;
mod table;
mod text;
mod unmatched;
mod variants;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use tidegate_event::{EventKind, Labels, Name, Resource};

pub use self::catalog::{Catalog, FoundNames, Place, PossibleKind, Unknown};
pub use self::table::{Cluster, Table, Target};
pub use self::text::{Overview, names};
pub use self::unmatched::Unmatched;
pub use crate::integration::{AddressInputs, RecipientFilter};
pub use crate::pipeline::without_recipient;
use crate::{Integration, Matcher, Matchers, MuteWindow, Route, Selector};

/// A catalog with the settings that select its issues.
#[derive(Debug)]
pub struct Routing<'a> {
    catalog: &'a Catalog,
    integrations: Vec<&'a Integration>,
    filter: RecipientFilter,
    windows: &'a [MuteWindow],
    /// The places that no selector distinguishes. Only the first of each class is evaluated, because there can be thousands.
    classes: Vec<Class<'a>>,
}

#[derive(Debug)]
struct Class<'a> {
    places: Vec<&'a Place>,
    first: &'a Place,
    /// The labels that all issues of the first place have.
    labels: Labels,
}

impl<'a> Routing<'a> {
    /// Combines a catalog with the integrations and the maintenance windows.
    pub fn new(
        catalog: &'a Catalog,
        integrations: impl IntoIterator<Item = &'a Integration>,
        windows: &'a [MuteWindow],
    ) -> Self {
        let mut integrations: Vec<_> = integrations.into_iter().collect();
        integrations.sort_by_key(|one| one.name());
        let filter = RecipientFilter::of(integrations.iter().copied());
        let mut routing = Self { catalog, integrations, filter, windows, classes: Vec::new() };
        routing.classes = routing.classify();
        routing
    }

    /// Returns one resource for each set of monitored resources with the same routing.
    pub fn distinct_resources(&self) -> impl Iterator<Item = &'a Resource> {
        self.classes.iter().map(|class| &class.first.resource).filter(|resource| !resource.is_empty())
    }

    /// Returns whether an alert has a recipient if this integration selects it. Next to a chat or a pager, a log service does not count.
    pub fn is_recipient(&self, integration: &Integration) -> bool {
        self.filter.includes(integration)
    }

    fn alert_integrations(&self) -> impl Iterator<Item = &'a Integration> {
        self.integrations.iter().copied().filter(|one| one.event_kinds().contains(EventKind::Issue))
    }

    /// Returns the conditions of all routes, overrides and windows.
    fn conditions(&self) -> impl Iterator<Item = &'a Matchers> {
        let routes = self.alert_integrations().flat_map(|one| one.subscription().routes()).map(Route::selector);
        let overrides = self.catalog.kinds.iter().flat_map(|kind| &kind.overrides).map(|(selector, _)| selector);
        let selectors = routes.chain(overrides).chain(self.windows.iter().map(|window| &window.matcher().labels));
        selectors.flat_map(|selector: &Selector| selector.except.iter().chain([&selector.matchers]))
    }

    fn classify(&self) -> Vec<Class<'a>> {
        let of_inhibitions = self.catalog.inhibit_rules.iter().flat_map(|rule| [&rule.source, &rule.target]);
        let mut matchers: BTreeMap<&str, Vec<&Matcher>> = BTreeMap::new();
        for matcher in self.conditions().chain(of_inhibitions).flat_map(Matchers::as_slice) {
            matchers.entry(matcher.name()).or_default().push(matcher);
        }
        let mut scopes: HashMap<&Name, Vec<usize>> = HashMap::new();
        for (index, integration) in self.integrations.iter().enumerate() {
            integration.subscription().clusters().for_each(|cluster| scopes.entry(cluster).or_default().push(index));
        }
        let resources = || self.windows.iter().map(|window| &window.matcher().resource);
        let muted_clusters: BTreeSet<&Name> = resources().filter_map(|muted| muted.cluster.as_ref()).collect();
        let mut classes: Vec<Class<'a>> = Vec::new();
        let mut positions = HashMap::new();
        for place in &self.catalog.places {
            let labels = self.catalog.labels_of(place);
            let results = |(name, value): (&Name, &Name)| {
                let all = matchers.get(&**name).into_iter().flatten();
                (name.clone(), indices(all.map(|matcher| matcher.matches(value))))
            };
            let cluster = place.resource.cluster.as_ref();
            let signature = (
                (&place.kinds, place.unknown, &place.resource.part),
                labels.iter().map(results).collect::<Vec<_>>(),
                cluster.map(|cluster| (scopes.get(cluster), muted_clusters.get(cluster))),
                indices(resources().map(|muted| muted.node.as_ref().is_some_and(|node| place.is_node(node)))),
            );
            let position = *positions.entry(signature).or_insert(classes.len());
            match classes.get_mut(position) {
                Some(class) => class.places.push(place),
                None => classes.push(Class { places: vec![place], first: place, labels: self.catalog.fixed(&labels) }),
            }
        }
        classes
    }
}

impl Class<'_> {
    /// Returns whether `matchers` accept its cluster and source labels.
    fn allows(&self, matchers: &Matchers) -> bool {
        matchers.as_slice().iter().all(|one| self.labels.value(one.name()).is_none_or(|value| one.matches(value)))
    }

    /// Returns whether an integration's `cluster_ids` include it. Issues without a cluster depend on their kind.
    fn may_be_in_scope(&self, integration: &Integration) -> bool {
        let cluster = self.first.resource.cluster.as_ref();
        cluster.is_none() || integration.subscription().covers_cluster(cluster)
    }
}

fn indices(results: impl Iterator<Item = bool>) -> Vec<usize> {
    results.enumerate().filter_map(|(index, is_true)| is_true.then_some(index)).collect()
}
