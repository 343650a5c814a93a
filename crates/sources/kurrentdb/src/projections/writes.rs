//! Finds the projections that read the whole log, and do not follow the writes of clients.
//!
//! Growth of the log shows no work: projections skip the events that the server writes itself, and appends without events.

use tidegate_event::internal::{Shortage, Supply};

/// The most events per second that an idle cluster writes, such as statistics and the reports of a scavenge.
const IDLE_RATE: f64 = 0.5;
/// After this number of scrapes in a row with unexplained events, a client is writing. The server's own bursts are shorter.
const BUSY_SCRAPES: u32 = 3;
/// The number of scrapes with events of unknown origin after which the coverage reports them.
const UNCLEAR_SCRAPES: u32 = 8;
/// The server's default number of threads for projections. With at most that many projections, each can have blocked its own
/// thread. With more, it is unlikely that all are frozen, so one of them would advance after a write.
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

/// The origin of the events between two scrapes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Traffic {
    /// A client has certainly written, so each projection must advance.
    ClientWrite,
    /// The server can have written all events itself, and there are more projections than threads.
    Explained,
    /// There are new events, which may be system events. Frozen projections would look the same.
    Unknown,
    /// There are no new events, and at most as many projections as threads.
    Quiet,
}

/// The difference between two scrapes.
#[derive(Debug, Clone, Copy)]
struct Change {
    /// The number of new events; `None` if the server does not count them.
    events: Option<f64>,
    /// Whether there are new events. Without their number, growth of the log counts.
    has_events: bool,
    /// The most events that projections, subscriptions and connectors can have written.
    own_events: f64,
    seconds: f64,
    /// The appends over gRPC, which can be empty.
    appends: f64,
    /// Whether a subscription has seen a new event of a client.
    has_subscription_events: bool,
    /// Whether the highest position of a projection has risen.
    has_advanced: bool,
}

impl Change {
    fn between((before, front_before): (Signs, f64), (now, front): (Signs, f64)) -> Self {
        let events = now.events.zip(before.events).map(|(now, before)| now - before);
        // The first known end counts as growth.
        let has_grown = now.log_end.is_some_and(|now| before.log_end.is_none_or(|before| now > before));
        let seconds = (now.seconds - before.seconds).abs();
        Self {
            events,
            has_events: events.map_or(has_grown, |events| events > 0.0),
            own_events: now.own_events + now.own_rate * seconds,
            seconds,
            appends: now.appends - before.appends,
            has_subscription_events: now.has_new_events,
            has_advanced: front > front_before,
        }
    }

    /// Returns whether there are more events than the server explains, while no projection has passed the highest position.
    fn is_busy(self) -> bool {
        !self.has_advanced && self.events.is_some_and(|events| events > self.own_events + IDLE_RATE * self.seconds)
    }

    /// `busy`: the busy scrapes in a row, including this one.
    fn traffic(self, busy: u32, projections: usize) -> Traffic {
        let are_all_own = self.events.is_none_or(|events| events <= self.own_events);
        match () {
            () if self.has_subscription_events || self.has_advanced => Traffic::ClientWrite,
            () if self.appends > 0.0 && self.has_events => Traffic::ClientWrite,
            // Clients over TCP, HTTP and the v2 API show only in the number of events.
            () if busy >= BUSY_SCRAPES => Traffic::ClientWrite,
            () if are_all_own && projections > THREADS => Traffic::Explained,
            () if self.has_events => Traffic::Unknown,
            () => Traffic::Quiet,
        }
    }
}

impl Writes {
    /// Returns the projections that have missed a write. `positions`: those that run and read the whole log.
    pub(super) fn missed_by<'a>(&mut self, mut positions: Vec<(&'a str, f64)>, signs: Signs) -> Vec<&'a str> {
        positions.sort_by(|(_, one), (_, other)| other.total_cmp(one));
        let Some(&(_, front)) = positions.first() else {
            *self = Self::default();
            return Vec::new();
        };
        let Some(last) = self.last.replace((signs, front)) else { return Vec::new() };
        let change = Change::between(last, (signs, front));
        self.busy = if change.is_busy() { self.busy.saturating_add(1) } else { 0 };
        let traffic = change.traffic(self.busy, positions.len());
        self.unclear = match traffic {
            Traffic::ClientWrite | Traffic::Explained => 0,
            Traffic::Unknown => self.unclear.saturating_add(1),
            Traffic::Quiet => self.unclear,
        };
        select_behind(positions, last.1, traffic)
    }

    /// Returns why the projections may be frozen without an alert.
    pub(super) fn doubt(&self) -> Option<Supply> {
        let reason = "the $all projections have not advanced, and the new events may be system events";
        (self.unclear >= UNCLEAR_SCRAPES)
            .then(|| Shortage::Partial.because(reason, "check that the system projections run"))
    }
}

/// Returns the projections that should have advanced. `positions` has the highest first, and is not empty.
fn select_behind(mut positions: Vec<(&str, f64)>, last_front: f64, traffic: Traffic) -> Vec<&str> {
    let (_, median) = positions[(positions.len() - 1) / 2];
    // A projection beyond the highest position of the last scrape has followed the log.
    positions.retain(|(_, position)| *position <= last_front);
    if traffic != Traffic::ClientWrite {
        // Some projections also read links or deletions, so a few can stay ahead without a new write.
        positions.retain(|(_, position)| *position < median);
    }
    positions.into_iter().map(|(name, _)| name).collect()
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

    #[test]
    fn traffic_of_each_kind_of_change() {
        let quiet = Change::between((Signs::default(), 1.0), (Signs::default(), 1.0));
        let events = Change { events: Some(5.0), has_events: true, ..quiet };
        let own = Change { own_events: 5.0, ..events };
        for (name, change, busy, projections, expected) in [
            (
                "a subscription has an event",
                Change { has_subscription_events: true, ..own },
                0,
                5,
                Traffic::ClientWrite,
            ),
            ("a projection advances", Change { has_advanced: true, ..quiet }, 0, 1, Traffic::ClientWrite),
            ("an append", Change { appends: 1.0, ..own }, 0, 5, Traffic::ClientWrite),
            ("a client over TCP", events, 3, 1, Traffic::ClientWrite),
            ("a burst of the server", events, 2, 5, Traffic::Unknown),
            ("checkpoints", own, 0, 4, Traffic::Explained),
            ("checkpoints, with a thread for each projection", own, 0, 3, Traffic::Unknown),
            ("growth of the log without a count", Change { events: None, ..events }, 0, 4, Traffic::Explained),
            ("an empty append", Change { appends: 1.0, ..quiet }, 0, 1, Traffic::Quiet),
        ] {
            assert_eq!(change.traffic(busy, projections), expected, "{name}");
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
