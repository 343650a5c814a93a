//! An agent that keeps its state over restarts.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidegate_router::Handle;
use tidegate_source_kurrentdb::KurrentDb;
use tidegate_store::{MemoryLog, MemoryState};
use tidegate_testkit::TokioClock;
use tokio::task::JoinHandle;

use crate::console::{Events, router};
use crate::world::World;

pub(crate) struct Agent {
    pub(crate) source: KurrentDb,
    /// The alerts that it has sent.
    pub(crate) events: Events,
    clock: TokioClock,
    bulk: Arc<MemoryLog>,
    state: Arc<MemoryState>,
    running: Option<(Handle, JoinHandle<()>)>,
}

impl Agent {
    pub(crate) fn new(world: &World) -> Self {
        Self::with_source(world.source(), world.clock)
    }

    pub(crate) fn with_source(source: KurrentDb, clock: TokioClock) -> Self {
        Self {
            source,
            events: Events::default(),
            clock,
            bulk: Arc::new(MemoryLog::new()),
            state: Arc::default(),
            running: None,
        }
    }

    /// Starts the agent unless it runs.
    pub(crate) fn start(&mut self) {
        self.running.get_or_insert_with(|| {
            let router = router(self.clock, &self.events)
                .with_polled_source(self.source.clone(), self.source.resources())
                .with_storage(Arc::clone(&self.bulk), Arc::clone(&self.state))
                .build()
                .expect("valid settings");
            (router.handle(), tokio::spawn(async { _ = router.run().await.expect("an orderly stop") }))
        });
    }

    pub(crate) async fn stop(&mut self) {
        let (handle, task) = self.running.take().expect("a running agent");
        handle.stop();
        task.await.expect("no panic");
    }

    /// Replaces the settings of the source, and restarts the agent if it runs.
    pub(crate) async fn reload(&mut self, source: KurrentDb) {
        self.source = source;
        if self.running.is_some() {
            self.stop().await;
            self.start();
        }
    }

    /// Kills the agent. Only the state that a standby shares is left.
    pub(crate) async fn lose(&mut self) {
        let (_, task) = self.running.take().expect("a running agent");
        task.abort();
        task.await.expect_err("aborted");
        self.bulk = Arc::new(MemoryLog::new());
    }

    /// Returns the contradictions between the alerts that it has sent.
    pub(crate) fn contradictions(&self) -> BTreeSet<String> {
        crate::agreeing::contradictions(&self.events.lock().expect("no panic"))
    }

    pub(crate) fn handle(&self) -> &Handle {
        &self.running.as_ref().expect("a running agent").0
    }
}
