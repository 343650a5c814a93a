//! The current values of a node's metrics.

use chrono::{DateTime, Utc};

use super::json::LAST_COMMIT;
use super::node::Node;
use super::table::Value;
use super::world::World;
use super::{State, Version, secondary_index};

/// The distance of the replicated position from the end of the log in bytes.
const REPLICATED: i64 = 370;
/// The statuses of the index, each with the seconds after the start of the process.
const INDEX: [(&str, i64); 4] = [("Opening", 0), ("Rebuilding", 15), ("Initializing", 30), ("Merging", 83_775)];
/// The statuses of a scavenge, with their first and last second.
const SCAVENGE: [(&str, i64, i64); 2] = [("Accumulation", 0, 119), ("Chunk Execution", 120, 600)];

/// The values for the placeholders in the metrics table.
pub(crate) struct Figures {
    /// The time of the node in milliseconds since 1970.
    pub(crate) millis: i64,
    pub(crate) statuses: Vec<Status>,
    uptime: f64,
    measured: Vec<(&'static str, String)>,
    labels: Vec<(&'static str, String)>,
}

/// A status and when it was last active.
pub(crate) struct Status {
    pub(crate) component: &'static str,
    pub(crate) name: String,
    /// In seconds since 1970.
    pub(crate) at: i64,
}

impl Figures {
    pub(crate) fn new(world: &World, node: &Node) -> Self {
        let uptime = (world.now - node.started).as_seconds_f64().max(0.0);
        let labels = vec![
            ("@mount", node.host.mount.replace('\\', r"\\").replace('"', "\\\"")),
            ("@host", node.endpoint.host.clone()),
            ("@port", node.endpoint.port.to_string()),
            ("@scheme", if world.settings.secure { "https" } else { "http" }.to_owned()),
        ];
        let mut measured = measured(node, uptime);
        measured.extend(secondary_index::measured(world, node));
        measured.extend(match node.state {
            State::Leader => world.consumers.measured(node.writer),
            _ => node.reported.clone(),
        });
        Self {
            millis: (world.now + node.skew).timestamp_millis(),
            statuses: statuses(node, world.now),
            uptime,
            measured,
            labels,
        }
    }

    /// Returns the text of a single value.
    pub(crate) fn value(&self, value: &Value) -> String {
        match value {
            Value::Measured(name) => {
                let found = self.measured.iter().find(|(known, _)| known == name);
                found.map_or_else(String::new, |(_, value)| value.clone())
            }
            Value::Fixed(text) => (*text).to_owned(),
            Value::Growing { base, rate, whole } => {
                let value = base + rate * self.uptime;
                number(if *whole { value.floor() } else { (value * 1e7).round() / 1e7 })
            }
            Value::Statuses | Value::Histogram { .. } => String::new(),
        }
    }

    /// Replaces the placeholders in labels.
    pub(crate) fn fill(&self, labels: &str) -> String {
        let fill = |text: String, (name, value): &(&str, String)| text.replace(name, value);
        self.labels.iter().fold(labels.to_owned(), fill)
    }
}

fn measured(node: &Node, uptime: f64) -> Vec<(&'static str, String)> {
    let host = &node.host;
    let [minute, five, fifteen] = host.load.map(|load| number((load * 100.0).round() / 100.0));
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "between 0 and the size of a volume")]
    let disk_used = (host.disk_used as u64) / 4_096 * 4_096;
    let before_end = |bytes: i64| (node.writer - bytes).max(0).to_string();
    vec![
        ("load1", minute),
        ("load5", five),
        ("load15", fifteen),
        ("cpu", number(host.cpu)),
        ("gc_pause", number(host.gc_pause)),
        ("queue_delay", number(host.queue_delay)),
        ("open_calls", number(host.open_calls.floor())),
        ("timeouts", number(host.timeouts.floor())),
        ("memory_free", host.memory_total.saturating_sub(host.memory_used).to_string()),
        ("memory_total", node.version.memory_total(host.memory_total).to_string()),
        ("working_set", (host.memory_used / 7).to_string()),
        ("disk_used", disk_used.to_string()),
        ("disk_total", host.disk_size.to_string()),
        ("uptime", number((uptime * 1e7).round() / 1e7)),
        ("elections", node.elections.to_string()),
        ("writer", before_end(0)),
        ("commit", before_end(LAST_COMMIT)),
        ("replicated", before_end(REPLICATED)),
    ]
}

fn statuses(node: &Node, now: DateTime<Utc>) -> Vec<Status> {
    let (started, now) = (node.started.timestamp(), now.timestamp());
    let mut statuses = Vec::new();
    let mut add = |component, name: &str, at| statuses.push(Status { component, name: name.to_owned(), at });
    let past = |all: &[(&'static str, i64)]| {
        let all = all.iter().map(|(name, after)| (*name, started + after));
        all.filter(|(_, at)| *at <= now).chain([("Idle", now)]).collect::<Vec<_>>()
    };
    for (name, at) in past(&INDEX) {
        add("Index", name, at);
    }
    for (name, at) in &node.statuses {
        let is_active = node.is_up() && *name == node.state.status();
        add("Node", name, if is_active { now } else { *at });
    }
    let mut idle = now;
    if let Some(start) = node.faults.scavenging_since {
        add("Scavenge", "Chunk Execution", now);
        idle = start.timestamp();
    } else if let Some(start) = node.scavenged_at.map(|at| at.timestamp()) {
        for (name, first, last) in SCAVENGE {
            if start + first <= now {
                add("Scavenge", name, now.min(start + last));
            }
            if (start + first..=start + last).contains(&now) {
                idle = start - 1;
            }
        }
    }
    add("Scavenge", "Idle", idle);
    if node.version >= Version::V26_1 {
        statuses.retain(|status| is_current(status, node, now));
    }
    statuses
}

/// Returns whether a server from 26.0.3 on reports a status. It has one series for each component.
fn is_current(status: &Status, node: &Node, now: i64) -> bool {
    match status.component {
        "Node" => status.name == node.state.status(),
        "Index" => status.name == "Idle",
        // See `Cluster::hang_scavenge`.
        _ => status.at == now || node.faults.scavenging_since.is_some(),
    }
}

/// Formats a number like .NET, with exponents below 1E-04 and from 1E+15 on: `2.14E-05`.
pub(crate) fn number(value: f64) -> String {
    if value == 0.0 || (1e-4..1e15).contains(&value.abs()) {
        return value.to_string();
    }
    let text = format!("{value:E}");
    let Some((digits, exponent)) = text.split_once('E') else { return text };
    let (sign, exponent) = exponent.strip_prefix('-').map_or(('+', exponent), |exponent| ('-', exponent));
    format!("{digits}E{sign}{exponent:0>2}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_numbers_like_dotnet() {
        for (value, expected) in [
            (0.0, "0"),
            (3.42, "3.42"),
            (2.14e-5, "2.14E-05"),
            (1e-6, "1E-06"),
            (0.0001, "0.0001"),
            (118_951_690.0, "118951690"),
            (1e15, "1E+15"),
        ] {
            assert_eq!(number(value), expected);
        }
    }
}
