//! The issue for polls that the router's own machine delays: it lacks CPU, file descriptors or memory.
//!
//! The sources do not fail then, because that would blame the servers. They submit their results late, or only gaps.

use std::time::Duration;

use tidegate_base::exhaustion::Exhaustion;
use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::{IssueKey, Name, Resource, Severity, Signal};
use tidegate_source::PollIntervals;
use tokio::time::Instant;

use crate::SOURCE_UNAVAILABLE;

/// The time between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The most that the time between two checks counts, so that one pause of the process opens nothing.
const LONGEST_STEP: Duration = Duration::from_secs(45);
/// After this time between two checks, the process was paused or starved. Its threads may count that time as idle.
const PAUSED_STEP: Duration = Duration::from_secs(8);
/// The most late sources that the cause names.
const NAMED: usize = 5;
/// A poll is late this long after it was due.
const LATE: Duration = Duration::from_secs(30);
/// From this delay, a cluster counts as not polled. By default, its last gossip round is then two minutes old.
const UNPOLLED: Duration = Duration::from_secs(90);
/// How long polls must be late to open the issue, and on time to close it.
const OPEN_AFTER: Duration = Duration::from_mins(2);
const CLOSE_AFTER: Duration = Duration::from_mins(1);
/// The share of the time from which the runtime counts as overloaded. It omits the time in which it reads the sockets' states.
const BUSY_SHARE: f64 = 0.75;

/// When an open source has last submitted a gossip round, and other data.
#[derive(Clone, Copy)]
pub(super) struct Polls {
    gossip: Option<Poll>,
    samples: Option<Poll>,
}

#[derive(Clone, Copy)]
struct Poll {
    interval: Duration,
    /// `None` if that is too far in the future.
    due_at: Option<Instant>,
}

/// How long the next results of a source are overdue. `None`: it has no such polls.
#[derive(Clone, Copy)]
pub(super) struct Delays<'a> {
    pub(super) source: &'a Name,
    gossip: Option<Duration>,
    samples: Option<Duration>,
}

/// The resource that has run out.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Shortage {
    Cpu,
    Other(Exhaustion),
}

/// Measures the load of the runtime between two checks.
#[derive(Clone, Copy, Default)]
pub(super) struct Load {
    /// The time of the last check, and the busy time of an average thread until then.
    last: Option<(Instant, Duration)>,
}

/// The state of the issue, with the time that counts towards leaving it.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) enum LatePolls {
    #[default]
    OnTime,
    Pending {
        late_for: Duration,
    },
    Open {
        on_time_for: Duration,
    },
}

/// The numbers of clusters, or of the other sources.
#[derive(Default)]
struct Count {
    all: usize,
    late: usize,
    unpolled: usize,
}

pub(super) fn key() -> IssueKey {
    IssueKey::new(SOURCE_UNAVAILABLE, Resource::new())
}

impl Polls {
    /// Starts with polls that are due now, unless they were overdue `before` a reload.
    pub(super) fn new(intervals: PollIntervals, before: Option<Self>) -> Self {
        let now = Instant::now();
        let poll = |interval: Option<Duration>, before: Option<Poll>| {
            let due_at = before.and_then(|poll| poll.due_at).map_or(now, |due_at| due_at.min(now));
            interval.map(|interval| Poll { interval, due_at: Some(due_at) })
        };
        Self {
            gossip: poll(intervals.gossip, before.and_then(|polls| polls.gossip)),
            samples: poll(intervals.samples, before.and_then(|polls| polls.samples)),
        }
    }

    pub(super) fn add_intake(&mut self, signals: &[Signal]) {
        if signals.iter().all(|signal| matches!(signal, Signal::Gap { .. })) && Exhaustion::current().is_some() {
            return;
        }
        let is_round = self.gossip.is_some() && signals.iter().any(|signal| matches!(signal, Signal::Views(_)));
        if let Some(poll) = if is_round { &mut self.gossip } else { &mut self.samples } {
            poll.due_at = Instant::now().checked_add(poll.interval);
        }
    }

    pub(super) fn delays(self, source: &Name, now: Instant) -> Delays<'_> {
        let delay = |poll: Poll| now.saturating_duration_since(poll.due_at.unwrap_or(now));
        Delays { source, gossip: self.gossip.map(delay), samples: self.samples.map(delay) }
    }
}

impl Delays<'_> {
    pub(super) fn is_late(&self) -> bool {
        self.gossip.max(self.samples) >= Some(LATE)
    }
}

impl Load {
    /// Returns the time since the last check and the shortage in that time; `None` if no check is due.
    pub(super) fn check(&mut self, now: Instant) -> Option<(Duration, Option<Shortage>)> {
        if self.last.is_some_and(|(at, _)| now - at < CHECK_INTERVAL) {
            return None;
        }
        let busy = busy_time();
        let (last_at, last_busy) = self.last.replace((now, busy))?;
        let is_overloaded =
            now - last_at >= PAUSED_STEP || busy.saturating_sub(last_busy) >= (now - last_at).mul_f64(BUSY_SHARE);
        Some((now - last_at, Exhaustion::current().map(Shortage::Other).or(is_overloaded.then_some(Shortage::Cpu))))
    }
}

/// Returns the time in which an average thread of the runtime has had work, including its waits for a core.
fn busy_time() -> Duration {
    let metrics = tokio::runtime::Handle::current().metrics();
    let total: Duration = (0..metrics.num_workers()).map(|worker| metrics.worker_total_busy_duration(worker)).sum();
    total.div_f64(metrics.num_workers().max(1) as f64)
}

impl LatePolls {
    pub(super) const OPEN: Self = Self::Open { on_time_for: Duration::ZERO };

    pub(super) fn is_open(self) -> bool {
        matches!(self, Self::Open { .. })
    }

    /// Records a check, `step` after the last one. Returns the condition of the issue if that must be reported.
    pub(super) fn update<'a>(
        &mut self,
        step: Duration,
        shortage: Option<Shortage>,
        sources: impl Iterator<Item = Delays<'a>>,
    ) -> Option<Condition> {
        let step = step.min(LONGEST_STEP);
        let (next, condition) = match (*self, shortage.and_then(|shortage| details(shortage, sources))) {
            (Self::OnTime | Self::Pending { .. }, None) => (Self::OnTime, None),
            (Self::OnTime, Some(_)) => (Self::Pending { late_for: LATE }, None),
            (Self::Pending { late_for }, Some(_)) if late_for + step < OPEN_AFTER => {
                (Self::Pending { late_for: late_for + step }, None)
            }
            (Self::Pending { .. } | Self::Open { .. }, Some(details)) => (Self::OPEN, Some(Condition::Met(details))),
            (Self::Open { on_time_for }, None) if on_time_for + step < CLOSE_AFTER => {
                (Self::Open { on_time_for: on_time_for + step }, None)
            }
            (Self::Open { .. }, None) => {
                (Self::OnTime, Some(Condition::cleared("The machine that runs tidegate no longer delays the polls.")))
            }
        };
        *self = next;
        condition
    }
}

/// Describes the late polls; `None` if there are none.
fn details<'a>(shortage: Shortage, sources: impl Iterator<Item = Delays<'a>>) -> Option<IssueDetails> {
    let (mut clusters, mut others) = (Count::default(), Count::default());
    let mut names = Vec::new();
    for delays in sources {
        let (count, delay) = match (delays.gossip, delays.samples) {
            (Some(delay), _) => (&mut clusters, delay),
            (None, Some(delay)) => (&mut others, delay),
            (None, None) => continue,
        };
        count.all += 1;
        if delays.is_late() {
            count.late += 1;
            names.push(&**delays.source);
        }
        count.unpolled += usize::from(delay >= UNPOLLED);
    }
    let decisive = if clusters.all > 0 { &clusters } else { &others };
    let is_critical = decisive.unpolled * 2 > decisive.all;
    let (count, noun) = match (clusters.late, others.late) {
        (0, 0) => return None,
        (0, _) => (&others, "source"),
        _ => (&clusters, "cluster"),
    };
    let of_all = format!("of {} {noun}{}", count.all, if count.all == 1 { "" } else { "s" });
    let (severity, summary) = if is_critical {
        (Severity::Critical, format!("tidegate cannot poll {} {of_all}", count.unpolled))
    } else {
        (Severity::Error, format!("tidegate polls {} {of_all} too late", count.late))
    };
    let (resource, cause, remedy) = shortage.texts();
    let further = if names.len() > NAMED { " and others" } else { "" };
    names.truncate(NAMED);
    let cause = format!("{cause} Alerts from these sources can be late or missing: {}{further}.", names.join(", "));
    Some(
        IssueDetails::new(severity, format!("{summary}, because it lacks {resource}"))
            .with_cause(cause)
            .with_remedy(remedy),
    )
}

impl Shortage {
    /// Returns the name of the resource, the cause and the remedy.
    fn texts(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Cpu => (
                "CPU time",
                "tidegate's main thread is always busy, waits for a core, or is paused.",
                "Raise tidegate's CPU limit, or reduce the other load on its machine. If it already uses a whole core, divide \
                 the clusters among more agents.",
            ),
            Self::Other(Exhaustion::ProcessFiles) => (
                "file descriptors",
                "tidegate has reached its limit of open files, so polls cannot connect.",
                "Raise tidegate's limit of open files (`LimitNOFILE` in systemd, `--ulimit nofile` in Docker) to at least 1,024 \
                 plus 4 per node. Then restart tidegate.",
            ),
            Self::Other(Exhaustion::SystemFiles) => (
                "file descriptors",
                "The machine that runs tidegate has reached its limit of open files, so polls cannot connect.",
                "On tidegate's machine, find the process with the most open files, or raise `fs.file-max`.",
            ),
            Self::Other(Exhaustion::Memory) => (
                "memory",
                "The machine that runs tidegate has no memory for network connections, so polls cannot connect.",
                "Free memory on tidegate's machine, or raise tidegate's memory limit.",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;

    use super::*;

    static NAME: LazyLock<Name> = LazyLock::new(|| "orders".into());

    fn clusters(delays: &[u64]) -> impl Iterator<Item = Delays<'static>> {
        delays.iter().map(|delay| Delays { source: &NAME, gossip: Some(Duration::from_secs(*delay)), samples: None })
    }

    #[test]
    fn is_critical_while_most_clusters_are_not_polled() {
        let checks = |delay| [Delays { source: &NAME, gossip: None, samples: Some(Duration::from_secs(delay)) }; 9];
        for (delays, of_checks, expected) in [
            (&[0, 29][..], 0, None),
            (&[0, 30, 89], 0, Some((Severity::Error, "tidegate polls 2 of 3 clusters too late"))),
            (&[0, 90], 90, Some((Severity::Error, "tidegate polls 1 of 2 clusters too late"))),
            (&[0, 90, 90], 0, Some((Severity::Critical, "tidegate cannot poll 2 of 3 clusters"))),
            (&[90], 0, Some((Severity::Critical, "tidegate cannot poll 1 of 1 cluster"))),
            (&[0], 90, Some((Severity::Error, "tidegate polls 9 of 9 sources too late"))),
            (&[], 90, Some((Severity::Critical, "tidegate cannot poll 9 of 9 sources"))),
        ] {
            let found = details(Shortage::Cpu, clusters(delays).chain(checks(of_checks)));
            let expected = expected.map(|(severity, text)| (severity, format!("{text}, because it lacks CPU time")));
            assert_eq!(found.map(|details| (details.severity, details.summary)), expected, "{delays:?}");
        }
    }

    #[test]
    fn late_metrics_alone_are_not_critical() {
        let delays = Delays { source: &NAME, gossip: Some(Duration::ZERO), samples: Some(Duration::from_hours(1)) };
        assert_eq!(
            details(Shortage::Cpu, std::iter::once(delays)).map(|details| details.severity),
            Some(Severity::Error)
        );
    }

    #[test]
    fn one_pause_opens_nothing_and_a_starved_router_still_reports() {
        let (mut state, hour) = (LatePolls::default(), Duration::from_hours(1));
        assert_eq!(state.update(hour, Some(Shortage::Cpu), clusters(&[3_600])), None);
        assert_eq!(state.update(CHECK_INTERVAL, Some(Shortage::Cpu), clusters(&[3_605])), None);
        assert_eq!(state.update(CHECK_INTERVAL, Some(Shortage::Cpu), clusters(&[0])), None);
        let mut check = || state.update(Duration::from_mins(1), Some(Shortage::Cpu), clusters(&[100])).is_some();
        assert_eq!([(); 3].map(|()| check()), [false, false, true]);
    }

    #[test]
    fn a_source_that_hangs_on_an_idle_machine_opens_nothing() {
        let mut state = LatePolls::default();
        assert!((0..100).all(|_| state.update(CHECK_INTERVAL, None, clusters(&[600])).is_none()));
    }
}
