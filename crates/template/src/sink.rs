use std::sync::Arc;

use async_trait::async_trait;
use tidegate_event::Event;
use tidegate_sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Sink, SinkError};

use crate::Templates;

/// A sink that receives issues with the texts of [`Templates`].
#[derive(Debug, Clone)]
pub struct Templated<S> {
    sink: S,
    templates: Templates,
}

impl<S: Sink> Templated<S> {
    pub(crate) fn new(sink: S, templates: Templates) -> Self {
        Self { sink, templates }
    }

    fn render(&self, delivery: &Delivery) -> Delivery {
        let Event::Issue(issue) = &*delivery.event else { return delivery.clone() };
        // A template would describe a moved alert as resolved.
        if issue.is_plain() || issue.is_moved() {
            return delivery.clone();
        }
        Delivery { event: Arc::new(self.templates.render(issue).into()), ..delivery.clone() }
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<S: Sink> Sink for Templated<S> {
    fn profile(&self) -> &Profile {
        self.sink.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let rendered: Vec<Delivery> = batch.iter().map(|delivery| self.render(delivery)).collect();
        self.sink.deliver(&rendered).await
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        let rendered: Vec<Delivery> = batch.iter().map(|delivery| self.render(delivery)).collect();
        self.sink.deliver_with_fields(&rendered, fields).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.sink.probe().await
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        self.sink.listener()
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        self.sink.preview_with_fields(&self.render(delivery), fields)
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        self.sink.preview(&self.render(delivery))
    }
}
