//! The settings of a detector with overrides, for the charts, the coverage and the probe.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::panic::RefUnwindSafe;

use tidegate_event::{IssueKey, Resource, Sample};

use crate::list::{CONNECTOR, PROJECTION, QUEUE, SUBSCRIPTION};
use crate::scope::{Parts, Scope};

/// The settings that apply to each resource.
pub trait Variation: Debug + Send + Sync + RefUnwindSafe {
    /// Returns whether an issue can open for the resource, or for something in it.
    fn is_enabled(&self, resource: &Resource) -> bool;

    /// Returns whether an override turns the detector off for an issue.
    fn is_turned_off(&self, issue: &IssueKey) -> bool;

    /// Returns the threshold; `None` if the detector is turned off there.
    fn threshold(&self, resource: &Resource) -> Option<f64>;

    /// Returns the matchers of the overrides that apply to none of the resources.
    fn unused(&self, resources: &BTreeSet<Resource>) -> Vec<String>;
}

/// Returns the resources on which built-in detectors can open an issue because of a sample.
pub fn issue_resources(sample: &Sample) -> impl Iterator<Item = Resource> {
    let parts = [(CONNECTOR, true), (PROJECTION, true), (SUBSCRIPTION, true), (QUEUE, false)];
    let scopes = parts.into_iter().map(|(part, is_cluster)| Scope { parts: vec![part.into()], is_cluster });
    scopes
        .chain([Scope::default()])
        .filter_map(|scope| Some(scope.resource(sample, &mut Parts::default())?.into_owned()))
}
