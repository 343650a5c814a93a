//! The sink of a node agent.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::StatusCode;
use http::header::CONTENT_TYPE;
use serde::Deserialize;
use tidegate_base::setting::{PathConfig, SettingError, SettingErrorKind};
use tidegate_base::{Clock, Secret, SystemClock};
use tidegate_delivery::log_position;
use tidegate_event::{EventKind, Name};
use tidegate_http::{Call, HttpTransport, Transport, Verdict, failure, rejection, reveal, tls};
use tidegate_sink::{
    BulkNote, Delivery, Outcome, Probe, Profile, Reason, Registration, Sink, SinkError, SinkErrorKind,
};

use crate::wire::{Batch, Item, MAX_BYTES, MAX_ITEMS, PATH, Pulse, is_measurement};

/// The size of a batch in memory. Its JSON usually stays below 1 MiB, the default limit of nginx.
const BATCH_BYTES: usize = 512 * 1024;
/// The time limit of a request. The central agent can delay its response for 15 s to slow a sender down.
const TIMEOUT: Duration = Duration::from_secs(20);
/// The time limit for connecting, after which the next URL is tried.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The settings of `sink = "tidegate"`.
#[derive(Debug, Deserialize)]
pub struct ForwarderConfig {
    urls: Vec<String>,
    token: Secret,
    ca_file: Option<PathConfig>,
    #[serde(default)]
    allow_http: bool,
}

/// Returns the registration of `sink = "tidegate"`.
pub fn registration() -> Registration<ForwarderConfig> {
    Registration::new("tidegate", build).without_storm_limit()
}

fn build(config: ForwarderConfig) -> Result<Forwarder, SettingError> {
    let tls = tls::from_files(config.ca_file.as_ref().map(PathConfig::get), None, None)?;
    let builder = HttpTransport::builder().with_connect_timeout(CONNECT_TIMEOUT).with_tls(tls);
    let transport = builder.build_for_sink(TIMEOUT, config.allow_http)?;
    for url in &config.urls {
        let invalid = SettingError::new(SettingErrorKind::Invalid, "urls", "invalid URL in `urls`");
        transport.check_endpoint(url, PATH).map_err(|error| invalid.with_source(error))?;
    }
    Forwarder::new(config.urls, config.token, transport)
}

/// A sink that sends log records to a central agent, in order.
///
/// It sends samples only for a [`NodeReporter`](crate::NodeReporter), and skips those in the batches of its integration.
pub struct Forwarder {
    profile: Profile,
    urls: Vec<String>,
    /// The index of the URL to try first.
    current: AtomicUsize,
    /// The clusters of the live pulses so far.
    clusters: Mutex<BTreeSet<Option<Name>>>,
    token: Secret,
    transport: Box<dyn Transport>,
    clock: Arc<dyn Clock>,
}

impl Forwarder {
    /// Creates a sink for the agents of one shard. It uses one URL until that fails, then the next one.
    ///
    /// # Errors
    /// If `urls` is empty.
    pub fn new(urls: Vec<String>, token: Secret, transport: impl Transport + 'static) -> Result<Self, SettingError> {
        if urls.is_empty() {
            let message = "`urls` is empty; add the URL of a central agent, such as \"https://central:2115\"";
            return Err(SettingError::new(SettingErrorKind::Invalid, "urls", message));
        }
        // The destination omits the URLs, so that the waiting events stay when they change.
        let profile = Profile::new("tidegate")
            .with_kinds([EventKind::Log, EventKind::Metric].into())
            .with_batch(MAX_ITEMS)
            .with_batch_bytes(BATCH_BYTES)
            .with_deduplication()
            .for_central_agent();
        let (transport, clock) = (Box::new(transport), Arc::new(SystemClock::new()));
        Ok(Self { profile, urls, current: AtomicUsize::new(0), clusters: Mutex::default(), token, transport, clock })
    }

    /// Sets the clock, which must be that of the sources. Default: the system clock.
    pub fn with_clock(self, clock: impl Clock + 'static) -> Self {
        Self { clock: Arc::new(clock), ..self }
    }

    /// Tries each URL once. If all fail, it prefers an error that does not pause the integration.
    async fn send(&self, batch: &[Delivery]) -> Result<Outcome, SinkError> {
        let mut errors = Vec::new();
        // Read once, because samples and lines are sent at the same time.
        let first = self.current.load(Ordering::Relaxed);
        for index in (first..self.urls.len()).chain(0..first) {
            match self.post(&self.urls[index], batch).await {
                Ok(outcome) => return Ok(outcome),
                // All URLs lead to the same active agent.
                Err(error) if error.receipt().is_some() => return Err(error),
                Err(error) => errors.push(error),
            }
            self.current.store((index + 1) % self.urls.len(), Ordering::Relaxed);
        }
        let error = errors.into_iter().max_by_key(|error| error.kind().backs_off());
        Err(error.unwrap_or_else(|| SinkError::new(SinkErrorKind::Misconfigured, "`urls` is empty")))
    }

    async fn post(&self, url: &str, batch: &[Delivery]) -> Result<Outcome, SinkError> {
        let is_ahead = BulkNote::of_batch(batch) == Some(BulkNote::Ahead);
        let body = self.body(batch, is_ahead)?;
        if body.len() > MAX_BYTES {
            return Ok(Outcome::Rejected(Reason::new("the event is larger than 8 MiB")));
        }
        let token = reveal(&self.token, "the token of the central agent")?;
        let call = Call::post(url, PATH).with_bearer(&token).with_header(CONTENT_TYPE, "application/json");
        let request = call.with_body(body).with_optional_body().build()?;
        let response = self.transport.send(request).await?;
        let kind = match (response.status(), Verdict::of(response.status())) {
            (StatusCode::ACCEPTED, _) if is_ahead => return Err(unsaved(&BulkNote::Ready)),
            (StatusCode::INSUFFICIENT_STORAGE, _) => return Err(unsaved(&BulkNote::Seen)),
            (StatusCode::ACCEPTED, _) => return Ok(Outcome::Accepted(None)),
            (StatusCode::UNPROCESSABLE_ENTITY, _) => {
                return Ok(Outcome::Rejected(rejection("the central agent rejected the batch", &response, &[&token])));
            }
            (_, Verdict::Failed(kind)) if kind != SinkErrorKind::Gone => kind,
            // The response comes from another server, such as a proxy. The events must stay.
            _ => SinkErrorKind::Misconfigured,
        };
        let error = failure(kind, "the central agent", &response, &[&token], self.clock.system_time());
        Err(match kind {
            SinkErrorKind::Misconfigured => error.with_advice("check `urls`, and that the agent has a source `agents`"),
            _ => error,
        })
    }

    fn body(&self, batch: &[Delivery], is_ahead: bool) -> Result<Bytes, SinkError> {
        let items = batch.iter().map(|one| Item { position: log_position(one), event: &*one.event });
        let items: Vec<_> = items.filter(|item| item.position.is_none() || !is_measurement(item.event)).collect();
        let pulses = items.iter().filter(|item| item.position.is_none()).filter_map(|item| Pulse::of(item.event));
        let clusters = {
            let mut clusters = self.clusters.lock().unwrap_or_else(PoisonError::into_inner);
            clusters.extend(pulses.map(|pulse| pulse.node.cluster));
            clusters.clone()
        };
        let (items, ahead) = if is_ahead { (Vec::new(), items) } else { (items, Vec::new()) };
        let body =
            serde_json::to_vec(&Batch { sent_at: self.clock.system_time(), clusters, items, ahead: Some(ahead) });
        let invalid = |error| SinkError::new(SinkErrorKind::Misconfigured, "cannot write the batch").with_source(error);
        body.map(Bytes::from).map_err(invalid)
    }
}

/// Returns the error with which the lane keeps a batch that the central agent has only passed to its detectors.
fn unsaved(note: &BulkNote) -> SinkError {
    let error = SinkError::new(
        SinkErrorKind::Unavailable,
        "the central agent could not save the lines; they wait on this node",
    );
    note.to_receipt().into_iter().fold(error, SinkError::with_receipt)
}

#[async_trait]
impl Sink for Forwarder {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        Ok(vec![self.send(batch).await?; batch.len()])
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        match self.send(&[]).await? {
            Outcome::Rejected(reason) => Err(SinkError::new(SinkErrorKind::Misconfigured, reason.to_string())),
            _ => Ok(Probe::new().with_proven("a central agent accepts the token")),
        }
    }
}

impl fmt::Debug for Forwarder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Forwarder").finish_non_exhaustive()
    }
}
