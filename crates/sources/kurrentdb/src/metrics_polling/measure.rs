//! Turns one response with the metrics of a node into signals.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_detect::internal::{FAILED_CALLS_REASON, Heap, STUCK_NODE, ServerFigures};
use tidegate_event::internal::{Need, Replication, Request};
use tidegate_event::{Sample, Signal};

use super::{MetricsFailure, MetricsPoller};
use crate::client::{RequestErrorKind, Response};
use crate::connectors::Connectors;
use crate::list::Origin;
use crate::metrics::{MissingFigure, Scrape, is_of_leader};
use crate::projections::{Leader, Projections};
use crate::replica_memory::Members;
use crate::subscriptions::Subscriptions;
use crate::supplies::{self, Supplies};

impl MetricsPoller {
    /// Requests the metrics, and the lists and the license if they are due.
    pub(crate) async fn measure(&mut self, at: DateTime<Utc>) -> Result<(Vec<Signal>, Supplies), MetricsFailure> {
        let response = self.request().await;
        // Rates would be wrong with the time from before a wait.
        let at = at + response.as_ref().map_or(Duration::ZERO, |response| response.waited);
        let scrape = match response {
            Ok(response) => self.read(&response, at).await,
            Err(failure) => Err(failure),
        };
        let heap_limit = scrape.as_ref().ok().and_then(|scrape| scrape.figures.memory.heap_limit);
        self.latest.heap_limits.record(&self.node.name, heap_limit, at);
        let scrape = scrape?;
        self.warn_of_skipped(&scrape);
        let is_first = !std::mem::replace(&mut self.has_scraped, true);
        if self.is_leader(&scrape) {
            self.leader.get_or_insert_with(|| {
                let subscriptions = if is_first {
                    Subscriptions::of_existing_leader(self.latest.leader_age(&self.node.name), at)
                } else {
                    Subscriptions::of_new_leader(at)
                };
                Box::new((Projections::new(), subscriptions, Connectors::new()))
            });
        } else {
            self.leader = None;
        }
        let mut supplies = supplies::of_scrape(&scrape, &self.reader, self.leader.is_some());
        let is_whole = is_whole(&scrape);
        let Scrape { mut samples, originals, missing, statuses, figures, heap, .. } = scrape;
        let mut signals = self.new_gaps(&missing);
        let origin = Origin { resource: &self.resource, at };
        if is_whole {
            self.volumes.add_measured(&mut samples, origin);
            self.queues.add_measured(&mut samples, origin);
        }
        let mut payloads = Vec::new();
        if let Some((projections, subscriptions, connectors)) = self.leader.as_deref_mut() {
            if self.has_paused {
                subscriptions.start_loading(at);
            }
            subscriptions.complete(&mut samples, &self.client, &self.node, &self.latest, origin, self.pace).await;
            let written = self.latest.read(&self.node.name, |node| node.written);
            let untrusted = self.latest.lock().untrusted.clone();
            let leader = Leader {
                client: &self.client,
                node: &self.node,
                nodes: &self.nodes,
                untrusted: &untrusted,
                written,
                has_new_events: subscriptions.has_new_events,
                own_events: subscriptions.own_events,
                own_rate: connectors.own_rate(),
                pace: self.pace,
            };
            projections.complete(&mut samples, &self.reader, &leader, origin).await;
            self.latest.lock().links.observe(&self.node.name, &samples, leader.has_new_events);
            payloads = subscriptions.payloads(&self.latest.lock().links, origin);
            projections.add_supplies(&mut supplies);
            subscriptions.add_supplies(&mut supplies);
            samples.extend(connectors.poll(&self.client, &self.node, self.reader.version(), origin, self.pace).await);
            supplies.push((Need::Request(Request::Connectors), connectors.supply.clone()));
        }
        signals.extend(self.parked.explain(&samples, &self.client, &self.node, origin).into_iter().map(Signal::from));
        samples.extend(self.license.poll(&self.client, &self.node, origin).await);
        supplies.push((Need::Request(Request::License), self.license.supply.clone()));
        // It comes first, because the commands in remedies have the scheme.
        let tls = origin.gauge("kurrentdb.tls", &[], f64::from(u8::from(!self.node.is_plain)));
        // These precede the samples whose alerts they explain or replace.
        let maintenance = self.maintenance.measure(&statuses, origin);
        let blocked = self.blocked_queues.measure(&samples, origin, self.pace);
        let epoch = self.latest.read(&self.node.name, |node| node.epoch.clone());
        let pause = self.pauses.measure(&samples, epoch, &mut self.latest.lock().last_start, origin, self.pace);
        self.failed_calls.own_calls += self.latest.lock().own_calls.remove(&self.node.name).unwrap_or_default();
        let failed = self.failed_calls.measure(&samples, origin, self.pace);
        let has_failed_calls = failed.iter().any(|sample| *sample.name == *FAILED_CALLS_REASON);
        let has_appended = blocked.is_empty() && self.failed_calls.has_appended();
        self.latest.set_calls(&self.node.name, has_failed_calls || !blocked.is_empty(), has_appended);
        samples.extend(failed);
        samples.extend(self.secondary_index.measure(&samples, origin, self.pace));
        payloads.extend(self.server_figures(figures, at));
        payloads.extend(
            heap.map(|heap| Sample::carrying(Heap::METRIC, self.resource.clone().with_part(Heap::PART), heap, at)),
        );
        signals.reserve(samples.len() + payloads.len() + originals.len() + supplies.len() + 2);
        for sample in tls.into_iter().chain(maintenance).chain(blocked).chain(pause).chain(samples) {
            self.series.add(&sample);
            signals.push(sample.into());
        }
        signals.extend(payloads.into_iter().map(Signal::from));
        signals.extend(self.series.finish(at).into_iter().map(Signal::from));
        signals.extend(originals.into_iter().map(Signal::from));
        Ok((signals, supplies))
    }

    /// Returns the sample with the figures, if the router needs them.
    fn server_figures(&mut self, figures: ServerFigures, at: DateTime<Utc>) -> Option<Sample> {
        let paths = figures.volumes.iter().map(|(path, _)| path);
        if !figures.is_fallback && self.database_volumes.as_ref().is_some_and(|sent| sent.iter().eq(paths.clone())) {
            return None;
        }
        self.database_volumes = Some(paths.cloned().collect());
        Some(Sample::carrying(ServerFigures::METRIC, self.resource.clone(), figures, at))
    }

    /// Returns whether the node is the leader. One that reports no role counts by its gossip, or once it reports consumers.
    fn is_leader(&self, scrape: &Scrape) -> bool {
        match scrape.is_leader() {
            Some(is_leader) => is_leader,
            None if self.latest.is_leader(&self.node.name) => true,
            None => self.leader.is_some() || scrape.samples.iter().any(|sample| is_of_leader(&sample.name)),
        }
    }

    async fn read(&mut self, response: &Response, at: DateTime<Utc>) -> Result<Scrape, MetricsFailure> {
        if let Some(version) = self.latest.read(&self.node.name, |node| node.version.clone()) {
            self.reader.set_version(&version);
        }
        if self.reader.has_physical_memory() {
            let (state, round) = self.latest.round();
            let members = Members { state: &state, at: round, polled: &self.nodes };
            let voters = self.latest.heap_limits.of_voters(&self.node.name, members, self.endpoint.timeout);
            self.reader.set_voters(voters.await);
        }
        self.reader.read_needed(&response.body, &response.content_type, &self.demand, at).map_err(MetricsFailure::other)
    }

    async fn request(&mut self) -> Result<Response, MetricsFailure> {
        if self.latest.lock().untrusted.contains(&self.node.name) {
            let error = self.latest.read(&self.node.name, |node| Some(node.error.as_ref()?.to_string()));
            return Err(MetricsFailure::other(error.as_deref().unwrap_or("the node has not joined the cluster")));
        }
        let request = self.client.get(&self.node, &self.endpoint, true);
        let response = self.watchdog.watch(request, self.client.pace).await.map_err(|error| match error.kind {
            RequestErrorKind::Exhausted => MetricsFailure::Exhausted(error),
            _ => MetricsFailure::other(error),
        })?;
        self.has_responded = true;
        let mut latest = self.latest.lock();
        if response.status == http::StatusCode::OK {
            latest.accepting.insert(self.node.name.clone());
            return Ok(response);
        }
        latest.accepting.remove(&self.node.name);
        if response.status == http::StatusCode::UNAUTHORIZED
            && let Some(replication) = latest.lacks_password(&self.node.name)
        {
            return Err(match replication {
                Replication::Copying => MetricsFailure::Copying,
                Replication::Stuck => MetricsFailure::other(STUCK_NODE),
            });
        }
        let authenticated = self.client.can_authenticate(&self.node);
        Err(MetricsFailure::Other(self.client.describe_failure(&self.node, &self.endpoint, &response, authenticated)))
    }

    /// Returns the gaps of the missing figures that were not missing in the last response.
    fn new_gaps(&mut self, missing: &[MissingFigure]) -> Vec<Signal> {
        let new = missing.iter().filter(|missing| !self.reported_missing.contains(&missing.figure));
        let gaps = new.map(|missing| missing.gap(&self.resource)).collect();
        self.reported_missing = missing.iter().map(|missing| missing.figure).collect();
        gaps
    }

    /// Logs a warning if part of the response was skipped, once until a response is complete again.
    fn warn_of_skipped(&mut self, scrape: &Scrape) {
        let are_originals_at_limit = scrape.originals.len() >= self.reader.max_samples();
        let is_incomplete = !is_whole(scrape) || are_originals_at_limit;
        if is_incomplete && !self.has_warned {
            tracing::warn!(
                resource = %self.resource,
                invalid_lines = scrape.faults,
                first_error = scrape.first_fault.as_ref().map(ToString::to_string).unwrap_or_default(),
                beyond_limit = scrape.over,
                original_names_at_limit = are_originals_at_limit,
                truncated = scrape.is_cut,
                "part of the node's metrics was skipped"
            );
        }
        self.has_warned = is_incomplete;
    }
}

/// Returns whether no part of the response was skipped.
fn is_whole(scrape: &Scrape) -> bool {
    scrape.faults == 0 && scrape.over == 0 && !scrape.is_cut
}
