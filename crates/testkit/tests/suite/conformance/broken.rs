//! A sink that breaks one rule at a time.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use async_trait::async_trait;
use tidegate_base::task::yield_once;
use tidegate_event::{EpisodeId, Event, EventKind, IssueEvent, IssueKey};
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Reason, Receipt, Sink, SinkError, SinkErrorKind};
use tidegate_testkit::model::MessageService;
use tidegate_testkit::sample;

pub(crate) const TOKEN: &str = "xoxb-1234-secret";

/// Defines the faults, each with the rules that it breaks.
macro_rules! faults {
    ($($fault:ident: $($rule:literal),+;)+) => {
        #[derive(Debug, Clone, Copy, PartialEq)]
        pub(crate) enum Fault {
            None,
            /// No fault: a sink may trust a receipt that it can read.
            TrustsShortReceipts,
            $($fault,)+
        }

        pub(crate) const FAULTS: &[(Fault, &[&str])] = &[$((Fault::$fault, &[$($rule),+]),)+];
    };
}

faults! {
    OutcomeForEmptyBatch: "an_empty_batch_has_no_outcome";
    OmitsLastOutcome: "each_item_has_one_outcome";
    FailsFullBatches: "a_full_batch_has_one_outcome_each";
    ReversesOutcomes: "a_rejected_item_is_told_in_its_place";
    FailsOthersWithRejected: "a_rejected_item_is_told_in_its_place";
    SkipsOthersWithRejected: "a_rejected_item_is_told_in_its_place";
    RejectsNotifications: "every_kind_of_its_profile_is_taken";
    ChangesProfile: "the_profile_stays_the_same", "boxed_and_shared_it_is_the_same";
    IgnoresCloses: "an_issue_opens_is_updated_and_closes";
    IgnoresPrior: "an_issue_opens_is_updated_and_closes";
    DropsReceipts: "an_issue_opens_is_updated_and_closes";
    RejectsUnknownCloses: "an_issue_that_was_never_open_there_closes";
    FailsSecondClose: "a_second_close_does_no_harm";
    IgnoresClosedKeys: "another_episode_opens_anew";
    EditsFirstMessage: "issues_do_not_touch_each_other";
    RejectsSecondAttempts: "what_may_have_been_applied_is_taken";
    IgnoresMaybeApplied: "what_may_have_been_applied_does_not_stand_twice";
    LongReceipts: "a_receipt_is_short";
    RejectsInvalidReceipts: "a_receipt_of_another_shape_is_as_good_as_none";
    RejectsRevisions: "a_notification_is_revised";
    RejectsControlCharacters: "any_text_is_taken";
    RejectsEmptyTexts: "empty_texts_are_taken";
    SplitsCharacters: "the_longest_texts_are_taken";
    StaysBusyAfterCancel: "a_call_may_be_dropped_at_any_await", "calls_at_once_all_answer";
    ProbeFails: "a_working_sink_proves_something";
    ProbeIsEmpty: "a_working_sink_proves_something";
    ProbeChanges: "a_working_sink_proves_something";
    ProbeEditsMessage: "a_working_sink_proves_something";
    ProbePostsMessage: "a_working_sink_proves_something";
    TokenInDebug: "nothing_tells_a_secret";
    TokenInProbe: "nothing_tells_a_secret";
    TokenInError: "nothing_tells_a_secret";
    ErrorWithTwoLines: "a_failure_is_told_in_one_line";
    ErrorRepeatsSource: "a_failure_is_told_in_one_line";
    AcceptsFailures: "a_failure_is_told_in_one_line";
    ReportsUnreachable: "a_failure_says_what_may_have_been_applied";
    OmitsRetryAfter: "a_failure_says_what_may_have_been_applied";
    RejectsFailures: "a_failure_says_what_may_have_been_applied";
    AcceptsQueued: "what_is_accepted_is_applied";
    EditsDeletedMessage: "what_somebody_deleted_is_told_anew";
    RejectsWithRevokedKey: "a_revoked_secret_holds_everything_until_there_is_a_good_one";
    KeepsRevokedKey: "a_revoked_secret_holds_everything_until_there_is_a_good_one";
    ProbesWithoutKey: "a_revoked_secret_holds_everything_until_there_is_a_good_one";
}

pub(crate) struct Broken {
    fault: Fault,
    pub(crate) chat: MessageService,
    profile: Profile,
    busy: AtomicBool,
    probed: AtomicUsize,
    first: Mutex<Option<Receipt>>,
    closed: Mutex<(BTreeSet<EpisodeId>, BTreeSet<IssueKey>)>,
    key_good: AtomicBool,
    slow: bool,
}

static MADE: AtomicUsize = AtomicUsize::new(0);

impl Broken {
    pub(crate) fn new(fault: Fault, chat: MessageService) -> Self {
        let made = if fault == Fault::ChangesProfile { MADE.fetch_add(1, Ordering::SeqCst) } else { 0 };
        let profile = Profile::new(format!("chat {made}")).with_kinds(chat.profile().kinds());
        let profile = profile.with_batch(20).with_concurrency(3);
        let chat = chat.with_profile(profile.clone());
        let (busy, first, closed) = (AtomicBool::new(false), Mutex::default(), Mutex::default());
        let (probed, key_good) = (AtomicUsize::new(0), AtomicBool::new(true));
        Self { fault, chat, profile, busy, probed, first, closed, key_good, slow: false }
    }

    /// Simulates a service that queues requests.
    pub(crate) fn slow(self) -> Self {
        Self { slow: true, ..self }
    }

    pub(crate) fn set_key_good(&self, good: bool) {
        if !good || self.fault != Fault::KeepsRevokedKey {
            self.key_good.store(good, Ordering::SeqCst);
        }
    }

    /// Deletes all messages about the episode of `issue`, as a user would.
    pub(crate) fn delete(&self, issue: &IssueEvent) {
        for message in self.chat.posts(issue.episode) {
            self.chat.delete(message.id);
        }
    }

    fn is_deleted(&self, issue: &IssueEvent) -> bool {
        let posts = self.chat.posts(issue.episode);
        !posts.is_empty() && posts.iter().all(|message| message.gone)
    }

    fn refuses(&self, delivery: &Delivery) -> bool {
        match (self.fault, &*delivery.event) {
            (_, Event::Issue(issue)) if &**issue.key.kind() == "refused" => true,
            (Fault::RejectsUnknownCloses, Event::Issue(issue)) => issue.is_closed() && delivery.prior.is_none(),
            (Fault::RejectsNotifications, event) => matches!(event, Event::Notification(_)),
            (Fault::RejectsSecondAttempts, _) => delivery.maybe_applied && delivery.prior.is_none(),
            (Fault::RejectsInvalidReceipts, _) => {
                delivery.prior.as_ref().is_some_and(|receipt| !receipt.as_str().contains("message"))
            }
            (Fault::TrustsShortReceipts, _) => {
                // A struct with one field is read like a tuple.
                delivery
                    .prior
                    .as_ref()
                    .is_some_and(|prior| prior.read::<(String,)>().is_ok() || prior.read::<u64>().is_ok())
            }
            (Fault::RejectsRevisions, Event::Notification(notification)) => notification.revision > 0,
            (Fault::RejectsControlCharacters, Event::Issue(issue)) => issue.summary.contains('\u{7f}'),
            (Fault::RejectsEmptyTexts, Event::Issue(issue)) => issue.summary.trim().is_empty(),
            _ => false,
        }
    }

    /// Returns the delivery to send instead of `delivery`; `None` accepts it without sending.
    fn instead(&self, delivery: &Delivery) -> Option<Delivery> {
        let mut delivery = delivery.clone();
        let mut closed = self.closed.lock().unwrap_or_else(PoisonError::into_inner);
        match (self.fault, &*delivery.event) {
            (Fault::IgnoresCloses, Event::Issue(issue)) if issue.is_closed() => return None,
            (Fault::AcceptsQueued, _) if self.slow => return None,
            (Fault::EditsDeletedMessage, Event::Issue(issue)) if self.is_deleted(issue) => return None,
            (Fault::IgnoresPrior, _) => delivery = Delivery::new(delivery.id, delivery.event.clone()),
            (Fault::IgnoresMaybeApplied | Fault::DropsReceipts, _) => delivery.maybe_applied = false,
            (Fault::EditsFirstMessage, _) => {
                delivery.prior.clone_from(&self.first.lock().unwrap_or_else(PoisonError::into_inner));
            }
            (Fault::IgnoresClosedKeys, Event::Issue(issue)) => {
                if closed.1.contains(&issue.key) {
                    return None;
                }
                if issue.is_closed() {
                    closed.1.insert(issue.key.clone());
                }
            }
            (Fault::SplitsCharacters, Event::Issue(issue)) if issue.cause.len() > 30_000 => {
                let issue = IssueEvent { cause: issue.cause[..30_000].to_owned(), ..(**issue).clone() };
                delivery.event = std::sync::Arc::new(issue.into());
            }
            _ => {}
        }
        Some(delivery)
    }

    async fn one(&self, delivery: &Delivery) -> Result<Outcome, SinkError> {
        if !self.key_good.load(Ordering::SeqCst) && self.fault == Fault::RejectsWithRevokedKey {
            return Ok(Outcome::Rejected(Reason::new("invalid_auth")));
        }
        if !self.key_good.load(Ordering::SeqCst) {
            return Err(SinkError::new(SinkErrorKind::Unauthorized, "the token is revoked"));
        }
        if self.refuses(delivery) {
            return Ok(Outcome::Rejected(Reason::new("invalid item")));
        }
        if let (Fault::FailsSecondClose, Event::Issue(issue)) = (self.fault, &*delivery.event)
            && issue.is_closed()
            && !self.closed.lock().unwrap_or_else(PoisonError::into_inner).0.insert(issue.episode)
        {
            return Err(SinkError::new(SinkErrorKind::Misconfigured, "message not found"));
        }
        let Some(delivery) = self.instead(delivery) else { return Ok(Outcome::Accepted(None)) };
        let outcome = self.chat.deliver(std::slice::from_ref(&delivery)).await?.remove(0);
        if let Outcome::Accepted(Some(receipt)) = &outcome {
            self.first.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(receipt.clone());
        }
        Ok(match (self.fault, &*delivery.event) {
            (Fault::DropsReceipts, _) => Outcome::Accepted(None),
            (Fault::LongReceipts, Event::Issue(issue)) => Outcome::Accepted(Receipt::new(&issue.cause).ok()),
            _ => outcome,
        })
    }

    /// Fails or skips all accepted items of a batch with a rejected one.
    fn spoil(&self, outcomes: &mut [Outcome]) {
        if !outcomes.iter().any(|outcome| matches!(outcome, Outcome::Rejected(_))) {
            return;
        }
        for outcome in outcomes.iter_mut().filter(|outcome| matches!(outcome, Outcome::Accepted(_))) {
            *outcome = match self.fault {
                Fault::SkipsOthersWithRejected => Outcome::Untouched,
                _ => Outcome::Failed(SinkError::new(SinkErrorKind::Unavailable, "the batch has a rejected item")),
            };
        }
    }

    fn change_error(&self, error: SinkError) -> Result<Outcome, SinkError> {
        let kind = error.kind();
        match self.fault {
            Fault::TokenInError => Err(SinkError::new(kind, "failed").with_source(text(TOKEN))),
            Fault::ErrorWithTwoLines => Err(SinkError::new(kind, "two\nlines")),
            Fault::ErrorRepeatsSource => Err(SinkError::new(kind, "failed: cause").with_source(text("cause"))),
            Fault::AcceptsFailures => Ok(Outcome::Accepted(None)),
            Fault::ReportsUnreachable => Err(SinkError::new(SinkErrorKind::Unreachable, "failed")),
            Fault::OmitsRetryAfter => Err(SinkError::new(kind, "failed")),
            Fault::RejectsFailures => Ok(Outcome::Rejected(Reason::new("failed"))),
            _ => Err(error),
        }
    }
}

fn text(text: &str) -> std::io::Error {
    std::io::Error::other(text.to_owned())
}

#[async_trait]
impl Sink for Broken {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        if self.busy.swap(self.fault == Fault::StaysBusyAfterCancel, Ordering::SeqCst) {
            return Err(SinkError::new(SinkErrorKind::Unreachable, "the connection is in use"));
        }
        yield_once().await;
        if self.fault == Fault::FailsFullBatches && batch.len() == self.profile.batch() {
            return Err(SinkError::new(SinkErrorKind::Misconfigured, "too many items"));
        }
        let mut outcomes = Vec::new();
        for delivery in batch {
            outcomes.push(match self.one(delivery).await {
                Ok(outcome) => outcome,
                Err(error) => self.change_error(error).unwrap_or_else(Outcome::Failed),
            });
        }
        yield_once().await;
        self.busy.store(false, Ordering::SeqCst);
        match self.fault {
            Fault::OutcomeForEmptyBatch if batch.is_empty() => outcomes.push(Outcome::Untouched),
            Fault::OmitsLastOutcome => drop(outcomes.pop()),
            Fault::ReversesOutcomes => outcomes.reverse(),
            Fault::FailsOthersWithRejected | Fault::SkipsOthersWithRejected => self.spoil(&mut outcomes),
            _ => {}
        }
        Ok(outcomes)
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        let probed = self.probed.fetch_add(1, Ordering::SeqCst);
        let post = async |number| {
            self.chat.deliver(&[sample::delivery(sample::event(EventKind::Issue, number))]).await.map(drop)
        };
        let token = if self.fault == Fault::TokenInProbe { TOKEN } else { "***" };
        let valid = Probe::new().with_proven(format!("the token {token} is valid"));
        if !self.key_good.load(Ordering::SeqCst) && self.fault != Fault::ProbesWithoutKey {
            return Err(SinkError::new(SinkErrorKind::Unauthorized, "the token is revoked"));
        }
        match self.fault {
            Fault::ProbeFails => Err(SinkError::new(SinkErrorKind::Unauthorized, "the token is invalid")),
            Fault::ProbeIsEmpty => Ok(Probe::new().with_unproven(" ")),
            Fault::ProbeChanges => Ok(valid.with_proven(format!("{probed} earlier probes"))),
            Fault::ProbeEditsMessage => post(1).await.map(|()| valid),
            Fault::ProbePostsMessage => post(2).await.map(|()| valid),
            _ => Ok(valid),
        }
    }
}

impl fmt::Debug for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let token = if self.fault == Fault::TokenInDebug { TOKEN } else { "***" };
        f.debug_struct("Broken").field("token", &token).finish_non_exhaustive()
    }
}
