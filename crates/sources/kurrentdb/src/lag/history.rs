//! The earlier ends of a consumer's stream. Times are seconds on a steady clock.

use std::collections::VecDeque;

/// The number of remembered ends from which they are thinned out.
const ENDS: usize = 64;

#[derive(Default)]
pub(super) struct History {
    /// When the stream had which end.
    ends: VecDeque<(f64, u64)>,
}

impl History {
    /// Records the end of the stream. No event up to the position `done` waits.
    pub(super) fn add_end(&mut self, at: f64, end: u64, done: Option<u64>) {
        while self.ends.pop_back_if(|(_, last)| *last > end).is_some() {}
        self.ends.push_back((at, end));
        while self.ends.get(1).is_some_and(|(_, second)| Some(*second) <= done) {
            self.ends.pop_front();
        }
        if self.ends.len() > ENDS {
            let span = |index: &usize| self.ends[index + 1].0 - self.ends[index - 1].0;
            // The first two enclose the waiting event.
            let densest = (2..ENDS).min_by(|a, b| span(a).total_cmp(&span(b)));
            densest.and_then(|index| self.ends.remove(index));
        }
    }

    /// Limits the age of an event by the observed time of its arrival, because the leader's clock may be wrong.
    pub(super) fn plausible_age(&self, position: u64, age: f64, now: f64) -> f64 {
        let absent = self.ends.iter().rfind(|(_, end)| *end < position);
        let present = self.ends.iter().find(|(_, end)| *end >= position);
        age.min(absent.map_or(f64::MAX, |(at, _)| now - at)).max(present.map_or(0.0, |(at, _)| now - at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn observed_arrival_corrects_a_wrong_clock() {
        let mut history = History::default();
        for round in 0..1_000_u32 {
            history.add_end(f64::from(round * 15), (round * 10).into(), Some(24));
        }
        let age = |reported| history.plausible_age(25, reported, 15_000.0).to_string();
        assert_eq!([-3_600.0, 14_960.0, 90_000.0].map(age), ["14955", "14960", "14970"]);
        assert_eq!(history.ends.len(), ENDS);
    }
}
