use std::collections::BTreeMap;
use std::fmt;
use std::io::Write as _;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chrono::{DateTime, TimeDelta, Utc};
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::future::join_all;
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE};
use http::{HeaderName, StatusCode};
use tidegate_base::{Clock as _, Secret, SystemClock};
use tidegate_http::{Call, HttpTransport, Transport as _, reveal, url_secrets};
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Reason, Sink, SinkError, SinkErrorKind};
use tokio::sync::Semaphore;

use crate::payload::{Signal, encode};
use crate::plan::{Request, Sequence, sequences};
use crate::response::{PROTOBUF, Reply, no_response, unsupported};
use crate::unconfirmed::Unconfirmed;
use crate::window::Window;

/// The time after which a call sends no further requests. A lane aborts a call after two minutes, and would then repeat the
/// accepted items as well.
const CALL_TIME: TimeDelta = TimeDelta::seconds(30);
/// The shortest time between two warnings about partial successes.
const WARNING_INTERVAL: TimeDelta = TimeDelta::minutes(1);
/// The time after which a missing path is requested again.
const PATH_INTERVAL: TimeDelta = TimeDelta::minutes(1);
/// The shortest word of a header that is masked. Shorter ones are tenants or ordinary words.
const SHORTEST_SECRET: usize = 6;

/// A [`Sink`] that exports to an OTLP endpoint. [`OtlpConfig::build_sink`](crate::OtlpConfig::build_sink) creates it.
pub struct OtlpSink {
    pub(crate) profile: Profile,
    /// Limits the requests of all calls together.
    pub(crate) requests: Semaphore,
    pub(crate) window: Window,
    pub(crate) endpoint: String,
    pub(crate) headers: Vec<(HeaderName, Secret)>,
    pub(crate) login: Option<(String, Secret)>,
    pub(crate) resource_attributes: BTreeMap<String, String>,
    pub(crate) gzip: bool,
    pub(crate) transport: HttpTransport,
    pub(crate) clock: SystemClock,
    pub(crate) partial: Mutex<PartialSuccesses>,
    pub(crate) unconfirmed: Unconfirmed,
    /// One for each signal.
    pub(crate) paths: [Mutex<PathState>; 2],
}

/// The state that the requests of a call share.
struct Progress {
    /// The bytes that may be in flight.
    window: u32,
    /// The unused bytes of the window.
    room: Semaphore,
    accepted: AtomicUsize,
    has_failed: AtomicBool,
    deadline: DateTime<Utc>,
}

/// Whether the endpoint has the path of a signal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum PathState {
    #[default]
    Unknown,
    /// It has accepted events, so a refusal is a temporary failure.
    Present,
    MissingUntil(DateTime<Utc>, StatusCode),
}

/// The partial successes since the start.
#[derive(Debug, Default)]
pub(crate) struct PartialSuccesses {
    rejected: u64,
    next_warning: Option<DateTime<Utc>>,
}

impl OtlpSink {
    async fn export(&self, signal: Signal, body: Vec<u8>) -> Result<Reply, SinkError> {
        let mut call = Call::post(&self.endpoint, signal.path()).with_header(CONTENT_TYPE, PROTOBUF);
        call = if self.gzip {
            call.with_header(CONTENT_ENCODING, "gzip").with_body(compress(&body)?)
        } else {
            // The client leaves out a length of 0, which some gateways refuse with 411.
            call.with_header(CONTENT_LENGTH, &body.len().to_string()).with_body(body)
        };
        let mut secrets = url_secrets(&self.endpoint);
        for (name, secret) in &self.headers {
            let value = reveal(secret, &format!("the header {name}"))?;
            call = call.with_secret_header(name.clone(), &value);
            secrets.extend(value.split(' ').filter(|word| word.len() >= SHORTEST_SECRET).map(str::to_owned));
        }
        if let Some((username, password)) = &self.login {
            let password = reveal(password, "`password`")?;
            let credentials = STANDARD.encode(format!("{username}:{}", &*password));
            call = call.with_authorization("Basic", &credentials);
            secrets.extend([credentials, (*password).to_owned()]);
        }
        let response = self.transport.send(call.with_optional_body().build()?).await.map_err(no_response)?;
        let secrets: Vec<&str> = secrets.iter().map(String::as_str).collect();
        Ok(Reply::read(response, signal, &secrets, self.clock.system_time()))
    }

    /// Sends events. Rejects them if the endpoint supports only the other signal, which a failure would pause too.
    async fn send(&self, signal: Signal, deliveries: &[&Delivery]) -> Reply {
        let path = || self.paths[signal as usize].lock().unwrap_or_else(PoisonError::into_inner);
        let before = *path();
        let now = self.clock.steady_time();
        if let PathState::MissingUntil(end, status) = before
            && now < end
        {
            return unsupported(signal, status);
        }
        let body = encode(deliveries, &self.resource_attributes);
        let reply = self.export(signal, body).await.unwrap_or_else(Reply::Failed);
        if matches!(reply, Reply::Accepted | Reply::Partial { .. }) {
            *path() = PathState::Present;
        }
        if let Reply::Refused(status, _) = reply
            && before != PathState::Present
            && self.accepts(signal.other()).await
            // A single denial can come from a gateway that is starting.
            && (status == StatusCode::NOT_FOUND || !self.accepts(signal).await)
            // A parallel request may have succeeded meanwhile.
            && *path() != PathState::Present
        {
            *path() = PathState::MissingUntil(now + PATH_INTERVAL, status);
            return unsupported(signal, status);
        }
        reply
    }

    /// Sends requests in order, and returns their outcomes. It ends early if any request of the call has failed.
    async fn send_sequence(
        &self,
        batch: &[Delivery],
        mut requests: Sequence,
        progress: &Progress,
    ) -> Vec<(Vec<usize>, Outcome)> {
        let mut outcomes = Vec::new();
        while let Some(Request { signal, mut items, bytes }) = requests.pop_front() {
            let _room = progress.room.acquire_many(u32::try_from(bytes).unwrap_or(u32::MAX).min(progress.window)).await;
            let _permit = self.requests.acquire().await;
            if progress.has_failed.load(Ordering::Relaxed) || self.clock.steady_time() > progress.deadline {
                break;
            }
            let deliveries: Vec<&Delivery> = items.iter().map(|item| &batch[*item]).collect();
            let reply = self.send(signal, &deliveries).await;
            if matches!(reply, Reply::TooLarge(_)) && items.len() > 1 {
                requests.push_front(Request { signal, items: items.split_off(items.len() / 2), bytes: bytes / 2 });
                requests.push_front(Request { signal, items, bytes: bytes / 2 });
                continue;
            }
            match &reply {
                _ if signal != Signal::Metrics => {}
                Reply::Failed(error) if error.kind() == SinkErrorKind::Unconfirmed => self.unconfirmed.add(&deliveries),
                Reply::Accepted | Reply::Partial { .. } => self.unconfirmed.remove(&deliveries),
                Reply::BadRequest(_) => match self.unconfirmed.divide(batch, &items) {
                    (repeated, _) if repeated.is_empty() => {}
                    (repeated, others) if others.is_empty() => {
                        self.give_up(&deliveries);
                        outcomes.push((repeated, Outcome::Accepted(None)));
                        continue;
                    }
                    (repeated, others) => {
                        requests.push_front(Request { signal, items: others, bytes: bytes / 2 });
                        requests.push_front(Request { signal, items: repeated, bytes: bytes / 2 });
                        continue;
                    }
                },
                _ => {}
            }
            let outcome = self.outcome(reply, items.len());
            if matches!(outcome, Outcome::Accepted(_)) {
                progress.accepted.fetch_add(bytes, Ordering::Relaxed);
            }
            progress.has_failed.fetch_or(matches!(outcome, Outcome::Failed(_)), Ordering::Relaxed);
            // The lane sends the valid events of a rejected request again, and later ones must not overtake them.
            let is_repeated = !matches!(outcome, Outcome::Accepted(_)) && items.len() > 1;
            requests.retain(|later| !is_repeated || later.signal != signal);
            outcomes.push((items, outcome));
        }
        outcomes
    }

    fn give_up(&self, samples: &[&Delivery]) {
        self.unconfirmed.remove(samples);
        tracing::warn!(
            destination = %self.profile.destination(),
            samples = samples.len(),
            "the OTLP endpoint refused samples that it probably has from a request without a response; they are not sent again"
        );
    }

    /// Returns whether the endpoint has the path of a signal.
    async fn accepts(&self, signal: Signal) -> bool {
        self.export(signal, Vec::new()).await.is_ok_and(|reply| !matches!(reply, Reply::Refused(..) | Reply::Failed(_)))
    }

    /// Returns the outcome of each of the `items` in a request.
    fn outcome(&self, reply: Reply, items: usize) -> Outcome {
        match reply {
            Reply::Accepted => Outcome::Accepted(None),
            Reply::Partial { rejected, message } if rejected >= items as u64 => {
                Outcome::Rejected(Reason::new("the OTLP endpoint rejected the event").with_answer(message))
            }
            // OTLP forbids a retry, which would duplicate the accepted items.
            Reply::Partial { rejected, message } => {
                self.warn(rejected, &message);
                Outcome::partly_discarded(rejected, message)
            }
            Reply::TooLarge(reason) | Reply::Rejected(reason) | Reply::BadRequest(reason) => Outcome::Rejected(reason),
            Reply::Refused(_, error) | Reply::Failed(error) => Outcome::Failed(error),
        }
    }

    fn warn(&self, rejected: u64, response: &str) {
        let now = self.clock.steady_time();
        let mut partial = self.partial.lock().unwrap_or_else(PoisonError::into_inner);
        partial.rejected = partial.rejected.saturating_add(rejected);
        if partial.next_warning.is_none_or(|next| next <= now) {
            partial.next_warning = Some(now + WARNING_INTERVAL);
            tracing::warn!(
                destination = %self.profile.destination(),
                rejected_since_start = partial.rejected,
                response,
                "the OTLP endpoint reported a partial success; rejected events are not sent again"
            );
        }
    }
}

#[async_trait]
impl Sink for OtlpSink {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let (start, window) = (self.clock.steady_time(), self.window.bytes());
        let progress = Progress {
            window,
            room: Semaphore::new(window as usize),
            accepted: AtomicUsize::new(0),
            has_failed: AtomicBool::new(false),
            deadline: start + CALL_TIME,
        };
        let sequences = sequences(batch, &self.resource_attributes).into_iter();
        let sent = sequences.map(|requests| self.send_sequence(batch, requests, &progress));
        let results = join_all(sent).await;
        self.window
            .record(progress.accepted.into_inner(), (self.clock.steady_time() - start).to_std().unwrap_or_default());
        let mut outcomes = vec![Outcome::Untouched; batch.len()];
        for (items, mut outcome) in results.into_iter().flatten() {
            for item in items {
                // A note counts for the whole request.
                let next = if let Outcome::Accepted(_) = outcome { Outcome::Accepted(None) } else { outcome.clone() };
                outcomes[item] = std::mem::replace(&mut outcome, next);
            }
        }
        Ok(outcomes)
    }

    /// Sends an empty request for each signal. Many services support only one of them.
    async fn probe(&self) -> Result<Probe, SinkError> {
        let mut probe = Probe::new();
        let mut refusals = Vec::new();
        for signal in Signal::ALL {
            let name = signal.name();
            probe = match self.export(signal, Vec::new()).await? {
                Reply::Accepted | Reply::Partial { .. } => probe.with_proven(format!("the endpoint accepts {name}")),
                Reply::TooLarge(_) | Reply::Rejected(_) | Reply::BadRequest(_) => {
                    probe.with_unproven(format!("the endpoint accepts {name}: it rejects an empty request"))
                }
                Reply::Refused(status, error) => {
                    refusals.push((status, error));
                    probe.with_unproven(format!(
                        "the endpoint accepts {name}: it returns {status} for {}",
                        signal.path()
                    ))
                }
                Reply::Failed(error) => return Err(error),
            };
        }
        if refusals.len() == Signal::ALL.len() {
            if let Some((_, error)) = refusals.into_iter().find(|(status, _)| *status != StatusCode::NOT_FOUND) {
                return Err(error);
            }
            let context = "the OTLP endpoint returned 404 Not Found for /v1/logs and /v1/metrics; check `endpoint`";
            return Err(SinkError::new(SinkErrorKind::Misconfigured, context));
        }
        Ok(if probe.proven().is_empty() { probe.blind_to_credentials() } else { probe })
    }
}

fn compress(body: &[u8]) -> Result<Vec<u8>, SinkError> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    let compressed = encoder.write_all(body).and_then(|()| encoder.finish());
    compressed
        .map_err(|error| SinkError::new(SinkErrorKind::Unreachable, "cannot compress a request").with_source(error))
}

impl fmt::Debug for OtlpSink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OtlpSink").field("destination", self.profile.destination()).finish_non_exhaustive()
    }
}
