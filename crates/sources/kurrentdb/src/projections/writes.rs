//! Finds the projections that read the whole log, and do not follow the writes of clients.
//!
//! Growth of the log shows no work: projections skip the events that the server writes itself, and appends without events.

use tidegate_base::sort::OrderBy as _;
use tidegate_event::internal::{Shortage, Supply};

/// The most events per second that an idle cluster writes, such as statistics and the reports of a scavenge.
const IDLE_RATE: f64 = 0.5;
/// The number of scrapes in a row with further events that show a client. The server's own bursts are shorter.
const BUSY_SCRAPES: u32 = 3;
/// The number of scrapes with events of unknown origin after which the coverage reports them.
const UNCLEAR_SCRAPES: u32 = 8;
/// The server's default number of threads for projections. With more projections, another one shows a write unless all are frozen.
const THREADS: usize = 3;

#[derive(Debug, Default)]
pub(super) struct Writes {
    /// The last scrape, with the highest position of a projection.
    last: Option<(Signs, f64)>,
    /// The scrapes in a row with more events than the server explains.
    busy: u32,
    /// The scrapes with new events since the last certain write.
    unclear: u32,
}

/// The figures of a scrape that can show the write of a client.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Signs {
    pub(super) seconds: f64,
    pub(super) log_end: Option<f64>,
    /// The successful appends over gRPC. They lack TCP, HTTP and the v2 API.
    pub(super) appends: f64,
    /// All written events, including those of the server.
    pub(super) events: Option<f64>,
    /// The most events that projections and subscriptions can have written since the last scrape.
    pub(super) own_events: f64,
    /// The most events per second that connectors write.
    pub(super) own_rate: f64,
    /// Whether a subscription has seen a new event of a client since then.
    pub(super) has_new_events: bool,
}

impl Writes {
    /// Returns the projections that have missed a write. `positions`: those that run and read the whole log.
    pub(super) fn missed_by<'a>(&mut self, mut positions: Vec<(&'a str, f64)>, signs: Signs) -> Vec<&'a str> {
        positions.order_by(|(_, one), (_, other)| other.total_cmp(one));
        let Some(&(_, front)) = positions.first() else {
            *self = Self::default();
            return Vec::new();
        };
        let Some((last, last_front)) = self.last.replace((signs, front)) else { return Vec::new() };
        let events = signs.events.zip(last.events).map(|(now, before)| now - before);
        let has_events = events.map_or(signs.log_end > last.log_end, |events| events > 0.0);
        let seconds = (signs.seconds - last.seconds).abs();
        let own_events = signs.own_events + signs.own_rate * seconds;
        let explained = own_events + IDLE_RATE * seconds;
        self.busy = if events > Some(explained) && front <= last_front { self.busy.saturating_add(1) } else { 0 };
        let has_append = signs.appends > last.appends && has_events;
        let has_write = signs.has_new_events || front > last_front || has_append || self.busy >= BUSY_SCRAPES;
        let is_clear = has_write || (positions.len() > THREADS && events <= Some(own_events));
        self.unclear = if is_clear { 0 } else { self.unclear.saturating_add(has_events.into()) };
        // Some projections also read links or deletions, so a few can stay ahead without a new write.
        let (_, middle) = positions[(positions.len() - 1) / 2];
        positions.retain(|(_, position)| *position <= last_front && (has_write || *position < middle));
        positions.into_iter().map(|(name, _)| name).collect()
    }

    /// Returns why the projections may be frozen without an alert.
    pub(super) fn doubt(&self) -> Option<Supply> {
        let reason = "the $all projections have not advanced, and the new events may be system events";
        (self.unclear >= UNCLEAR_SCRAPES)
            .then(|| Shortage::Partial.because(reason, "check that the system projections run"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_projections_or_appends_show_a_write() {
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
            let signs = Signs { appends, log_end: Some(f64::from(log_end)), ..Signs::default() };
            let positions = ["a", "b", "c"].into_iter().zip(positions).collect();
            assert_eq!(writes.missed_by(positions, signs), expected, "round {log_end}");
        }
    }

    /// Returns in how many of ten scrapes a lone projection misses a write, and whether that is in doubt.
    fn lone(appends: f64, events: f64, own_events: f64) -> (usize, bool) {
        let mut writes = Writes::default();
        let signs = |scrape: f64| Signs {
            seconds: 15.0 * scrape,
            log_end: Some(scrape),
            appends: appends * scrape,
            events: Some(events * scrape),
            own_events,
            ..Signs::default()
        };
        let missed = (0..10).flat_map(|scrape| writes.missed_by(vec![("a", 1.0)], signs(scrape.into()))).count();
        (missed, writes.doubt().is_some())
    }

    #[test]
    fn only_events_beyond_those_of_the_server_show_a_client() {
        assert_eq!(lone(0.0, 75.0, 0.0), (7, false), "a client over TCP");
        assert_eq!(lone(0.0, 75.0, 70.0), (0, true), "checkpoints");
        assert_eq!(lone(0.0, 2.0, 0.0), (0, true), "statistics");
        assert_eq!(lone(1.0, 0.0, 0.0), (0, false), "empty appends");
    }

    #[test]
    fn a_connector_explains_only_its_own_events() {
        for (events, expected) in [(150.0, 5), (6.0, 0)] {
            let mut writes = Writes::default();
            let signs = |scrape: f64| Signs {
                seconds: 15.0 * scrape,
                events: Some(events * scrape),
                own_rate: 2.0,
                ..Signs::default()
            };
            let frozen = || ["a", "b", "c", "d", "e"].map(|name| (name, 1.0)).to_vec();
            let missed = (0..10).map(|scrape| writes.missed_by(frozen(), signs(scrape.into())).len()).last();
            assert_eq!((missed, writes.doubt().is_some()), (Some(expected), false), "{events}");
        }
    }
}
