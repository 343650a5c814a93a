//! The growth of the calls and connections of a node. Times are in milliseconds.

use serde::{Deserialize, Serialize};
use tidegate_event::IssueEvent;

use super::{LOAD, METRICS};
use crate::resources::{State, Tracked};

/// The name of the number before the growth, in the evidence.
pub(super) const START: &str = "tidegate.client_leak.start";
/// The number of periods in a row in which the lowest value must grow.
const PERIODS: i64 = 8;
/// The least growth. Fewer calls or connections do no harm.
const LEAST_GROWTH: f64 = 200.0;
/// The number of periods for which a level counts as usual: 8 days with the default settings.
const USUAL_FOR: i64 = 48 * PERIODS;
/// The factor by which a number must exceed an earlier one to be clearly higher.
const CLEARLY_MORE: f64 = 1.5;

/// The state of a node.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Clients {
    growths: [Growth; METRICS.len()],
    /// The numbers of calls and written events since the start of the node.
    #[serde(skip)]
    pub(super) work: [Option<f64>; LOAD.len()],
    #[serde(default, skip_serializing_if = "Option::is_none")]
    leak: Option<Leak>,
}

/// The lowest values of one metric.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
struct Growth {
    /// The start of the present period, and its lowest value.
    period: Option<(i64, f64)>,
    /// The lowest value of the last period, and of the one before the growth.
    last: Option<f64>,
    start: f64,
    /// The lowest value of the last period with growth.
    peak: f64,
    /// The number of periods in a row with growth.
    periods: i64,
    /// Whether the last period had none. One pause is allowed, as between two runs of an hourly job.
    has_paused: bool,
    /// The sum of calls and written events at the start of the present period, and its lowest rise in a period of the growth.
    #[serde(skip_serializing_if = "Option::is_none")]
    work: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lowest_load: Option<f64>,
    /// The highest level from which the number has fallen, and when.
    #[serde(skip_serializing_if = "Option::is_none")]
    usual: Option<(f64, i64)>,
}

/// The metric of an open issue.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) struct Leak {
    pub(super) metric: usize,
    pub(super) start: f64,
    highest: f64,
    /// When it reached that value; `None` until the first measurement without saved progress.
    grew_at: Option<i64>,
    /// The time since then in which the router was down.
    paused: i64,
}

/// The effect of a measurement on an issue.
#[derive(Debug, PartialEq)]
pub(super) enum LeakChange {
    Met(Leak),
    Fallen,
    /// With the time of the last growth.
    Steady(Option<i64>),
}

impl Growth {
    /// Adds a value. Returns whether the metric has grown like a leak.
    fn add(&mut self, value: f64, work: Option<f64>, at: i64, period: i64) -> bool {
        let (began, lowest) = self.period.unwrap_or((at, value));
        if (at - began).abs() < period {
            self.period = Some((began, lowest.min(value)));
            return false;
        }
        self.period = Some((at, value));
        let load = std::mem::replace(&mut self.work, work).zip(work).map(|(before, now)| now - before);
        // The load is unknown after a restart of the node, and after missing data.
        let load = load.filter(|load| *load >= 0.0 && at - began < period.saturating_mul(2));
        self.usual = self.usual.filter(|(_, then)| at - then <= period.saturating_mul(USUAL_FOR));
        if let Some(last) =
            self.last.filter(|last| lowest < *last && self.usual.is_none_or(|(usual, _)| usual <= *last))
        {
            self.usual = Some((last, at));
        }
        // A leak in office hours pauses at night, but its level stays. Then only a new peak is growth.
        let is_held = self.periods >= PERIODS && self.has_doubled(lowest);
        let has_grown = self.last.replace(lowest).is_some_and(|last| lowest > last) && (!is_held || lowest > self.peak);
        if has_grown {
            self.peak = lowest;
        }
        let had_paused = std::mem::replace(&mut self.has_paused, !has_grown);
        // After a fall, the old start would be too high a base for the next growth.
        let is_pause = self.periods > 0 && !had_paused && lowest > self.start.midpoint(self.peak);
        if has_grown || is_pause {
            self.periods += 1;
            self.lowest_load = self.lowest_load.into_iter().chain(load).reduce(f64::min);
        } else if !is_held {
            self.periods = 0;
            self.lowest_load = None;
            self.start = lowest;
        }
        let level = lowest.min(value);
        // More clients cause more load, as on each morning. Leaked ones cause none.
        let has_more_load = self.lowest_load.is_some_and(|lowest| load.is_none_or(|load| load > lowest * CLEARLY_MORE));
        let is_usual = self.usual.is_some_and(|(usual, _)| level <= usual * CLEARLY_MORE);
        // Growth for three times as long counts as a leak at any load.
        let is_routine = (has_more_load || is_usual) && self.periods < 3 * PERIODS;
        has_grown && self.periods >= PERIODS && self.has_doubled(level) && !is_routine
    }

    fn has_doubled(&self, level: f64) -> bool {
        level - self.start >= self.start.max(LEAST_GROWTH)
    }
}

impl State for Clients {
    /// A leak continues during missing data.
    fn reset(&mut self) {}

    fn skip(&mut self, pause: i64) {
        self.leak.iter_mut().for_each(|leak| leak.paused += pause);
    }

    fn rewind(&mut self, step: i64) {
        for growth in &mut self.growths {
            growth.period = growth.period.map(|(began, lowest)| (began + step, lowest));
        }
        if let Some(leak) = &mut self.leak {
            leak.grew_at = leak.grew_at.map(|at| at + step);
        }
    }

    fn restore(&mut self, saved: Self) {
        self.growths = saved.growths;
        self.leak = self.leak.map(|leak| saved.leak.filter(|saved| saved.metric == leak.metric).unwrap_or(leak));
    }

    fn resume(&mut self, issue: &IssueEvent) {
        let value =
            |name: &str| issue.evidence.iter().find(|reading| *reading.name == *name).map(|reading| reading.value);
        let start = value(START).unwrap_or_default();
        let (metric, highest) =
            (0..).zip(METRICS).find_map(|(metric, (name, _))| Some((metric, value(name)?))).unwrap_or_default();
        self.leak = Some(Leak { metric, start, highest, grew_at: None, paused: 0 });
    }
}

impl Tracked<Clients> {
    /// Processes a value of a metric, by its index in [`METRICS`].
    pub(super) fn measure(&mut self, metric: usize, value: f64, at: i64, open_after: i64) -> Option<LeakChange> {
        let growth = &mut self.state.growths[metric];
        let work = self.state.work.into_iter().flatten().reduce(|one, other| one + other);
        let period = (open_after / PERIODS).max(1);
        let is_leaking = growth.add(value, work, at, period);
        if is_leaking && self.state.leak.is_none() {
            self.state.leak = Some(Leak { metric, start: growth.start, highest: value, grew_at: None, paused: 0 });
            // The lowest value of a period shows the growth in the one before.
            let lasted = period.saturating_mul(growth.periods + 1);
            self.open(at.saturating_sub(lasted));
        }
        if self.state.leak.is_none_or(|leak| leak.metric == metric) {
            self.clear_unknown();
        }
        let leak = self.state.leak.as_mut().filter(|leak| leak.metric == metric)?;
        if value > leak.highest || leak.grew_at.is_none() {
            leak.highest = leak.highest.max(value);
            (leak.grew_at, leak.paused) = (Some(at), 0);
        }
        let verdict = if value <= leak.start.midpoint(leak.highest) {
            LeakChange::Fallen
        } else if leak.grew_at.is_some_and(|grew_at| at - grew_at - leak.paused >= open_after) {
            LeakChange::Steady(leak.grew_at)
        } else {
            return Some(LeakChange::Met(*leak));
        };
        self.state = Clients::default();
        self.close();
        Some(verdict)
    }
}
