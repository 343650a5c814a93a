//! The calls for programs whose clusters and tenants come and go.

use std::sync::Arc;

use tidegate_base::{Clock, SystemClock};
use tidegate_delivery::validate_name;
use tidegate_event::{Labels, Name, Resource};
use tidegate_source::Source;

use super::{Command, HANDOVER_POLL, Handle, Request};
use crate::engine::SourceState;
use crate::{Integration, RouterError, RouterErrorKind, close_alert};

impl Handle {
    /// Adds a source, like [`with_polled_source`](crate::RouterBuilder::with_polled_source). The other sources keep running.
    ///
    /// After a restart, add it again: it [continues](Self::finish_restore) at its cursor, with its open issues.
    ///
    /// # Errors
    /// When the name is invalid or in use.
    pub async fn add_source(
        &self,
        source: impl Source + 'static,
        resources: impl IntoIterator<Item = Resource> + Send,
    ) -> Result<(), RouterError> {
        validate_name("source", source.name())?;
        self.change(Command::AddSource(polled(source, resources))).await
    }

    /// Replaces the source with the same name, and continues at its cursor. Closes the issues of resources that no source
    /// names any more.
    ///
    /// # Errors
    /// When there is no such source.
    pub async fn replace_source(
        &self,
        source: impl Source + 'static,
        resources: impl IntoIterator<Item = Resource> + Send,
    ) -> Result<(), RouterError> {
        self.change(Command::ReplaceSource(polled(source, resources))).await
    }

    /// Removes a source with its cursor. Closes the issues that detectors have opened for its resources, and removes their
    /// labels, unless another source names them.
    ///
    /// # Errors
    /// When there is no such source.
    pub async fn remove_source(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.change(Command::RemoveSource(name.into())).await
    }

    /// Replaces the [labels](crate::RouterBuilder::with_labels) of a resource, also in its open issues. They are not stored,
    /// so set them before you add the source.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn set_labels(&self, resource: Resource, labels: Labels) -> Result<(), RouterError> {
        self.change(Command::SetLabels(resource, labels)).await
    }

    /// Adds or replaces several integrations at once, so that no alert follows a mix of old and new routes.
    ///
    /// # Errors
    /// Those of [`add`](Self::add) and [`replace`](Self::replace), with the number of integrations that were applied before.
    #[doc(hidden)]
    pub async fn configure(&self, integrations: Vec<Integration>) -> Result<(), (usize, RouterError)> {
        self.ask(|reply| Request::Configure(integrations, reply)).await.map_err(|error| (0, error))?
    }

    /// Closes the alerts of an integration in its service, then [removes](Self::remove) it. The issues stay open for others.
    ///
    /// # Errors
    /// When there is no such integration, a store fails, or the service does not accept a close
    /// ([`RouterErrorKind::AlertsOpen`]). The integration then sends nothing more: call this again, or `remove`.
    pub async fn close_and_remove(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        let name = name.into();
        let integration = loop {
            match self.ask(|reply| Request::Suspend(name.clone(), reply)).await?? {
                Some(integration) => break integration,
                None => tokio::time::sleep(HANDOVER_POLL).await,
            }
        };
        self.ask(Request::Save).await??;
        let mut alerts = self.records()?.open_alerts(SystemClock::new().now()).await?;
        for alert in alerts.remove(&name).unwrap_or_default() {
            close_alert(&integration, &alert).await.map_err(|reason| {
                RouterError::new(RouterErrorKind::AlertsOpen, format!("cannot close an alert of `{name}` ({reason})"))
            })?;
        }
        self.remove(name).await
    }

    /// Declares that the program has added all its sources and integrations again after a start.
    ///
    /// Until then, the router keeps the issues, queues and new events of those that a handle had added before the restart.
    /// Afterwards, the missing ones count as removed. Without this call, the wait ends when all are back, or after an hour.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn finish_restore(&self) -> Result<(), RouterError> {
        self.end_takeover().await
    }
}

fn polled(source: impl Source + 'static, resources: impl IntoIterator<Item = Resource>) -> Box<SourceState> {
    Box::new(SourceState::new(Arc::new(source), resources.into_iter().collect(), true))
}
