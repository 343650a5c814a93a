//! The metrics of a workload.

use super::Workload;
use crate::State;
use crate::node::Node;

/// The family, labels and value of a series. It replaces those of its family in the metrics table.
pub(crate) type Series = (&'static str, String, f64);

impl Workload {
    /// Returns the series of a node. A former leader repeats its last values.
    pub(crate) fn series(&self, node: &Node) -> Vec<Series> {
        let mut series = if node.state == State::Leader { self.leader_series() } else { node.reported_series.clone() };
        series.extend([
            ("io_events", r#"activity="written""#.to_owned(), (self.records - node.earlier_records).into()),
            ("current_incoming_grpc_calls", String::new(), node.host.open_calls.floor() + f64::from(self.clients)),
            ("kestrel_connections", String::new(), (19 + self.clients).into()),
        ]);
        series
    }

    pub(crate) fn leader_series(&self) -> Vec<Series> {
        let mut series = Vec::new();
        for projection in &self.projections {
            let labels = format!(r#"projection="{}""#, projection.name);
            series.push(("projection_progress", labels.clone(), projection.progress));
            series.push(("projection_events_processed_after_restart", labels, projection.processed()));
        }
        for group in &self.groups {
            let labels = format!(r#"event_stream_id="{}",group_name="{}""#, group.stream, group.name);
            let mut add = |family, reason, value| series.push((family, format!("{labels}{reason}"), value));
            add("persistent_sub_connections", "", group.is_connected.into());
            add("persistent_sub_in_flight_messages", "", group.in_flight.len() as f64);
            add("persistent_sub_items_processed", "", group.counters.deliveries.into());
            let [end, checkpoint] = if group.is_of_all() {
                ["persistent_sub_last_known_event_commit_position", "persistent_sub_checkpointed_event_commit_position"]
            } else {
                ["persistent_sub_last_known_event_number", "persistent_sub_checkpointed_event_number"]
            };
            add(end, "", group.position(group.written).unwrap_or_default() as f64);
            add(checkpoint, "", group.position(group.checkpointed).unwrap_or_default() as f64);
            add("persistent_sub_parked_messages", "", group.parked as f64);
            add("persistent_sub_oldest_parked_message_seconds", "", group.parked_age.floor());
            add("persistent_sub_parked_message_replays", "", group.counters.replays.into());
            add("persistent_sub_park_message_requests", r#",reason="client-nak""#, group.counters.rejected as f64);
            add("persistent_sub_park_message_requests", r#",reason="max-retries""#, group.counters.exhausted.into());
        }
        series
    }
}
