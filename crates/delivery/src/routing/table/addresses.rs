//! Renders each distinct address of the table once. A template takes far longer than a route.

use std::collections::HashMap;

use tidegate_event::{Labels, Name, Severity};

use crate::Integration;
use crate::routing::{AddressInputs, Catalog, Place, PossibleKind};

/// The integration, the route, and the labels that the address depends on.
type Inputs<'a> = (&'a Name, Option<usize>, Vec<(Name, Name)>);

/// The addresses that were rendered so far.
#[derive(Default)]
pub(super) struct Rendered<'a>(HashMap<Inputs<'a>, String>);

/// An issue that an integration selects, at any place of a class.
pub(super) struct Sample<'a> {
    pub(super) integration: &'a Integration,
    pub(super) route: Option<usize>,
    pub(super) kind: &'a PossibleKind,
    /// The labels of its variant.
    pub(super) names: Labels,
    pub(super) severity: Severity,
}

/// One sample for each set of issues that have the same address at every place of a class.
#[derive(Default)]
pub(super) struct Samples<'a> {
    all: Vec<Sample<'a>>,
    /// The inputs without a place show which values are the issue's own, and so do not change with the place.
    indices: HashMap<(Inputs<'a>, Inputs<'a>, bool), usize>,
}

impl<'a> Sample<'a> {
    fn inputs(&self, catalog: &Catalog, place: &Place) -> Inputs<'a> {
        let Integration { address_inputs, .. } = self.integration;
        let mut values = Vec::new();
        if self.integration.has_address_template() {
            let labels = catalog.example(self.kind, place, &self.names).key.label_view(Some(self.severity));
            let is_read = |name| !matches!(address_inputs, AddressInputs::Labels(read) if !read.contains(name));
            values.extend(
                labels.iter().filter(|(name, _)| is_read(*name)).map(|(name, value)| (name.clone(), value.clone())),
            );
        }
        (self.integration.name(), self.route, values)
    }

    fn render(&self, catalog: &Catalog, place: &Place) -> String {
        self.integration.selected_address(&catalog.example(self.kind, place, &self.names).issue(self.severity))
    }

    /// Returns whether an empty address is a mistake. The labels of a series can supply the responders of a rule.
    fn needs_responders(&self) -> bool {
        self.integration.routes_with_responders.contains(&self.route) && !self.kind.has_series
    }
}

impl<'a> Samples<'a> {
    /// Returns the index of the sample that stands for `sample`. `first`: the first place of the class.
    pub(super) fn add(&mut self, sample: Sample<'a>, catalog: &Catalog, first: &Place) -> usize {
        let key = (sample.inputs(catalog, first), sample.inputs(catalog, &Place::default()), sample.needs_responders());
        *self.indices.entry(key).or_insert_with(|| {
            self.all.push(sample);
            self.all.len() - 1
        })
    }

    /// Returns the address of each sample at a place.
    pub(super) fn addresses(&self, catalog: &Catalog, place: &Place, rendered: &mut Rendered<'a>) -> Vec<String> {
        let mut address = |sample: &Sample<'a>| {
            rendered.0.entry(sample.inputs(catalog, place)).or_insert_with(|| sample.render(catalog, place)).clone()
        };
        self.all.iter().map(&mut address).collect()
    }

    /// Returns the integrations whose responders are empty in these `addresses`, some of them twice.
    pub(super) fn without_responders(&self, addresses: &[String]) -> impl Iterator<Item = &'a Name> {
        let empty =
            self.all.iter().zip(addresses).filter(|(sample, address)| address.is_empty() && sample.needs_responders());
        empty.map(|(sample, _)| sample.integration.name())
    }
}
