//! Finds the projections that read the whole log, and do not follow the writes of clients.
//!
//! Growth of the log shows no work: projections skip the events that the server writes itself.

use tidegate_event::Sample;

use crate::derived::count_appends;

/// The figures of the last scrape that grow when a client writes.
#[derive(Debug, Default)]
pub(super) struct Writes(Option<Marks>);

#[derive(Debug, Clone, Copy)]
struct Marks {
    /// The highest position of a projection.
    front: f64,
    log_end: Option<f64>,
    /// The successful appends over gRPC.
    appends: f64,
}

impl Writes {
    /// Returns the projections that have missed a write. `positions`: those that run and read the whole log.
    /// `has_new_events`: a subscription has seen a new event of a client.
    pub(super) fn missed_by<'a>(
        &mut self,
        mut positions: Vec<(&'a str, f64)>,
        samples: &[Sample],
        log_end: Option<f64>,
        has_new_events: bool,
    ) -> Vec<&'a str> {
        positions.sort_by(|(_, one), (_, other)| other.total_cmp(one));
        let Some(&(_, front)) = positions.first() else { return Vec::new() };
        let appends = count_appends(samples, "successful");
        let Some(last) = self.0.replace(Marks { front, log_end, appends }) else { return Vec::new() };
        let has_write = has_new_events || front > last.front || (appends > last.appends && log_end > last.log_end);
        // Some projections also read links or deletions, so a few can stay ahead without a new write.
        let (_, middle) = positions[(positions.len() - 1) / 2];
        positions.retain(|(_, position)| *position <= last.front && (has_write || *position < middle));
        positions.into_iter().map(|(name, _)| name).collect()
    }
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;
    use tidegate_event::Resource;

    use super::*;

    #[test]
    fn only_other_projections_or_appends_show_a_write() {
        let mut writes = Writes::default();
        let rounds: [([f64; 3], f64, &[&str]); 7] = [
            ([1.0, 1.0, 1.0], 0.0, &[]),
            ([1.0, 1.0, 1.0], 0.0, &[]),
            ([1.0, 1.0, 1.0], 1.0, &["a", "b", "c"]),
            ([2.0, 1.0, 1.0], 1.0, &["b", "c"]),
            ([2.0, 1.0, 1.0], 1.0, &[]),
            ([2.0, 2.0, 1.0], 1.0, &["c"]),
            ([5.0, 4.0, 3.0], 2.0, &[]),
        ];
        for (log_end, (positions, appends, expected)) in (0..).zip(rounds) {
            let sample = Sample::new(
                "kurrentdb.grpc_method_duration_seconds_count",
                Resource::new(),
                appends,
                "1",
                DateTime::UNIX_EPOCH,
            );
            let labels = [("activity", "append"), ("status", "successful")].into_iter().collect();
            let positions = ["a", "b", "c"].into_iter().zip(positions).collect();
            let missed =
                writes.missed_by(positions, &[sample.unwrap().with_labels(labels)], Some(f64::from(log_end)), false);
            assert_eq!(missed, expected, "round {log_end}");
        }
    }
}
