//! The strip with the last 30 days of a cluster, and the share of that time without an outage.

use askama::Template;
use chrono::{DateTime, Days, NaiveDate, NaiveTime, TimeDelta, Utc};
use tidegate_event::figure;
use tidegate_router::DailyUptime;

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
    /// The share without an outage; `None` if the cluster was never readable.
    share: Option<String>,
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
        let ages = (0..DailyUptime::DAYS).rev();
        let dates = ages.filter_map(|age| now.date_naive().checked_sub_days(Days::new(age.into())));
        let day = |date| Day::new(date, uptime.iter().find(|day| day.date == date), now);
        let is_complete = TimeDelta::days(i64::from(DailyUptime::DAYS) - 2).as_seconds_f64() <= monitored;
        Some(Self {
            days: dates.map(day).collect(),
            share: share(monitored - unreachable, outage),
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
        let outage = span(day.outage_seconds).map_or("no outage".to_owned(), |time| format!("outage for {time}"));
        let unreachable = span(day.unreachable_seconds).map(|time| format!(", unreachable for {time}"));
        let monitored = span(day.monitored_seconds).map(|time| format!(", monitored for {time}"));
        let description =
            format!("{date}: {outage}{}{}", unreachable.unwrap_or_default(), monitored.unwrap_or_default());
        Self { description, parts }
    }
}

/// Formats the share of `readable` seconds without an outage. It is rounded down, so that no outage becomes 100 %.
fn share(readable: f64, outage: f64) -> Option<String> {
    let percent = ((readable - outage).max(0.0) / readable * 10_000.0).floor() / 100.0;
    (readable >= 1.0).then(|| format!("{percent} %"))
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
        day.date = noon().date_naive() - Days::new(age);
        day.monitored_seconds = monitored;
        day.outage_seconds = outage;
        day.unreachable_seconds = unreachable;
        day
    }

    #[test]
    fn short_outage_is_visible_and_never_a_hundred_percent() {
        let strip = Strip::new(&[day(1, [86_400.0, 2.0, 0.0]), day(0, [43_200.0, 0.0, 0.0])], noon()).expect("data");
        assert_eq!(strip.share.as_deref(), Some("99.99 %"));
        assert_eq!(strip.days[28].parts, [("working", 8.0, 16.0), ("outage", 0.0, 8.0)]);
        assert_eq!(strip.days[29].parts, [("working", 0.0, 24.0)]);
        assert_eq!(strip.description(), "The last 30 days. 2026-11-23: outage for 2 s, monitored for 1 d.");
    }

    #[test]
    fn time_without_data_and_unreachable_time_are_not_in_the_share() {
        let strip = Strip::new(&[day(29, [43_200.0, 3_600.0, 7_200.0])], noon()).expect("data");
        assert_eq!((strip.share.as_deref(), strip.monitored.as_deref()), (Some("90 %"), Some("12 h")));
        assert_eq!(strip.days[0].parts, [("working", 16.0, 8.0), ("unreachable", 8.0, 8.0), ("outage", 0.0, 8.0)]);
        assert!(strip.days[1..].iter().all(|day| day.parts.is_empty() && day.description.ends_with("no data")));
    }

    #[test]
    fn cluster_that_was_never_readable_has_no_share() {
        let strip = Strip::new(&[day(1, [86_400.0, 0.0, 86_400.0])], noon()).expect("data");
        assert_eq!((strip.share, &*strip.days[28].parts), (None, &[("unreachable", 0.0, 24.0)][..]));
        assert!(Strip::new(&[], noon()).is_none());
    }
}
