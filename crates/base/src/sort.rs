//! A stable sort that is compiled only once.
//!
//! The standard library compiles a whole sort algorithm for each closure, about 10 kB of machine code. This module sorts
//! indexes through a trait object instead. That is slower and allocates, so code that runs for each event uses `sort_by`.

use std::cmp::Ordering;

/// Replacements for [`slice::sort_by`] and [`slice::sort_by_key`], with the same results.
pub trait OrderBy<T> {
    /// Sorts the items with a comparison function. Equal items keep their order.
    fn order_by(&mut self, compare: impl Fn(&T, &T) -> Ordering);

    /// Sorts the items by a key, which is computed once for each item. Equal items keep their order.
    fn order_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T> OrderBy<T> for [T] {
    fn order_by(&mut self, compare: impl Fn(&T, &T) -> Ordering) {
        let order = sorted_indexes(self.len(), &|one, other| compare(&self[one], &self[other]));
        rearrange(order, &mut |one, other| self.swap(one, other));
    }

    fn order_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        if self.len() < 2 {
            return;
        }
        // `collect` would be compiled again for each closure.
        let mut keys = Vec::with_capacity(self.len());
        for item in &*self {
            keys.push(key(item));
        }
        let order = sorted_indexes(keys.len(), &|one, other| keys[one].cmp(&keys[other]));
        rearrange(order, &mut |one, other| self.swap(one, other));
    }
}

/// Returns the indexes below `length` in sorted order, or an empty vector if the items are already sorted.
fn sorted_indexes(length: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    if (1..length).all(|index| compare(index - 1, index).is_le()) {
        return Vec::new();
    }
    let mut order: Vec<usize> = (0..length).collect();
    order.sort_by(|one, other| compare(*one, *other));
    order
}

/// Moves the item at `order[index]` to `index`, one cycle of the permutation at a time.
fn rearrange(mut order: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..order.len() {
        let mut index = start;
        loop {
            let source = std::mem::replace(&mut order[index], index);
            if source == start {
                break;
            }
            swap(index, source);
            index = source;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_equal_those_of_the_standard_stable_sort() {
        let mut random = fastrand::Rng::with_seed(1);
        for length in (0..6).cycle().take(600).chain(6..200) {
            // Many keys are equal, and the positions show whether they have kept their order.
            let items: Vec<(u8, usize)> = (0..length).map(|position| (random.u8(..8), position)).collect();
            let mut expected = items.clone();
            expected.sort_by_key(|(key, _)| *key);

            let mut by_key = items.clone();
            by_key.order_by_key(|(key, _)| *key);
            assert_eq!(by_key, expected, "{items:?}");

            let mut compared = items.clone();
            compared.order_by(|(one, _), (other, _)| one.cmp(other));
            assert_eq!(compared, expected, "{items:?}");
        }
    }
}
