use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use aws_sdk_cloudwatchlogs::Client;
use chrono::{DateTime, TimeDelta, Utc};
use futures::stream::FuturesUnordered;
use tidegate_aws::{AwsConnection, AwsFailure, Concurrency, Outcomes, Part as _, Quota, RefusalStreak, Refusals};
use tidegate_base::Clock;
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError, SinkErrorKind};
use tokio::sync::OnceCell;

use crate::api::{
    ALREADY_ACCEPTED, CREATE_GROUP, CREATE_STREAM, EXISTS, NOT_FOUND, PUT, RejectedEvents, SEQUENCE_TOKEN,
};
use crate::failing::FailingStreams;
use crate::pack::{Options, Request, SMALL_MESSAGE, Stream, pack, streams};
use crate::{CloudWatchLogsBuilder, CloudWatchLogsConfig, probe};

/// How often a missing stream is created per request. A new one may not be available at once.
const MAX_CREATIONS: usize = 2;
/// The status of a proxy that does not accept such a large request.
const TOO_LARGE: u16 = 413;
/// The time after which a delivery starts no more requests. The lane would cancel the delivery after two minutes, and
/// repeat all of it.
const MAX_DELIVERY: TimeDelta = TimeDelta::minutes(1);
/// The lowest default quotas of any region, in requests a second.
const PUT_QUOTA: u32 = 1_500;
const CREATE_STREAM_QUOTA: u32 = 50;

/// A [`Sink`] that writes to a log group of CloudWatch Logs. See the [crate](crate).
///
/// A delivery can be cancelled at any time. Between deliveries, the sink keeps only connections, credentials and how
/// the service responded.
pub struct CloudWatchLogs {
    profile: Profile,
    pub(crate) group: String,
    pub(crate) settings: CloudWatchLogsBuilder,
    client: OnceCell<Client>,
    /// How often the group was created. It is locked meanwhile, so that parallel streams create it only once.
    group_creations: tokio::sync::Mutex<u64>,
    concurrency: Concurrency,
    failing: Mutex<FailingStreams>,
    put_quota: Quota,
    create_stream_quota: Quota,
    streak: RefusalStreak,
    /// The most bytes of a message, lowered once the service has refused a larger one.
    message_limit: AtomicUsize,
}

/// The state that the streams of a delivery share.
struct Progress<'a> {
    options: Options,
    clock: &'a dyn Clock,
    deadline: DateTime<Utc>,
    /// A request failed.
    failed: AtomicBool,
    /// The failure concerns all streams, so no more requests are started.
    stopped: AtomicBool,
    /// Some requests were not sent.
    unfinished: AtomicBool,
    refusals: Refusals<'a>,
    outcomes: Mutex<Outcomes>,
}

/// The reason why a request was not applied.
enum PutError {
    Refused(AwsFailure),
    Failed(SinkError),
    /// The delivery failed in another stream, or its time is up.
    Stopped,
}

impl From<AwsFailure> for PutError {
    fn from(failure: AwsFailure) -> Self {
        if failure.is_refused() { Self::Refused(failure) } else { Self::Failed(failure.into()) }
    }
}

impl CloudWatchLogs {
    /// Returns a builder for a sink that writes to the log group `group`.
    pub fn builder(connection: AwsConnection, group: impl Into<String>) -> CloudWatchLogsBuilder {
        let config = CloudWatchLogsConfig { group_name: Some(group.into()), ..CloudWatchLogsConfig::default() };
        CloudWatchLogsBuilder::new(connection, config)
    }

    pub(crate) fn new(profile: Profile, group: String, settings: CloudWatchLogsBuilder) -> Self {
        Self {
            profile,
            group,
            message_limit: AtomicUsize::new(settings.event_bytes),
            concurrency: Concurrency::new(settings.streams).with_total(settings.concurrency),
            failing: Mutex::default(),
            settings,
            client: OnceCell::new(),
            group_creations: tokio::sync::Mutex::default(),
            put_quota: Quota::per_second(PUT_QUOTA),
            create_stream_quota: Quota::per_second(CREATE_STREAM_QUOTA),
            streak: RefusalStreak::default(),
        }
    }

    pub(crate) async fn client(&self) -> Result<&Client, SinkError> {
        self.client.get_or_try_init(async || self.settings.aws.config().await.map(Client::new)).await
    }

    fn failing(&self) -> MutexGuard<'_, FailingStreams> {
        self.failing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes the events of one stream, one request after the other.
    async fn write(&self, client: &Client, batch: &[Delivery], stream: Stream, progress: &Progress<'_>) {
        if progress.check().is_err() {
            return progress.unfinished.store(true, Ordering::Relaxed);
        }
        let mut options = progress.options;
        let mut requests = progress.pack(batch, &stream.items, options);
        while let Some(request) = requests.pop_front() {
            let result = self.put(client, &stream.name, &request, progress).await;
            if !matches!(result, Err(PutError::Stopped)) {
                self.concurrency.record(result.is_ok());
            }
            match result {
                Ok(rejected) => {
                    progress.refusals.accepted();
                    self.failing().accept(&stream.name);
                    self.message_limit.fetch_min(options.limit, Ordering::Relaxed);
                    let items = request.items.into_iter().enumerate();
                    progress.record(items.map(|(index, item)| (item, rejected.outcome(index))));
                }
                Err(PutError::Refused(_)) if request.may_be_too_large() => {
                    options.limit = SMALL_MESSAGE;
                    let items: BTreeSet<usize> = request.items.into_iter().chain(rest(requests)).collect();
                    requests = progress.pack(batch, &Vec::from_iter(items), options);
                }
                Err(PutError::Refused(failure)) if request.size() == 1 && failure.status() == Some(TOO_LARGE) => {
                    progress.refusals.too_large(request.items, &failure.reason());
                }
                Err(PutError::Refused(failure)) => {
                    let items = request.items.clone();
                    if !progress.refusals.refused(request, &failure.reason(), &mut requests) {
                        // Later events must not overtake these.
                        return progress.record_all(items.into_iter().chain(rest(requests)), &Outcome::Untouched);
                    }
                }
                Err(PutError::Failed(error)) => {
                    progress.failed.store(true, Ordering::Relaxed);
                    progress.stopped.fetch_or(!self.can_continue_after(&error), Ordering::Relaxed);
                    let is_alone = self.failing().fail(&stream.name, error.kind())
                        && error.kind().backs_off()
                        && error.retry_after().is_none();
                    let scoped = |error: SinkError| if is_alone { error.of_item() } else { error };
                    // If the lane delays the failed items, it must delay the later ones too, or they would overtake.
                    let later = if error.kind().backs_off() {
                        let later =
                            SinkError::new(SinkErrorKind::Unreachable, "not sent, as an earlier request failed");
                        Outcome::Failed(scoped(later.with_source(error.clone())))
                    } else {
                        Outcome::Untouched
                    };
                    progress.record_all(request.items, &Outcome::Failed(scoped(error)));
                    return progress.record_all(rest(requests), &later);
                }
                Err(PutError::Stopped) => {
                    progress.unfinished.store(true, Ordering::Relaxed);
                    return progress.record_all(request.items.into_iter().chain(rest(requests)), &Outcome::Untouched);
                }
            }
        }
    }

    /// Returns whether other streams may succeed after an error. A few failures in a row lower the limit to one, which ends that.
    fn can_continue_after(&self, error: &SinkError) -> bool {
        let is_temporary = matches!(error.kind(), SinkErrorKind::Throttled | SinkErrorKind::Unavailable);
        is_temporary && error.retry_after().is_none() && self.concurrency.limit() > 1
    }

    /// Sends a request. If the stream is missing, creates it and sends the request again.
    async fn put(
        &self,
        client: &Client,
        stream: &str,
        request: &Request,
        progress: &Progress<'_>,
    ) -> Result<RejectedEvents, PutError> {
        let _permit = self.concurrency.acquire().await;
        let (mut creations, mut repeated) = (0, false);
        loop {
            self.put_quota.wait().await;
            progress.check()?;
            let put = || {
                let put = client.put_log_events().log_group_name(&self.group).log_stream_name(stream);
                put.set_log_events(Some(request.events.clone())).send()
            };
            let failure = match self.settings.aws.write(&PUT, put).await {
                Ok(output) => return Ok(RejectedEvents::read(output.rejected_log_events_info())),
                Err(failure) => failure,
            };
            match failure.code() {
                Some(ALREADY_ACCEPTED) => return Ok(RejectedEvents::default()),
                Some(SEQUENCE_TOKEN) if !repeated => repeated = true,
                Some(NOT_FOUND) if creations < MAX_CREATIONS => {
                    creations += 1;
                    self.create(client, stream, progress).await?;
                }
                Some(NOT_FOUND) => return Err(self.not_available_yet(stream)),
                _ => return Err(failure.into()),
            }
        }
    }

    /// Creates a stream, and the log group if it is missing and may be created.
    async fn create(&self, client: &Client, stream: &str, progress: &Progress<'_>) -> Result<(), PutError> {
        let creations_before = *self.group_creations.lock().await;
        if self.create_stream(client, stream, progress).await? {
            return Ok(());
        }
        if !self.settings.config.create_group {
            return Err(PutError::Failed(self.group_missing()));
        }
        let mut creations = self.group_creations.lock().await;
        if *creations == creations_before {
            progress.check()?;
            let create = || client.create_log_group().log_group_name(&self.group).send();
            let created = self.settings.aws.call(&CREATE_GROUP, create).await;
            exists(created).map_err(|failure| PutError::Failed(failure.into()))?;
            *creations += 1;
        }
        drop(creations);
        if self.create_stream(client, stream, progress).await? { Ok(()) } else { Err(self.not_available_yet(stream)) }
    }

    /// Returns `false` if the log group is missing.
    async fn create_stream(&self, client: &Client, stream: &str, progress: &Progress<'_>) -> Result<bool, PutError> {
        self.create_stream_quota.wait().await;
        progress.check()?;
        let create = || client.create_log_stream().log_group_name(&self.group).log_stream_name(stream).send();
        match exists(self.settings.aws.call(&CREATE_STREAM, create).await) {
            Ok(()) => Ok(true),
            Err(failure) if failure.code() == Some(NOT_FOUND) => Ok(false),
            Err(failure) => Err(PutError::Failed(failure.into())),
        }
    }

    pub(crate) fn group_missing(&self) -> SinkError {
        let context = format!(
            "the log group `{}` does not exist in {}; create it, or set `create_group = true` and allow {} in IAM, or \
             check `group_name` and `region`",
            self.group,
            self.settings.aws.region(),
            CREATE_GROUP.action
        );
        SinkError::new(SinkErrorKind::Misconfigured, context)
    }

    fn not_available_yet(&self, stream: &str) -> PutError {
        let context = format!("the new log stream `{stream}` of `{}` is not available yet", self.group);
        PutError::Failed(SinkError::new(SinkErrorKind::Unavailable, context))
    }
}

impl Progress<'_> {
    /// Returns an error if no more requests may be sent.
    fn check(&self) -> Result<(), PutError> {
        let stopped = self.stopped.load(Ordering::Relaxed) || self.clock.steady_time() > self.deadline;
        if stopped { Err(PutError::Stopped) } else { Ok(()) }
    }

    /// Returns the requests for `items`, and records those that the service would never accept.
    fn pack(&self, batch: &[Delivery], items: &[usize], options: Options) -> VecDeque<Request> {
        let (requests, rejected) = pack(batch, items, options);
        self.record(rejected.into_iter().map(|(item, reason)| (item, Outcome::Rejected(reason))));
        requests
    }

    fn record(&self, outcomes: impl IntoIterator<Item = (usize, Outcome)>) {
        let mut recorded = self.outcomes.lock().unwrap_or_else(PoisonError::into_inner);
        outcomes.into_iter().for_each(|(item, outcome)| recorded.record(item, outcome));
    }

    fn record_all(&self, items: impl IntoIterator<Item = usize>, outcome: &Outcome) {
        self.record(items.into_iter().map(|item| (item, outcome.clone())));
    }
}

/// Returns the items of the requests that were not sent.
fn rest(requests: VecDeque<Request>) -> impl Iterator<Item = usize> {
    requests.into_iter().flat_map(|request| request.items)
}

/// Whether a group or stream exists after its creation. Another process may have created it.
fn exists<T>(created: Result<T, AwsFailure>) -> Result<(), AwsFailure> {
    match created {
        Err(failure) if failure.code() == Some(EXISTS) => Ok(()),
        created => created.map(drop),
    }
}

#[async_trait]
impl Sink for CloudWatchLogs {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        if batch.is_empty() {
            return Ok(Vec::new());
        }
        let client = self.client().await?;
        let CloudWatchLogsBuilder { aws, config, .. } = &self.settings;
        let limit = self.message_limit.load(Ordering::Relaxed);
        let clock = aws.clock();
        let progress = Progress {
            options: Options { now: aws.now(), limit, oversize: config.oversize.unwrap_or_default() },
            clock,
            deadline: clock.steady_time() + MAX_DELIVERY,
            failed: AtomicBool::new(false),
            stopped: AtomicBool::new(false),
            unfinished: AtomicBool::new(false),
            refusals: self.streak.delivery(),
            outcomes: Mutex::new(Outcomes::new(batch.len())),
        };
        let mut running = FuturesUnordered::new();
        let mut streams = streams(batch);
        self.failing().sort(&mut streams);
        let mut writes = streams.into_iter().map(|stream| self.write(client, batch, stream, &progress));
        while self.concurrency.next_result(&mut running, &mut writes).await.is_some() {}
        drop((running, writes));
        let Progress { failed, unfinished, refusals, outcomes, .. } = progress;
        let outcomes = outcomes.into_inner().unwrap_or_else(PoisonError::into_inner);
        outcomes.finish(refusals, failed.into_inner(), !unfinished.into_inner())
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        probe::run(self).await
    }
}

impl fmt::Debug for CloudWatchLogs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CloudWatchLogs")
            .field("destination", self.profile.destination())
            .field("settings", &self.settings)
            .finish_non_exhaustive()
    }
}
