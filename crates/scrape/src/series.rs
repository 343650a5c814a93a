use std::cell::RefCell;
use std::mem;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use foldhash::HashSet;
use tidegate_event::internal::{METRIC_LABEL, SERIES_ENDED};
use tidegate_event::{Labels, Name, Resource, Sample};

/// Finds the series that the previous response of a target had, and the current one lacks.
///
/// Responses usually have the same series in the same order. Then it neither allocates nor hashes.
#[derive(Debug, Default)]
pub struct SeriesTracker {
    /// The series of the current response up to `position`, followed by those of the previous one.
    series: Vec<Series>,
    position: usize,
    /// The series of the previous response whose position has another series now.
    replaced: Vec<Series>,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Series {
    /// Shared between targets.
    metric: Arc<Metric>,
    /// Shared between neighbours.
    resource: Arc<Resource>,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Metric {
    name: Name,
    labels: Labels,
}

thread_local! {
    /// The metrics of all trackers. Targets that run the same program have nearly the same.
    static METRICS: RefCell<HashSet<Arc<Metric>>> = RefCell::default();
}

impl SeriesTracker {
    /// Adds the next sample of the current response.
    pub fn add(&mut self, sample: &Sample) {
        if !self.series.get(self.position).is_some_and(|series| series.has(sample)) {
            let neighbour = self.series.get(self.position.saturating_sub(1)).map(|series| &series.resource);
            let shared = neighbour.filter(|resource| ***resource == sample.resource).cloned();
            let resource = shared.unwrap_or_else(|| Arc::new(sample.resource.clone()));
            let new = Series { metric: Metric::shared(sample), resource };
            match self.series.get_mut(self.position) {
                Some(old) => self.replaced.push(mem::replace(old, new)),
                None => self.series.push(new),
            }
        }
        self.position += 1;
    }

    /// Ends the current response, and returns a sample `tidegate.series_ended` for each series that has ended.
    pub fn finish(&mut self, at: DateTime<Utc>) -> Vec<Sample> {
        let mut candidates = mem::take(&mut self.replaced);
        candidates.extend(self.series.drain(mem::take(&mut self.position)..));
        // The list grows by doubling, and stays for as long as the target.
        self.series.shrink_to_fit();
        if candidates.is_empty() {
            return Vec::new();
        }
        let mut seen: HashSet<&Series> = self.series.iter().collect();
        let ended = candidates.iter().filter(|series| seen.insert(series));
        ended.filter_map(|series| series.marker(at)).collect()
    }
}

impl Metric {
    fn shared(sample: &Sample) -> Arc<Self> {
        let metric = Self { name: sample.name.clone(), labels: sample.labels.clone() };
        METRICS.with_borrow_mut(|metrics| {
            if let Some(known) = metrics.get(&metric) {
                return Arc::clone(known);
            }
            if metrics.len() == metrics.capacity() {
                metrics.retain(|metric| Arc::strong_count(metric) > 1);
                // With this much room, the searches for unused metrics take constant time for each new one.
                metrics.reserve(metrics.len());
            }
            let metric = Arc::new(metric);
            metrics.insert(Arc::clone(&metric));
            metric
        })
    }
}

impl Series {
    fn has(&self, sample: &Sample) -> bool {
        let Metric { name, labels } = &*self.metric;
        (Arc::ptr_eq(name, &sample.name) || *name == sample.name)
            && *labels == sample.labels
            && *self.resource == sample.resource
    }

    fn marker(&self, at: DateTime<Utc>) -> Option<Sample> {
        let labels = self.metric.labels.iter().map(|(name, value)| (name.clone(), value.clone()));
        let labels = labels.chain([(METRIC_LABEL.into(), self.metric.name.clone())]).collect();
        let marker = Sample::new(SERIES_ENDED, Resource::clone(&self.resource), 1.0, "1", at).ok()?;
        Some(marker.with_labels(labels))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_each_missing_series_once() {
        let (mut tracker, at) = (SeriesTracker::default(), DateTime::UNIX_EPOCH);
        // A series is three letters: its metric, its label and its part.
        for (response, expected) in [
            ("aaa baa aba aab", ""),
            ("aaa baa aba aab", ""),
            ("aab caa aba baa aaa", ""),
            ("aaa caa aaa", "aab aba baa"),
            ("aba caa", "aaa"),
            ("", "aba caa"),
            ("", ""),
        ] {
            for series in response.split_whitespace() {
                let sample = Sample::new(&series[..1], Resource::new().with_part(&series[2..]), 5.0, "s", at);
                tracker.add(&sample.expect("finite").with_labels(Labels::from_iter([("l", &series[1..2])])));
            }
            let letters = |one: &Sample| {
                let letters = [one.labels.value(METRIC_LABEL), one.labels.value("l"), one.resource.part.as_ref()];
                letters.map(|letter| &**letter.expect("set")).concat()
            };
            assert_eq!(tracker.finish(at).iter().map(letters).collect::<Vec<_>>().join(" "), expected, "{response}");
        }
    }

    #[test]
    fn targets_share_their_metrics_and_ended_ones_are_freed() {
        let mut trackers = [SeriesTracker::default(), SeriesTracker::default()];
        for number in 0..1_000 {
            for (tracker, node) in trackers.iter_mut().zip(["a", "b"]) {
                let resource = Resource::new().with_node(node);
                tracker
                    .add(&Sample::new(format!("m{number}"), resource, 1.0, "1", DateTime::UNIX_EPOCH).expect("finite"));
                tracker.finish(DateTime::UNIX_EPOCH);
            }
        }
        assert!(Arc::ptr_eq(&trackers[0].series[0].metric, &trackers[1].series[0].metric));
        assert!(METRICS.with_borrow(HashSet::len) < 20);
    }
}
