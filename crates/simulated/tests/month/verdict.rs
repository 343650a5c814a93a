//! Finds the false alerts and the missed faults of a month.

use std::ops::Range;
use std::{env, fmt};

use tidegate_event::{IssueEvent, Severity};

use crate::console::text;
use crate::plan::{DAY, GAP, MINUTE, Stretch};
use crate::player::{Record, START};
use crate::routines::SKIPS;

/// The words by which the alert of each fault names its cause.
const CAUSES: [(&str, &str); 32] = [
    ("archive-failing", "Access Denied"),
    ("auto-scavenge-failed", "Sequence contains no elements"),
    ("calls-failing", "deadline"),
    ("certificate-expiry", "expires in 6 days"),
    ("client-leak", "open calls"),
    ("cluster-consensus", "3:2113 is down"),
    ("cluster-unavailable", "1 voting member is alive, 2 needed"),
    ("connector-failed", "Topic authorization failed"),
    ("consumer-lagging", "has stopped"),
    ("core-load", "4 physical cores"),
    ("disk-full-soon", "will be full"),
    ("disk-usage", "of 500.0 GiB used"),
    ("gc-pause", "pause on node"),
    ("license-expiry", "expires in 20 days"),
    ("log-truncation", "TRUNCATION IS NEEDED"),
    ("memory-usage", "of 16.0 GiB used"),
    ("node-fatal", "Input/output error"),
    ("node-restarting", "3:2113 of cluster orders restarts"),
    ("not-measured", "401"),
    ("projection-faulted", "Cannot read property"),
    ("projection-stalled", "$stream_by_category"),
    ("projection-state-size", "10.0 MiB"),
    ("queue-delay", "Readers"),
    ("replication-lag", "behind leader"),
    ("scavenge-failed", "No space left"),
    ("scavenge-slow", "has not finished"),
    ("secondary-index-stalled", "behind the log"),
    ("storage-errors", "chunk-000041"),
    ("subscription-parked", "7 parked"),
    ("subscription-stalled", "acknowledge"),
    ("unstable-leadership", "Changes of the leader"),
    ("volume-missing", "not mounted"),
];
/// A shorter outage is a restart or an election, in seconds.
const SHORTEST_OUTAGE: usize = 15;

#[derive(Default)]
pub(crate) struct Score {
    false_alerts: usize,
    missed_faults: usize,
    faults: usize,
}

/// The events of an episode.
struct Alert<'a>(Vec<&'a IssueEvent>);

impl Score {
    pub(crate) fn is_right(&self) -> bool {
        self.false_alerts + self.missed_faults == 0
    }

    /// Prints and counts the errors of a month.
    pub(crate) fn judge(&mut self, plan: &[Stretch], record: &Record) {
        let mut alerts = Alert::all(&record.events);
        for (index, stretch) in plan.iter().enumerate() {
            let end = plan.get(index + 1).map_or(u32::MAX, |next| next.start - GAP / 2);
            let own = alerts.extract_if(.., |alert| alert.opened() < end).collect();
            self.judge_stretch(stretch, own, record);
        }
        assert!(alerts.is_empty(), "an alert without any routine: {}", text(alerts[0].0[0]));
    }

    fn judge_stretch(&mut self, stretch: &Stretch, mut alerts: Vec<Alert<'_>>, record: &Record) {
        let title = format!("{} on day {}", stretch.name, stretch.start / DAY + 1);
        if env::var_os("SHOW").is_some() {
            println!("  {title}, restart of the agent: {:?}", stretch.restart);
            for event in alerts.iter().flat_map(|alert| &alert.0) {
                println!("    {}", describe(event, stretch));
            }
        }
        if stretch.fault.is_some() {
            // This fault has an issue for each node.
            let count = if stretch.name == "not-measured" { 3 } else { 1 };
            self.faults += 1;
            if alerts.extract_if(.., |alert| alert.reports_fault(stretch)).take(count).count() < count {
                self.missed_faults += 1;
                println!("  MISSED {title}");
            }
        }
        let skips = alerts.extract_if(.., |alert| record.skips.iter().any(|skip| alert.reports_skip(*skip))).count();
        if stretch.name == SKIPS {
            self.faults += 3;
            self.missed_faults += 3_usize.saturating_sub(skips);
            if skips < 3 {
                println!("  MISSED {title}: {skips} of 3 groups have an alert");
            }
        }
        // The alert of this fault is already that of its outage.
        for outage in record.outages.iter().filter(|_| stretch.name != "cluster-consensus") {
            alerts.extract_if(.., |alert| alert.reports_outage(outage)).next();
        }
        self.false_alerts += alerts.len();
        for alert in alerts {
            println!("  FALSE  {title}, {}", describe(alert.0[0], stretch));
        }
    }
}

impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} false alerts, {} of {} faults missed", self.false_alerts, self.missed_faults, self.faults)
    }
}

impl<'a> Alert<'a> {
    fn all(events: &'a [IssueEvent]) -> Vec<Self> {
        let mut events: Vec<&IssueEvent> = events.iter().collect();
        events.sort_by_key(|event| (event.opened_at, event.episode));
        events.chunk_by(|one, other| one.episode == other.episode).map(|episode| Self(episode.to_vec())).collect()
    }

    fn opened(&self) -> u32 {
        second(self.0[0])
    }

    /// Returns whether it is of this kind, and both opens and closes within `time`.
    fn is(&self, kind: &str, time: Range<u32>) -> bool {
        let closes = self.0.iter().any(|event| event.is_closed() && time.contains(&second(event)));
        **self.0[0].key.kind() == *kind && time.contains(&self.opened()) && closes
    }

    fn reports_fault(&self, stretch: &Stretch) -> bool {
        let (_, cause) = CAUSES.iter().find(|(name, _)| *name == stretch.name).expect("a cause for each scenario");
        self.is(stretch.name, stretch.start..stretch.end()) && text(self.0[0]).contains(cause)
    }

    fn reports_skip(&self, (second, group): (u32, &str)) -> bool {
        let has_title = text(self.0[0]).contains(&format!("Subscription {group} on"));
        **self.0[0].key.kind() == *"subscription-skipped"
            && has_title
            && (second..second + 3 * MINUTE).contains(&self.opened())
    }

    fn reports_outage(&self, outage: &Range<u32>) -> bool {
        // The agent may be stopped for two minutes when the node returns.
        let time = outage.start..outage.end + 3 * MINUTE;
        outage.len() >= SHORTEST_OUTAGE && self.0[0].severity < Severity::Critical && self.is("cluster-consensus", time)
    }
}

fn second(event: &IssueEvent) -> u32 {
    (event.at - START).num_seconds().try_into().expect("a time of the month")
}

fn describe(event: &IssueEvent, stretch: &Stretch) -> String {
    let after = i64::from(second(event)) - i64::from(stretch.start);
    format!("{}after {after} s: {}", if event.is_closed() { "closed " } else { "" }, text(event))
}
