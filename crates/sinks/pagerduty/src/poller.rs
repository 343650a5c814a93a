//! Polls the REST API for acknowledgements.

use std::collections::{HashMap, HashSet};
use std::convert::Infallible;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::Request;
use serde::de::DeserializeOwned;
use tidegate_base::{Clock as _, Secret, SystemClock};
use tidegate_event::text::line;
use tidegate_event::{EpisodeId, Name};
use tidegate_http::{Dialect as _, Transport};
use tidegate_sink::{Listener, OpenAlert, Probe, Reply, Responder, Response, ResponseAction, SinkError, SinkErrorKind};

use crate::PagerDuty;
use crate::payload::{PROBE_KEY, dedup_key, key_hash};
use crate::receipt::{Acknowledged, Incident};
use crate::rest::{self, Incidents, ListedAcknowledgement, ListedAlert, ListedIncident, PAGE, Page, RestApi};

/// The wait between two polls.
const INTERVAL: Duration = Duration::from_secs(20);
/// The wait before each request. It allows 240 a minute, a quarter of the limit of a key.
const PACE: Duration = Duration::from_millis(250);
/// The most incidents whose alerts one poll looks up, so that the other incidents of an account do not delay ours.
const MAX_LOOKUPS: usize = 100;
/// PagerDuty lists no more items.
const MAX_ITEMS: usize = 10_000;
/// The longest name of a user, in units of UTF-16.
const AUTHOR: usize = 64;

/// The episodes whose incident is acknowledged although its receipt is not, with [`Incident::since`]. The next delivery
/// without an acknowledgement replaces such an incident: the acknowledgement has ended before it was delivered.
#[derive(Clone, Default)]
pub(crate) struct Silenced(Arc<Mutex<HashMap<EpisodeId, i64>>>);

impl Silenced {
    pub(crate) fn contains(&self, episode: EpisodeId, since: i64) -> bool {
        lock(&self.0).get(&episode) == Some(&since)
    }
}

/// The episodes whose acknowledgement came from this integration; `None` before the first poll. The acknowledgement names only
/// the destination, which all integrations of a region share.
#[derive(Clone, Default)]
pub(crate) struct Origins(Arc<Mutex<Option<HashSet<EpisodeId>>>>);

impl Origins {
    /// Returns `true` before the first poll, which can only cause a page too many.
    pub(crate) fn may_contain(&self, episode: EpisodeId) -> bool {
        lock(&self.0).as_ref().is_none_or(|episodes| episodes.contains(&episode))
    }

    /// Reads the origins from the receipts at the first poll. The sink sends only acknowledgements from elsewhere.
    fn restore(&self, alerts: &[OpenAlert]) {
        let is_unsent = |incident: Incident| matches!(incident.acknowledged, None | Some(Acknowledged::InPagerDuty));
        let acknowledged = alerts.iter().filter(|alert| alert.acknowledgement.is_some());
        let unsent = acknowledged.filter(|alert| Incident::read(alert.receipt.as_ref()).is_some_and(is_unsent));
        lock(&self.0).get_or_insert_with(|| unsent.map(|alert| alert.episode).collect());
    }

    fn update(&self, change: impl FnOnce(&mut HashSet<EpisodeId>)) {
        change(lock(&self.0).get_or_insert_default());
    }
}

/// The listener of a sink with an API key.
pub(crate) struct Poller<T> {
    rest: RestApi,
    transport: T,
    destination: Name,
    connection: String,
    routing_key: Secret,
    silenced: Silenced,
    origins: Origins,
    /// The alerts of the acknowledged incidents, by the ID of the incident.
    contents: Mutex<HashMap<String, Content>>,
    /// The time of the last acknowledgement that was reported. Reporting it again would undo its end.
    reported: Mutex<HashMap<EpisodeId, DateTime<Utc>>>,
}

/// The alerts of an incident, which the list of incidents omits.
struct Content {
    /// The time of the last acknowledgement. Alerts can join an incident, so each new one causes another lookup.
    acknowledged_at: DateTime<Utc>,
    /// The key of each alert, and the episode in its details.
    alerts: Vec<(String, Option<String>)>,
}

impl<T: Transport> Poller<T> {
    /// Returns `None` for a dialect without an API key.
    pub(crate) fn new(dialect: &PagerDuty, transport: T) -> Option<Self> {
        let rest = dialect.rest.clone()?;
        let destination = dialect.profile().destination().clone();
        let connection = format!("{destination}:{:08x}", fingerprint([&dialect.routing_key, &rest.key]));
        let silenced = dialect.silenced.clone();
        Some(Self {
            rest,
            transport,
            destination,
            connection,
            routing_key: dialect.routing_key.clone(),
            silenced,
            origins: dialect.origins.clone(),
            contents: Mutex::default(),
            reported: Mutex::default(),
        })
    }

    async fn run(&self, responder: &dyn Responder) -> Result<Infallible, SinkError> {
        // The first poll checks the key, even if no alert is open.
        self.poll(responder).await?;
        self.rest.is_failing.store(false, Ordering::Relaxed);
        responder.connected();
        loop {
            tokio::time::sleep(INTERVAL).await;
            if !responder.open_alerts().await.is_empty() {
                self.poll(responder).await?;
            }
        }
    }

    async fn poll(&self, responder: &dyn Responder) -> Result<(), SinkError> {
        self.origins.restore(&responder.open_alerts().await);
        let incidents: Vec<ListedIncident> = self.list(&rest::acknowledged()).await?;
        self.look_up_alerts(&incidents, &responder.open_alerts().await).await?;
        // The requests take time, in which the alerts can change.
        let alerts = responder.open_alerts().await;
        self.track(&alerts);
        let found = self.match_alerts(&incidents, &alerts);
        let mut silenced = HashMap::new();
        let mut missing = Vec::new();
        for (alert, acknowledgements) in alerts.iter().zip(found) {
            let Some(incident) = Incident::read(alert.receipt.as_ref()) else { continue };
            let by_user = latest_by_user(acknowledgements.iter().copied(), incident);
            if alert.acknowledgement.is_some() {
                // After a merge, the alert has the acknowledgements of the target, which can be older than the alert.
                if acknowledgements.is_empty() && self.is_origin(alert) {
                    missing.push(alert);
                }
                if by_user.is_some() && incident.acknowledged.is_none() {
                    silenced.insert(alert.episode, incident.since);
                }
                continue;
            }
            // The acknowledgement has just ended here, and the delivery that replaces the incident is still to come.
            if incident.acknowledged.is_some() {
                continue;
            }
            self.origins.update(|episodes| _ = episodes.remove(&alert.episode));
            let reported = lock(&self.reported).get(&alert.episode).copied();
            let is_silenced = match by_user.filter(|given| reported < Some(given.at)) {
                Some(given) => self.report(responder, alert, given).await,
                None => !acknowledgements.is_empty(),
            };
            if is_silenced {
                silenced.insert(alert.episode, incident.since);
            }
        }
        *lock(&self.silenced.0) = silenced;
        for alert in missing {
            self.report_end(responder, alert).await?;
        }
        Ok(())
    }

    /// Looks up the alerts of the incidents that can belong to one of `alerts`.
    async fn look_up_alerts(&self, incidents: &[ListedIncident], alerts: &[OpenAlert]) -> Result<(), SinkError> {
        let since =
            alerts.iter().filter_map(|alert| Incident::read(alert.receipt.as_ref())).map(|open| open.since).min();
        let mut unknown = Vec::new();
        {
            let mut contents = lock(&self.contents);
            let mut known = std::mem::take(&mut *contents);
            for incident in incidents {
                let Some(at) = incident.acknowledged_at() else { continue };
                match known.remove_entry(&incident.id).filter(|(_, content)| content.acknowledged_at == at) {
                    Some(entry) => contents.extend([entry]),
                    None if since.is_some_and(|since| since <= at.timestamp()) => unknown.push((at, &incident.id)),
                    None => {}
                }
            }
        }
        unknown.sort_unstable();
        for (acknowledged_at, id) in unknown.into_iter().rev().take(MAX_LOOKUPS) {
            self.look_up(id, acknowledged_at).await?;
        }
        Ok(())
    }

    /// Looks up the alerts of the incident `id`.
    async fn look_up(&self, id: &str, acknowledged_at: DateTime<Utc>) -> Result<(), SinkError> {
        // Another integration can have the same episode in another service of the account.
        let own_hash = self.routing_key.reveal().ok().map(|key| key_hash(&key));
        let is_own =
            |alert: &&ListedAlert| alert.key_hash().zip(own_hash.as_deref()).is_none_or(|(shown, own)| shown == own);
        let alerts: Vec<ListedAlert> = self.list(&rest::alerts(id)).await?;
        let names = |alert: &ListedAlert| Some((alert.alert_key.clone()?, alert.episode().map(str::to_owned)));
        let alerts = alerts.iter().filter(is_own).filter_map(names).collect();
        lock(&self.contents).insert(id.to_owned(), Content { acknowledged_at, alerts });
        Ok(())
    }

    /// Returns the acknowledgements in PagerDuty for each of `alerts`.
    fn match_alerts<'a>(
        &self,
        incidents: &'a [ListedIncident],
        alerts: &[OpenAlert],
    ) -> Vec<Vec<&'a ListedAcknowledgement>> {
        let contents = lock(&self.contents);
        let mut by_key: HashMap<&str, Vec<_>> = HashMap::new();
        for incident in incidents {
            for (key, episode) in contents.get(&incident.id).into_iter().flat_map(|content| &content.alerts) {
                by_key.entry(key).or_default().push((episode, incident));
            }
        }
        let of_alert = |alert: &OpenAlert| {
            let episode = alert.episode.to_string();
            let candidates = by_key.get(&*dedup_key(&alert.key)).into_iter().flatten();
            // Another agent can have an alert with the same key in another service.
            let own = candidates.filter(|(shown, _)| shown.as_ref().is_none_or(|shown| *shown == episode));
            own.flat_map(|&(_, incident)| incident.acknowledgements()).collect()
        };
        alerts.iter().map(of_alert).collect()
    }

    /// Drops the state of the alerts that are no longer open.
    fn track(&self, alerts: &[OpenAlert]) {
        let open: HashSet<EpisodeId> = alerts.iter().map(|alert| alert.episode).collect();
        lock(&self.reported).retain(|episode, _| open.contains(episode));
        self.origins.update(|episodes| episodes.retain(|episode| open.contains(episode)));
    }

    fn is_origin(&self, alert: &OpenAlert) -> bool {
        let origin = alert.acknowledgement.as_ref().and_then(|given| given.origin.as_ref());
        origin == Some(&self.destination) && self.origins.may_contain(alert.episode)
    }

    /// Reports an acknowledgement. Returns whether it was saved.
    async fn report(&self, responder: &dyn Responder, alert: &OpenAlert, given: &ListedAcknowledgement) -> bool {
        let Some((user, name)) = given.user() else { return false };
        self.origins.update(|episodes| _ = episodes.insert(alert.episode));
        let response = Response::new(self.destination.clone(), alert.episode, ResponseAction::Acknowledge, user);
        // The next poll repeats a response that was not saved.
        let Reply::Saved(_) = responder.respond(response.with_author(line(name, AUTHOR))).await else { return false };
        lock(&self.reported).insert(alert.episode, given.at);
        true
    }

    /// Ends the acknowledgement of `alert`, unless an acknowledged incident has it after all: incidents move between the
    /// pages of the list, and a merge moves alerts between incidents.
    async fn report_end(&self, responder: &dyn Responder, alert: &OpenAlert) -> Result<(), SinkError> {
        let page: Incidents = self.get(|| self.rest.acknowledged_with_key(&dedup_key(&alert.key))).await?;
        for incident in &page.items {
            let Some(acknowledged_at) = incident.acknowledged_at() else { continue };
            self.look_up(&incident.id, acknowledged_at).await?;
        }
        if self.match_alerts(&page.items, std::slice::from_ref(alert)).iter().all(Vec::is_empty) {
            let action = ResponseAction::Unacknowledge;
            responder.respond(Response::new(self.destination.clone(), alert.episode, action, "PagerDuty")).await;
        }
        Ok(())
    }

    async fn list<I: DeserializeOwned>(&self, path: &str) -> Result<Vec<I>, SinkError> {
        let mut items = Vec::new();
        for offset in (0..MAX_ITEMS).step_by(PAGE) {
            let page: Page<I> = self.get(|| self.rest.page(path, offset)).await?;
            items.extend(page.items);
            if !page.more {
                break;
            }
        }
        Ok(items)
    }

    /// Sends a request, and once more if it has exceeded the rate limit.
    async fn get<R: DeserializeOwned>(
        &self,
        request: impl Fn() -> Result<Request<Bytes>, SinkError>,
    ) -> Result<R, SinkError> {
        let wait = match self.send(request()?).await {
            Err(error) if error.kind() == SinkErrorKind::Throttled => error.retry_after().unwrap_or_default(),
            result => return result,
        };
        tokio::time::sleep(wait).await;
        self.send(request()?).await
    }

    async fn send<R: DeserializeOwned>(&self, request: Request<Bytes>) -> Result<R, SinkError> {
        tokio::time::sleep(PACE).await;
        let response = self.transport.send(request).await?;
        self.rest.read(&response, SystemClock::new().system_time())
    }
}

#[async_trait]
impl<T: Transport> Listener for Poller<T> {
    fn tokens(&self) -> Vec<&Secret> {
        vec![&self.routing_key, &self.rest.key]
    }

    fn connection(&self) -> &str {
        &self.connection
    }

    async fn listen(&self, responder: &dyn Responder) -> SinkError {
        let Err(error) = self.run(responder).await;
        self.rest.is_failing.store(true, Ordering::Relaxed);
        error
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.send::<Incidents>(self.rest.acknowledged_with_key(PROBE_KEY)?).await?;
        Ok(Probe::new()
            .with_proven("`api_key` can read incidents")
            .with_unproven("`api_key` belongs to the same account as the routing key"))
    }
}

/// Returns the last acknowledgement by a user that covers the present alert of `incident`.
fn latest_by_user<'a>(
    acknowledgements: impl Iterator<Item = &'a ListedAcknowledgement>,
    incident: Incident,
) -> Option<&'a ListedAcknowledgement> {
    let covering = acknowledgements.filter(|given| given.at.timestamp() >= incident.since);
    covering.filter(|given| given.user().is_some()).max_by_key(|given| given.at)
}

/// Returns a number that differs between integrations, and is too short to reveal their keys.
fn fingerprint(keys: [&Secret; 2]) -> u64 {
    let mut hasher = DefaultHasher::new();
    for key in keys {
        key.reveal().map_or_else(|_| key.to_string(), |text| text.to_string()).hash(&mut hasher);
    }
    hasher.finish() >> 32
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
