//! Predicts the recipients of new issues in a running router.

use std::sync::Arc;

use tidegate_delivery::routing::{Catalog, Routing, Table};

use super::Handle;
use crate::{RouterError, RouterErrorKind};

impl Handle {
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
