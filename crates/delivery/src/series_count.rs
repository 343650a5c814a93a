use std::hash::{BuildHasher as _, Hash as _, Hasher as _};

use chrono::{DateTime, TimeDelta, Utc};
use foldhash::HashSet;
use foldhash::quality::FixedState;
use tidegate_event::Sample;
use tidegate_sink::Profile;

/// The most hashes kept. A higher count is an estimate, with an error of about 2 %.
const MAX_HASHES: usize = 7_000;
/// The time after which the count starts again, so that ended series leave it. CloudWatch bills by the hour.
const PERIOD: TimeDelta = TimeDelta::hours(1);
/// The time in which most sources have measured once.
const FIRST_ROUND: TimeDelta = TimeDelta::seconds(20);
/// The monthly cost that causes a warning, in US dollars.
const HIGH_COST: f64 = 100.0;

/// Counts the series that an integration receives.
#[derive(Debug, Default)]
pub struct SeriesCount {
    /// The hashes that begin with `zeros` zero bits.
    hashes: HashSet<u64>,
    zeros: u32,
    started_at: Option<DateTime<Utc>>,
    /// The count of the last period.
    earlier: usize,
    /// The count in the last warning.
    reported: usize,
}

impl SeriesCount {
    /// Counts the series of samples with the same name and resource, as the service of `profile` distinguishes them.
    pub fn add<'a>(&mut self, samples: impl IntoIterator<Item = &'a Sample>, profile: &Profile) {
        let mut samples = samples.into_iter().peekable();
        let Some(first) = samples.peek() else { return };
        let metric = FixedState::default().hash_one((&first.name, &first.resource));
        for sample in samples {
            let mut hasher = FixedState::with_seed(metric).build_hasher();
            match profile.series_price().and_then(|price| price.labels.as_ref()) {
                Some(labels) => labels.iter().for_each(|label| sample.labels.value(label).hash(&mut hasher)),
                None => sample.labels.digest().hash(&mut hasher),
            }
            self.insert(hasher.finish());
        }
    }

    fn insert(&mut self, hash: u64) {
        if hash.leading_zeros() >= self.zeros && self.hashes.insert(hash) && self.hashes.len() > MAX_HASHES {
            self.zeros += 1;
            self.hashes.retain(|hash| hash.leading_zeros() >= self.zeros);
        }
    }

    /// Returns the number of series.
    pub fn get(&self) -> usize {
        self.earlier.max(self.hashes.len() << self.zeros)
    }

    /// Returns a warning if the series are expensive.
    pub fn warning(&self, profile: &Profile) -> Option<String> {
        let series = self.get();
        let cost = profile.series_price()?.monthly_cost(series);
        let advice = "to send fewer, set `metrics = \"essential\"` or list patterns in `metrics`";
        (cost >= HIGH_COST)
            .then(|| format!("{series} series cost about ${cost:.0} a month at the list price; {advice}"))
    }

    /// Advances the time. Returns the [warning](Self::warning) once, and again each time the count has doubled.
    pub fn tick(&mut self, profile: &Profile, now: DateTime<Utc>) -> Option<String> {
        let elapsed = now - *self.started_at.get_or_insert(now);
        if elapsed >= PERIOD {
            *self = Self { earlier: self.hashes.len() << self.zeros, reported: self.reported, ..Self::default() };
        }
        if elapsed < FIRST_ROUND || self.get() < 2 * self.reported {
            return None;
        }
        self.warning(profile).inspect(|_| self.reported = self.get())
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::Resource;
    use tidegate_sink::SeriesPrice;

    use super::*;

    fn profile(labels: Option<Vec<String>>) -> Profile {
        Profile::new("test").with_series_price(SeriesPrice { tiers: &[(400, 0.5), (usize::MAX, 0.1)], labels })
    }

    fn count(series: usize, profile: &Profile) -> SeriesCount {
        let mut count = SeriesCount::default();
        for number in (0..series).chain(0..series) {
            let sample = Sample::new("x", Resource::new(), 1.0, "1", DateTime::UNIX_EPOCH).expect("finite");
            let labels = [("id", number.to_string()), ("odd", (number % 2).to_string())];
            count.add([&sample.with_labels(labels.into_iter().collect())], profile);
        }
        count
    }

    #[test]
    fn counts_each_series_once() {
        assert_eq!(count(2_000, &profile(None)).get(), 2_000);
        assert_eq!(count(2_000, &profile(Some(vec!["odd".to_owned()]))).get(), 2);
        assert!((47_500..52_500).contains(&count(50_000, &profile(None)).get()));
    }

    #[test]
    fn warns_once_and_forgets_ended_series() {
        let profile = profile(None);
        assert_eq!(count(199, &profile).warning(&profile), None);
        let mut count = count(500, &profile);
        let warnings = [0, 1, 2, 61, 62, 123]
            .map(|minute| count.tick(&profile, DateTime::UNIX_EPOCH + TimeDelta::minutes(minute)));
        let [None, Some(warning), None, None, None, None] = &warnings else { panic!("{warnings:?}") };
        assert!(warning.starts_with("500 series cost about $210 a month"), "{warning}");
        assert_eq!(count.get(), 0);
    }
}
