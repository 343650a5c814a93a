//! The calls for programs whose clusters come and go.

use std::sync::Arc;

use tidegate_delivery::validate_name;
use tidegate_event::{Labels, Name, Resource, Signal};
use tidegate_source::Source;

use super::{Command, Handle, Request};
use crate::engine::SourceState;
use crate::{RouterError, RouterErrorKind};

/// # Change sources and clusters
impl Handle {
    /// Adds a source, like [`with_polled_source`](crate::RouterBuilder::with_polled_source). The other sources keep running.
    ///
    /// After a restart, add it again: it [continues](Self::finish_restore) at its cursor, with its open issues.
    ///
    /// It is paused while all `resources` are retired, unless it has itself reported that their cluster failed to provision.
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
    /// labels, unless another source names them. Removing the last source restores a cluster that failed to provision.
    ///
    /// [Raised](Self::raise) issues stay open. If the cluster no longer exists, use [`delete_cluster`](Self::delete_cluster).
    ///
    /// # Errors
    /// When there is no such source.
    pub async fn remove_source(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.change(Command::RemoveSource(name.into())).await
    }

    /// Deletes a cluster, so that a new one can have its name. Returns once that is durable. An unknown cluster is no error.
    ///
    /// All its issues close, including raised ones. The router removes the sources that name only this cluster, and forgets its
    /// labels, mutes, readings, closed issues and retirement. It keeps the notifications, to recognise their repetitions.
    ///
    /// Other sources keep running, and can open its issues again. So first [remove](Self::remove_source) a source that was added
    /// without resources, as by `with_source`, and [replace](Self::replace_source) one that also monitors other clusters.
    /// Afterwards, remove the cluster from the scope of its integrations.
    ///
    /// # Errors
    /// When the store fails or takes more than 8 s ([`RouterErrorKind::Store`]). Call it again then.
    pub async fn delete_cluster(&self, cluster: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.ask(|reply| Request::DeleteCluster(cluster.into(), reply)).await?
    }

    /// Replaces the [labels](crate::RouterBuilder::with_labels) of a resource, also in its open issues. They are not stored,
    /// so set them before you add the source.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn set_labels(&self, resource: Resource, labels: Labels) -> Result<(), RouterError> {
        self.change(Command::SetLabels(resource, labels)).await
    }

    /// Closes all issues of `resource` and its parts with the cause `why`, and opens no new ones until it is restored.
    ///
    /// Use it for a resource that is shut down but still has a source. Otherwise see [`delete_cluster`](Self::delete_cluster).
    ///
    /// # Errors
    /// When the resource is empty, or the router stops first.
    pub async fn retire(&self, resource: Resource, why: impl Into<String> + Send) -> Result<(), RouterError> {
        if resource.is_empty() {
            return Err(RouterError::new(RouterErrorKind::NotFound, "the empty resource cannot be retired"));
        }
        self.publish([Signal::Retired { resource, why: why.into() }]).await
    }

    /// Monitors `resource` and its parts again.
    ///
    /// # Errors
    /// When the resource is empty, or the router stops first.
    pub async fn restore(&self, resource: Resource) -> Result<(), RouterError> {
        if resource.is_empty() {
            return Err(RouterError::new(RouterErrorKind::NotFound, "the empty resource cannot be restored"));
        }
        self.publish([Signal::Restored { resource }]).await
    }
}

fn polled(source: impl Source + 'static, resources: impl IntoIterator<Item = Resource>) -> Box<SourceState> {
    Box::new(SourceState::new(Arc::new(source), resources.into_iter().collect(), true))
}
