//! Collects the figures of all clusters.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::internal::{Advice, Impact};
use tidegate_detect::kinds::FigureInput;
use tidegate_event::{ClusterState, ClusterViews, Name, Presence, Resource, Sample};

use super::daily::Daily;
use super::meters::{LogMeter, NodeMeters, Timed, Volume};
use super::uptime::UptimeMeter;
use super::{ClusterFigures, KEEP, MAX_NODES, Nodes, VolumeFigures, node_resource};

#[derive(Debug, Default)]
pub(super) struct Clusters {
    all: BTreeMap<Resource, Cluster>,
    nodes: Nodes<NodeMeters>,
    /// The clusters whose `cluster-unavailable` is open. After a start, they have had no round yet.
    outages: BTreeSet<Resource>,
    pub(super) daily: Daily,
}

#[derive(Debug, Default)]
struct Cluster {
    at: DateTime<Utc>,
    /// The only leader in the last round.
    leader: Option<Resource>,
    log: LogMeter,
    uptime: UptimeMeter,
    advice: Vec<String>,
}

impl Clusters {
    pub(super) fn add(&mut self, input: FigureInput, sample: &Sample) {
        let Resource { cluster, node, .. } = &sample.resource;
        if let FigureInput::Scavenge(is_running) = input {
            self.daily.add_scavenge(&key(cluster.as_ref()), sample.at, is_running);
        } else if self
            .nodes
            .get_or_insert(cluster, node, NodeMeters::default)
            .is_some_and(|node| node.add(input, sample))
        {
            self.daily.add_used(&sample.resource, sample.at, sample.value());
        }
    }

    /// Records a gossip round. `interval`: the regular time between two rounds, if it is known.
    pub(super) fn add_round(&mut self, round: &ClusterViews, state: &ClusterState, interval: Option<TimeDelta>) {
        let resource = key(round.resource.cluster.as_ref());
        let Some(cluster) = entry(&mut self.all, resource.clone()) else { return };
        cluster.at = round.at;
        self.daily.watch(&resource, round.at);
        let impact = Impact::of(round, state);
        let measured = cluster.uptime.add(round.at, impact, interval, self.outages.contains(&resource));
        self.daily.add_uptime(&resource, &measured, impact == Impact::None);
        let former = cluster.leader.take();
        let Some(leader) = state.leader().filter(|leader| leader.presence == Presence::Up) else { return };
        let leading = resource.clone().with_node(leader.name.clone());
        let has_changed = former.as_ref() != Some(&leading) && cluster.log.growth.current(round.at).is_some();
        if has_changed && let Some(node) = self.nodes.get_mut(&leading.cluster, &leading.node) {
            // Its count as a follower is not the rate of the clients, for example while it catches up.
            node.events = Timed::default();
        }
        cluster.leader = Some(leading);
        if let Some(position) = leader.written {
            let skipped = cluster.log.add(round.at, position);
            self.daily.add_position(&resource, round.at, position, skipped);
        }
    }

    pub(super) fn impact(&self, name: Option<&Name>) -> Option<Impact> {
        self.all.get(&key(name))?.uptime.impact()
    }

    /// Records whether `cluster-unavailable` is open.
    pub(super) fn set_outage(&mut self, name: Option<&Name>, has_issue: bool) {
        let resource = key(name);
        if !has_issue {
            self.outages.remove(&resource);
        } else if self.outages.insert(resource.clone())
            && let Some(cluster) = self.all.get_mut(&resource)
        {
            self.daily.add_uptime(&resource, &cluster.uptime.confirm(), true);
        }
    }

    /// Lets the next save include the latest uptime and usage of all clusters.
    pub(super) fn save_all(&mut self) {
        self.daily.save_usage();
        for (resource, _) in self.all.iter().filter(|(_, cluster)| cluster.uptime.impact().is_some()) {
            self.daily.request_save(resource);
        }
    }

    pub(super) fn set_database_volumes(&mut self, node: &Resource, names: Vec<Name>) {
        if let Some(meters) = self.nodes.get_or_insert(&node.cluster, &node.node, NodeMeters::default) {
            meters.database_volumes = names;
        }
    }

    pub(super) fn volumes(&self, node: &Resource) -> Vec<(Name, bool)> {
        let Some(meters) = self.nodes.get(&node.cluster, &node.node) else { return Vec::new() };
        meters.volumes.iter().map(|one| (one.name.clone(), meters.database_volumes.contains(&one.name))).collect()
    }

    pub(super) fn set_advice(&mut self, advice: &Advice, sample: &Sample) {
        let Some(cluster) = entry(&mut self.all, key(sample.resource.cluster.as_ref())) else { return };
        cluster.at = sample.at;
        cluster.advice.clone_from(&advice.0);
    }

    /// Removes what a new router has to renew: the advice and the open outages.
    pub(super) fn inherit(&mut self) {
        self.outages.clear();
        for cluster in self.all.values_mut() {
            cluster.advice.clear();
        }
    }

    /// Removes clusters, nodes and volumes.
    pub(super) fn remove(&mut self, is_removed: impl Fn(&Resource) -> bool) {
        self.all.retain(|cluster, _| !is_removed(cluster));
        self.nodes.retain(|cluster, name, node| {
            let resource = &node_resource(cluster, name);
            node.volumes.retain(|volume| !is_removed(&resource.clone().with_part(volume.name.clone())));
            if is_removed(&key(resource.cluster.as_ref())) {
                // Another source may still measure the machine, but it does not renew these.
                (node.certificate, node.license) = (None, None);
            }
            !is_removed(resource)
        });
        self.daily.release(is_removed);
    }

    /// Removes the unlisted nodes and the empty clusters that have had no data for an hour. Their history stays.
    pub(super) fn expire(&mut self, now: DateTime<Utc>, is_listed: impl Fn(&Resource) -> bool) {
        self.nodes.retain(|cluster, name, node| {
            node.expire();
            now - node.at <= KEEP || is_listed(&node_resource(cluster, name))
        });
        self.all
            .retain(|resource, cluster| now - cluster.at <= KEEP || self.nodes.of(&resource.cluster).next().is_some());
    }

    pub(super) fn figures(&self, name: Option<&Name>, now: DateTime<Utc>) -> ClusterFigures {
        let resource = key(name);
        let nodes = self.nodes.of(&resource.cluster);
        let mut figures = ClusterFigures {
            certificate_expires_at: nodes.clone().filter_map(|(_, node)| node.certificate).min(),
            license_expires_at: nodes.clone().filter_map(|(_, node)| node.license).min(),
            cpu_usage: nodes.clone().filter_map(|(_, node)| node.cpu.current(now).copied()).reduce(f64::max),
            ..ClusterFigures::default()
        };
        for (node, meters) in nodes {
            let node = &node_resource(&resource.cluster, node);
            figures.volumes.extend(meters.volumes.iter().filter_map(|volume| self.volume(node, meters, volume, now)));
        }
        if let Some(cluster) = self.all.get(&resource) {
            let leader = cluster.leader.as_ref().and_then(|leader| self.nodes.get(&leader.cluster, &leader.node));
            figures.events_per_second = leader.and_then(|leader| leader.events.current(now)?.per_second());
            figures.stream_cache_hits = leader.and_then(|leader| leader.cache_hits(now));
            figures.bytes_per_second =
                cluster.leader.as_ref().and_then(|_| cluster.log.growth.current(now)?.per_second());
            figures.advice.clone_from(&cluster.advice);
        }
        if let Some(history) = self.daily.get(&resource) {
            figures.bytes_per_day = history.days.average(now.date_naive());
            figures.days = history.days.until(now.date_naive());
            figures.uptime = history.uptime.until(now.date_naive());
            if let Some(usage) = &history.usage {
                [figures.core_load, figures.memory_usage] = usage.each_ref().map(|usage| usage.until(now.date_naive()));
            }
            figures.last_scavenge_at = history.last_scavenge_at;
            figures.watched_since = history.watched_since;
        }
        figures
    }

    fn volume(
        &self,
        node: &Resource,
        meters: &NodeMeters,
        volume: &Volume,
        now: DateTime<Utc>,
    ) -> Option<VolumeFigures> {
        let used = volume.used.value.filter(|_| volume.size > 0.0)?;
        let free = (volume.size - used).max(0.0);
        let days = self.daily.get(&node.clone().with_part(volume.name.clone())).map(|history| &history.days);
        let bytes_per_day = days.and_then(|days| days.growth(now.date_naive()));
        Some(VolumeFigures {
            node: node.node.clone(),
            name: volume.name.clone(),
            is_database: meters.database_volumes.contains(&volume.name),
            size: volume.size,
            free,
            current: volume.used.current(now).is_some(),
            bytes_per_day,
            days_until_full: bytes_per_day.filter(|growth| *growth > 0.0).map(|growth| free / growth),
            days: days.map(|days| days.until(now.date_naive())).unwrap_or_default(),
        })
    }
}

fn key(cluster: Option<&Name>) -> Resource {
    Resource { cluster: cluster.cloned(), ..Resource::new() }
}

/// Returns the entry of a resource; `None` if it is new and the map is full.
fn entry<T: Default>(map: &mut BTreeMap<Resource, T>, resource: Resource) -> Option<&mut T> {
    if map.len() < MAX_NODES { Some(map.entry(resource).or_default()) } else { map.get_mut(&resource) }
}
