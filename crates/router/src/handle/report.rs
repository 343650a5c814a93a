//! The calls with which a program reports its own issues and events.

use tidegate_delivery::{load_notification, validate_name};
use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::{Event, IssueKey, Notification, Signal};
use tidegate_source::{Ack, Intake};

use super::{Handle, stopped};
use crate::intake_queue::Input;
use crate::{RouterError, RouterErrorKind};

/// # Report issues and events
impl Handle {
    /// Opens an issue that the program itself has found, or updates it if it is open. Returns once that is durable.
    ///
    /// The issue stays open until [`clear`](Self::clear), also after a restart. An update that changes only the texts is
    /// sent and saved within 5 minutes, a lower severity after 10 minutes. On a [retired](Self::retire) resource, no issue
    /// opens.
    ///
    /// If the key has [labels](IssueKey::with_labels), only routes also see `severity`, `cluster` and the other usual ones. Mute
    /// such an issue by its resource. `group_by` sees only the key's labels, and `new_issues_per_minute` does not apply.
    ///
    /// While the store fails, this call waits, but a new issue is sent after 10 s.
    ///
    /// # Errors
    /// When the kind is invalid or one that a detector reports ([`RouterErrorKind::InvalidName`]), or the router stops
    /// first.
    pub async fn raise(&self, key: IssueKey, details: IssueDetails) -> Result<(), RouterError> {
        self.report(key, Condition::Met(details)).await
    }

    /// Closes an issue that was [raised](Self::raise), with the explanation `cause`. Returns once that is durable. If no
    /// such issue is open, nothing happens.
    ///
    /// An issue that opens again within an hour closes after 15 minutes without the problem, or at the [stop](Self::stop).
    ///
    /// # Errors
    /// Like [`raise`](Self::raise).
    pub async fn clear(&self, key: IssueKey, cause: impl Into<String> + Send) -> Result<(), RouterError> {
        self.report(key, Condition::cleared(cause)).await
    }

    async fn report(&self, key: IssueKey, condition: Condition) -> Result<(), RouterError> {
        validate_name("issue kind", key.kind())?;
        if self.detected.contains(key.kind()) {
            let context = format!("a detector reports the issues of kind `{}`; use another kind", key.kind());
            return Err(RouterError::new(RouterErrorKind::InvalidName, context));
        }
        let (ack, taken) = Ack::new();
        self.call(self.intake_queue.send(Input::Issue { key, condition, ack }), taken).await
    }

    /// Submits `signals` like a source. Returns once their events are durable.
    ///
    /// A repeated notification is delivered once. If another cluster has used its id, or another kind or resource has with
    /// the same revision, it is delivered with a suffix on its id.
    ///
    /// # Errors
    /// When `signals` contains an issue ([`RouterErrorKind::InvalidEvent`]); use [`raise`](Self::raise) for issues. All other
    /// signals are processed. When the router stops first: the signals can be published again.
    pub async fn publish(&self, signals: impl IntoIterator<Item = impl Into<Signal>>) -> Result<(), RouterError> {
        let is_issue = |signal: &Signal| matches!(signal, Signal::Event(Event::Issue(_)));
        let (issues, signals): (Vec<Signal>, Vec<Signal>) = signals.into_iter().map(Into::into).partition(is_issue);
        let (ack, taken) = Ack::new();
        self.call(self.intake_queue.submit(None, Intake::new(signals).with_ack(ack)), taken).await?;
        if issues.is_empty() {
            return Ok(());
        }
        let context = "issues cannot be published; open them with `Handle::raise`";
        Err(RouterError::new(RouterErrorKind::InvalidEvent, context))
    }

    /// Returns the last durable revision of the notification with this id. The router stores the latest 65,536.
    ///
    /// # Errors
    /// When the state cannot be read, or the router has stopped.
    pub async fn notification(&self, id: &str) -> Result<Option<Notification>, RouterError> {
        let state = self.state.upgrade().ok_or_else(stopped)?;
        load_notification(&*state, id).await
    }

    /// Returns the reason if a published notification is an error or critical, and no integration has subscribed to it. If you
    /// publish it again, it goes to the integrations that subscribe to it by then.
    ///
    /// A control plane's event needs no integration, and a muted integration still subscribes.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn missing_recipient(&self, notification: &Notification) -> Result<Option<String>, RouterError> {
        if !tidegate_delivery::needs_recipient(notification) {
            return Ok(None);
        }
        self.ask(|reply| super::Request::MissingRecipient(Box::new(notification.clone()), reply)).await
    }
}
