//! Remembers the samples of requests whose response was lost.
//!
//! Prometheus answers their repetition with 400 if it has stored the first copy, and would refuse each part of it too.

use std::collections::HashSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tidegate_sink::{Delivery, DeliveryId};

/// The most samples, which are those of several calls.
const LIMIT: usize = 64_000;

#[derive(Debug, Default)]
pub(crate) struct Unconfirmed(Mutex<HashSet<DeliveryId>>);

impl Unconfirmed {
    fn ids(&self) -> MutexGuard<'_, HashSet<DeliveryId>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn add(&self, samples: &[&Delivery]) {
        let mut ids = self.ids();
        // The lane may have dropped the earlier ones.
        if ids.len() >= LIMIT {
            ids.clear();
        }
        ids.extend(samples.iter().map(|sample| sample.id));
    }

    pub(crate) fn remove(&self, samples: &[&Delivery]) {
        let mut ids = self.ids();
        if !ids.is_empty() {
            for sample in samples {
                ids.remove(&sample.id);
            }
            ids.shrink_to_fit();
        }
    }

    /// Divides the `items` of a batch into unconfirmed and other ones.
    pub(crate) fn divide(&self, batch: &[Delivery], items: &[usize]) -> (Vec<usize>, Vec<usize>) {
        let ids = self.ids();
        items.iter().partition(|item| ids.contains(&batch[**item].id))
    }
}
