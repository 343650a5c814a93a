//! The requests of the webhook with its default settings.

use super::collector::{Destination, Received};
use crate::http::{Message, Response, response};

pub(crate) const WEBHOOK: Destination = Destination {
    name: "Webhook",
    settings: "sink = 'webhook'",
    address_key: "url",
    is_essential: false,
    min_clusters: 1,
    receive,
};

fn receive(request: &Message, received: &mut Received) -> Response {
    received.samples += memchr::memmem::find_iter(&request.body, b"{\"id\":").count();
    response(200, "text/plain", "")
}
