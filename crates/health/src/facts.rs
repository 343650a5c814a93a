//! The figures of a cluster in words, for the list of clusters, the page of each, and `tidegate health`.

use chrono::{DateTime, Utc};
use tidegate_event::figure::bytes;
use tidegate_router::{ClusterFigures, VolumeFigures};

use crate::cluster::Cluster;
use crate::volumes::tightest;

/// A figure with its title.
#[derive(Debug)]
pub struct Fact {
    pub title: &'static str,
    pub text: String,
}

/// Returns the figures that are known.
pub fn list(cluster: &Cluster, figures: &ClusterFigures, now: DateTime<Utc>) -> Vec<Fact> {
    let all = [
        ("Writes", writes(figures)),
        ("Data written", figures.bytes_per_day.map(growth)),
        ("Least free space", free_space(&cluster.shown_volumes(&figures.volumes))),
        ("Certificate", figures.certificate_expires_at.map(|at| expiry(at, now))),
        ("License", figures.license_expires_at.map(|at| expiry(at, now))),
        ("Last scavenge", scavenge(figures, now)),
    ];
    all.into_iter().filter_map(|(title, text)| Some(Fact { title, text: text? })).collect()
}

/// Formats a whole number: `48,000`.
pub fn count(value: f64) -> String {
    let mut digits = format!("{:.0}", value.abs());
    for position in (1..digits.len()).rev().skip(2).step_by(3) {
        digits.insert(position, ',');
    }
    digits
}

/// Formats a number of days, rounded down.
pub fn days(days: f64) -> String {
    match days {
        ..1.0 => "less than a day".to_owned(),
        ..2.0 => "1 day".to_owned(),
        ..3_650.0 => format!("{} days", count(days.floor())),
        _ => "more than 10 years".to_owned(),
    }
}

pub fn growth(bytes_per_day: f64) -> String {
    format!("{}{} a day", if bytes_per_day < 0.0 { "−" } else { "" }, bytes(bytes_per_day.abs().round()))
}

/// Returns the days until the first volume is full.
pub(crate) fn days_until_full<'a>(volumes: impl IntoIterator<Item = &'a VolumeFigures>) -> Option<f64> {
    volumes.into_iter().filter(|volume| volume.current).filter_map(|volume| volume.days_until_full).reduce(f64::min)
}

/// Names a volume with its node: `/data on db1:2113`.
pub(crate) fn volume_name(volume: &VolumeFigures) -> String {
    volume.node.as_ref().map_or_else(|| volume.name.to_string(), |node| format!("{} on {node}", volume.name))
}

fn writes(figures: &ClusterFigures) -> Option<String> {
    let events = figures
        .events_per_second
        .map(|rate| if rate > 0.0 && rate < 10.0 { format!("{rate:.1}") } else { count(rate) });
    let events = events.map(|rate| format!("{rate} events/s"));
    let size = figures.bytes_per_second.map(|rate| format!("{}/s", bytes(rate.round())));
    events.into_iter().chain(size).reduce(|events, size| format!("{events}, {size}"))
}

fn free_space(volumes: &[&VolumeFigures]) -> Option<String> {
    let least = tightest(volumes, |volume| volume.free).into_iter();
    let least = least.map(|volume| format!("{} ({})", bytes(volume.free), volume_name(volume)));
    let forecast = days_until_full(volumes.iter().copied()).map(|left| format!("a volume is full in {}", days(left)));
    least.chain(forecast).reduce(|text, next| format!("{text}, {next}"))
}

fn expiry(at: DateTime<Utc>, now: DateTime<Utc>) -> String {
    if at <= now {
        return format!("expired on {}", at.date_naive());
    }
    format!("until {} ({})", at.date_naive(), days((at - now).num_days() as f64))
}

fn scavenge(figures: &ClusterFigures, now: DateTime<Utc>) -> Option<String> {
    if let Some(at) = figures.last_scavenge_at {
        return Some(at.date_naive().to_string());
    }
    let since = figures.watched_since.filter(|since| (now - *since).num_minutes() >= 1)?;
    Some(format!("none seen since {}", since.date_naive()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_grouped_and_days_are_rounded_down() {
        assert_eq!([0.0, 999.0, 1e3, 48e3, 1_234_567.0].map(count), ["0", "999", "1,000", "48,000", "1,234,567"]);
        assert_eq!([0.9, 1.9, 2.9, 1e9].map(days), ["less than a day", "1 day", "2 days", "more than 10 years"]);
    }
}
