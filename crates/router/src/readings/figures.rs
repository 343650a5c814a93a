//! The figures of a cluster, as reports show them.

use chrono::{DateTime, NaiveDate, Utc};
use serde::{Serialize, Serializer};
use tidegate_event::{Name, time};

/// The write rate, volumes and dates of a cluster. A figure is `None` if it is not measured; so is an outdated rate or share.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ClusterFigures {
    /// The events that the leader writes per second, over about a minute. Writes by projections count too.
    pub events_per_second: Option<f64>,
    /// The growth of the leader's log per second, over about a minute.
    pub bytes_per_second: Option<f64>,
    /// The average growth of the log on the complete days of the last week.
    pub bytes_per_day: Option<f64>,
    /// The bytes written on each of the last 90 days, oldest first. Today and the first monitored day are incomplete.
    pub days: Vec<DailyPoint>,
    /// The monitored time and the outages on each of the last 30 days, oldest first. Days without data are missing.
    pub uptime: Vec<DailyUptime>,
    /// The highest load per core among the members, on each of the last 30 days, oldest first. Days without data are missing.
    pub core_load: Vec<DailyUsage>,
    /// The same for the used share of the memory.
    pub memory_usage: Vec<DailyUsage>,
    /// The volumes, by node and name.
    pub volumes: Vec<VolumeFigures>,
    /// The earliest expiry of a node's certificate.
    #[serde(serialize_with = "optional_time")]
    pub certificate_expires_at: Option<DateTime<Utc>>,
    /// The earliest expiry of a node's license.
    #[serde(serialize_with = "optional_time")]
    pub license_expires_at: Option<DateTime<Utc>>,
    /// The last time at which a node reported a running scavenge. One that fits between two measurements is missed.
    #[serde(serialize_with = "optional_time")]
    pub last_scavenge_at: Option<DateTime<Utc>>,
    /// The start of the monitoring. Earlier scavenges are unknown.
    #[serde(serialize_with = "optional_time")]
    pub watched_since: Option<DateTime<Utc>>,
    /// The share of hits in the leader's stream cache in the last minutes; `None` below 100 lookups.
    pub stream_cache_hits: Option<f64>,
    /// The highest CPU usage of a node over about a minute, from 0 to 1.
    pub cpu_usage: Option<f64>,
    /// The latest advice from the source of the cluster.
    #[serde(skip)]
    pub advice: Vec<String>,
}

/// The space and the growth of a volume.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
#[non_exhaustive]
pub struct VolumeFigures {
    /// The node.
    pub node: Option<Name>,
    /// The mount point.
    pub name: Name,
    /// Whether the server reports it as the volume of its database.
    #[serde(skip)]
    pub is_database: bool,
    /// The size in bytes.
    pub size: f64,
    /// The free bytes.
    pub free: f64,
    /// Whether the last measurement is recent.
    pub current: bool,
    /// The growth of the used space, negative if it shrinks. Needs three days, or a week if space was freed in them.
    /// It is estimated from the daily usage of the last four weeks.
    pub bytes_per_day: Option<f64>,
    /// The free space divided by the growth; `None` unless the used space grows.
    pub days_until_full: Option<f64>,
    /// The used bytes at the first measurement of each of the last 90 days, oldest first, rounded to MiB.
    pub days: Vec<DailyPoint>,
}

/// The value of one day.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub struct DailyPoint {
    /// The day in UTC.
    pub date: NaiveDate,
    /// The written or used bytes.
    pub bytes: f64,
}

/// The monitored time of a cluster on one day. It includes the outages and the unreachable time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
#[non_exhaustive]
pub struct DailyUptime {
    /// The day in UTC.
    pub date: NaiveDate,
    /// The seconds in which a source polled the gossip.
    pub monitored_seconds: f64,
    /// The seconds in which the cluster accepted no writes, or had several leaders. An election is no outage.
    pub outage_seconds: f64,
    /// The seconds in which too few nodes could be read to know whether the cluster accepted writes.
    pub unreachable_seconds: f64,
}

impl DailyUptime {
    /// The number of days that are kept.
    pub const DAYS: u8 = 30;
}

/// The load or the memory usage of a cluster on one day. In each minute, the member with the highest value counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
#[non_exhaustive]
pub struct DailyUsage {
    /// The day in UTC.
    pub date: NaiveDate,
    /// The average of the measured minutes.
    pub average: f64,
    /// The highest average of a clock hour with at least 30 measured minutes; `None` without such an hour.
    pub busiest_hour: Option<f64>,
    /// The measured minutes.
    pub minutes: u16,
}

impl DailyUsage {
    /// The `minutes` of a day without gaps.
    pub const WHOLE_DAY: u16 = 1_440;
}

#[allow(clippy::ref_option, reason = "serde passes a reference to the field")]
fn optional_time<S: Serializer>(at: &Option<DateTime<Utc>>, serializer: S) -> Result<S::Ok, S::Error> {
    at.map(time::format).serialize(serializer)
}
