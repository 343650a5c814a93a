//! Fills the daily history of a simulated cluster with the days before its first measurement.

use chrono::{DateTime, NaiveDate, Utc};
use tidegate_detect::internal::Impact;
use tidegate_event::Resource;

use super::Readings;
use super::uptime::{Measured, Period};

impl Readings {
    /// Adds a monitored period of a cluster.
    #[doc(hidden)]
    pub fn add_past_period(&self, cluster: &Resource, period: Period, impact: Impact) {
        let daily = &mut self.lock().clusters.daily;
        daily.watch(cluster, period.start);
        let measured = Measured { monitored: Some(period.clone()), interruptions: vec![(period, impact)] };
        daily.add_uptime(cluster, &measured, true);
    }

    /// Adds the load per core and the memory usage of a minute.
    #[doc(hidden)]
    pub fn add_past_usage(&self, cluster: &Resource, at: DateTime<Utc>, load: f64, memory: f64) {
        self.lock().clusters.daily.add_usage(cluster, at, [Some(load), Some(memory)], true);
    }

    /// Adds the written bytes of a cluster on a day, or the used bytes of a volume.
    #[doc(hidden)]
    pub fn add_past_bytes(&self, resource: &Resource, date: NaiveDate, bytes: f64) {
        self.lock().clusters.daily.add_bytes(resource, date, bytes);
    }
}
