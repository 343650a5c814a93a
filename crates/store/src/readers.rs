//! The readers of a bulk log. They determine which events still wait for their delivery.

use std::collections::HashMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};

use tidegate_event::{Event, Name};

use crate::Position;

/// The two kinds of events in a bulk log.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BulkKind {
    Lines,
    Samples,
}

impl BulkKind {
    pub fn of(event: &Event) -> Self {
        if matches!(event, Event::Metric(_)) { Self::Samples } else { Self::Lines }
    }
}

/// The events that a reader selects.
#[doc(hidden)]
pub struct Selection {
    /// Differs from that of every other selection.
    #[cfg_attr(not(feature = "disk"), expect(dead_code))]
    pub(crate) id: u64,
    pub(crate) kinds: Vec<BulkKind>,
    /// `None` for all clusters.
    pub(crate) clusters: Option<Vec<Name>>,
    filter: Box<dyn Fn(&Event) -> bool + Send + Sync>,
}

impl Selection {
    /// Creates a selection. `filter` decides; `kinds` and `clusters` let a log skip other events without decoding them.
    pub fn new(
        kinds: Vec<BulkKind>,
        clusters: Option<Vec<Name>>,
        filter: impl Fn(&Event) -> bool + Send + Sync + 'static,
    ) -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        Self { id: NEXT_ID.fetch_add(1, Ordering::Relaxed), kinds, clusters, filter: Box::new(filter) }
    }

    /// Selects every event.
    pub fn all() -> Arc<Self> {
        static ALL: LazyLock<Arc<Selection>> =
            LazyLock::new(|| Arc::new(Selection::new(vec![BulkKind::Lines, BulkKind::Samples], None, |_| true)));
        Arc::clone(&ALL)
    }
}

impl fmt::Debug for Selection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Selection")
            .field("kinds", &self.kinds)
            .field("clusters", &self.clusters)
            .finish_non_exhaustive()
    }
}

/// A reader of a bulk log, and its progress.
#[doc(hidden)]
#[derive(Debug, Clone)]
pub struct LogReader {
    pub name: Name,
    pub selection: Arc<Selection>,
    /// It continues at this position after a restart.
    pub saved: Position,
    /// It has delivered its events before this position.
    pub delivered: Position,
    /// It has its events before this position in memory.
    pub read: Position,
}

/// The readers that have not passed a part of the log, by cluster.
pub(crate) struct ReadersBehind<'a> {
    of_all_clusters: Vec<&'a LogReader>,
    by_cluster: HashMap<&'a str, Vec<&'a LogReader>>,
}

impl<'a> ReadersBehind<'a> {
    /// Finds the readers that have not delivered everything before the event number `end`.
    pub(crate) fn new(readers: &'a [LogReader], end: u64) -> Self {
        let (mut of_all_clusters, mut by_cluster) = (Vec::new(), HashMap::<_, Vec<_>>::new());
        for reader in readers.iter().filter(|reader| reader.delivered.number() < end) {
            match &reader.selection.clusters {
                None => of_all_clusters.push(reader),
                Some(clusters) => clusters.iter().for_each(|name| by_cluster.entry(&**name).or_default().push(reader)),
            }
        }
        Self { of_all_clusters, by_cluster }
    }

    /// Returns whether any of them selects this kind.
    #[cfg(feature = "disk")]
    pub(crate) fn select(&self, kind: BulkKind) -> bool {
        self.of_all_clusters
            .iter()
            .chain(self.by_cluster.values().flatten())
            .any(|reader| reader.selection.kinds.contains(&kind))
    }

    /// Returns the readers that wait for the event with this number.
    pub(crate) fn waiting_for(&self, number: u64, event: &Event) -> impl Iterator<Item = &'a LogReader> {
        let own = event.resource().cluster.as_deref().and_then(|cluster| self.by_cluster.get(cluster));
        let waits = move |reader: &&LogReader| reader.delivered.number() <= number && (reader.selection.filter)(event);
        self.of_all_clusters.iter().chain(own.into_iter().flatten()).copied().filter(waits)
    }
}
