//! Keeps the events of a stream behind its failed ones, while other streams continue.

use std::collections::HashMap;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, EventKind, Name};

use super::queue::Queue;
use super::run::Run;

/// The logs or the metrics of a cluster and node.
type Stream = (EventKind, Option<Name>, Option<Name>);

fn stream(event: &Event) -> Stream {
    let resource = event.resource();
    (event.kind(), resource.cluster.clone(), resource.node.clone())
}

/// The streams with a failed event, each with the time of its retry.
#[derive(Debug, Default)]
pub(super) struct HeldStreams(HashMap<Stream, DateTime<Utc>>);

impl HeldStreams {
    /// Holds the streams of the `failed` runs until their retry, with their events in the queue.
    pub(super) fn hold(&mut self, failed: Vec<Run>, queue: &mut Queue, now: DateTime<Utc>) {
        self.0.retain(|_, until| *until > now);
        let mut has_new = false;
        for run in &failed {
            let Some(until) = run.state.retry_at.filter(|at| *at > now) else { continue };
            self.0.extend(run.events().iter().map(|event| (stream(event), until)));
            has_new = true;
        }
        queue.put_back(failed);
        if has_new {
            for run in std::mem::take(queue).into_runs() {
                self.enqueue(run, queue);
            }
        }
    }

    /// Adds a run to the queue, and delays its events of held streams.
    pub(super) fn enqueue(&self, run: Run, queue: &mut Queue) {
        if self.0.is_empty() {
            return queue.push_back(run);
        }
        let times: Vec<_> = run.events().iter().map(|event| self.0.get(&stream(event)).copied()).collect();
        let mut rest = Some(run);
        for alike in times.chunk_by(PartialEq::eq) {
            let Some((mut part, later)) = rest.map(|run| run.split(alike.len())) else { break };
            part.state.retry_at = part.state.retry_at.max(alike[0]);
            queue.push_back(if alike[0].is_some() { part.detached() } else { part });
            rest = later;
        }
    }
}
