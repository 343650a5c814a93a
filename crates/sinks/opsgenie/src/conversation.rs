//! The requests of a delivery: look up the alert, change it, and poll until the queued changes are applied.

mod merge;
mod outcome;
mod poll;
mod request;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use http::Response;
use tidegate_event::{Acknowledgement, Event, IssueEvent, Notice};
use tidegate_sink::{Delivery, FieldValues, Outcome, PageReason, Reason, SinkError, SinkErrorKind};

use self::merge::{MAX_FAILED_CHECKS, Replacement};
use crate::fields;
use crate::receipt::{Acknowledged, AlertReceipt};
use crate::response::{ChangeResponse, Classifier, Lookup};
use crate::service::Flavor;

/// The number of polls where a longer wait brings little: in a probe, for an alert that may be queued, and in Jira Service
/// Management, which does not document status requests for the key of an integration.
pub(crate) const QUICK_POLLS: usize = 3;
/// The most polls after the quick ones, for a close that Jira Service Management applies late.
const SLOW_POLLS: usize = 17;
/// The longest total wait of a delivery. A lane cancels a delivery after two minutes, and the requests take time too.
pub(crate) const MAX_WAIT: Duration = Duration::from_secs(95);

/// The wait between the close of an alert and a new one with the same alias, if the close may still be queued.
const CLOSE_WAIT: Duration = Duration::from_secs(5);

/// The settings of the sink.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) destination: &'a str,
    pub(crate) key_hash: Option<u32>,
    pub(crate) endpoint: &'a str,
    pub(crate) classifier: Classifier<'a>,
    /// The wait before each round of status requests.
    pub(crate) polls: &'a [Duration],
}

impl Context<'_> {
    /// Returns the wait between the polls that follow the quick ones.
    fn slow_poll(&self) -> Duration {
        self.polls.iter().take(QUICK_POLLS).next_back().copied().unwrap_or_default()
    }
}

/// A change of an alert.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Create,
    Message,
    Description,
    Priority,
    Note,
    Acknowledge,
    Close,
}

/// The changes that update an alert.
const UPDATE: [Change; 3] = [Change::Message, Change::Description, Change::Priority];

impl Change {
    /// Returns whether it only changes an open alert, and so pages nobody.
    fn is_edit(self) -> bool {
        !matches!(self, Self::Create | Self::Close)
    }

    fn name(self) -> &'static str {
        match self {
            Self::Create => "creation",
            Self::Message => "message",
            Self::Description => "description",
            Self::Priority => "priority",
            Self::Note => "note",
            Self::Acknowledge => "acknowledgement",
            Self::Close => "close",
        }
    }
}

/// The next request.
#[derive(Debug, Clone, Copy)]
enum Next {
    /// Looks up the alert, after this many earlier lookups.
    Lookup(usize),
    /// Looks up the alert after its creation, and after this many failed lookups.
    Check(usize),
    /// Looks up an alert until its close is applied, after this many earlier lookups.
    AwaitClose(usize),
    Change(Change),
    /// Requests the status of the queued change at `index`.
    Poll {
        round: usize,
        index: usize,
    },
}

/// The results of the changes so far.
#[derive(Debug, Default)]
struct Results {
    applied: Vec<Change>,
    rejected: Vec<(Change, Reason)>,
    /// The rejected changes that the service has left out on purpose.
    declined: Vec<Change>,
    /// A change failed because there is no open alert.
    not_open: bool,
    /// The changes count as applied, but the service has not reported that.
    is_assumed: bool,
    /// A close has named the alert by its ID.
    has_closed_by_id: bool,
}

/// The state of a conversation. It is rebuilt from all responses at each step.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Conversation<'a> {
    issue: &'a IssueEvent,
    fields: &'a FieldValues,
    /// The service rejected the alert with its responders.
    omits_responders: bool,
    page_reason: Option<PageReason>,
    alias: String,
    prior: Option<AlertReceipt>,
    /// Whether an earlier delivery has certainly created the alert.
    exists: bool,
    /// Whether an earlier attempt may have changed the alert since the receipt.
    maybe_applied: bool,
    alert_id: Option<String>,
    has_status: bool,
    /// Whether a creation may have only raised the count of an older alert.
    needs_check: bool,
    /// The ID of the alert that was closed in order to page again.
    replacing: Option<String>,
    replacement: Replacement,
    has_replaced_older: bool,
    /// Whether the close before a new page has found its alert closed already.
    has_missed_close: bool,
    context: Context<'a>,
    next: Next,
    /// The wait before the next request.
    after: Duration,
    /// All waits so far.
    waited: Duration,
    /// The changes to send after the next one.
    remaining: VecDeque<Change>,
    /// The changes in the service's queue, with their request IDs.
    queued: Vec<(Change, String)>,
    results: Results,
    created: bool,
    /// The acknowledgement to pass on. One that came from this service is left out.
    acknowledgement: Option<&'a Acknowledgement>,
    /// The state of the open alert, after the requests so far.
    acknowledged: Option<Acknowledged>,
}

impl<'a> Conversation<'a> {
    /// Starts a conversation. Returns `None` for an event that is not an issue.
    pub(crate) fn new(delivery: &'a Delivery, fields: &'a FieldValues, context: Context<'a>) -> Option<Self> {
        let Event::Issue(issue) = &*delivery.event else { return None };
        let alias = issue.key.pager_id();
        let receipt = delivery.prior.as_ref().and_then(|receipt| receipt.read::<AlertReceipt>().ok());
        let prior = receipt.filter(|receipt| receipt.alias == alias);
        let has_other_key =
            prior.as_ref().and_then(|prior| prior.key_hash).is_some_and(|hash| Some(hash) != context.key_hash);
        let exists = prior.as_ref().is_some_and(|prior| !prior.unconfirmed) && !has_other_key;
        let is_jsm = context.classifier.flavor == Flavor::Jsm;
        let page_reason = delivery.page_reason();
        let acknowledged = match issue.notice() {
            // The receipt with the acknowledgement was lost in a crash.
            Some(Notice::AcknowledgementEnded) => Some(Acknowledged::Possibly),
            _ => prior.as_ref().and_then(|prior| prior.acknowledged),
        };
        let is_foreign = |given: &&Acknowledgement| given.origin.as_deref() != Some(context.destination);
        let acknowledgement = issue.acknowledgement().filter(|_| !issue.is_closed()).filter(is_foreign);
        // Unlike the reason to page, the receipt shows whether a failed attempt has already replaced the alert.
        let has_risen = prior.is_some() && delivery.raises_severity();
        let has_risen_member = page_reason == Some(PageReason::SevereMember)
            && prior.as_ref().is_some_and(|prior| prior.creating != Some(issue.sequence));
        let pages_again =
            has_risen || has_risen_member || (acknowledged.is_some() && issue.acknowledgement().is_none());
        let same_key = if has_other_key { None } else { prior.as_ref() };
        let failed_checks = same_key.and_then(|prior| prior.failed_checks);
        let update: &[Change] = if is_jsm { &[Change::Note] } else { &UPDATE };
        let (next, remaining): (_, &[Change]) = match (exists, delivery.maybe_applied || has_other_key) {
            _ if issue.is_closed() => (Next::Change(Change::Close), &[]),
            // A recovery only updates an alert that is open.
            _ if issue.waits_to_close() && is_jsm => (Next::Change(Change::Note), &[]),
            _ if issue.waits_to_close() => (Next::Change(UPDATE[0]), &UPDATE[1..]),
            // An acknowledged alert notifies nobody again, so a new one replaces it. Jira Service Management has no
            // request that takes an acknowledgement back.
            _ if pages_again => (Next::Change(Change::Close), &[]),
            (true, _) if failed_checks.is_some_and(|failed| failed < MAX_FAILED_CHECKS) => {
                (Next::Check(0), if issue.sequence > 1 { update } else { &[] })
            }
            (true, _) if is_jsm => (Next::Change(Change::Note), &[]),
            (true, _) => (Next::Change(UPDATE[0]), &UPDATE[1..]),
            // Jira Service Management may refuse lookups. A repeated creation only increases the count of the
            // alert, but a note can appear twice.
            (false, true) if !is_jsm => (Next::Lookup(0), &[]),
            // If the alert exists, creating it again does not change its text.
            (false, true) if issue.sequence > 1 => (Next::Change(Change::Create), &[Change::Note]),
            (false, _) => (Next::Change(Change::Create), &[]),
        };
        Some(Self {
            issue,
            fields,
            omits_responders: false,
            page_reason,
            alias,
            exists,
            maybe_applied: delivery.maybe_applied,
            alert_id: same_key.and_then(|prior| prior.alert_id.clone()),
            has_status: same_key.is_some_and(|prior| prior.has_status),
            needs_check: false,
            replacing: prior.as_ref().and_then(|prior| prior.replacing.clone()),
            replacement: Replacement::None,
            has_missed_close: false,
            has_replaced_older: prior.as_ref().is_some_and(|prior| prior.has_replaced_older),
            prior,
            context,
            next,
            after: Duration::ZERO,
            waited: Duration::ZERO,
            remaining: remaining.iter().copied().collect(),
            queued: Vec::new(),
            results: Results::default(),
            created: false,
            acknowledgement,
            acknowledged,
        })
    }

    /// Handles the response to the last request. Returns an outcome if the delivery is complete.
    pub(crate) fn handle_response(&mut self, response: &Response<Bytes>) -> Result<Option<Outcome>, SinkError> {
        self.after = Duration::ZERO;
        match self.next {
            Next::Lookup(lookups) => self.handle_lookup(lookups, response).map(|()| None),
            Next::Check(checks) => Ok(self.handle_check(checks, response)),
            Next::AwaitClose(lookups) => self.handle_awaited_close(lookups, response).map(|()| None),
            Next::Change(change) => self.handle_change(change, response),
            Next::Poll { round, index } => self.handle_poll(round, index, response),
        }
    }

    fn handle_lookup(&mut self, lookups: usize, response: &Response<Bytes>) -> Result<(), SinkError> {
        match self.context.classifier.lookup(response) {
            Lookup::Open(alert) if self.starts_replacement(&alert) => {
                // An earlier creation may still be queued.
                if self.issue.sequence > 1 {
                    self.remaining.extend(UPDATE);
                }
            }
            Lookup::Open(alert) => {
                self.alert_id = alert.id;
                self.remaining.extend(UPDATE);
                self.send_next_change();
            }
            Lookup::Closed(_) | Lookup::Absent if lookups < QUICK_POLLS.min(self.context.polls.len()) => {
                self.wait(self.context.polls[lookups]);
                self.next = Next::Lookup(lookups + 1);
            }
            Lookup::Closed(_) | Lookup::Absent | Lookup::Refused => {
                // If the alert exists after all, creating it again does not change its text.
                if self.issue.sequence > 1 {
                    self.remaining.extend(UPDATE);
                }
                self.next = Next::Change(Change::Create);
            }
            Lookup::Failed(error) => return Err(error.of_edit()),
        }
        Ok(())
    }

    fn handle_change(&mut self, change: Change, response: &Response<Bytes>) -> Result<Option<Outcome>, SinkError> {
        match change {
            Change::Create => (self.created, self.needs_check, self.alert_id) = (true, true, None),
            Change::Acknowledge => self.acknowledged = self.acknowledgement.map(|given| Acknowledged::At(given.at)),
            Change::Close => self.results.has_closed_by_id = self.alert_id.is_some(),
            Change::Message | Change::Description | Change::Priority | Change::Note => {}
        }
        let classifier = self.context.classifier;
        // The older alert can belong to a team whose alerts this key may not close.
        let is_side_change = change.is_edit() || self.replacement == Replacement::Closing;
        match if is_side_change { classifier.side_change(response) } else { classifier.change(response) } {
            ChangeResponse::Queued(Some(id)) => self.queued.push((change, id)),
            ChangeResponse::Queued(None) => {
                let service = classifier.flavor.service();
                let context =
                    format!("{service} queued the request but returned no valid request ID; check `endpoint`");
                return Err(SinkError::new(SinkErrorKind::Unconfirmed, context));
            }
            ChangeResponse::NotOpen if change == Change::Create => return Err(classifier.wrong_service(response)),
            ChangeResponse::NotOpen => self.results.not_open = true,
            ChangeResponse::Rejected(reason) => self.results.rejected.push((change, reason)),
            ChangeResponse::Refused(reason) => self.decline(change, reason),
            ChangeResponse::Failed(error) => return Err(error),
        }
        // Updates wait until a queued creation is applied. One that overtook it would find no alert.
        let is_creation_queued = change == Change::Create && !self.queued.is_empty();
        if !is_creation_queued && self.send_next_change() {
            return Ok(None);
        }
        self.start_round(0)
    }

    fn decline(&mut self, change: Change, reason: Reason) {
        self.results.declined.push(change);
        self.results.rejected.push((change, reason));
    }

    /// Evaluates the results once no change is queued. Returns `None` if there are more changes to send.
    fn finish(&mut self) -> Option<Outcome> {
        if self.replacement == Replacement::Closing {
            return self.finish_replacing_close();
        }
        // A crash may have lost the receipt of a later alert with this alias. Before a new page, the check finds that alert:
        // a close by the alias could hit the one with which another integration has just paged.
        let has_missed_close = self.results.has_closed_by_id && self.results.not_open && self.maybe_applied;
        self.has_missed_close |= has_missed_close;
        if has_missed_close && self.issue.is_closed() {
            (self.alert_id, self.results) = (None, Results::default());
            self.next = Next::Change(Change::Close);
            return None;
        }
        // A responder from a label may be invalid. Without responders, the account's own rules can still route the alert.
        let was_rejected = self.results.rejected.iter().any(|(change, _)| *change == Change::Create);
        if was_rejected && !self.omits_responders && !fields::responders(self.fields).is_empty() {
            self.omits_responders = true;
            self.results = Results::default();
            self.next = Next::Change(Change::Create);
            return None;
        }
        // If the alert was closed or deleted while the problem persists, a new alert notifies the people on call. One that
        // is closed right after its creation stays closed: the integration may be set up to do that.
        let is_jsm = self.context.classifier.flavor == Flavor::Jsm;
        let update: &[Change] = if is_jsm { &[Change::Note] } else { &UPDATE };
        let was_closed = self.results.applied.contains(&Change::Close);
        if self.issue.waits_to_close() && (self.results.not_open || !self.exists) {
            return Some(self.accepted(&AlertReceipt { unconfirmed: true, ..self.receipt() }));
        }
        if (self.results.not_open || was_closed) && !self.issue.is_closed() && !self.created {
            if was_closed && is_jsm {
                // Jira Service Management may not report that the close was applied.
                self.wait(CLOSE_WAIT);
            }
            // The close may have overtaken the creation of the last attempt. Another creation would not change that alert.
            if !was_closed && self.prior.as_ref().is_some_and(|prior| prior.unconfirmed) {
                self.remaining.extend(update);
            }
            if was_closed {
                self.replacing = self.alert_id.take();
            }
            self.create_again();
            return None;
        }
        // An alert that cannot be closed at least shows the new severity. If it stays acknowledged, the event is rejected.
        if !self.issue.is_closed()
            && self.acknowledged.is_none()
            && self.results.rejected.extract_if(.., |(change, _)| *change == Change::Close).count() > 0
        {
            self.remaining.extend(update);
        }
        if self.results.rejected.iter().any(|(change, _)| self.is_essential(*change)) {
            return self.rejection().map(Outcome::Rejected);
        }
        if self.needs_check {
            self.next = Next::Check(0);
            return None;
        }
        if self.send_next_change() {
            return None;
        }
        // A group returns to an earlier acknowledgement when a member closes.
        let is_sent =
            |given: &Acknowledgement| matches!(self.acknowledged, Some(Acknowledged::At(at)) if at >= given.at);
        // The acknowledgement comes last: it would find no alert if it overtook the creation.
        if self.acknowledgement.is_some_and(|given| !is_sent(given)) {
            self.next = Next::Change(Change::Acknowledge);
            return None;
        }
        Some(self.accepted(&self.receipt()))
    }

    fn create_again(&mut self) {
        self.results = Results::default();
        self.acknowledged = None;
        self.next = Next::Change(Change::Create);
    }

    fn send_next_change(&mut self) -> bool {
        let next = self.remaining.pop_front();
        if let Some(change) = next {
            self.next = Next::Change(change);
        }
        next.is_some()
    }

    fn wait(&mut self, wait: Duration) {
        self.after = wait;
        self.waited += wait;
    }
}

/// Returns the path that reports the status of the queued change `id`.
pub(crate) fn status_path(id: &str) -> String {
    format!("/v2/alerts/requests/{id}")
}
