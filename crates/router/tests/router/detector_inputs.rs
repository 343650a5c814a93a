//! A detector receives the samples and log records of its inputs, and all other signals.

use std::sync::{Arc, Mutex};

use chrono::{DateTime, Utc};
use tidegate_detect::{Detector, Finding, Inputs};
use tidegate_event::{Event, LogRecord, Resource, Sample, Signal};

use crate::world::{World, run, wait};

#[derive(Clone)]
pub(crate) struct Recorder {
    kind: &'static str,
    inputs: Inputs,
    pub(crate) received: Arc<Mutex<Vec<String>>>,
}

impl Recorder {
    pub(crate) fn new(kind: &'static str, inputs: Inputs) -> Self {
        Self { kind, inputs, received: Arc::default() }
    }
}

impl Detector for Recorder {
    fn kind(&self) -> &str {
        self.kind
    }

    fn inputs(&self) -> Inputs {
        self.inputs.clone()
    }

    fn observe(&mut self, signal: &Signal, _: &mut Vec<Finding>) {
        let name = match signal {
            Signal::Event(Event::Metric(sample)) => &*sample.name,
            Signal::Event(Event::Log(_)) => "log",
            _ => "other",
        };
        self.received.lock().expect("no panic").push(name.to_owned());
        assert!(self.kind != "fragile", "a bug");
    }

    fn tick(&mut self, _: DateTime<Utc>, _: &mut Vec<Finding>) {}
}

#[tokio::test(start_paused = true)]
async fn detectors_receive_their_inputs_also_after_others_have_panicked() {
    let recorders = [
        ("fragile", Inputs::none().with_metrics(["b"]), "b"),
        ("none", Inputs::none(), "other"),
        ("one", Inputs::none().with_metrics(["a", "a"]), "a other a"),
        ("all", Inputs::all().with_metrics(["a"]), "a b c log other a b"),
        ("two", Inputs::none().with_metrics(["a", "b"]), "a b other a b"),
        ("logs", Inputs::none().with_logs(), "log other"),
    ]
    .map(|(kind, inputs, expected)| (Recorder::new(kind, inputs), expected));
    let world = World::new();
    let boxed = recorders.iter().map(|(recorder, _)| Box::new(recorder.clone()) as _);
    let router = run(world.router().with_detectors(boxed)).await;
    let (node, at) = (Resource::new().with_node("n"), DateTime::UNIX_EPOCH);
    let sample = |name| Signal::from(Sample::new(name, node.clone(), 1.0, "1", at).expect("finite"));
    let log = LogRecord::new(node.clone(), "a line", at).into();
    let gap = Signal::Gap { resource: node.clone(), why: "Refused.".to_owned() };
    for signal in [sample("a"), sample("b"), sample("c"), log, gap, sample("a"), sample("b")] {
        router.signal(signal).await;
    }
    wait(1).await;
    for (recorder, expected) in recorders {
        assert_eq!(recorder.received.lock().expect("no panic").join(" "), expected, "{}", recorder.kind);
    }
}

#[tokio::test(start_paused = true)]
async fn detector_receives_each_revision_of_a_notification_once() {
    let world = World::new();
    let recorder = Recorder::new("deploys", Inputs::none());
    let router = run(world.router().with_detector(recorder.clone())).await;
    for revision in [0, 0, 1, 0, 1] {
        router.publish(world.notification("deploy", revision)).await;
    }
    assert_eq!(recorder.received.lock().expect("no panic").len(), 2);
}
