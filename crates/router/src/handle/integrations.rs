//! The calls that add, replace and remove integrations, and send events again.

use tidegate_event::Name;

use super::{Command, Handle, Request};
use crate::{Integration, RouterError};

/// # Change integrations
impl Handle {
    /// Adds an integration. It receives the currently open issues and all later events.
    ///
    /// After a restart, add it again: it [continues](Self::finish_restore) with its queue.
    ///
    /// # Errors
    /// When the name is invalid or in use, when a removed integration with this name still finishes its deliveries
    /// ([`Busy`](crate::RouterErrorKind::Busy)), or when the stores cannot be read.
    pub async fn add(&self, integration: Integration) -> Result<(), RouterError> {
        self.change(Command::Add(Box::new(integration))).await
    }

    /// Replaces the integration with the same name. If the destination is the same, it continues at its position, with
    /// its receipts. A new destination receives the open issues and the events that wait; nothing changes in the old one,
    /// and its running calls delay nothing. A replacement ends a [removal](Self::close_and_remove), but an old destination still gets its closes.
    ///
    /// Open alerts follow the new routes. Another destination or key receives no text from outside the new clusters and routes.
    ///
    /// # Errors
    /// When there is no such integration, or the stores cannot be read. Nothing has changed then.
    pub async fn replace(&self, integration: Integration) -> Result<(), RouterError> {
        self.change(Command::Replace(Box::new(integration))).await
    }

    /// Adds or replaces several integrations at once, so that no alert follows a mix of old and new routes.
    ///
    /// # Errors
    /// Those of [`add`](Self::add) and [`replace`](Self::replace), with the number of integrations that were applied before.
    #[doc(hidden)]
    pub async fn configure(&self, integrations: Vec<Integration>) -> Result<(), (usize, RouterError)> {
        self.ask(|reply| Request::Configure(integrations, reply)).await.map_err(|error| (0, error))?
    }

    /// Like [`replace`](Self::replace), and closes the alerts in the former destination. With the same destination and key, it
    /// closes nothing.
    ///
    /// A new destination does not wait for the closes. If only the key is new, they end before anything opens, because both
    /// keys can name the same alert. The router finishes the call if you drop it, but the closes do not survive a crash.
    ///
    /// As after `replace`, `escalate_after` starts again for a new destination. An escalated issue has no open page until then.
    ///
    /// # Errors
    /// Those of `replace`. [`AlertsOpen`](crate::RouterErrorKind::AlertsOpen) when the former service refuses the credentials,
    /// rejects a close, or accepts none for 90 s. The integration is replaced all the same, and sends no further closes there.
    pub async fn close_and_replace(&self, integration: Integration) -> Result<(), RouterError> {
        self.ask(|reply| Request::CloseAndReplace(Box::new(integration), reply)).await?
    }

    /// Removes an integration and its stored state, including its queue and its dead letters. It need not have returned after a
    /// restart. Nothing changes in its destination; see [`close_and_remove`](Self::close_and_remove).
    ///
    /// # Errors
    /// When there is no such integration and nothing is stored for it.
    pub async fn remove(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.change(Command::Remove(name.into())).await
    }

    /// Closes the alerts of an integration in its service, then [removes](Self::remove) it. The issues stay open for others.
    ///
    /// The closes have the same rate limit and retries as other deliveries. It then delivers the notifications, logs and metrics
    /// that wait, for up to 30 s and while the service accepts them. A warning has the number of those that it drops.
    ///
    /// From this call on, the integration opens no alerts, and its status is [`Failing`](crate::Health::Failing). The router
    /// finishes the call if you drop it: it retries the closes for up to six hours, and then removes the integration with a warning.
    ///
    /// A `replace` before the end keeps the integration, and this call then fails with `AlertsOpen`.
    ///
    /// # Errors
    /// Those of `remove`, or when a store fails. [`AlertsOpen`](crate::RouterErrorKind::AlertsOpen) when the service refuses the
    /// credentials, rejects a close, or accepts none for 90 s. The integration then only retries its closes: call this again,
    /// or `remove` it. If you keep it, a `replace` or a restart opens its alerts again.
    ///
    /// An integration that has not returned after a restart cannot close its alerts. If it has any, the call deletes only its dead
    /// letters, and fails with `AlertsOpen`. Otherwise it is the same as `remove`.
    pub async fn close_and_remove(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.ask(|reply| Request::CloseAndRemove(name.into(), reply)).await?
    }

    /// Retries all dead letters of an integration, and returns their number. It does not wait for the deliveries.
    ///
    /// Accepted letters are deleted, and rejected ones stay with the new reason. To retry only some of them, use
    /// [`Records::redeliver`](crate::Records::redeliver).
    ///
    /// # Errors
    /// When there is no such integration, or its dead letters cannot be read.
    pub async fn retry_dead_letters(&self, name: impl Into<Name> + Send) -> Result<usize, RouterError> {
        self.ask(|reply| Request::RetryDeadLetters(name.into(), reply)).await?
    }

    /// Sends all open issues to an integration as new deliveries, even if it has received them before.
    ///
    /// # Errors
    /// When there is no such integration.
    pub async fn retell(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.change(Command::Retell(name.into())).await
    }

    /// Retries the dead letters that [`Records::redeliver`](crate::Records::redeliver) has selected. Without this call,
    /// the router does so at its next start.
    ///
    /// # Errors
    /// When there is no such integration.
    pub async fn redeliver(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.change(Command::Redeliver(name.into())).await
    }

    /// Starts the replay that [`Records::replay`](crate::Records::replay) has requested, after the current deliveries.
    /// Without this call, the router does so at its next start.
    ///
    /// # Errors
    /// When there is no such integration, or the stores cannot be read.
    pub async fn replay(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.change(Command::Replay(name.into())).await
    }
}
