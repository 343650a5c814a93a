use std::sync::Arc;

use async_trait::async_trait;
use tidegate_event::Event;

use crate::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, SinkError};

/// A destination for events, such as a chat channel, an alerting service or a metrics database.
#[async_trait]
pub trait Sink: Send + Sync {
    /// Returns the capabilities and limits of the sink. They never change.
    fn profile(&self) -> &Profile;

    /// Delivers a batch of at most [`Profile::batch`] events, of the kinds in the profile.
    ///
    /// Returns one outcome for each event, in the order of `batch`. Up to [`Profile::concurrency`] calls may run at the
    /// same time. A call may be cancelled at any await; the router then treats the batch as unconfirmed.
    ///
    /// # Errors
    /// If the whole batch failed.
    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError>;

    /// Like [`deliver`](Self::deliver), with the values of the sink's [`Field`](crate::Field)s for each event of `batch`.
    /// By default, it ignores them. A sink that wraps another one must pass them on.
    ///
    /// # Errors
    /// If the whole batch failed.
    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        let _ = fields;
        self.deliver(batch).await
    }

    /// Checks the address and the credentials, if possible without a visible effect.
    ///
    /// It runs on request, and at most once a minute while the integration has an error and no events to deliver.
    ///
    /// # Errors
    /// If the sink would fail now. The error names the fix.
    async fn probe(&self) -> Result<Probe, SinkError>;

    /// Returns what the sink would send for a delivery, as text for people. Sends nothing. By default, it returns the
    /// texts of the event.
    ///
    /// The text can contain a secret that belongs into the body of the request.
    ///
    /// # Errors
    /// If the sink cannot create its request.
    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        Ok(match &*delivery.event {
            Event::Issue(issue) => format!("{}\n{}\n{}", issue.summary, issue.cause, issue.remedy),
            Event::Notification(notification) => notification.message.clone(),
            Event::Log(record) => record.message.clone(),
            Event::Metric(sample) => format!("{} {}", sample.name, sample.value()),
        })
    }

    /// Like [`preview`](Self::preview), with the values of the sink's [`Field`](crate::Field)s. By default, it ignores them.
    ///
    /// # Errors
    /// If the sink cannot create its request.
    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        let _ = fields;
        self.preview(delivery)
    }

    /// Returns the listener for the responses of people, such as clicks on buttons. By default, there is none. A sink that
    /// wraps another one must pass it on.
    fn listener(&self) -> Option<Arc<dyn Listener>> {
        None
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<T: Sink + ?Sized> Sink for Box<T> {
    fn profile(&self) -> &Profile {
        (**self).profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        (**self).deliver(batch).await
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        (**self).deliver_with_fields(batch, fields).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        (**self).probe().await
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        (**self).preview(delivery)
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        (**self).preview_with_fields(delivery, fields)
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        (**self).listener()
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<T: Sink + ?Sized> Sink for Arc<T> {
    fn profile(&self) -> &Profile {
        (**self).profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        (**self).deliver(batch).await
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        (**self).deliver_with_fields(batch, fields).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        (**self).probe().await
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        (**self).preview(delivery)
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        (**self).preview_with_fields(delivery, fields)
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        (**self).listener()
    }
}
