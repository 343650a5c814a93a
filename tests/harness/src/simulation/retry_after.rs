//! Checks that the router waits for as long as a service asks.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};
use tokio::time::Instant;

/// A sink that reports a violation when it is called before the `Retry-After` time of an earlier response has passed.
pub struct RetryAfterChecker<S> {
    sink: S,
    /// When the latest `Retry-After` arrived, and when the longest ends.
    wait: Mutex<Option<(Instant, Instant)>>,
    violations: Arc<Mutex<Vec<String>>>,
}

impl<S> RetryAfterChecker<S> {
    pub fn new(sink: S, violations: Arc<Mutex<Vec<String>>>) -> Self {
        Self { sink, wait: Mutex::default(), violations }
    }

    fn check(&self) {
        let now = Instant::now();
        let wait = *self.wait.lock().expect("a lock");
        // A call that began at the same instant could not see the response.
        if let Some((_, until)) = wait.filter(|(since, until)| *since < now && now < *until) {
            let violation = format!("called {:?} before the Retry-After time", until - now);
            self.violations.lock().expect("a lock").push(violation);
        }
    }

    fn record(&self, retry_after: Duration) {
        let now = Instant::now();
        let mut wait = self.wait.lock().expect("a lock");
        let until = wait.map_or(now, |(_, until)| until).max(now + retry_after);
        *wait = Some((now, until));
    }
}

#[async_trait]
impl<S: Sink> Sink for RetryAfterChecker<S> {
    fn profile(&self) -> &Profile {
        self.sink.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.check();
        let outcomes = self.sink.deliver(batch).await?;
        for outcome in &outcomes {
            if let Outcome::Failed(error) = outcome
                && let Some(retry_after) = error.retry_after()
            {
                self.record(retry_after);
            }
        }
        Ok(outcomes)
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.sink.probe().await
    }
}
