//! The strip with the last 30 days of a cluster, and its uptime.

use askama::Template;
use chrono::{DateTime, NaiveDate, NaiveTime, TimeDelta, Utc};
use tidegate_event::figure;
use tidegate_router::DailyUptime;

use crate::page::chart::last_days;

/// The height of a day. The template has the same.
const HEIGHT: f64 = 24.0;
/// The least height of an interruption. In proportion, a quarter of an hour would be invisible.
const INTERRUPTION: f64 = 8.0;
/// The least height of the time without an interruption.
const WORKING: f64 = 2.0;

#[derive(Debug, Template)]
#[template(path = "uptime.html")]
pub(super) struct Strip {
    /// Oldest first.
    days: Vec<Day>,
    /// The share of the monitored time in which the cluster was reachable and had no outage.
    share: String,
    /// The total of the outages, and of the unreachable time.
    outage: Option<String>,
    unreachable: Option<String>,
    /// The monitored time, if much of the strip has no data.
    monitored: Option<String>,
}

#[derive(Debug)]
struct Day {
    description: String,
    /// The class, the upper edge and the height of each part.
    parts: Vec<(&'static str, f64, f64)>,
}

impl Strip {
    /// Returns `None` if no day has data, as for a cluster without gossip.
    pub(super) fn new(uptime: &[DailyUptime], now: DateTime<Utc>) -> Option<Self> {
        let total = |field: fn(&DailyUptime) -> f64| uptime.iter().map(field).sum::<f64>();
        let monitored = Some(total(|day| day.monitored_seconds)).filter(|seconds| *seconds > 0.0)?;
        let outage = total(|day| day.outage_seconds);
        let unreachable = total(|day| day.unreachable_seconds);
        let day = |date| Day::new(date, uptime.iter().find(|day| day.date == date), now);
        let is_complete = TimeDelta::days(i64::from(DailyUptime::DAYS) - 2).as_seconds_f64() <= monitored;
        Some(Self {
            days: last_days(now.date_naive()).map(day).collect(),
            share: share(monitored, outage + unreachable),
            outage: span(outage),
            unreachable: span(unreachable),
            monitored: span(monitored).filter(|_| !is_complete),
        })
    }

    /// Returns the text alternative: the days with an interruption.
    fn description(&self) -> String {
        let interrupted = self.days.iter().filter(|day| day.parts.iter().any(|(class, ..)| *class != "working"));
        interrupted.fold("The last 30 days.".to_owned(), |text, day| format!("{text} {}.", day.description))
    }
}

impl Day {
    fn new(date: NaiveDate, uptime: Option<&DailyUptime>, now: DateTime<Utc>) -> Self {
        let Some(day) = uptime.filter(|day| day.monitored_seconds > 0.0) else {
            return Self { description: format!("{date}: no data"), parts: Vec::new() };
        };
        let length = (now - date.and_time(NaiveTime::MIN).and_utc()).min(TimeDelta::days(1)).as_seconds_f64();
        // After the clock was set back, a day can have more monitored time than its length.
        let length = length.max(day.monitored_seconds);
        let height = |seconds: f64, least: f64| {
            if seconds < 1.0 { 0.0 } else { (seconds / length * HEIGHT).round().max(least) }
        };
        let working = day.monitored_seconds - day.outage_seconds - day.unreachable_seconds;
        // Each part leaves room for the more important ones.
        let unreachable = height(day.unreachable_seconds, INTERRUPTION);
        let outage = height(day.outage_seconds, INTERRUPTION).min(HEIGHT - unreachable.min(INTERRUPTION));
        let unreachable = unreachable.min(HEIGHT - outage);
        let working = height(working, WORKING).min(HEIGHT - outage - unreachable);

        let mut parts = Vec::new();
        let mut top = HEIGHT;
        for (class, height) in [("working", working), ("unreachable", unreachable), ("outage", outage)] {
            top -= height;
            parts.extend((height > 0.0).then_some((class, top, height)));
        }
        let times = [
            ("outage", day.outage_seconds),
            ("unreachable", day.unreachable_seconds),
            ("monitored", day.monitored_seconds.max(1.0)),
        ];
        let times: Vec<_> =
            times.iter().filter_map(|(name, seconds)| Some(format!("{name} for {}", span(*seconds)?))).collect();
        let description = format!("{date}: {}", times.join(", "));
        Self { description, parts }
    }
}

/// Formats the uptime. It is rounded down, so that no interruption becomes 100 %.
fn share(monitored: f64, down: f64) -> String {
    let percent = ((monitored - down).max(0.0) / monitored * 10_000.0).floor() / 100.0;
    format!("{percent} %")
}

/// Formats a time; `None` below a second.
#[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
fn span(seconds: f64) -> Option<String> {
    (seconds >= 1.0).then(|| figure::span(TimeDelta::seconds((seconds.round() as i32).into())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn noon() -> DateTime<Utc> {
        "2026-11-24T12:00:00Z".parse().expect("a time")
    }

    fn day(age: u64, [monitored, outage, unreachable]: [f64; 3]) -> DailyUptime {
        let mut day = DailyUptime::default();
        day.date = noon().date_naive() - chrono::Days::new(age);
        day.monitored_seconds = monitored;
        day.outage_seconds = outage;
        day.unreachable_seconds = unreachable;
        day
    }

    #[test]
    fn short_outage_is_visible_and_never_a_hundred_percent() {
        let strip = Strip::new(&[day(1, [86_400.0, 2.0, 0.0]), day(0, [43_200.0, 0.0, 0.0])], noon()).expect("data");
        assert_eq!(strip.share, "99.99 %");
        assert_eq!(strip.days[28].parts, [("working", 8.0, 16.0), ("outage", 0.0, 8.0)]);
        assert_eq!(strip.days[29].parts, [("working", 0.0, 24.0)]);
        assert_eq!(strip.description(), "The last 30 days. 2026-11-23: outage for 2 s, monitored for 1 d.");
    }

    #[test]
    fn unreachable_time_counts_as_down_and_time_without_data_does_not_count() {
        let strip = Strip::new(&[day(29, [43_200.0, 3_600.0, 7_200.0])], noon()).expect("data");
        assert_eq!((&*strip.share, strip.monitored.as_deref()), ("75 %", Some("12 h")));
        assert_eq!(strip.days[0].parts, [("working", 16.0, 8.0), ("unreachable", 8.0, 8.0), ("outage", 0.0, 8.0)]);
        assert!(strip.days[1..].iter().all(|day| day.parts.is_empty() && day.description.ends_with("no data")));
    }

    #[test]
    fn cluster_that_was_never_readable_has_no_uptime() {
        let strip = Strip::new(&[day(1, [86_400.0, 0.0, 86_400.0])], noon()).expect("data");
        assert_eq!((&*strip.share, &*strip.days[28].parts), ("0 %", &[("unreachable", 0.0, 24.0)][..]));
        assert!(Strip::new(&[], noon()).is_none());
    }
}
