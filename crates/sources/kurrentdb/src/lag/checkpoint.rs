//! The locations of checkpoints.

use std::error::Error;
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use serde_json::Value;
use tidegate_base::{Revealed, Secret};
use tidegate_event::Labels;
use tidegate_http::HttpTransport;

use super::failure::{Failure, StoreFailure};
use super::metric::{self, Metric, MetricStore};
#[cfg(feature = "postgres")]
use super::postgres;
use crate::grpc::{Connection, Read};

/// A custom location of a checkpoint, such as Redis or a file.
///
/// It needs the feature `source-kurrentdb-checkpoints` of `tidegate`, or `consumers` of this crate. Pass the consumer to
/// [`with_consumer`](crate::KurrentDbBuilder::with_consumer). `all_detectors` includes the detector that opens its issues.
///
/// ```
/// # mod tidegate { pub use async_trait::async_trait; pub mod sources { pub use tidegate_source_kurrentdb as kurrentdb; } }
/// use std::error::Error;
/// use std::sync::Mutex;
///
/// use tidegate::sources::kurrentdb::{Checkpoint, CheckpointStore, Consumer};
///
/// static HANDLED: Mutex<Option<u64>> = Mutex::new(None);
///
/// struct InMemory;
///
/// #[tidegate::async_trait]
/// impl CheckpointStore for InMemory {
///     async fn position(&self) -> Result<Option<u64>, Box<dyn Error + Send + Sync>> {
///         Ok(*HANDLED.lock().map_err(|_| "the consumer has panicked")?)
///     }
/// }
///
/// let cache = Consumer::new("cache", "$all", Checkpoint::custom(InMemory));
/// ```
#[async_trait]
pub trait CheckpointStore: Send + Sync + 'static {
    /// Returns the position of the last handled event: its commit position for `$all`, or else its revision.
    ///
    /// Returns `None` if the consumer has handled no event. The source cancels the call after 10 s.
    ///
    /// # Errors
    /// If the checkpoint cannot be read. The source then measures from the last known position. Alerts show the error, so it
    /// must not contain a secret.
    async fn position(&self) -> Result<Option<u64>, Box<dyn Error + Send + Sync>>;
}

/// The location of a consumer's checkpoint.
#[derive(Clone)]
pub struct Checkpoint(Location);

#[derive(Clone)]
enum Location {
    Ready(Store),
    Metric(Metric),
    #[cfg(feature = "postgres")]
    Postgres(Secret, String),
}

#[derive(Clone)]
pub(super) enum Store {
    Stream(InStream),
    External(Arc<dyn CheckpointStore>),
}

#[derive(Clone)]
pub(super) struct InStream {
    pub(super) stream: String,
    field: String,
}

/// The connections that the stores of a cluster share.
#[derive(Default)]
pub(super) struct Clients {
    http: Option<HttpTransport>,
    #[cfg(feature = "postgres")]
    databases: postgres::Databases,
}

impl Checkpoint {
    /// Uses a JSON field of the last event in a stream, such as `position` or `position.commit`, in any letter case.
    pub fn stream(stream: impl Into<String>, field: impl Into<String>) -> Self {
        Self(Location::Ready(Store::Stream(InStream { stream: stream.into(), field: field.into() })))
    }

    /// Uses the only series of a Prometheus metric that has these labels.
    pub fn metric(url: impl Into<Secret>, name: impl Into<String>, labels: Labels) -> Self {
        Self(Location::Metric(Metric { url: url.into(), name: name.into(), labels }))
    }

    /// Uses a `SELECT` that returns one row. It runs in a read-only transaction.
    #[cfg(feature = "postgres")]
    pub fn postgres(url: impl Into<Secret>, query: impl Into<String>) -> Self {
        Self(Location::Postgres(url.into(), query.into()))
    }

    /// Uses another store.
    pub fn custom(store: impl CheckpointStore) -> Self {
        Self(Location::Ready(Store::External(Arc::new(store))))
    }

    pub(super) fn url(&self) -> Option<Revealed> {
        match &self.0 {
            Location::Ready(_) => None,
            Location::Metric(metric) => metric.url.reveal().ok(),
            #[cfg(feature = "postgres")]
            Location::Postgres(url, _) => url.reveal().ok(),
        }
    }

    pub(super) fn check(&self, consumed: &str) -> Result<(), String> {
        match &self.0 {
            Location::Ready(Store::Stream(InStream { stream, field })) if stream.is_empty() || field.is_empty() => {
                Err("`stream` and `field` must not be empty".to_owned())
            }
            Location::Ready(Store::Stream(InStream { stream, .. }))
                if stream == consumed || stream == super::consumer::ALL =>
            {
                Err("its `stream` must be the one in which the consumer saves its position".to_owned())
            }
            Location::Ready(_) => Ok(()),
            Location::Metric(metric) => metric.check(),
            #[cfg(feature = "postgres")]
            Location::Postgres(_, query) if query.trim().is_empty() => Err("`query` is empty".to_owned()),
            #[cfg(feature = "postgres")]
            Location::Postgres(..) => Ok(()),
        }
    }
}

impl fmt::Debug for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Checkpoint").finish_non_exhaustive()
    }
}

impl Clients {
    pub(super) fn store(&mut self, checkpoint: &Checkpoint) -> Result<Store, String> {
        Ok(match checkpoint.0.clone() {
            Location::Ready(store) => store,
            Location::Metric(metric) => {
                let http = self.http.take().map_or_else(metric::transport, Ok)?;
                Store::External(Arc::new(MetricStore { metric, http: self.http.insert(http).clone() }))
            }
            #[cfg(feature = "postgres")]
            Location::Postgres(url, query) => Store::External(Arc::new(self.databases.store(url, query)?)),
        })
    }
}

impl InStream {
    pub(super) async fn read(&self, connection: &Connection) -> Result<Option<u64>, Failure> {
        let stream = &self.stream;
        let last = async { connection.read(&Read::Last(stream)).await?.single().await };
        let Some(event) = last.await.map_err(|error| Failure::read(stream, error))? else {
            return Err(Failure::Checkpoint(StoreFailure::Absent(format!("the stream {stream} has no event"))));
        };
        let position = event.data.ok_or("is larger than 1 MiB".to_owned()).and_then(|data| find(&data, &self.field));
        position.map_err(|problem| {
            Failure::Checkpoint(StoreFailure::Rejected(format!("the last event of {stream} {problem}")))
        })
    }
}

/// Returns the position in the data of an event. The error never quotes the data.
fn find(data: &[u8], path: &str) -> Result<Option<u64>, String> {
    fn child<'a>(value: &'a Value, name: &str) -> Option<&'a Value> {
        let any_case = || value.as_object()?.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
        if value.is_null() { Some(value) } else { value.get(name).or_else(|| Some(any_case()?.1)) }
    }
    let data = data.strip_prefix("\u{feff}".as_bytes()).unwrap_or(data);
    let json: Value = serde_json::from_slice(data).map_err(|_| "is not JSON")?;
    let position = match path.split('.').try_fold(&json, child) {
        None => return Err(format!("has no field `{path}`")),
        Some(Value::Null) => return Ok(None),
        Some(Value::String(text)) => parse(text),
        Some(other) => parse(&other.to_string()),
    };
    position.map_err(|_| format!("has no whole number in `{path}`"))
}

/// Parses a number, or `C:12/P:12` as the clients print a position. Some libraries use -1 for the start.
pub(super) fn parse(text: &str) -> Result<Option<u64>, &'static str> {
    let text = text.trim();
    let commit = text.strip_prefix("C:").and_then(|rest| rest.split_once("/P:")).map_or(text, |(commit, _)| commit);
    match commit.strip_suffix(".0").unwrap_or(commit).parse::<i64>() {
        Ok(position @ -1..) => Ok(position.try_into().ok()),
        _ => Err("the value is not a position"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_formats_of_the_libraries() {
        for (data, path, expected) in [
            (r#"{"Position":12}"#, "position", Ok(Some(12))),
            (r#"{"position":"0000000000000000012"}"#, "position", Ok(Some(12))),
            (r#"{"position":"C:12/P:12"}"#, "position", Ok(Some(12))),
            ("\u{feff}{\"at\":{\"commit\":12}}", "at.commit", Ok(Some(12))),
            (r#"{"position":null}"#, "position", Ok(None)),
            (r#"{"position":-1}"#, "position", Ok(None)),
            (r#"{"position":"SECRET"}"#, "position", Err("has no whole number in `position`")),
            (r#"{"SECRET":1}"#, "position", Err("has no field `position`")),
            ("SECRET", "position", Err("is not JSON")),
        ] {
            assert_eq!(find(data.as_bytes(), path), expected.map_err(str::to_owned), "{data}");
        }
    }
}
