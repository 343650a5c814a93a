//! The settings of the consumers.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use tidegate_event::Name;

use super::checkpoint::{Checkpoint, Clients, Store};
use super::selection::Selection;
use crate::grpc::{Filter, Record};
use crate::saved_hash::SavedHash;
use crate::{KurrentDbError, KurrentDbErrorKind};

pub(super) const ALL: &str = "$all";
/// The start of the stream names in which Kurrent's samples and Emmett save checkpoints.
const CHECKPOINT_PREFIX: &str = "checkpoint_";
/// The source reads this many events of a consumer in each round.
const MAX_CHECKPOINT_EVERY: u32 = 10_000;
const MAX_CONSUMERS: usize = 2_000;

/// A catch-up subscription whose lag the source measures.
///
/// ```
/// use tidegate_source_kurrentdb::{Checkpoint, Consumer, KurrentDb};
///
/// let checkpoint = Checkpoint::stream("checkpoint_order-summary", "position");
/// let summary = Consumer::new("order-summary", "$all", checkpoint).with_stream_prefixes(["order-"]);
/// let orders = KurrentDb::builder("orders").with_nodes(["https://10.0.0.1:2113"]).with_consumer(summary).build()?;
/// # Ok::<(), tidegate_source_kurrentdb::KurrentDbError>(())
/// ```
#[derive(Debug, Clone)]
#[must_use]
pub struct Consumer {
    pub(super) name: Name,
    pub(super) stream: Name,
    pub(super) selection: Selection,
    pub(super) checkpoint: Checkpoint,
    pub(super) checkpoint_every: u32,
    pub(super) max_lag: Duration,
}

/// The validated consumers of a cluster.
#[derive(Default)]
pub(crate) struct LagSettings {
    pub(super) consumers: Vec<(Consumer, Store)>,
    /// For each consumer, the index of the first one whose checkpoint has the same URL.
    pub(super) first_of_store: Vec<usize>,
    checkpoint_streams: BTreeSet<String>,
}

impl Consumer {
    /// Creates a consumer of `stream`, which may be `$all`.
    pub fn new(name: impl Into<Name>, stream: impl Into<Name>, checkpoint: Checkpoint) -> Self {
        Self {
            name: name.into(),
            stream: stream.into(),
            selection: Selection::default(),
            checkpoint,
            checkpoint_every: 1,
            max_lag: Duration::from_mins(5),
        }
    }

    /// Sets the consumer's filter on `$all` to the streams with these prefixes, or to one secondary index.
    pub fn with_stream_prefixes(mut self, prefixes: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.selection.streams = Some(prefixes.into_iter().map(Into::into).collect());
        self
    }

    /// Declares that the consumer handles only the event types with these prefixes.
    pub fn with_type_prefixes(mut self, prefixes: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.selection.types = Some(prefixes.into_iter().map(Into::into).collect());
        self
    }

    /// Declares that the consumer saves its checkpoint only after this many events. Fewer events do not count as lag. Default: 1.
    pub fn with_checkpoint_every(mut self, events: u32) -> Self {
        self.checkpoint_every = events;
        self
    }

    /// Sets the threshold of `consumer-lagging`. Default: 5 minutes.
    pub fn with_max_lag(mut self, max_lag: Duration) -> Self {
        self.max_lag = max_lag;
        self
    }

    /// Validates the settings. The source's builder does that too.
    ///
    /// # Errors
    /// If a setting is invalid. The error has its key within the consumer.
    pub fn check(&self) -> Result<(), KurrentDbError> {
        use KurrentDbErrorKind::{Contradiction, InvalidFigure, InvalidPattern, Missing};
        let lists = [("stream_prefixes", &self.selection.streams), ("type_prefixes", &self.selection.types)];
        let is_invalid =
            |all: &Vec<String>| all.is_empty() || all.iter().any(|one| one.is_empty() || one.ends_with('*'));
        let (kind, key, problem) = if self.name.trim().is_empty() || self.name.contains(char::is_control) {
            (Missing, "name", "is empty or has a control character; set one such as `order-summary`".to_owned())
        } else if self.stream.is_empty() {
            (Missing, "stream", "is empty; set `$all` or the name of a stream".to_owned())
        } else if self.selection.streams.is_some() && !self.reads_all() {
            (Contradiction, "stream_prefixes", "works only with `stream = \"$all\"`; remove it".to_owned())
        } else if let Some((key, _)) = lists.into_iter().find(|(_, all)| all.as_ref().is_some_and(is_invalid)) {
            (InvalidPattern, key, "needs prefixes that are not empty and have no `*`, such as `order-`".to_owned())
        } else if !(1..=MAX_CHECKPOINT_EVERY).contains(&self.checkpoint_every) {
            (
                InvalidFigure,
                "checkpoint_every",
                format!("is {}; it must be 1 to {MAX_CHECKPOINT_EVERY}", self.checkpoint_every),
            )
        } else if self.max_lag.as_secs() == 0 {
            (InvalidFigure, "max_lag", "must be at least 1 s".to_owned())
        } else if let Err(problem) = self.checkpoint.check(&self.stream) {
            (Missing, "checkpoint", format!("is invalid: {problem}"))
        } else {
            return Ok(());
        };
        Err(KurrentDbError::new(kind, key, format!("`{key}` of consumer `{}` {problem}", self.name.escape_debug())))
    }

    pub(super) fn reads_all(&self) -> bool {
        &*self.stream == ALL
    }

    /// Returns whether it explicitly reads streams that are named like those of checkpoints.
    fn names_checkpoint_prefix(&self) -> bool {
        let is_named = |name: &str| name.contains(CHECKPOINT_PREFIX);
        is_named(&self.stream) || self.selection.streams.iter().flatten().any(|one| is_named(one))
    }

    /// Returns a hash of the settings that give its checkpoint a meaning.
    pub(super) fn identity(&self) -> u64 {
        SavedHash::new().text(&self.name).text(&self.stream).finish()
    }

    /// Returns the key of its saved scan. A scan is invalid after a change of these settings.
    pub(super) fn fingerprint(&self) -> u64 {
        let start = |variant: u64| SavedHash::new().text(&self.name).text(&self.stream).bytes(&variant.to_le_bytes());
        let hash = match self.selection.filter() {
            Filter::NoSystemTypes => start(0),
            Filter::StreamPrefixes(prefixes) => start(1).list(&prefixes),
            Filter::TypePrefixes(prefixes) => start(2).list(&prefixes),
        };
        let hash = hash.bytes(&self.checkpoint_every.to_le_bytes());
        match &self.selection {
            Selection { streams: Some(_), types: Some(types) } => hash.list(types).finish(),
            _ => hash.finish(),
        }
    }

    fn selects(&self, event: &Record) -> bool {
        if self.selection.has_prefixes() {
            self.selection.matches(&event.stream, &event.event_type)
        } else {
            !self.reads_all() || !event.stream.starts_with('$')
        }
    }
}

impl LagSettings {
    pub(crate) fn new(consumers: Vec<Consumer>, has_gossip: bool) -> Result<Self, KurrentDbError> {
        let error = |message: String| KurrentDbError::new(KurrentDbErrorKind::Contradiction, "consumer", message);
        if !has_gossip && !consumers.is_empty() {
            return Err(error("consumers need gossip, which is disabled; enable it".to_owned()));
        }
        if consumers.len() > MAX_CONSUMERS {
            return Err(error(format!("there are {} consumers; the limit is {MAX_CONSUMERS}", consumers.len())));
        }
        let (mut settings, mut names, mut clients) = (Self::default(), BTreeSet::new(), Clients::default());
        let mut urls = HashMap::new();
        for (index, consumer) in consumers.into_iter().enumerate() {
            let first = consumer.checkpoint.url().map_or(index, |url| *urls.entry((*url).to_owned()).or_insert(index));
            settings.first_of_store.push(first);
            consumer.check()?;
            if !names.insert(consumer.name.clone()) {
                return Err(error(format!("two consumers have the name `{}`; rename one", consumer.name)));
            }
            let store = clients.store(&consumer.checkpoint).map_err(error)?;
            if let Store::Stream(checkpoint) = &store {
                settings.checkpoint_streams.insert(checkpoint.stream.clone());
            }
            settings.consumers.push((consumer, store));
        }
        Ok(settings)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &Name> {
        self.consumers.iter().map(|(consumer, _)| &consumer.name)
    }

    /// Returns whether an event counts for a consumer. System events and the checkpoints of any consumer never do.
    pub(super) fn is_work(&self, consumer: &Consumer, event: &Record) -> bool {
        let is_checkpoint = self.checkpoint_streams.contains(&event.stream)
            || (event.stream.starts_with(CHECKPOINT_PREFIX) && !consumer.names_checkpoint_prefix())
            || event.event_type.ends_with("CheckpointStored");
        consumer.selects(event) && !is_checkpoint && !event.event_type.starts_with('$')
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With other values, the source would silently lose the saved scans.
    #[test]
    fn the_saved_hashes_never_change() {
        let consumer = |stream| Consumer::new("übersicht", stream, Checkpoint::stream("checkpoint_a", "position"));
        let consumers = [
            consumer("$ce-order"),
            consumer(ALL).with_checkpoint_every(300),
            consumer(ALL).with_stream_prefixes(["order-", "$idx-ce-cart"]),
            consumer(ALL).with_type_prefixes(["Order", "Cart"]),
            consumer(ALL).with_stream_prefixes(["order-"]).with_type_prefixes(["Order", "Cart"]),
            consumer(ALL).with_stream_prefixes(["$idx-et-OrderPlaced"]),
        ];
        let hashes = consumers.map(|one| format!("{:016x} {:016x}", one.identity(), one.fingerprint()));
        let expected = [
            "a58b4517a3782d5c 80da84b7765284c6",
            "286ebdd305104f86 b1e3cd70b8726384",
            "286ebdd305104f86 ca83352da5c7bffc",
            "286ebdd305104f86 db0f2871fff48255",
            "286ebdd305104f86 ca412b54d4ff2dfd",
            "286ebdd305104f86 cf403cdecf893815",
        ];
        assert_eq!(hashes, expected);
    }
}
