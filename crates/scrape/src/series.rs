use std::cell::RefCell;
use std::hash::{BuildHasher, Hash, Hasher};
use std::mem;
use std::sync::{Arc, Weak};

use chrono::{DateTime, Utc};
use foldhash::{HashMap, HashSet};
use tidegate_event::internal::{METRIC_LABEL, SERIES_ENDED};
use tidegate_event::{Labels, Name, Resource, Sample};

/// Finds the series that the previous response of a target had, and the current one lacks.
///
/// Responses usually have the same series in the same order. Then it neither allocates nor hashes.
#[derive(Debug, Default)]
pub struct SeriesTracker {
    /// The cluster and the node of its first sample.
    target: Option<Resource>,
    previous: Arc<List>,
    /// The number of samples in the current response.
    position: usize,
    /// The series of the current response. It stays empty while they are those of the previous one.
    current: List,
}

type List = Vec<Arc<Series>>;

#[derive(Debug, PartialEq, Eq)]
struct Series {
    name: Name,
    labels: Labels,
    part: Option<Name>,
    /// Its cluster and node, unless they are those of the target.
    other_node: Option<Box<Resource>>,
}

// Targets that run the same program have nearly the same series, and often the same list.
thread_local! {
    static SERIES: RefCell<HashSet<Arc<Series>>> = RefCell::default();
    /// By their hash.
    static LISTS: RefCell<HashMap<u64, Weak<List>>> = RefCell::default();
}

impl SeriesTracker {
    /// Adds the next sample of the current response.
    pub fn add(&mut self, sample: &Sample) {
        let target = self.target.get_or_insert_with(|| sample.resource.without_part());
        match self.previous.get(self.position).filter(|series| series.has(sample, target)) {
            Some(_) if self.current.is_empty() => {}
            Some(known) => self.current.push(Arc::clone(known)),
            None => {
                if self.current.is_empty() {
                    self.current.extend(self.previous.iter().take(self.position).cloned());
                }
                self.current.push(Series::shared(sample, target));
            }
        }
        self.position += 1;
    }

    /// Ends the current response, and returns a sample `tidegate.series_ended` for each series that has ended.
    pub fn finish(&mut self, at: DateTime<Utc>) -> Vec<Sample> {
        let (count, mut current) = (mem::take(&mut self.position), mem::take(&mut self.current));
        if current.is_empty() {
            if count == self.previous.len() {
                return Vec::new();
            }
            current.extend(self.previous.iter().take(count).cloned());
        }
        let previous = mem::replace(&mut self.previous, shared_list(current));
        let mut seen: HashSet<&Arc<Series>> = self.previous.iter().collect();
        let ended = previous.iter().filter(|series| seen.insert(series));
        ended.filter_map(|series| series.marker(self.target.as_ref()?, at)).collect()
    }
}

fn shared_list(mut list: List) -> Arc<List> {
    LISTS.with_borrow_mut(|lists| {
        let hash = lists.hasher().hash_one(&list);
        if let Some(known) = lists.get(&hash).and_then(Weak::upgrade).filter(|known| **known == list) {
            return known;
        }
        if lists.len() == lists.capacity() {
            lists.retain(|_, list| list.strong_count() > 0);
            lists.reserve(lists.len());
        }
        list.shrink_to_fit();
        let list = Arc::new(list);
        lists.insert(hash, Arc::downgrade(&list));
        list
    })
}

impl Series {
    fn shared(sample: &Sample, target: &Resource) -> Arc<Self> {
        let Sample { name, labels, resource, .. } = sample;
        let other_node = (!resource.has_same_node(target)).then(|| Box::new(resource.without_part()));
        let series = Self { name: name.clone(), labels: labels.clone(), part: resource.part.clone(), other_node };
        SERIES.with_borrow_mut(|all| {
            if let Some(known) = all.get(&series) {
                return Arc::clone(known);
            }
            if all.len() == all.capacity() {
                all.retain(|series| Arc::strong_count(series) > 1);
                // With this much room, the searches for unused series take constant time for each new one.
                all.reserve(all.len());
            }
            let series = Arc::new(series);
            all.insert(Arc::clone(&series));
            series
        })
    }

    fn has(&self, sample: &Sample, target: &Resource) -> bool {
        (Arc::ptr_eq(&self.name, &sample.name) || self.name == sample.name)
            && self.labels == sample.labels
            && self.part == sample.resource.part
            && self.node(target).has_same_node(&sample.resource)
    }

    fn node<'a>(&'a self, target: &'a Resource) -> &'a Resource {
        self.other_node.as_deref().unwrap_or(target)
    }

    fn marker(&self, target: &Resource, at: DateTime<Utc>) -> Option<Sample> {
        let labels = self.labels.iter().map(|(name, value)| (name.clone(), value.clone()));
        let labels = labels.chain([(METRIC_LABEL.into(), self.name.clone())]).collect();
        let resource = Resource { part: self.part.clone(), ..self.node(target).clone() };
        Some(Sample::new(SERIES_ENDED, resource, 1.0, "1", at).ok()?.with_labels(labels))
    }
}

impl Hash for Series {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.name, self.labels.digest(), &self.part, &self.other_node).hash(hasher);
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
        assert!(Arc::ptr_eq(&trackers[0].previous, &trackers[1].previous));
        assert!(SERIES.with_borrow(HashSet::len) < 20 && LISTS.with_borrow(HashMap::len) < 20);
    }

    #[test]
    fn markers_name_the_node_of_their_series_although_targets_share_a_list() {
        let at = DateTime::UNIX_EPOCH;
        for nodes in [["a", "c"], ["b", "c"]] {
            let mut tracker = SeriesTracker::default();
            for node in nodes {
                tracker.add(&Sample::new("up", Resource::new().with_node(node), 1.0, "1", at).expect("finite"));
            }
            assert_eq!(tracker.finish(at), []);
            let ended: Vec<Resource> = tracker.finish(at).into_iter().map(|marker| marker.resource).collect();
            assert_eq!(ended, nodes.map(|node| Resource::new().with_node(node)));
        }
    }
}
