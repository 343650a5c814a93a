//! A source, sink, listener, store and detector that fail on request.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use bytes::Bytes;
use chrono::{DateTime, Utc};
use futures::stream::{self, BoxStream, StreamExt};
use tidegate::detect::{Detector, Finding};
use tidegate::event::{Cursor, EventKind, Signal};
use tidegate::router::{Integration, Subscription};
use tidegate::sink::{Delivery, Listener, Outcome, Probe, Profile, Responder, Sink, SinkError, SinkErrorKind, sink_fn};
use tidegate::source::{Intake, Source, SourceError, SourceErrorKind};
use tidegate::store::{Change, MemoryState, Space, StateStore, StoreError, StoreErrorKind};

/// The name of the source, the integration and the detector.
pub(super) const NAME: &str = "tidegate.simulated";

/// A component that fails until it is repaired. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct Failing {
    is_broken: Arc<AtomicBool>,
    state: Arc<MemoryState>,
}

impl Failing {
    pub(super) fn set_broken(&self, is_broken: bool) {
        self.is_broken.store(is_broken, Ordering::Relaxed);
    }

    fn is_broken(&self) -> bool {
        self.is_broken.load(Ordering::Relaxed)
    }

    /// Returns an integration for log records, so that it receives no alerts.
    pub(super) fn integration(&self) -> Integration {
        let failing = self.clone();
        let deliver = move |_| {
            let error = SinkError::new(SinkErrorKind::Unauthorized, "the simulated service rejects the token");
            std::future::ready(if failing.is_broken() { Err(error) } else { Ok(()) })
        };
        Integration::new(NAME, sink_fn("a simulated service", deliver), Subscription::new([EventKind::Log]))
    }

    /// Returns an integration that receives no alerts, and whose listener fails.
    pub(super) fn integration_with_listener(&self) -> Integration {
        let chat = Chat { profile: Profile::new("a simulated chat"), failing: self.clone() };
        Integration::new(NAME, chat, Subscription::new([EventKind::Issue]).with_mute(true))
    }
}

struct Chat {
    profile: Profile,
    failing: Failing,
}

#[async_trait]
impl Sink for Chat {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        Ok(vec![Outcome::Accepted(None); batch.len()])
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        Some(Arc::new(self.failing.clone()))
    }
}

#[async_trait]
impl Listener for Failing {
    fn connection(&self) -> &'static str {
        NAME
    }

    async fn listen(&self, responder: &dyn Responder) -> SinkError {
        if self.is_broken() {
            return SinkError::new(SinkErrorKind::Unauthorized, "the simulated chat rejects the token");
        }
        responder.connected();
        std::future::pending().await
    }
}

#[async_trait]
impl Source for Failing {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn open(&self, _: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        if self.is_broken() {
            let error = SourceError::new(SourceErrorKind::Unauthorized, "cannot open the simulated log file");
            return Err(error.with_source(io::Error::from(io::ErrorKind::PermissionDenied)));
        }
        Ok(stream::pending().boxed())
    }
}

#[async_trait]
impl StateStore for Failing {
    async fn load(&self, space: Space, prefix: &str) -> Result<Vec<(String, Bytes)>, StoreError> {
        self.state.load(space, prefix).await
    }

    async fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        if self.is_broken() {
            return Err(StoreError::new(StoreErrorKind::Full, "writing to the simulated state folder"));
        }
        self.state.save(changes).await
    }
}

impl Detector for Failing {
    fn kind(&self) -> &'static str {
        NAME
    }

    fn observe(&mut self, _: &Signal, _: &mut Vec<Finding>) {}

    fn tick(&mut self, _: DateTime<Utc>, _: &mut Vec<Finding>) {
        if self.is_broken() {
            // Unlike `panic!`, this prints no report of a bug.
            std::panic::resume_unwind(Box::new("a simulated bug"));
        }
    }
}
