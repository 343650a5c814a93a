//! A router with the standard detectors, for the tests that compare two ways to measure one incident.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use tidegate_detect::Detector;
use tidegate_event::{Event, EventKind, Resource, Sample, Signal};
use tidegate_router::{Integration, RouterBuilder, Subscription};
use tidegate_sink::sink_fn;

use crate::world::World;

pub(crate) const GIB: f64 = 1_073_741_824.0;

/// The events that a sink has received, also across restarts.
#[derive(Clone, Default)]
pub(crate) struct Received(Arc<Mutex<Vec<Event>>>);

impl Received {
    pub(crate) fn router(&self, world: &World) -> RouterBuilder {
        self.router_with(world, tidegate_detect::standard())
    }

    pub(crate) fn router_with(&self, world: &World, detectors: Vec<Box<dyn Detector>>) -> RouterBuilder {
        let events = Arc::clone(&self.0);
        let sink = sink_fn("all", move |event| {
            events.lock().expect("no panic").push(Event::clone(&event));
            async { Ok(()) }
        });
        let integration = Integration::new("all", sink, Subscription::new([EventKind::Issue, EventKind::Metric]));
        world.router_without_detector().with_detectors(detectors).with_integration(integration)
    }

    /// Returns the start and the end of each episode, as `+kind part` and `-kind part`.
    pub(crate) fn changes(&self) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let describe = |event: &Event| match event {
            Event::Issue(issue) if seen.insert((issue.episode, issue.is_closed())) => {
                let part = issue.key.resource().part.as_ref().map(|part| format!(" {part}")).unwrap_or_default();
                Some(format!("{}{}{part}", if issue.is_closed() { '-' } else { '+' }, issue.key.kind()))
            }
            _ => None,
        };
        self.events().iter().filter_map(describe).collect()
    }

    pub(crate) fn events(&self) -> Vec<Event> {
        self.0.lock().expect("no panic").clone()
    }
}

/// Returns samples whose names start with `system.`.
pub(crate) fn samples(world: &World, resource: &Resource, values: &[(&str, f64)]) -> Vec<Signal> {
    let sample =
        |(name, value): &(&str, f64)| Sample::new(format!("system.{name}"), resource.clone(), *value, "1", world.now());
    values.iter().map(|value| sample(value).expect("finite").into()).collect()
}
