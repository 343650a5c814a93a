//! The requests of a delivery.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Request, Response};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use tidegate_base::Revealed;
use tidegate_event::{Acknowledgement, IssueEvent, Notice, Onset};
use tidegate_http::{Dialect as _, Progress, Step, date};
use tidegate_sink::{Delivery, FieldValues, Outcome, PageReason, Reason, Receipt, SinkError, SinkErrorKind};

use crate::payload::{self, Detail, KEY_HASH, dedup_key, key_hash};
use crate::receipt::{Acknowledged, Incident};
use crate::response::{Reply, interpret_edit, interpret_event};
use crate::rest::{self, Incidents, ListedAlert, Page, RestApi};
use crate::{PagerDuty, fields};

/// The wait between two events whose order matters, so that PagerDuty does not mix them up.
const PAUSE: Duration = Duration::from_secs(3);

/// The most incidents with the key of an issue whose alerts a delivery looks up. Each service has one at most.
const MAX_LOOKUPS: usize = 5;

/// The waits before a lookup that the service has answered with a server error is repeated.
const LOOKUP_WAITS: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(5)];

/// The rule that classifies the response to an event.
type Interpret = fn(&Response<Bytes>, &str, DateTime<Utc>) -> Reply;

/// The reason why a conversation has no receipt yet.
pub(crate) enum Stop {
    Send(Duration, Box<Request<Bytes>>),
    Rejected(Reason),
    Failed(SinkError),
}

impl Stop {
    pub(crate) fn into_step(self) -> Result<Step, SinkError> {
        match self {
            Self::Send(after, request) => Ok(Step::Send { after, request: *request }),
            Self::Rejected(reason) => Ok(Step::Done(Outcome::Rejected(reason))),
            Self::Failed(error) => Err(error),
        }
    }
}

impl From<SinkError> for Stop {
    fn from(error: SinkError) -> Self {
        Self::Failed(error)
    }
}

/// A delivery. At each step it runs from the start, and stops at the first request without a response.
pub(crate) struct Conversation<'a> {
    dialect: &'a PagerDuty,
    delivery: &'a Delivery,
    issue: &'a IssueEvent,
    fields: &'a FieldValues,
    key: Revealed,
    /// The responses that were not read yet.
    responses: &'a [Response<Bytes>],
    /// The time of the last response, by PagerDuty's clock if it has one.
    now: DateTime<Utc>,
    /// The wait before the next request.
    after: Duration,
    /// Whether a lookup has failed, so that an older incident may have absorbed the trigger.
    is_unchecked: bool,
}

impl<'a> Conversation<'a> {
    pub(crate) fn new(
        dialect: &'a PagerDuty,
        delivery: &'a Delivery,
        issue: &'a IssueEvent,
        fields: &'a FieldValues,
        responses: &'a [Response<Bytes>],
        now: DateTime<Utc>,
    ) -> Result<Self, SinkError> {
        let key = dialect.key()?;
        Ok(Self { dialect, delivery, issue, fields, key, responses, now, after: Duration::ZERO, is_unchecked: false })
    }

    pub(crate) fn run(mut self) -> Result<Option<Receipt>, Stop> {
        let prior = Incident::read(self.delivery.prior.as_ref());
        if self.issue.is_closed() {
            self.send_issue(None, interpret_event)?;
            return Ok(self.new_incident().receipt());
        }
        let incident = match prior {
            // A `trigger` would open a new incident if someone has resolved this one. It cannot change the title anyway.
            Some(prior) if self.issue.waits_to_close() => prior,
            None if self.issue.waits_to_close() => return Ok(None),
            // The receipt with the acknowledgement was lost in a crash.
            _ if self.issue.notice() == Some(Notice::AcknowledgementEnded) => self.replace()?,
            None => self.open_first()?,
            // Unlike the reason to page, the receipt shows whether a failed attempt has already replaced the incident.
            Some(_) if self.delivery.raises_severity() => self.replace()?,
            Some(prior) if prior.needs_check && self.issue.acknowledgement().is_none() => self.open_first()?,
            Some(prior) if self.issue.acknowledgement().is_some() => self.update(prior, None)?,
            Some(prior) if prior.opening == Some(self.issue.sequence) => self.update(prior, None)?,
            Some(prior) => self.update_unacknowledged(prior)?,
        };
        match self.issue.acknowledgement() {
            Some(acknowledgement) => self.acknowledge(incident, acknowledgement),
            None if self.is_unchecked => {
                let note = "the lookup has failed; if an older incident is still open, this has paged nobody";
                Ok(incident.receipt().map(|receipt| receipt.with_note(note)))
            }
            None => Ok(incident.receipt()),
        }
    }

    fn new_incident(&self) -> Incident {
        Incident {
            severity: self.issue.severity,
            since: self.now.timestamp(),
            acknowledged: None,
            opening: None,
            needs_check: false,
        }
    }

    /// Returns the progress of a trigger that may open the incident. The retry must only trigger, unless the severity rises again.
    fn opening(&self) -> Incident {
        Incident { opening: Some(self.issue.sequence), ..self.new_incident() }
    }

    fn open(&mut self, progress: Incident) -> Result<Incident, Stop> {
        self.send_issue(Some(progress), interpret_event)?;
        self.after = PAUSE;
        Ok(self.new_incident())
    }

    /// Opens the first incident of an episode. If an older, acknowledged one has absorbed the trigger, it replaces that.
    fn open_first(&mut self) -> Result<Incident, Stop> {
        let is_new = Onset::of(self.issue) != Onset::BeforeFirstMeasurement && self.issue.acknowledgement().is_none();
        let rest = if is_new { self.dialect.rest.as_ref() } else { None };
        let incident = self.open(Incident { needs_check: rest.is_some(), ..self.opening() })?;
        // A request to a failing API would delay the next pages. The poller can change the flag between two steps.
        let is_usable = |rest: &&RestApi| !self.responses.is_empty() || !rest.is_failing.load(Ordering::Relaxed);
        self.is_unchecked = rest.is_some_and(|rest| !is_usable(&rest));
        let Some(rest) = rest.filter(is_usable) else { return Ok(incident) };
        self.after = Duration::ZERO;
        if !self.has_older_incident(rest)? {
            return Ok(incident);
        }
        // If the resolve fails, the retry must repeat it.
        self.replace_with(Some(incident.with_acknowledged(Acknowledged::Possibly)))
    }

    /// Returns whether this routing key has an incident for the issue that was acknowledged before the problem began.
    fn has_older_incident(&mut self, rest: &RestApi) -> Result<bool, Stop> {
        let (key, onset, own_hash) = (dedup_key(&self.issue.key), Onset::of(self.issue), key_hash(&self.key));
        let incidents: Option<Incidents> = self.read(rest, rest.acknowledged_with_key(&key))?;
        let incidents = incidents.into_iter().flat_map(|page| page.items);
        let older = incidents.filter(|incident| incident.acknowledged_at().is_some_and(|at| onset.is_after(at)));
        for incident in older.take(MAX_LOOKUPS) {
            let alerts: Option<Page<ListedAlert>> = self.read(rest, rest.page(&rest::alerts(&incident.id), 0))?;
            // Another service of the account can have an alert with the same key.
            let is_own = |alert: &ListedAlert| {
                alert.alert_key.as_ref() == Some(&key) && alert.key_hash().is_none_or(|shown| shown == own_hash)
            };
            if alerts.is_some_and(|page| page.items.iter().any(is_own)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Reads from the REST API; `None` if it refuses. After a lost response, the retry does without it.
    fn read<T: DeserializeOwned>(
        &mut self,
        rest: &RestApi,
        request: Result<Request<Bytes>, SinkError>,
    ) -> Result<Option<T>, Stop> {
        let Ok(mut request) = request else { return Ok(None) };
        if let Some(progress) = self.opening().receipt() {
            request.extensions_mut().insert(Progress(progress));
        }
        let mut waits = LOOKUP_WAITS.into_iter();
        loop {
            let response = self.response(request.clone())?;
            match (rest.read(response, self.now), waits.next()) {
                (Ok(page), _) => return Ok(Some(page)),
                (Err(error), Some(wait)) if error.kind() == SinkErrorKind::Unavailable => self.after = wait,
                (Err(_), _) => {
                    self.is_unchecked = true;
                    return Ok(None);
                }
            }
        }
    }

    /// Opens a new incident in place of the open one. An acknowledged incident notifies nobody again, and the Events API
    /// cannot take the acknowledgement back.
    fn replace(&mut self) -> Result<Incident, Stop> {
        self.replace_with(None)
    }

    fn replace_with(&mut self, progress: Option<Incident>) -> Result<Incident, Stop> {
        if let Reply::Failed(error) = self.send(payload::resolve(self.issue), progress, interpret_event)? {
            return Err(error.into());
        }
        self.after = PAUSE;
        self.open(self.opening())
    }

    fn update(&mut self, prior: Incident, progress: Option<Incident>) -> Result<Incident, Stop> {
        self.send_issue(progress, if prior.opening.is_some() { interpret_event } else { interpret_edit })?;
        Ok(Incident { severity: self.issue.severity, opening: None, needs_check: false, ..prior })
    }

    /// Updates the incident of an issue that is not acknowledged, and replaces it if it would notify nobody.
    fn update_unacknowledged(&mut self, prior: Incident) -> Result<Incident, Stop> {
        let reason = self.delivery.page_reason();
        let rest = match (prior.acknowledged, &self.dialect.rest) {
            // Without the REST API, an acknowledgement in PagerDuty is invisible.
            (None, None) if reason == Some(PageReason::SevereMember) => return self.replace(),
            (None, None) => return self.update(prior, None),
            (None | Some(Acknowledged::InPagerDuty), Some(rest)) => rest,
            (Some(_), _) => return self.replace(),
        };
        // If the acknowledgement has ended in PagerDuty, people are paged already. And a user may have acknowledged the
        // incident since the last poll, without having seen a new alert of the group.
        let must_page = prior.acknowledged.is_some()
            || matches!(reason, Some(PageReason::NewMember | PageReason::SevereMember))
            || self.dialect.silenced.contains(self.issue.episode, prior.since);
        // The retry does without the REST API, whose failure must not hold back a page.
        let progress = must_page.then(|| prior.with_acknowledged(Acknowledged::Possibly));
        let updated = self.update(prior, progress)?;
        // The poller can change `silenced` between two steps.
        if !must_page && self.responses.is_empty() {
            return Ok(updated);
        }
        let incident = self.new_incident();
        if self.may_be_acknowledged(rest)? { self.replace() } else { Ok(incident) }
    }

    fn may_be_acknowledged(&mut self, rest: &RestApi) -> Result<bool, Stop> {
        let response = self.response(rest.acknowledged_with_key(&dedup_key(&self.issue.key))?)?;
        Ok(!rest.read::<Incidents>(response, self.now).is_ok_and(|page| page.items.is_empty()))
    }

    fn acknowledge(&mut self, incident: Incident, given: &Acknowledgement) -> Result<Option<Receipt>, Stop> {
        // All integrations of a region have the same destination, but only the one that has reported it is the origin.
        let may_be_origin = self.dialect.rest.is_some() && self.dialect.origins.may_contain(self.issue.episode);
        if may_be_origin && given.origin.as_ref() == Some(self.dialect.profile().destination()) {
            let acknowledged = incident.acknowledged.unwrap_or(Acknowledged::InPagerDuty);
            return Ok(incident.with_acknowledged(acknowledged).receipt());
        }
        let sent = incident.with_acknowledged(Acknowledged::Sent(given.at));
        // Sending it again would silence an incident whose acknowledgement has timed out in PagerDuty. A group returns to an
        // earlier acknowledgement when a member closes.
        if matches!(incident.acknowledged, Some(Acknowledged::Sent(at)) if at >= given.at) {
            return Ok(incident.receipt());
        }
        let progress = incident.with_acknowledged(Acknowledged::Possibly);
        match self.send(payload::acknowledge(self.issue), Some(progress), interpret_edit)? {
            Reply::Accepted => Ok(sent.receipt()),
            Reply::Failed(error) => Err(error.into()),
            Reply::TooLarge(reason) | Reply::Rejected(reason) => {
                Ok(incident.receipt().map(|receipt| receipt.with_note(format!("not acknowledged: {reason}"))))
            }
        }
    }

    /// Sends the `trigger` or `resolve` of the issue, and once more without details if it is too large.
    fn send_issue(&mut self, progress: Option<Incident>, interpret: Interpret) -> Result<(), Stop> {
        let mut reply = self.send(self.body(Detail::Full), progress, interpret)?;
        if matches!(reply, Reply::TooLarge(_)) {
            reply = self.send(self.body(Detail::Minimal), progress, interpret)?;
        }
        match reply {
            Reply::Accepted => Ok(()),
            Reply::Failed(error) => Err(error.into()),
            Reply::TooLarge(reason) | Reply::Rejected(reason) => Err(Stop::Rejected(reason)),
        }
    }

    fn body(&self, detail: Detail) -> Map<String, Value> {
        let mut body = payload::body(self.issue, &self.dialect.links, detail);
        fields::apply(&mut body, self.fields, detail);
        let details = body.get_mut("payload").and_then(|payload| payload.get_mut("custom_details"));
        if let Some(Value::Object(details)) = details.filter(|_| self.dialect.rest.is_some()) {
            details.insert(KEY_HASH.to_owned(), key_hash(&self.key).into());
        }
        body
    }

    fn send(
        &mut self,
        body: Map<String, Value>,
        progress: Option<Incident>,
        interpret: Interpret,
    ) -> Result<Reply, Stop> {
        let call = self.dialect.call(body, &self.key).with_progress(progress.and_then(Incident::receipt));
        let response = self.response(call.with_optional_body().build()?)?;
        Ok(interpret(response, &self.key, self.now))
    }

    /// Returns the next response, or stops with its request.
    fn response(&mut self, request: Request<Bytes>) -> Result<&'a Response<Bytes>, Stop> {
        let after = std::mem::take(&mut self.after);
        let Some(response) = self.responses.split_off_first() else {
            return Err(Stop::Send(after, Box::new(request)));
        };
        self.now = date(response).unwrap_or(self.now);
        Ok(response)
    }
}
