use std::sync::Arc;

use async_trait::async_trait;
use tidegate_sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Rate, Sink, SinkError};

/// A sink with the `rate` and the `concurrency` of its integration.
pub(crate) struct RateLimited {
    sink: Box<dyn Sink>,
    profile: Profile,
}

impl RateLimited {
    pub(crate) fn new(sink: Box<dyn Sink>, rate: Option<Rate>, concurrency: Option<usize>) -> Self {
        let profile = rate.into_iter().fold(sink.profile().clone(), Profile::with_rate);
        let profile = concurrency.into_iter().fold(profile, Profile::with_concurrency);
        Self { sink, profile }
    }
}

#[async_trait]
impl Sink for RateLimited {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.sink.deliver(batch).await
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        self.sink.deliver_with_fields(batch, fields).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.sink.probe().await
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        self.sink.listener()
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        self.sink.preview_with_fields(delivery, fields)
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        self.sink.preview(delivery)
    }
}
