//! Runs the engine with the parts of a builder.

use std::sync::atomic::Ordering;

use futures_util::future::BoxFuture;

use crate::engine::{Channels, Engine};
use crate::handle::Handle;
use crate::lease::STOPPED;
use crate::{Leftover, RouterBuilder, RouterError, RouterErrorKind};

/// Runs sources, detectors and integrations.
#[derive(Debug)]
#[must_use = "a router does nothing until `run` is awaited or spawned"]
pub struct Router {
    pub(crate) parts: RouterBuilder,
    pub(crate) handle: Handle,
    pub(crate) channels: Channels,
}

impl Router {
    /// Returns a builder.
    pub fn builder() -> RouterBuilder {
        RouterBuilder::default()
    }

    /// Returns a handle, which can be used before and while the router runs.
    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// Runs until [`Handle::stop`] is called. Then the sources stop, their last events are stored, and the integrations
    /// deliver for the grace period. No task of the router is left when this returns or is dropped.
    ///
    /// Needs a tokio runtime with time enabled. Call [`Leftover::into_result`] to fail if an event was not delivered.
    ///
    /// # Errors
    /// When the stored state cannot be read at the start, or a store still fails at the end. [`RouterErrorKind::Fenced`] as soon
    /// as the [lease](RouterBuilder::with_lease) is lost or the store returns `Fenced`. Both errors at the end name the issues
    /// that were sent unsaved.
    pub async fn run(self) -> Result<Leftover, RouterError> {
        self.run_boxed().await
    }

    /// Erases the type of the future. Otherwise each crate that awaits it would compile the engine again.
    #[inline(never)]
    fn run_boxed(self) -> BoxFuture<'static, Result<Leftover, RouterError>> {
        Box::pin(self.run_engine())
    }

    async fn run_engine(self) -> Result<Leftover, RouterError> {
        let Self { parts, handle, channels } = self;
        handle.started.store(true, Ordering::Relaxed);
        let grace = parts.grace;
        let engine = tokio::select! {
            biased;
            () = parts.lease.clone().lost() => return Err(RouterError::new(RouterErrorKind::Fenced, STOPPED)),
            engine = Box::pin(Engine::start(parts, handle)) => engine?,
        };
        // The engine is large, and would be copied with this future.
        Box::pin(engine.run(channels, grace)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_router_runs_on_any_thread() {
        fn is_send(_: &impl Send) {}
        let router = Router::builder().build().expect("the parts fit");
        is_send(&router.run());
    }
}
