//! The calls that add, replace and remove integrations, and send events again.

use std::time::Duration;

use tidegate_event::Name;
use tokio::time::Instant;

use super::{Command, Handle, POLL, Request};
use crate::{Integration, RouterError, RouterErrorKind};

/// How long a removal waits for the next accepted close. It outlasts a rate limit of one minute.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(90);

/// # Change integrations
impl Handle {
    /// Adds an integration. It receives the currently open issues and all later events.
    ///
    /// After a restart, add it again: it [continues](Self::finish_restore) with its queue.
    ///
    /// # Errors
    /// When the name is invalid or in use, when a removed integration with this name still finishes its deliveries
    /// ([`RouterErrorKind::Busy`]), or when the stores cannot be read.
    pub async fn add(&self, integration: Integration) -> Result<(), RouterError> {
        self.change(Command::Add(Box::new(integration))).await
    }

    /// Replaces the integration with the same name. If the destination is the same, it continues at its position, with
    /// its receipts. A new destination receives the open issues and the events that wait; nothing changes in the old one.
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

    /// Removes an integration and its stored state, including its dead letters. Nothing changes in its destination; see
    /// [`close_and_remove`](Self::close_and_remove).
    ///
    /// # Errors
    /// When there is no such integration.
    pub async fn remove(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.change(Command::Remove(name.into())).await
    }

    /// Closes the alerts of an integration in its service, then [removes](Self::remove) it. The issues stay open for others.
    ///
    /// The closes have the same rate limit and retries as other deliveries.
    ///
    /// # Errors
    /// When there is no such integration, or a store fails. [`RouterErrorKind::AlertsOpen`] when the service refuses the
    /// credentials, rejects a close, or accepts none for 90 s. The integration then only retries its closes: call this again,
    /// or `remove` it. If you keep it, a `replace` or a restart opens its alerts again.
    pub async fn close_and_remove(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        let name = name.into();
        let (mut open_alerts, mut progress_at) = (None, Instant::now());
        loop {
            let retries_now = open_alerts.is_none();
            let closing =
                self.ask(|reply| Request::CloseAlerts { integration: name.clone(), retries_now, reply }).await??;
            if closing.open_alerts == Some(0) {
                return self.remove(name).await;
            }
            if closing.open_alerts != open_alerts {
                (open_alerts, progress_at) = (closing.open_alerts, Instant::now());
            }
            if closing.is_refused || progress_at.elapsed() >= CLOSE_TIMEOUT {
                let reason = closing.last_error.as_deref().unwrap_or("the service does not respond");
                let context = format!("cannot close the alerts of `{name}` ({reason})");
                return Err(RouterError::new(RouterErrorKind::AlertsOpen, context));
            }
            tokio::time::sleep(POLL).await;
        }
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
