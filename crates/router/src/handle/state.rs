//! The calls that read the state of a running router.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tidegate_delivery::OpenDeliveries;
use tidegate_delivery::routing::{Catalog, Routing, Table};
use tidegate_detect::{PendingIssue, RuleStatus};
use tidegate_event::{Cursor, Guide, IssueEvent, IssueKey, Name, Resource};

use super::{Handle, Request, stopped};
use crate::{Integration, IntegrationStatus, Readings, Records, RouterError, RouterErrorKind, Snapshot};

/// # Read the state
impl Handle {
    /// Returns the current state of issues, sources and integrations.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn snapshot(&self) -> Result<Snapshot, RouterError> {
        self.ask(Request::Snapshot).await
    }

    /// Returns the status of one integration. Unlike a [snapshot](Self::snapshot), it takes no longer in a large router.
    ///
    /// # Errors
    /// When there is no such integration ([`NotFound`](RouterErrorKind::NotFound)), or the router has stopped.
    pub async fn integration_status(&self, name: impl Into<Name> + Send) -> Result<IntegrationStatus, RouterError> {
        self.ask(|reply| Request::IntegrationStatus(name.into(), reply)).await?
    }

    /// Waits until the state is down, and returns its error. A call that waits for its save can then be dropped: the router has
    /// its signals or alerts, and saves them later.
    #[doc(hidden)]
    pub async fn outage(&self) -> String {
        // The handle has a sender, so this is no error.
        let why = self.outage.subscribe().wait_for(Option::is_some).await.ok().and_then(|why| why.clone());
        self.intake_queue.wait_for_room().await;
        why.unwrap_or_default()
    }

    /// Returns [`Snapshot::store_failing`]. Use it for health checks: unlike a snapshot, it copies no issues.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn store_failing(&self) -> Result<Option<String>, RouterError> {
        self.ask(Request::StoreFailing).await
    }

    /// Returns the [present values](tidegate_detect::Detector::status) of the rules and checks, by name.
    ///
    /// A detector that has panicked is disabled, and missing from the result.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn rules(&self) -> Result<BTreeMap<Name, RuleStatus>, RouterError> {
        self.ask(Request::Rules).await
    }

    /// Returns the [pending issues](tidegate_detect::Detector::pending) of a cluster, each with its kind.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn pending_issues(&self, cluster: Resource) -> Result<Vec<(Name, PendingIssue)>, RouterError> {
        self.ask(|reply| Request::Pending(cluster, reply)).await
    }

    /// Returns the latest cursor of a source; `None` if it has none, or is unknown.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn cursor(&self, source: &str) -> Result<Option<Cursor>, RouterError> {
        self.ask(|reply| Request::Cursor(source.into(), reply)).await
    }

    /// Returns the latest cursors by the names of their sources, including sources that are no longer configured.
    ///
    /// # Errors
    /// When the router has stopped.
    #[doc(hidden)]
    pub async fn cursors(&self) -> Result<Vec<(Name, Cursor)>, RouterError> {
        self.ask(Request::Cursors).await
    }

    /// Returns the names of the rules and checks, without a request to the router.
    #[doc(hidden)]
    pub fn rule_names(&self) -> &BTreeSet<Name> {
        &self.rules
    }

    /// Returns whether the state has any notification.
    #[doc(hidden)]
    pub fn has_notifications(&self) -> bool {
        self.has_notifications.load(Ordering::Relaxed)
    }

    /// Returns the delivery states of the open issues, by integration.
    ///
    /// # Errors
    /// When the router has stopped.
    #[doc(hidden)]
    pub async fn deliveries(&self) -> Result<BTreeMap<Name, OpenDeliveries>, RouterError> {
        self.ask(Request::Deliveries).await
    }

    /// Like [`deliveries`](Self::deliveries), for a single issue; `None` for a group or a closed issue.
    ///
    /// # Errors
    /// When the router has stopped.
    #[doc(hidden)]
    pub async fn deliveries_of(&self, issue: IssueKey) -> Result<Option<BTreeMap<Name, OpenDeliveries>>, RouterError> {
        self.ask(|reply| Request::DeliveriesOf(issue, reply)).await
    }

    /// Returns the episodes that have closed in the last seven days, each at its worst, without annotations and long texts.
    ///
    /// # Errors
    /// When the router has stopped.
    #[doc(hidden)]
    pub async fn closed_issues(&self) -> Result<Vec<Arc<IssueEvent>>, RouterError> {
        self.ask(Request::Closed).await
    }

    /// Returns the integrations, by name.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn integrations(&self) -> Result<Vec<Integration>, RouterError> {
        self.ask(Request::Integrations).await
    }

    /// Returns the [location of the guide](crate::RouterBuilder::with_guide).
    pub fn guide(&self) -> Option<&Guide> {
        self.guide.as_ref()
    }

    /// Returns the latest readings of the monitored nodes.
    pub fn readings(&self) -> &Readings {
        &self.readings
    }

    /// Returns the dead letters and the delivery history. The store stays open until the result is dropped.
    ///
    /// # Errors
    /// When the router has stopped.
    pub fn records(&self) -> Result<Records, RouterError> {
        self.state.upgrade().map(Records::new).ok_or_else(stopped)
    }

    /// Returns the recipients of the issues in `catalog`, with the present integrations and maintenance windows.
    ///
    /// # Errors
    /// When the router has stopped.
    #[doc(hidden)]
    pub async fn routing_table(&self, catalog: Arc<Catalog>) -> Result<Table, RouterError> {
        let (integrations, windows) = (self.integrations().await?, self.snapshot().await?.windows);
        // With many clusters, this would delay the alerts.
        let table = tokio::task::spawn_blocking(move || Routing::new(&catalog, &integrations, &windows).table());
        table.await.map_err(|error| RouterError::new(RouterErrorKind::Stopped, error.to_string()))
    }
}
