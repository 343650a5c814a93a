//! Polls the service for acknowledgements.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use serde::Deserialize;
use tidegate_http::{Call, Method};
use tidegate_sink::base::Secret;
use tidegate_sink::event::{EpisodeId, Name};
use tidegate_sink::{
    Listener, Profile, Reply, Responder, Response, ResponseAction, SinkError, SinkErrorKind, async_trait,
};

use crate::client::Client;

const INTERVAL: Duration = Duration::from_secs(2);

pub(crate) struct Poller {
    client: Arc<Client>,
    destination: Name,
    connection: String,
    /// The ID of the last acknowledgement that the router has saved. IDs count from 1.
    saved: AtomicU64,
}

/// An acknowledgement in the service.
#[derive(Deserialize)]
struct Given {
    id: u64,
    alert: EpisodeId,
    user: String,
    note: String,
}

impl Poller {
    pub(crate) fn new(client: Arc<Client>, profile: &Profile) -> Self {
        let destination = profile.destination().clone();
        // Each token has its own list, and the router runs one listener for each name.
        let connection = format!("{destination} {:08x}", profile.address_hash().unwrap_or_default());
        Self { client, destination, connection, saved: AtomicU64::new(0) }
    }

    async fn run(&self, responder: &dyn Responder) -> Result<Infallible, SinkError> {
        loop {
            let acknowledgements = self.list().await?;
            responder.connected();
            for Given { id, alert, user, note } in acknowledgements {
                let response = Response::new(self.destination.clone(), alert, ResponseAction::Acknowledge, user);
                // It stays in the list until it is saved and confirmed, but must reach the router only once.
                let is_saved = self.saved.load(Relaxed) == id;
                if is_saved || !matches!(responder.respond(response.with_note(note)).await, Reply::Failed(_)) {
                    self.saved.store(id, Relaxed);
                    self.confirm(id).await?;
                }
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    async fn list(&self) -> Result<Vec<Given>, SinkError> {
        let body = self.client.request(Call::get(&self.client.url, "/acknowledgements")).await?;
        // The parser's error can quote the body, which may repeat the token.
        let invalid = |_| SinkError::new(SinkErrorKind::Unavailable, "the pager's list of acknowledgements is invalid");
        serde_json::from_slice(&body).map_err(invalid)
    }

    async fn confirm(&self, id: u64) -> Result<(), SinkError> {
        let call = Call::new(Method::DELETE, &self.client.url, &format!("/acknowledgements/{id}"));
        self.client.request(call).await.map(drop)
    }
}

#[async_trait]
impl Listener for Poller {
    fn connection(&self) -> &str {
        &self.connection
    }

    fn tokens(&self) -> Vec<&Secret> {
        vec![&self.client.token]
    }

    async fn listen(&self, responder: &dyn Responder) -> SinkError {
        let Err(error) = self.run(responder).await;
        error
    }
}
