//! Changes the deliveries and outcomes of a sink, to disable a rule or to check one.

use async_trait::async_trait;
use tidegate_event::EventKind;
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};

type Before = dyn Fn(&mut Delivery) + Send + Sync;
type After = dyn Fn(&Delivery, Outcome) -> Outcome + Send + Sync;

/// A sink with hooks before and after each delivery.
pub struct Altered<S> {
    sink: S,
    profile: Profile,
    before: Box<Before>,
    after: Box<After>,
    probes_for_notifications: bool,
}

impl<S: Sink> Altered<S> {
    pub fn new(sink: S) -> Self {
        Self {
            profile: sink.profile().clone(),
            sink,
            before: Box::new(|_| {}),
            after: Box::new(|_, outcome| outcome),
            probes_for_notifications: false,
        }
    }

    /// Changes each delivery before it reaches the sink.
    pub fn with_before(mut self, before: impl Fn(&mut Delivery) + Send + Sync + 'static) -> Self {
        self.before = Box::new(before);
        self
    }

    /// Changes each outcome before it reaches the lane. `after` receives the unchanged delivery.
    pub fn with_after(mut self, after: impl Fn(&Delivery, Outcome) -> Outcome + Send + Sync + 'static) -> Self {
        self.after = Box::new(after);
        self
    }

    /// Lets a sink for issues accept notifications, and probes the service instead of sending them.
    ///
    /// A router resumes a paused integration with a waiting event, and the last one in each schedule is a notification.
    pub fn with_probes_for_notifications(mut self) -> Self {
        self.profile = self.profile.with_kinds([EventKind::Issue, EventKind::Notification].into());
        self.probes_for_notifications = true;
        self
    }
}

#[async_trait]
impl<S: Sink> Sink for Altered<S> {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let has_notification = batch.iter().any(|delivery| delivery.event.kind() == EventKind::Notification);
        if self.probes_for_notifications && has_notification {
            self.sink.probe().await?;
            return Ok(vec![Outcome::Accepted(None)]);
        }
        let mut altered = batch.to_vec();
        for delivery in &mut altered {
            (self.before)(delivery);
        }
        let outcomes = self.sink.deliver(&altered).await?;
        assert_eq!(outcomes.len(), batch.len(), "one outcome for each delivery");
        Ok(batch.iter().zip(outcomes).map(|(delivery, outcome)| (self.after)(delivery, outcome)).collect())
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.sink.probe().await
    }
}
