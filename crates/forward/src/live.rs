//! Sends samples and pulses from memory, so that they wait neither behind log lines nor for a store.

use std::iter;
use std::sync::Arc;

use tidegate_event::Event;
use tidegate_sink::{Delivery, DeliveryId, Sink};
use tokio::sync::Mutex;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::broadcast::{Receiver, Sender};

use crate::wire::MAX_ITEMS;

/// The samples that wait for one central agent. A full queue drops the oldest.
pub(crate) struct LiveQueue {
    sink: Arc<dyn Sink>,
    samples: Mutex<Receiver<Arc<Event>>>,
}

impl LiveQueue {
    pub(crate) fn new(sink: Arc<dyn Sink>, samples: &Sender<Arc<Event>>) -> Self {
        Self { sink, samples: Mutex::new(samples.subscribe()) }
    }

    /// Sends each sample once. After a failure, the next measurement takes its place.
    pub(crate) async fn run(self: Arc<Self>) {
        let mut samples = self.samples.lock().await;
        // Without a position in a log, the central agent responds before it saves.
        let id = DeliveryId::new("tidegate.node", "live");
        loop {
            let first = match samples.recv().await {
                Ok(first) => first,
                Err(RecvError::Lagged(_)) => continue,
                Err(RecvError::Closed) => return,
            };
            let waiting = iter::once(first).chain(iter::from_fn(|| samples.try_recv().ok()));
            let batch: Vec<_> = waiting.take(MAX_ITEMS).map(|event| Delivery::new(id, event)).collect();
            if let Err(error) = self.sink.deliver(&batch).await {
                // The integration reports the failure, because its own pulses fail too.
                tracing::debug!(%error, "cannot send samples to the central agent");
            }
        }
    }
}
