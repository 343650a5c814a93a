use std::time::Duration;

use tidegate_router::{Handle, Integration, Leftover, Mute, Router, RouterError, RouterErrorKind, Snapshot};
use tidegate_testkit::Crash;
use tidegate_testkit::acceptance::pass_idle_time;
use tokio::task::JoinHandle;

use super::world::World;

/// How long a request to the router is retried, in minutes.
pub const RETRY_MINUTES: u64 = 5;

/// A process that runs the router, from its start until it stops or crashes.
pub struct RouterProcess {
    pub crash: Crash,
    handle: Handle,
    running: JoinHandle<Result<Leftover, RouterError>>,
}

impl RouterProcess {
    /// Starts a router with the current stores and configuration.
    pub fn start(world: &mut World, crash: Crash) -> Self {
        let (bulk, state) = world.stores.open(&crash, &world.store_faults, &mut world.random);
        let mut builder = Router::builder()
            .with_source_watching(world.feed.clone(), world.configured_resources())
            .with_detectors(world.detectors())
            .with_storage(bulk, state)
            .with_clock(world.clock)
            .with_random(world.random.fork())
            .with_steady_issues(world.has_steady_issues);
        let guest = world.guest.as_mut().map(|guest| guest.integration(&crash));
        for integration in world.services.integrations(&crash).into_iter().chain(guest) {
            builder = builder.with_integration(integration);
        }
        let router = builder.build().expect("a valid configuration");
        let handle = router.handle();
        let running = tokio::spawn(router.run());
        Self { crash, handle, running }
    }

    /// Ends the process at once, in the middle of its operations.
    pub async fn kill(self) {
        self.crash.trip();
        self.running.abort();
        let _ = self.running.await;
        // Lets the runtime drop the tasks that the router had started.
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
    }

    /// Stops the router. It may crash before it has stopped.
    pub async fn stop(mut self) -> Result<(), String> {
        self.handle.stop();
        let ended = tokio::select! {
            biased;
            () = self.crash.tripped() => None,
            ended = tokio::time::timeout(Duration::from_mins(5), &mut self.running) => Some(ended),
        };
        match ended {
            // The router returns an error if the stores still fail.
            Some(Ok(Ok(_))) => Ok(()),
            Some(Ok(Err(panicked))) => Err(format!("the router panicked: {panicked}")),
            Some(Err(_)) => Err("the router did not stop within 5 minutes".to_owned()),
            None => {
                self.kill().await;
                Ok(())
            }
        }
    }

    pub async fn remove(&self, name: &'static str) {
        self.retry(async || self.handle.remove(name).await).await;
    }

    pub async fn resend_open_issues(&self, name: &'static str) {
        self.retry(async || self.handle.retell(name).await).await;
    }

    pub async fn redeliver(&self, name: &'static str) {
        self.retry(async || self.handle.redeliver(name).await).await;
    }

    pub async fn replay(&self, name: &'static str) {
        self.retry(async || self.handle.replay(name).await).await;
    }

    pub async fn mute(&self, mute: &Mute) {
        self.retry(async || self.handle.mute(mute.clone()).await).await;
    }

    pub async fn unmute(&self, mute: &Mute) {
        self.retry(async || self.handle.unmute(mute.id.clone()).await).await;
    }

    /// Replaces the integration of the same name, or adds it if there is none. Retries for so many `minutes`.
    pub async fn replace_or_add(&self, integration: Integration, minutes: u64) {
        let request = async || match self.handle.replace(integration.clone()).await {
            Err(error) if error.kind() == RouterErrorKind::NotFound => self.handle.add(integration.clone()).await,
            replaced => replaced,
        };
        self.retry_for(minutes, request).await;
    }

    async fn retry(&self, request: impl AsyncFn() -> Result<(), RouterError>) {
        self.retry_for(RETRY_MINUTES, request).await;
    }

    /// Retries `request` until it succeeds, the process ends, or the time is over: the stores may fail for longer.
    async fn retry_for(&self, minutes: u64, request: impl AsyncFn() -> Result<(), RouterError>) {
        let retries = async {
            for _ in 0..minutes * 40 {
                let Err(error) = request().await else { return };
                match error.kind() {
                    RouterErrorKind::Store | RouterErrorKind::Busy => {
                        tokio::time::sleep(Duration::from_secs(1)).await;
                    }
                    // Because its stores failed, the router did not start, or did not add the integration earlier.
                    // Or the mute has ended in the meantime.
                    RouterErrorKind::Stopped | RouterErrorKind::NotFound | RouterErrorKind::InvalidMute => return,
                    kind => panic!("an unexpected error: {kind}"),
                }
            }
        };
        tokio::select! {
            biased;
            () = self.crash.tripped() => {}
            // If the stores fail at the start, the router responds only when they work again.
            _ = tokio::time::timeout(Duration::from_mins(minutes), retries) => {}
        }
    }

    /// Returns the state of the router, unless it has crashed or stopped.
    pub async fn snapshot(&self) -> Option<Snapshot> {
        tokio::select! {
            biased;
            () = self.crash.tripped() => None,
            snapshot = self.handle.snapshot() => snapshot.ok(),
        }
    }

    /// Waits for `time`, and skips ahead while no event waits.
    async fn wait(&self, time: Duration) {
        pass_idle_time(&self.handle, time, Duration::from_secs(15)).await;
    }

    /// Returns whether the router has ended because its stores failed at the start. No other end is allowed.
    async fn has_failed(&mut self) -> Result<bool, String> {
        if !self.running.is_finished() || self.crash.is_tripped() {
            return Ok(false);
        }
        match (&mut self.running).await {
            Ok(Err(error)) if error.kind() == RouterErrorKind::Store => Ok(true),
            Ok(ended) => Err(format!("the router ended by itself: {ended:?}")),
            Err(panicked) => Err(format!("the router panicked: {panicked}")),
        }
    }
}

/// Starts the router. Half of the processes crash at a random point.
pub fn start(world: &mut World) {
    let crash = match world.random.below(4) {
        0 => Crash::at(1 + world.random.below(40)),
        1 => Crash::at(1 + world.random.below(600)),
        _ => Crash::never(),
    };
    world.stores.plan_crash(&mut world.random);
    world.process = Some(RouterProcess::start(world, crash));
    world.note("the router starts");
}

pub async fn kill(world: &mut World) {
    if let Some(process) = world.process.take() {
        process.kill().await;
    }
}

/// Starts the router again if its stores failed at the last start.
pub async fn restart_failed(world: &mut World) -> Result<(), String> {
    let Some(process) = &mut world.process else { return Ok(()) };
    if process.has_failed().await? {
        world.note("the router has ended because its stores failed");
        start(world);
    }
    Ok(())
}

/// Waits for `time`. If the router crashes, starts it without another crash and waits again.
pub async fn wait(world: &mut World, time: Duration) -> Result<(), String> {
    let Some(process) = &world.process else { return Err("no router is running".to_owned()) };
    let crashed = tokio::select! {
        biased;
        () = process.crash.tripped() => true,
        () = process.wait(time) => false,
    };
    if crashed {
        world.note("the router has crashed");
        kill(world).await;
        world.note("the router starts");
        restart_and_wait(world, time).await;
    }
    Ok(())
}

/// Starts a router that does not crash, and waits for `time`.
pub async fn restart_and_wait(world: &mut World, time: Duration) {
    let process = RouterProcess::start(world, Crash::never());
    process.wait(time).await;
    world.process = Some(process);
}
