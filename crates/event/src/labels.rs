use std::collections::BTreeMap;
use std::fmt;
use std::hash::BuildHasher;
use std::sync::Arc;

use foldhash::quality::FixedState;
use serde::{Deserialize, Serialize};

use crate::Name;
use crate::internal::stable_hash;

/// The labels of a metric or an alert, sorted by name. Each name occurs once. Cheap to clone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(from = "BTreeMap<Name, Name>")]
pub struct Labels {
    pairs: Option<Arc<Pairs>>,
}

/// The content of labels, which all samples of a series share.
#[derive(PartialEq, Eq, Hash)]
struct Pairs {
    /// The size of `sorted` with its texts. Cached, because every queue reads it.
    bytes: usize,
    digest: u64,
    sorted: Box<[(Name, Name)]>,
}

impl fmt::Debug for Pairs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.sorted.fmt(f)
    }
}

impl Labels {
    /// Creates an empty set of labels.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the same fingerprint as Prometheus: FNV-1a of the names and values, each followed by the byte 255.
    pub fn fingerprint(&self) -> String {
        let bytes = self.iter().flat_map(<[&Name; 2]>::from).flat_map(|text| text.bytes().chain([0xff]));
        format!("{:016x}", stable_hash(bytes))
    }

    /// Returns a hash of the labels in constant time. It is not stable across versions, and collisions can be crafted.
    #[doc(hidden)]
    #[inline]
    pub fn digest(&self) -> u64 {
        self.pairs.as_ref().map_or(0, |pairs| pairs.digest)
    }

    /// Returns whether there are no labels.
    pub fn is_empty(&self) -> bool {
        self.pairs.is_none()
    }

    /// Returns all names and values, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&Name, &Name)> {
        let sorted = self.pairs.as_ref().map(|pairs| &*pairs.sorted);
        sorted.unwrap_or_default().iter().map(|(name, value)| (name, value))
    }

    /// Returns the value of a label.
    #[inline]
    pub fn value(&self, name: &str) -> Option<&Name> {
        self.iter().find(|(candidate, _)| &***candidate == name).map(|(_, value)| value)
    }

    #[inline]
    pub(crate) fn text_bytes(&self) -> usize {
        self.pairs.as_ref().map_or(0, |pairs| pairs.bytes)
    }

    /// Returns the address that all clones share; `None` if the labels are empty or have no clones.
    pub(crate) fn shared_address(&self) -> Option<usize> {
        let shared = self.pairs.as_ref().filter(|pairs| Arc::strong_count(pairs) > 1)?;
        Some(Arc::as_ptr(shared).addr())
    }

    fn from_sorted(sorted: Vec<(Name, Name)>) -> Self {
        if sorted.is_empty() {
            return Self::new();
        }
        let bytes = sorted.iter().map(|(name, value)| 2 * size_of::<Name>() + name.len() + value.len()).sum();
        let digest = FixedState::default().hash_one(&sorted);
        Self { pairs: Some(Arc::new(Pairs { bytes, digest, sorted: sorted.into() })) }
    }
}

impl Serialize for Labels {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl<N: Into<Name>, V: Into<Name>> FromIterator<(N, V)> for Labels {
    /// If a name occurs twice, the last value wins.
    fn from_iter<I: IntoIterator<Item = (N, V)>>(pairs: I) -> Self {
        let pairs: Vec<(Name, Name)> = pairs.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
        if pairs.is_sorted_by(|one, next| one.0 < next.0) {
            return Self::from_sorted(pairs);
        }
        pairs.into_iter().collect::<BTreeMap<Name, Name>>().into()
    }
}

impl From<BTreeMap<Name, Name>> for Labels {
    fn from(pairs: BTreeMap<Name, Name>) -> Self {
        Self::from_sorted(pairs.into_iter().collect())
    }
}

impl From<Labels> for BTreeMap<Name, Name> {
    fn from(labels: Labels) -> Self {
        labels.iter().map(|(name, value)| (name.clone(), value.clone())).collect()
    }
}
