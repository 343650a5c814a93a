//! A router with the default detectors, whose alerts a test collects.

use std::sync::{Arc, Mutex};

use tidegate_detect::{Detector, NodeFatal, ScavengeFailed};
use tidegate_event::{Event, EventKind, IssueEvent};
use tidegate_router::{Integration, Router, RouterBuilder, Subscription};
use tidegate_sink::{Outcome, Profile};
use tidegate_testkit::TokioClock;
use tidegate_testkit::mock::MockSink;

pub(crate) type Events = Arc<Mutex<Vec<IssueEvent>>>;

/// Returns a router without sources that appends its alerts to `events`.
pub(crate) fn router(clock: TokioClock, events: &Events) -> RouterBuilder {
    let console = Integration::new("console", sink(Arc::clone(events)), Subscription::new([EventKind::Issue]));
    Router::builder().with_detectors(detectors()).with_integration(console).with_clock(clock)
}

/// Returns the default detectors of an agent that reads the logs of the nodes.
fn detectors() -> Vec<Box<dyn Detector>> {
    let mut detectors = tidegate_detect::standard();
    detectors.push(Box::new(NodeFatal::builder().build().expect("valid settings")));
    detectors.push(Box::new(ScavengeFailed::new()));
    detectors
}

/// Returns the start of the text that the console sink prints, on one line.
pub(crate) fn text(event: &IssueEvent) -> String {
    let resource = event.key.resource().to_string();
    let location = if event.summary.contains(&resource) { String::new() } else { format!("where {resource}") };
    let text = format!("{} {} {location} cause {}", event.severity.as_str(), event.summary, event.cause);
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns a sink that receives the same events as the console sink.
pub(crate) fn sink(events: Events) -> MockSink {
    let mut sink = MockSink::new();
    sink.expect_profile().return_const(Profile::new("console").with_separate_updates());
    sink.expect_probe().never();
    sink.expect_deliver().returning(move |batch| {
        for delivery in batch {
            if let Event::Issue(issue) = &*delivery.event {
                events.lock().expect("no panic").push(IssueEvent::clone(issue));
            }
        }
        Ok(vec![Outcome::Accepted(None); batch.len()])
    });
    sink
}
