use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use tidegate_sink::{Reason, SinkError, SinkErrorKind};

/// The number of events refused in a row from which the service, and not the events, is the cause.
const MAX_STREAK: usize = 4;
/// The number of requests split per delivery. Finding one event in 10,000 takes 14, so every delivery makes progress.
const MAX_SPLITS: usize = 64;
/// The number of refused events after which the search ends if nothing was accepted.
const MAX_FOUND: usize = 16;

/// The number of events that a service refused since it last accepted one. A sink keeps it between deliveries.
#[derive(Debug, Default)]
pub struct RefusalStreak(AtomicUsize);

impl RefusalStreak {
    /// Starts a delivery.
    pub fn delivery(&self) -> Refusals<'_> {
        let (accepted, splits) = (AtomicBool::new(false), AtomicUsize::new(MAX_SPLITS));
        Refusals { streak: self, accepted, splits, found: Mutex::default() }
    }
}

/// Finds the events that a service refuses, in one delivery.
///
/// Some services refuse a request without naming the invalid event. Such a request is split in halves until one event
/// is left, which is rejected. If a service refuses every event, for example after a change of its API, this would
/// reject them all. Therefore the delivery fails as [`Misconfigured`](SinkErrorKind::Misconfigured), and all events are
/// kept, when the service accepted nothing and refused 4 events in a row (counted over several deliveries) or 64
/// requests, or when the time is up.
///
/// ```
/// use std::collections::VecDeque;
///
/// use tidegate_aws::{Part, RefusalStreak};
/// use tidegate_sink::Reason;
///
/// struct Request(Vec<usize>);
///
/// impl Part for Request {
///     fn places(&self) -> Vec<usize> {
///         self.0.clone()
///     }
///
///     fn size(&self) -> usize {
///         self.0.len()
///     }
///
///     fn halves(mut self) -> [Self; 2] {
///         let second = self.0.split_off(self.0.len() / 2);
///         [self, Self(second)]
///     }
/// }
///
/// let streak = RefusalStreak::default(); // kept by the sink
/// let refusals = streak.delivery();
/// let mut requests = VecDeque::from([Request((0..1_000).collect())]);
/// while let Some(request) = requests.pop_front() {
///     if !request.0.contains(&77) {
///         refusals.accepted();
///     } else if !refusals.refused(request, &Reason::new("invalid"), &mut requests) {
///         break;
///     }
/// }
/// let rejected = refusals.finish(requests.is_empty())?;
/// assert_eq!(rejected[0].0, 77);
/// # Ok::<(), tidegate_sink::SinkError>(())
/// ```
#[derive(Debug)]
pub struct Refusals<'a> {
    streak: &'a RefusalStreak,
    accepted: AtomicBool,
    splits: AtomicUsize,
    found: Mutex<Found>,
}

#[derive(Debug, Default)]
struct Found {
    /// Positions in the delivery, with the reason.
    rejected: Vec<(usize, Reason)>,
    /// Positions that do not count for the streak.
    too_large: BTreeSet<usize>,
    last: Option<Reason>,
    /// A refused request was not searched to the end.
    unresolved: bool,
}

/// A request that can be split.
pub trait Part: Sized {
    /// Returns the positions of its events in the delivery.
    fn places(&self) -> Vec<usize>;

    /// Returns the number of its events, at least one.
    fn size(&self) -> usize;

    /// Splits a request with more than one event.
    fn halves(self) -> [Self; 2];
}

impl Refusals<'_> {
    /// Records that the service accepted a request.
    pub fn accepted(&self) {
        self.accepted.store(true, Ordering::Relaxed);
        self.streak.0.store(0, Ordering::Relaxed);
    }

    /// Whether the service accepted a request of this delivery.
    pub fn has_accepted(&self) -> bool {
        self.accepted.load(Ordering::Relaxed)
    }

    /// Handles a request that was refused without naming an event: puts its halves at the front of `rest`, to be sent
    /// next. Returns `false` if no more of `rest` should be sent.
    #[must_use]
    pub fn refused<P: Part>(&self, part: P, reason: &Reason, rest: &mut VecDeque<P>) -> bool {
        if part.size() < 2 {
            self.rejected(part.places(), reason);
            return true;
        }
        let mut found = self.found();
        found.last = Some(reason.clone());
        let split = self.splits.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1));
        if split.is_err() || (!self.has_accepted() && found.rejected.len() >= MAX_FOUND) {
            found.unresolved = true;
            return false;
        }
        let [first, second] = part.halves();
        rest.push_front(second);
        rest.push_front(first);
        // After a refused event, the largest requests are sent first, which finds a valid event soonest if there is
        // one.
        if !self.has_accepted() && !found.rejected.is_empty() {
            rest.make_contiguous().sort_by_cached_key(|part| Reverse(part.size()));
        }
        true
    }

    /// Records the positions of invalid events, which were sent alone or named by the service.
    pub fn rejected(&self, places: impl IntoIterator<Item = usize>, reason: &Reason) {
        let mut found = self.found();
        found.last = Some(reason.clone());
        found.rejected.extend(places.into_iter().map(|place| (place, reason.clone())));
    }

    /// Records the positions of events that are too large for a proxy. They do not count as refused in a row.
    pub fn too_large(&self, places: impl IntoIterator<Item = usize>, reason: &Reason) {
        let places: Vec<usize> = places.into_iter().collect();
        self.found().too_large.extend(&places);
        self.rejected(places, reason);
    }

    /// Returns the positions of the rejected events, with the reasons. `finished`: all requests were sent.
    ///
    /// # Errors
    /// [`Misconfigured`](SinkErrorKind::Misconfigured) if the service refuses every event.
    pub fn finish(self, finished: bool) -> Result<Vec<(usize, Reason)>, SinkError> {
        let accepted = self.has_accepted();
        let Found { rejected, too_large, last, unresolved } =
            self.found.into_inner().unwrap_or_else(PoisonError::into_inner);
        let Some(last) = last.filter(|_| !accepted) else { return Ok(rejected) };
        let places: BTreeSet<usize> = rejected.iter().map(|(place, _)| *place).collect();
        let streak = self.streak.0.load(Ordering::Relaxed) + places.difference(&too_large).count();
        if unresolved || !finished || streak >= MAX_STREAK {
            self.streak.0.store(MAX_STREAK, Ordering::Relaxed);
            let context =
                format!("the service refuses all events, so none was rejected; the last response: {}", last.message);
            return Err(SinkError::new(SinkErrorKind::Misconfigured, context));
        }
        self.streak.0.store(streak, Ordering::Relaxed);
        Ok(rejected)
    }

    fn found(&self) -> MutexGuard<'_, Found> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
