//! A map for the nodes or consumers of many clusters.

use std::collections::BTreeMap;

use foldhash::HashMap;
use tidegate_event::Name;

/// A map with at most `MAX` values, in which a lookup compares only the keys of one cluster.
#[derive(Debug)]
pub struct ByCluster<K, V, const MAX: usize> {
    /// Boxed, because a map reserves room for eleven values.
    clusters: HashMap<Option<Name>, BTreeMap<K, Box<V>>>,
    len: usize,
}

impl<K, V, const MAX: usize> Default for ByCluster<K, V, MAX> {
    fn default() -> Self {
        Self { clusters: HashMap::default(), len: 0 }
    }
}

impl<K: Ord + Clone, V, const MAX: usize> ByCluster<K, V, MAX> {
    /// Returns whether there is no room for another value.
    pub fn is_full(&self) -> bool {
        self.len >= MAX
    }

    /// Returns a value.
    pub fn get(&self, cluster: &Option<Name>, key: &K) -> Option<&V> {
        self.clusters.get(cluster)?.get(key).map(Box::as_ref)
    }

    /// Returns a value for a change.
    pub fn get_mut(&mut self, cluster: &Option<Name>, key: &K) -> Option<&mut V> {
        self.clusters.get_mut(cluster)?.get_mut(key).map(Box::as_mut)
    }

    /// Returns a value, and creates it if it is missing; `None` if there is no room for that.
    pub fn get_or_insert(&mut self, cluster: &Option<Name>, key: &K, create: impl FnOnce() -> V) -> Option<&mut V> {
        if self.is_full() {
            return self.get_mut(cluster, key);
        }
        let value = self.clusters.entry(cluster.clone()).or_default().entry(key.clone()).or_insert_with(|| {
            self.len += 1;
            Box::new(create())
        });
        Some(value)
    }

    /// Returns the clusters and keys, in any order.
    pub fn keys(&self) -> impl Iterator<Item = (&Option<Name>, &K)> {
        self.clusters.iter().flat_map(|(cluster, values)| values.keys().map(move |key| (cluster, key)))
    }

    /// Returns the values for a change, in any order.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.clusters.values_mut().flat_map(BTreeMap::values_mut).map(Box::as_mut)
    }

    /// Returns the entries of a cluster, sorted by key.
    pub fn of(&self, cluster: &Option<Name>) -> impl Iterator<Item = (&K, &V)> + Clone + use<'_, K, V, MAX> {
        self.clusters.get(cluster).into_iter().flatten().map(|(key, value)| (key, &**value))
    }

    /// Like [`of`](Self::of), for a change.
    pub fn of_mut(&mut self, cluster: &Option<Name>) -> impl Iterator<Item = (&K, &mut V)> + use<'_, K, V, MAX> {
        self.clusters.get_mut(cluster).into_iter().flatten().map(|(key, value)| (key, &mut **value))
    }

    /// Keeps the entries for which `keep` returns true. It visits the clusters in any order.
    pub fn retain(&mut self, mut keep: impl FnMut(&Option<Name>, &K, &mut V) -> bool) {
        self.clusters.retain(|cluster, values| {
            self.len -= values.extract_if(.., |key, value| !keep(cluster, key, value)).count();
            !values.is_empty()
        });
    }

    /// Like [`retain`](Self::retain), but visits only one cluster.
    pub fn retain_of(&mut self, cluster: &Option<Name>, mut keep: impl FnMut(&V) -> bool) {
        let Some(values) = self.clusters.get_mut(cluster) else { return };
        self.len -= values.extract_if(.., |_, value| !keep(value)).count();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_covers_all_clusters_and_removals_make_room() {
        let mut map = ByCluster::<u8, u8, 3>::default();
        let [one, other] = [Some(Name::from("a")), None];
        for (cluster, key) in [(&one, 2), (&one, 1), (&one, 1), (&other, 1)] {
            *map.get_or_insert(cluster, &key, || 0).expect("there is room") += 1;
        }
        assert_eq!(map.of(&one).collect::<Vec<_>>(), [(&1, &2), (&2, &1)]);
        assert_eq!(map.get_or_insert(&other, &2, || 0), None);
        assert_eq!(map.get_or_insert(&other, &1, || 0), Some(&mut 1));

        map.retain_of(&one, |value| *value == 2);
        assert_eq!(map.get_or_insert(&other, &2, || 7), Some(&mut 7));
        assert!(map.is_full());
        map.retain(|cluster, _, _| *cluster == one);
        assert_eq!(map.keys().collect::<Vec<_>>(), [(&one, &1)]);
        assert!(!map.is_full());
    }
}
