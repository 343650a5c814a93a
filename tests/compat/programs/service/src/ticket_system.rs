//! A mock ticket system, for the tests and the program `ticket-system`.
//!
//! | request | response |
//! |---|---|
//! | `POST /tickets` with a [`Ticket`] | `{"id": 1}` |
//! | `PUT /tickets/1` with a [`Ticket`] | `{"id": 1}`, or 404 if the ticket was deleted |
//! | `GET /tickets?reference=…` | `[{"id": 1}]` |

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::body::Body;
use axum::http::request::Parts;
use serde::{Deserialize, Serialize};
use tidegate::http::{Bytes, Request, Response, StatusCode, header};
use tidegate::serde_json::{self, Value, json};

/// The address of the program `ticket-system`.
pub const ADDRESS: &str = "127.0.0.1:8081";
/// The bearer token that each request needs.
pub const TOKEN: &str = "demo-token";
/// The maximum length of a title, in characters.
pub const MAX_TITLE: usize = 200;
/// The maximum length of a text, in characters.
pub const MAX_TEXT: usize = 4_000;

/// The content of a ticket.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Ticket {
    /// The client's search key. The system does not require it to be unique.
    pub reference: String,
    /// The title.
    pub title: String,
    /// The description.
    pub text: String,
    /// The priority, such as `critical`.
    pub priority: String,
    /// Whether the ticket is open.
    pub open: bool,
}

/// A ticket system in memory. Clones share the tickets.
#[derive(Debug, Clone, Default)]
pub struct TicketSystem(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    tickets: BTreeMap<u64, Ticket>,
    last_id: u64,
}

impl TicketSystem {
    /// Returns all tickets, oldest first.
    pub fn tickets(&self) -> Vec<Ticket> {
        self.state().tickets.values().cloned().collect()
    }

    /// Deletes the tickets with this reference, as a user would.
    pub fn delete(&self, reference: &str) {
        self.state().tickets.retain(|_, ticket| ticket.reference != reference);
    }

    /// Applies a request and returns the response.
    pub fn handle(&self, request: &Request<Bytes>) -> Response<Bytes> {
        let mut response = Response::new(Bytes::new());
        match self.state().apply(request) {
            Ok(body) => *response.body_mut() = body.to_string().into(),
            Err(status) => *response.status_mut() = status,
        }
        response
    }

    /// Returns the routes of the API.
    pub fn into_routes(self) -> axum::Router {
        axum::Router::new().fallback(move |parts: Parts, body: Bytes| {
            std::future::ready(self.handle(&Request::from_parts(parts, body)).map(Body::from))
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn apply(&mut self, request: &Request<Bytes>) -> Result<Value, StatusCode> {
        let credentials = request.headers().get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        if credentials.and_then(|text| text.strip_prefix("Bearer ")) != Some(TOKEN) {
            return Err(StatusCode::UNAUTHORIZED);
        }
        match (request.method().as_str(), request.uri().path()) {
            ("GET", "/tickets") => {
                let reference = request.uri().query().and_then(|query| query.strip_prefix("reference="));
                let found = self.tickets.iter().filter(|(_, ticket)| Some(ticket.reference.as_str()) == reference);
                Ok(found.map(|(id, _)| json!({ "id": id })).collect())
            }
            ("POST", "/tickets") => {
                self.last_id += 1;
                self.save(self.last_id, request.body())
            }
            ("PUT", path) => match path.strip_prefix("/tickets/").and_then(|id| id.parse::<u64>().ok()) {
                Some(id) if self.tickets.contains_key(&id) => self.save(id, request.body()),
                _ => Err(StatusCode::NOT_FOUND),
            },
            _ => Err(StatusCode::NOT_FOUND),
        }
    }

    fn save(&mut self, id: u64, body: &[u8]) -> Result<Value, StatusCode> {
        let ticket: Ticket = serde_json::from_slice(body).map_err(|_| StatusCode::BAD_REQUEST)?;
        if ticket.title.chars().count() > MAX_TITLE || ticket.text.chars().count() > MAX_TEXT {
            return Err(StatusCode::UNPROCESSABLE_ENTITY);
        }
        let state = if ticket.open { "open" } else { "closed" };
        tracing::info!("ticket {id} ({state}, {}): {}", ticket.priority, ticket.title);
        self.tickets.insert(id, ticket);
        Ok(json!({ "id": id }))
    }
}
