//! Searches the log for secrets.

use std::fmt::Debug;
use std::io::Write;

use tidegate_sink::Sink;
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Level};

use super::{Endpoint, Mock, SinkTests, rule};
use crate::sample;
use crate::server::Fault;
use crate::shared::Shared;

/// A captured log. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Log(Shared<Vec<u8>>);

impl Log {
    /// Captures all levels on this thread, until the returned guard is dropped.
    pub fn capture() -> (Self, impl Sized) {
        // With a single subscriber, `tracing` disables a statement for good if another thread reaches it first.
        let second = Dispatch::new(NoSubscriber::new());
        let log = Self::default();
        let writer = log.clone();
        let subscriber = tracing_subscriber::fmt().with_max_level(Level::TRACE).with_writer(move || writer.clone());
        (log, (tracing::subscriber::set_default(subscriber.finish()), second))
    }

    /// Returns the log so far.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.0.lock()).into_owned()
    }

    /// Checks that the log has none of `secrets`.
    ///
    /// # Panics
    /// If it has one, or is empty and so proves nothing.
    pub fn assert_without<'a>(&self, secrets: impl IntoIterator<Item = &'a str>) {
        let text = self.text();
        assert!(!text.is_empty(), "nothing was logged");
        for secret in secrets {
            if let Some(line) = text.lines().find(|line| line.contains(secret)) {
                rule::NO_SECRET.fail(line);
            }
        }
    }
}

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl<S: Sink + Debug + 'static, M: Mock, E: Endpoint> SinkTests<S, M, E> {
    pub(super) async fn check_log(&self) {
        println!("checking the log for secrets");
        let (log, _guard) = Log::capture();
        let mut rigs = self.failing_rigs().await;
        rigs.push(self.rig().await);
        let interrupted = self.rig().await;
        interrupted.server.interrupt(0, true);
        rigs.push(interrupted);
        if self.is_http().await {
            for fault in Fault::each() {
                rigs.push(self.rig_with(fault).await);
            }
        }
        for rig in rigs {
            for kind in rig.profile().kinds().iter() {
                let outcomes = rig.sink.deliver(&[sample::delivery(sample::event(kind, 1))]).await;
                tracing::info!(?outcomes);
            }
            let probe = rig.sink.probe().await;
            tracing::info!(?probe, ?rig);
        }
        log.assert_without(self.secrets.iter().map(String::as_str));
    }
}
