//! Finds log lines in the bulk log on request, so that the lines that pass the router cost nothing extra.

use std::collections::VecDeque;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::{READ_BYTES, end_of, store_error};
use tidegate_event::{Event, LogRecord, Resource};
use tidegate_store::{EventLog, Position, StoreError};

use super::{Handle, stopped};
use crate::RouterError;

const TIME_BEFORE: TimeDelta = TimeDelta::minutes(5);
const TIME_AFTER: TimeDelta = TimeDelta::minutes(2);
const LINES_BEFORE: usize = 30;
const LINES_AFTER: usize = 20;
/// The limits of a search. The log also has the metrics, and the lines of all other nodes.
const POSITIONS_BEFORE: u64 = 10_000;
const MAX_READS: usize = 32;

/// The result of [`Handle::log_lines`].
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct LogLines {
    /// The lines, oldest first.
    pub lines: Vec<LogRecord>,
    /// Whether the search stopped at its limit, so that stored lines may be missing.
    pub is_cut: bool,
}

/// # Read log lines
impl Handle {
    /// Returns the log lines of a node, or of all nodes of a cluster, around a time, oldest first: up to 30 from the 5 minutes
    /// before, and up to 20 from the 2 minutes after it.
    ///
    /// The router stores only the lines that an integration subscribes to, and may delete them after their delivery. The
    /// search reads about 16 MiB at most, and can miss lines that have arrived late.
    ///
    /// # Errors
    /// When the log cannot be read, or the router has stopped.
    pub async fn log_lines(&self, resource: &Resource, at: DateTime<Utc>) -> Result<LogLines, RouterError> {
        let log = self.bulk.upgrade().ok_or_else(stopped)?;
        search(&*log, resource, at).await.map_err(|error| store_error("cannot read the log lines", error))
    }
}

async fn search(log: &dyn EventLog, resource: &Resource, at: DateTime<Utc>) -> Result<LogLines, StoreError> {
    let earliest = at.checked_sub_signed(TIME_BEFORE).unwrap_or(at);
    let latest = at.checked_add_signed(TIME_AFTER).unwrap_or(at);
    let end = end_of(log).await?;
    let middle = position_of(log, at, end).await?;
    let nearest = Position::new(middle.number().saturating_sub(POSITIONS_BEFORE));
    let first = position_of(log, earliest, middle).await?;
    let mut from = first.max(nearest);
    let mut before = VecDeque::new();
    let mut after = Vec::new();
    let mut is_cut = false;
    for reads in 0.. {
        if from >= end || after.len() >= LINES_AFTER {
            break;
        }
        if reads == MAX_READS {
            is_cut = true;
            break;
        }
        let chunk = log.read(from, READ_BYTES).await?;
        for (_, event) in &chunk.events {
            let Event::Log(line) = &**event else { continue };
            if !is_of(resource, line) || !(earliest..=latest).contains(&line.at) {
                continue;
            }
            if line.at < at {
                before.push_back(event.clone());
                before.drain(..before.len().saturating_sub(LINES_BEFORE));
            } else if after.len() < LINES_AFTER {
                after.push(event.clone());
            }
        }
        if !chunk.events.is_empty() && chunk.events.iter().all(|(_, event)| event.at() > latest) {
            break;
        }
        from = chunk.next;
    }
    let line = |event: &Event| if let Event::Log(line) = event { Some(LogRecord::clone(line)) } else { None };
    let mut lines: Vec<LogRecord> = before.iter().chain(&after).filter_map(|event| line(event)).collect();
    lines.sort_by_key(|line| line.at);
    // The skipped positions may have been deleted already.
    is_cut |= first < nearest && before.len() < LINES_BEFORE && log.read(first, 1).await?.next <= nearest;
    Ok(LogLines { lines, is_cut })
}

/// Finds the first event from `at` on by bisection. The log is in the order of arrival, which is nearly that of time.
async fn position_of(log: &dyn EventLog, at: DateTime<Utc>, end: Position) -> Result<Position, StoreError> {
    let mut low = Position::START.number();
    let mut high = end.number();
    while low < high {
        let middle = low.midpoint(high);
        let chunk = log.read(Position::new(middle), 1).await?;
        if chunk.events.first().is_some_and(|(_, event)| event.at() >= at) {
            high = middle;
        } else {
            low = chunk.next.number().clamp(middle + 1, high);
        }
    }
    Ok(Position::new(low))
}

/// An alert may name a node without its cluster.
fn is_of(resource: &Resource, line: &LogRecord) -> bool {
    let Resource { cluster, node, .. } = resource;
    (cluster.is_some() || node.is_some())
        && (cluster.is_none() || *cluster == line.resource.cluster)
        && (node.is_none() || *node == line.resource.node)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tidegate_store::{Append, MemoryLog};

    use super::*;

    fn at(second: i64) -> DateTime<Utc> {
        DateTime::from_timestamp(second, 0).expect("a date")
    }

    async fn seconds(log: &MemoryLog, node: &str, around: i64) -> Vec<i64> {
        let found = search(log, &Resource::new().with_node(node), at(around)).await.expect("memory does not fail");
        assert!(!found.is_cut);
        found.lines.iter().map(|line| line.at.timestamp()).collect()
    }

    #[tokio::test]
    async fn search_reports_that_it_stopped_at_a_limit() {
        let log = MemoryLog::bounded(usize::MAX);
        let node = |name| Resource::new().with_node(name);
        let line = Arc::new(Event::from(LogRecord::new(node("busy"), "x".repeat(1_000), at(100))));
        log.append(Append::new().with_events(vec![line; 32_000])).await.expect("memory does not fail");
        for around in [50, 150] {
            for (name, is_cut) in [("calm", true), ("busy", false)] {
                let found = search(&log, &node(name), at(around)).await.expect("memory does not fail");
                assert_eq!(found.is_cut, is_cut, "{name} at {around}");
            }
        }
    }

    #[tokio::test]
    async fn lines_are_limited_by_node_time_and_number() {
        let log = MemoryLog::bounded(usize::MAX);
        assert!(seconds(&log, "busy", 0).await.is_empty());
        let line = |second| {
            let node =
                Resource::new().with_cluster("orders").with_node(if second % 100 == 50 { "calm" } else { "busy" });
            Arc::new(LogRecord::new(node, "x".repeat(1_000), at(second)).into())
        };
        // Twice as much as a search reads.
        log.append(Append::new().with_events((0..32_000).map(line).collect())).await.expect("memory does not fail");
        assert_eq!(seconds(&log, "busy", 30_000).await, (29_970..30_020).collect::<Vec<_>>());
        assert_eq!(seconds(&log, "calm", 30_000).await, [29_750, 29_850, 29_950, 30_050]);
        assert!(seconds(&log, "calm", 40_000).await.is_empty());

        log.release(Position::new(30_000)).await.expect("memory does not fail");
        assert_eq!(seconds(&log, "calm", 30_000).await, [30_050]);
        log.release(Position::new(32_001)).await.expect("memory does not fail");
        assert!(seconds(&log, "calm", 30_000).await.is_empty());
    }
}
