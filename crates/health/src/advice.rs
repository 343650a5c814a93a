//! Advice on a cluster. It opens no issue. The limits are those of Kurrent's best practices.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::internal::{CHUNK, SCAVENGE_NEEDS, SCAVENGE_ROOM};
use tidegate_event::figure::bytes;
use tidegate_event::text;
use tidegate_router::{ClusterFigures, VolumeFigures};

use crate::consumers::Consumer;
use crate::facts;

const HIGH_CPU: f64 = 0.8;
const LOW_CACHE_HITS: f64 = 0.8;
const SCAVENGE_INTERVAL: TimeDelta = TimeDelta::days(30);
/// A volume gets advice this number of days before it is full.
const FULL_WITHIN: f64 = 30.0;

pub(crate) fn list(figures: &ClusterFigures, projections: &[Consumer], now: DateTime<Utc>) -> Vec<String> {
    let own = [filling_volume(figures), cpu(figures), cache(figures), scavenge(figures, now), stopped(projections)];
    let of_source = figures.advice.iter().map(|advice| sentence(advice));
    no_room_for_chunk(figures).into_iter().chain(of_source).chain(own.into_iter().flatten()).collect()
}

/// Capitalizes the advice of a source.
pub(crate) fn sentence(advice: &str) -> String {
    let mut letters = advice.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

fn filling_volume(figures: &ClusterFigures) -> Option<String> {
    let days = facts::days_until_full(&figures.volumes).filter(|days| *days < FULL_WITHIN)?;
    let volume = figures.volumes.iter().find(|volume| volume.days_until_full == Some(days))?;
    let remedy = match volume.is_database {
        _ if volume.free < SCAVENGE_ROOM => "Enlarge it.".to_owned(),
        true => format!("Enlarge it, or start a scavenge, which {SCAVENGE_NEEDS}."),
        false => format!("Enlarge it. If the database is on it, you can start a scavenge, which {SCAVENGE_NEEDS}."),
    };
    Some(format!(
        "At its recent growth, {} will be full in {}. {remedy}",
        facts::volume_name(volume),
        facts::days(days)
    ))
}

/// A small volume can lack this room while it is far below the threshold of `disk-usage`.
fn no_room_for_chunk(figures: &ClusterFigures) -> Option<String> {
    let is_short = |volume: &&VolumeFigures| volume.current && volume.is_database && volume.free < CHUNK;
    let name = |volume| format!("{} ({} free)", facts::volume_name(volume), bytes(volume.free));
    let names: Vec<String> = figures.volumes.iter().filter(is_short).map(name).collect();
    (!names.is_empty()).then(|| {
        format!(
            "The database volume has no room for the next chunk of 256 MiB, and KurrentDB exits when it needs one. Enlarge {}.",
            names.join(", ")
        )
    })
}

fn cpu(figures: &ClusterFigures) -> Option<String> {
    let percent = figures.cpu_usage.filter(|usage| *usage > HIGH_CPU)? * 100.0;
    Some(format!(
        "A node uses {percent:.0} % of its CPU. If it stays above 80 %, add cores, and update `physical_cores` if you have set it."
    ))
}

fn cache(figures: &ClusterFigures) -> Option<String> {
    let percent = figures.stream_cache_hits.filter(|hits| *hits < LOW_CACHE_HITS)? * 100.0;
    Some(format!(
        "The hit rate of the stream cache is {percent:.0} %. If it stays below 80 %, raise StreamInfoCacheCapacity."
    ))
}

fn scavenge(figures: &ClusterFigures, now: DateTime<Utc>) -> Option<String> {
    let age = now - figures.last_scavenge_at.or(figures.watched_since)?;
    let remedy = format!("Deleted and expired events keep their space until one runs. It {SCAVENGE_NEEDS}.");
    (age > SCAVENGE_INTERVAL).then(|| format!("tidegate has seen no scavenge for {} days. {remedy}", age.num_days()))
}

/// The server's own projections are left out, because they are stopped by default.
fn stopped(projections: &[Consumer]) -> Option<String> {
    let stopped = projections.iter().filter(|one| one.current && one.state.as_deref() == Some("Stopped"));
    let names: Vec<&str> = stopped.map(|one| &*one.name).filter(|name| !name.starts_with('$')).collect();
    let list = text::line(&names.join(", "), 200);
    (!names.is_empty())
        .then(|| format!("Stopped projections: {list}. Enable them, or delete those that you do not need."))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn advice(cpu: f64, hits: f64, days_until_full: f64, days_without_scavenge: i64) -> Vec<String> {
        let mut volume = VolumeFigures::default();
        volume.current = true;
        volume.days_until_full = Some(days_until_full);
        let mut figures = ClusterFigures::default();
        figures.volumes = vec![volume];
        figures.cpu_usage = Some(cpu);
        figures.stream_cache_hits = Some(hits);
        figures.watched_since = Some(DateTime::UNIX_EPOCH);
        list(&figures, &[], DateTime::UNIX_EPOCH + TimeDelta::days(days_without_scavenge))
    }

    #[test]
    fn only_the_database_volume_needs_room_for_a_chunk() {
        for (is_database, free, warnings) in [(true, CHUNK - 1.0, 1), (true, CHUNK, 0), (false, 1.0, 0)] {
            let mut volume = VolumeFigures::default();
            (volume.current, volume.is_database, volume.free) = (true, is_database, free);
            let mut figures = ClusterFigures::default();
            figures.volumes = vec![volume];
            assert_eq!(list(&figures, &[], DateTime::UNIX_EPOCH).len(), warnings, "{is_database} {free}");
        }
    }

    #[test]
    fn each_figure_gets_advice_beyond_its_limit() {
        assert_eq!(advice(0.8, 0.8, 30.0, 30), [""; 0]);
        let all = advice(0.9, 0.7, 12.5, 31).join("\n");
        for part in ["full in 12 days", "90 % of its CPU", "cache is 70 %", "no scavenge for 31 days"] {
            assert!(all.contains(part), "{all}");
        }
    }
}
