use std::sync::atomic::{AtomicBool, Ordering};
use std::{fmt, iter};

use async_trait::async_trait;
use aws_sdk_cloudwatch::{Client, config};
use chrono::TimeDelta;
use futures::stream::FuturesUnordered;
use tidegate_aws::{
    AwsConnection, AwsFailure, Concurrency, Meaning, Operation, Part as _, Quota, RefusalStreak, Service,
};
use tidegate_event::Event;
use tidegate_sink::{Delivery, DeliveryId, Outcome, Probe, Profile, Reason, Sink, SinkError};
use tokio::sync::OnceCell;

use crate::issue::RecentCloses;
use crate::piece::minute;
use crate::progress::Progress;
use crate::request::Request;
use crate::unconfirmed::UnconfirmedSamples;
use crate::{CloudWatchMetricsBuilder, CloudWatchMetricsConfig};

/// The time after which a delivery starts no more requests. The lane would cancel the delivery after two minutes, and
/// repeat all of it.
const MAX_DELIVERY: TimeDelta = TimeDelta::seconds(30);

/// The most parallel requests of a delivery. A full batch has ten, and CloudWatch accepts them in any order.
const PARALLEL_REQUESTS: usize = 10;
/// The default quota of `PutMetricData`, in requests a second.
const PUT_QUOTA: u32 = 500;

/// The size from which the SDK compresses a request by default.
const COMPRESS_FROM: usize = 10_240;

static CLOUDWATCH: Service = Service { name: "CloudWatch", corrections: &[] };
static PUT: Operation =
    Operation { service: &CLOUDWATCH, name: "PutMetricData", action: "cloudwatch:PutMetricData", harmless: false };
static LIST: Operation =
    Operation { service: &CLOUDWATCH, name: "ListMetrics", action: "cloudwatch:ListMetrics", harmless: true };

/// A [`Sink`] that writes samples and the state of issues to Amazon CloudWatch as metrics. See the [crate](crate).
///
/// Between deliveries it keeps the IDs of samples that may have been applied and must not be repeated. A restart
/// forgets them, so they are repeated after it.
pub struct CloudWatchMetrics {
    profile: Profile,
    namespace: String,
    settings: CloudWatchMetricsBuilder,
    client: OnceCell<Api>,
    unconfirmed: UnconfirmedSamples,
    /// Whether a response was lost, and no request has succeeded since. Only repeatable samples are sent then.
    is_in_doubt: AtomicBool,
    streak: RefusalStreak,
    closes: RecentCloses,
    concurrency: Concurrency,
    quota: Quota,
}

/// The client of the SDK. The sink compresses the requests itself, at a faster level.
struct Api {
    sdk: Client,
    /// The size from which a request is compressed, by the settings of the SDK.
    compress_from: usize,
}

impl CloudWatchMetrics {
    /// Returns a builder with default settings.
    pub fn builder(connection: AwsConnection) -> CloudWatchMetricsBuilder {
        CloudWatchMetricsBuilder { connection, config: CloudWatchMetricsConfig::default(), concurrency: None }
    }

    pub(crate) fn new(profile: Profile, namespace: String, settings: CloudWatchMetricsBuilder) -> Self {
        Self {
            profile,
            namespace,
            concurrency: Concurrency::new(PARALLEL_REQUESTS).with_total(settings.concurrency),
            settings,
            client: OnceCell::new(),
            unconfirmed: UnconfirmedSamples::default(),
            streak: RefusalStreak::default(),
            closes: RecentCloses::default(),
            is_in_doubt: AtomicBool::new(false),
            quota: Quota::per_second(PUT_QUOTA),
        }
    }

    fn aws(&self) -> &AwsConnection {
        &self.settings.connection
    }

    async fn client(&self) -> Result<&Api, SinkError> {
        let create = async || {
            let settings = self.aws().config().await?;
            let compress_from = match settings.disable_request_compression() {
                Some(true) => usize::MAX,
                _ => settings.request_min_compression_size_bytes().map_or(COMPRESS_FROM, |bytes| bytes as usize),
            };
            let uncompressed = config::Builder::from(settings).disable_request_compression(true);
            Ok(Api { sdk: Client::from_conf(uncompressed.build()), compress_from })
        };
        self.client.get_or_try_init(create).await
    }

    fn can_repeat(&self, delivery: &Delivery) -> bool {
        match &*delivery.event {
            Event::Metric(sample) => self.settings.config.on_unconfirmed.unwrap_or_default().repeats(sample),
            _ => true,
        }
    }

    /// Sends a request, and returns its samples that must not be repeated. They stay unconfirmed until the delivery ends,
    /// as the lane may cancel it.
    async fn send(&self, client: &Api, request: &Request, batch: &[Delivery]) -> Result<Vec<DeliveryId>, AwsFailure> {
        let _permit = self.concurrency.acquire().await;
        self.quota.wait().await;
        let deliveries = request.places().into_iter().filter_map(|place| batch.get(place));
        let once: Vec<DeliveryId> =
            deliveries.filter(|delivery| !self.can_repeat(delivery)).map(|delivery| delivery.id).collect();
        self.unconfirmed.add(&once);
        let namespace = format!("{}{}", self.namespace, request.origin().suffix());
        let body = request.body(&namespace, client.compress_from);
        let put = || {
            let body = body.clone();
            let empty = client.sdk.put_metric_data().namespace(&namespace).customize();
            empty.mutate_request(move |request| body.put_into(request)).send()
        };
        let result = self.aws().write(&PUT, put).await;
        self.concurrency.record(result.is_ok());
        match &result {
            Err(failure) if !may_be_stored(failure) => self.unconfirmed.remove(&once),
            result => self.is_in_doubt.store(result.is_err(), Ordering::Relaxed),
        }
        result.map(|_| once)
    }

    /// Checks that the service is available and the credentials are valid, with a request without metrics, which
    /// CloudWatch refuses.
    async fn send_nothing(&self, client: &Api) -> Result<(), SinkError> {
        let _permit = self.concurrency.acquire().await;
        let put = client.sdk.put_metric_data().namespace(&self.namespace).set_metric_data(Some(Vec::new()));
        match self.aws().call(&PUT, || put.clone().send()).await {
            Err(failure) if !failure.is_refused() => Err(failure.into()),
            _ => Ok(()),
        }
    }

    /// Completes the outcomes of samples that were unconfirmed before this delivery, and were not repeated. They are
    /// rejected once CloudWatch responds again. Until then they fail like the other items, so that the lane reports the
    /// outage.
    fn finish(&self, batch: &[Delivery], progress: Progress<'_>) -> Result<Vec<Outcome>, SinkError> {
        let (mut outcomes, failed) = progress.finish()?;
        let mut rejected = Vec::new();
        for (delivery, outcome) in batch.iter().zip(&mut outcomes) {
            if !matches!(outcome, Outcome::Untouched) || !self.unconfirmed.contains(delivery.id) {
                continue;
            }
            *outcome = if let Some(error) = &failed {
                Outcome::Failed(error.clone())
            } else {
                rejected.push(delivery.id);
                Outcome::Rejected(Reason::new(
                    "CloudWatch may have stored the sample, but its response was lost; it is not repeated, so that it \
                     does not count twice (see `on_unconfirmed`)",
                ))
            };
        }
        self.unconfirmed.remove(&rejected);
        Ok(outcomes)
    }
}

/// Returns whether CloudWatch may have stored a failed request. A proxy's 503 has no code, and proves nothing.
fn may_be_stored(failure: &AwsFailure) -> bool {
    failure.error().kind().may_have_applied()
        && !matches!(failure.code(), Some("ServiceUnavailable" | "ServiceUnavailableException"))
}

#[async_trait]
impl Sink for CloudWatchMetrics {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let client = self.client().await?;
        let deadline = self.aws().clock().steady_time() + MAX_DELIVERY;
        let is_in_doubt = self.is_in_doubt.load(Ordering::Relaxed);
        let is_skipped = |one: &Delivery| (is_in_doubt && !self.can_repeat(one)) || self.unconfirmed.contains(one.id);
        // Alarms only evaluate recent minutes, by the clock of AWS.
        let now = self.aws().now();
        self.closes.forget_before(minute(now));
        let start = |trial: Option<DeliveryId>| {
            let (labels, refusals) = (self.settings.config.labels.as_deref(), self.streak.delivery());
            let is_skipped = |one: &Delivery| is_skipped(one) && trial != Some(one.id);
            Progress::new(batch, is_skipped, &self.namespace, labels, &self.closes, now, refusals)
        };
        let mut progress = start(None);
        if progress.is_finished() && batch.iter().any(is_skipped) {
            if let Err(error) = self.send_nothing(client).await {
                // Without any failed sample, the lane would not notice the outage.
                return Ok(vec![Outcome::Failed(error); batch.len()]);
            }
            // CloudWatch can refuse an empty request while writes still fail, so one sample goes first.
            let trial = batch.iter().find(|one| is_skipped(one) && !self.unconfirmed.contains(one.id));
            progress = start(trial.map(|one| one.id));
        }
        let mut accepted = Vec::new();
        let mut running = FuturesUnordered::new();
        loop {
            let due = iter::from_fn(|| (self.aws().clock().steady_time() <= deadline).then(|| progress.next())?);
            let sends = due.map(|request| async move { (self.send(client, &request, batch).await, request) });
            let Some((result, request)) = self.concurrency.next_result(&mut running, sends).await else { break };
            progress.record(request, result.map(|once| accepted.extend(once)));
        }
        self.unconfirmed.remove(&accepted);
        self.finish(batch, progress)
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        let client = self.client().await?;
        let list = client.sdk.list_metrics().namespace(&self.namespace);
        match self.aws().call(&LIST, || list.clone().send()).await {
            // The permission to list metrics is optional.
            Err(failure) if failure.meaning() != Meaning::Denied => return Err(failure.into()),
            _ => self.send_nothing(client).await?,
        }
        let (region, namespace) = (self.aws().region(), &self.namespace);
        let write = format!(
            "the credentials allow {} in the namespace {namespace} (nothing was written, as metrics cannot be deleted)",
            PUT.action
        );
        // An integration that is paused for missing write access must stay paused after this probe.
        let probe = Probe::new()
            .blind_to_credentials()
            .with_proven(format!("the credentials are valid in {region}"))
            .with_unproven(write)
            .with_unproven(format!("{region} is the right region (CloudWatch accepts metrics in every region)"));
        Ok(self.aws().wrong_clock().into_iter().fold(probe, Probe::with_unproven))
    }
}

impl fmt::Debug for CloudWatchMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CloudWatchMetrics")
            .field("destination", self.profile.destination())
            .field("settings", &self.settings)
            .finish_non_exhaustive()
    }
}
