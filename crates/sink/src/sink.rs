use std::sync::Arc;

use async_trait::async_trait;
use tidegate_event::Event;

use crate::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, SinkError};

/// A destination for events, such as a chat channel, an alerting service or a metrics database.
///
/// Implement [`profile`](Self::profile), [`deliver`](Self::deliver) and [`probe`](Self::probe), with the attribute
/// `#[tidegate::async_trait]`. The [overview](crate) has an example, and shows how to test it.
///
/// # Deliveries
/// An issue has a key, and an **episode** for each time it opens. A sink gets the open events of an episode, then one closed
/// event, in order. It must also accept a repeated event, and the close of an episode that the service does not have.
///
/// A sink needs no state of its own. Two fields help to avoid duplicates:
/// - [`Delivery::prior`] is the [`Receipt`](crate::Receipt) that the sink returned for the last event of the episode, such
///   as a ticket ID. It has at most 4 KiB. Treat an unreadable receipt like none: an older version may have written it.
/// - [`Delivery::maybe_applied`] means that an earlier attempt may have succeeded, although no response arrived. Search for
///   its result before you create something. If you find it, update it: the event may be newer than that attempt.
///
/// If someone has deleted the object in the receipt, continue as without one: search if `maybe_applied` is set, then create it.
/// A [pager](#pagers) creates it again only if it has a reason to page.
///
/// If the service recognises a repeated request by an ID, ignore both and declare [`Profile::with_deduplication`].
///
/// Many services notify nobody when an existing alert changes. [`Delivery::page_reason`] returns whether a delivery must page, and why.
///
/// # Outcomes
/// | [`Outcome`] | meaning | the router |
/// |---|---|---|
/// | `Accepted(receipt)` | the service has the event | stores the receipt |
/// | `Rejected(reason)` | the service has refused the event, also with an unknown code | tries a plain text or half of the batch, and stores a dead letter if other events pass |
/// | `Failed(error)` | the attempt failed | retries by the kind of error |
/// | `Untouched` | not sent | sends it again |
///
/// | [`SinkErrorKind`](crate::SinkErrorKind) | use it for | applied | the router |
/// |---|---|---|---|
/// | `Unreachable` | unknown host, refused connection | no | retries about once a second for 30 s, then after up to 30 s |
/// | `Unconfirmed` | timeout, connection closed before the response | maybe | the same, with `maybe_applied` |
/// | `Unavailable` | 5xx | maybe | the same, with `maybe_applied` |
/// | `Throttled` | 429 | no | waits for the time in [`SinkError::with_retry_after`] |
/// | `Unauthorized` | invalid credentials | no | pauses, and tries one event a minute |
/// | `Misconfigured` | wrong address, unknown channel, untrusted certificate | no | pauses, and tries one event a minute |
/// | `Gone` | the endpoint no longer accepts events | no | stops until the configuration changes |
///
/// The kind matters: if an applied request is reported as `Unreachable`, the event appears twice. If an error concerns one
/// event only, add [`SinkError::of_item`], and the others continue.
///
/// An issue or a notification that may have been applied gets the quick retries only with [`Profile::with_deduplication`].
/// Otherwise its wait doubles from 1 s to 30 s. `Policy::with_backoff` sets other limits, and turns off the quick retries.
///
/// # Rules
/// - Do not block the thread, because sinks share a runtime. The router logs the name of a sink that does. Call a blocking
///   client in `tokio::task::spawn_blocking`.
/// - Give each request a timeout below two minutes, after which the router cancels a delivery.
/// - Accept any text, also an empty one or 64 KiB. [`text`](tidegate_event::text) cuts it to the limit of the service.
/// - Omit your own templates if an issue [is plain](tidegate_event::IssueEvent::is_plain).
/// - Keep secrets out of errors, receipts, the profile and `Debug` output. A [`Secret`](tidegate_base::Secret) is never printed.
/// - Make the address a setting, so that a proxy or a mock can replace the service.
///
/// # Pagers
/// Declare [`Keeps::Alerts`](crate::Keeps::Alerts), and page whenever [`Delivery::page_reason`] returns a reason, even if somebody has
/// acknowledged the alert in the service. Otherwise an alert stays silent after its acknowledgement has ended. Other events only
/// update the alert. Add a [`Listener`] to receive the acknowledgements that people give in the service.
///
/// A group of alerts arrives as one issue with its own key and episode, and needs no further code.
///
/// # The text of an alert
/// | part | method or field of [`IssueEvent`](tidegate_event::IssueEvent) |
/// |---|---|
/// | title | `summary`; [`key.shorten_title`](tidegate_event::IssueKey::shorten_title) shortens the node names in it |
/// | body | `cause` and `remedy`, which can have several lines |
/// | place and start | [`location`](tidegate_event::IssueEvent::location) unless it is empty, [`since_for_message`](tidegate_event::IssueEvent::since_for_message) |
/// | links | [`links`](tidegate_event::IssueEvent::links), [`guide_command`](tidegate_event::IssueEvent::guide_command) |
/// | labels | [`labels_within`](tidegate_event::IssueEvent::labels_within) |
/// | who responds | [`acknowledgement`](tidegate_event::IssueEvent::acknowledgement), [`escalation`](tidegate_event::IssueEvent::escalation) |
/// | after a recovery | [`title`](tidegate_event::IssueEvent::title), [`worst_state`](tidegate_event::IssueEvent::worst_state) |
///
/// A chat that edits silently can declare [`Profile::with_mute_notes`], and then shows who has muted an issue.
#[async_trait]
pub trait Sink: Send + Sync {
    /// Returns the capabilities and limits of the sink. They never change.
    ///
    /// The profile has the accepted kinds of events, the size of a batch, the number of parallel calls, and the rate. For a
    /// service that allows no bursts, use [`Rate::without_burst`](crate::Rate::without_burst). The name of the profile
    /// identifies the destination: under a new name, all open issues are sent again. For a pager, declare
    /// [`Keeps::Alerts`](crate::Keeps::Alerts), so that an issue that has already closed pages nobody.
    fn profile(&self) -> &Profile;

    /// Delivers a batch of at most [`Profile::batch`] events, of the kinds in the profile.
    ///
    /// Returns one outcome for each event, in the order of `batch`. Up to [`Profile::concurrency`] calls may run at the
    /// same time. A call may be cancelled at any await; the router then treats the batch as unconfirmed.
    ///
    /// # Errors
    /// If the whole batch failed. `Ok` can hold failed outcomes too, so use [`send`](crate::send) for a single event.
    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError>;

    /// Like [`deliver`](Self::deliver), with the values of the sink's [`Field`](crate::Field)s for each event of `batch`.
    /// By default, it ignores them. A sink that wraps another one must pass them on.
    ///
    /// # Errors
    /// If the whole batch failed.
    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        let _ = fields;
        self.deliver(batch).await
    }

    /// Checks the address and the credentials, if possible without a visible effect.
    ///
    /// It runs on request, and at most once a minute while the integration has an error and no events to deliver.
    ///
    /// # Errors
    /// If the sink would fail now. The error names the fix.
    async fn probe(&self) -> Result<Probe, SinkError>;

    /// Returns what the sink would send for a delivery, as text for people. Sends nothing. By default, it returns the
    /// texts of the event.
    ///
    /// The text can contain a secret that belongs into the body of the request.
    ///
    /// # Errors
    /// If the sink cannot create its request.
    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        Ok(match &*delivery.event {
            Event::Issue(issue) => format!("{}\n{}\n{}", issue.summary, issue.cause, issue.remedy),
            Event::Notification(notification) => notification.message.clone(),
            Event::Log(record) => record.message.clone(),
            Event::Metric(sample) => format!("{} {}", sample.name, sample.value()),
        })
    }

    /// Like [`preview`](Self::preview), with the values of the sink's [`Field`](crate::Field)s. By default, it ignores them.
    ///
    /// # Errors
    /// If the sink cannot create its request.
    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        let _ = fields;
        self.preview(delivery)
    }

    /// Returns the listener for the responses of people, such as clicks on buttons. By default, there is none. A sink that
    /// wraps another one must pass it on.
    fn listener(&self) -> Option<Arc<dyn Listener>> {
        None
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<T: Sink + ?Sized> Sink for Box<T> {
    fn profile(&self) -> &Profile {
        (**self).profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        (**self).deliver(batch).await
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        (**self).deliver_with_fields(batch, fields).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        (**self).probe().await
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        (**self).preview(delivery)
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        (**self).preview_with_fields(delivery, fields)
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        (**self).listener()
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<T: Sink + ?Sized> Sink for Arc<T> {
    fn profile(&self) -> &Profile {
        (**self).profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        (**self).deliver(batch).await
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        (**self).deliver_with_fields(batch, fields).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        (**self).probe().await
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        (**self).preview(delivery)
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        (**self).preview_with_fields(delivery, fields)
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        (**self).listener()
    }
}
