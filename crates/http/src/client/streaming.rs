//! Sends a request without buffering the bodies, for a server that forwards requests.

use std::error::Error;

use http::{Request, Response, Uri};
use hyper::body::{Body, Incoming};
use hyper_util::rt::TokioIo;

use super::failure::{Failure, Route};
use super::{HttpTransport, peer};
use crate::TransportError;

/// Sends `request` unchanged to the host of `address`, and returns once the headers of the response have arrived.
///
/// The request has its own connection, without a proxy. Of the transport's limits, only the connect timeout applies.
///
/// # Errors
/// Those of [`send`](crate::Transport::send).
pub async fn send_streaming<B>(
    transport: &HttpTransport,
    address: &Uri,
    request: Request<B>,
) -> Result<Response<Incoming>, TransportError>
where
    B: Body<Data: Send, Error: Into<Box<dyn Error + Send + Sync>>> + Send + 'static,
{
    transport.check_uri(address)?;
    let route =
        Route { address, proxy: None, hints: transport.hints, plain_servers: &transport.settings.plain_servers };
    let stream = transport.settings.connect_directly(address).await;
    let stream = stream.map_err(|error| route.connect_error(&error, &peer(address)))?;
    let failed = |error| route.error(&Failure::Http(error));
    let protocol = transport.settings.protocol_for_many_headers();
    let (mut sender, connection) = protocol.handshake(TokioIo::new(stream)).await.map_err(failed)?;
    // The task ends when the request or its response is dropped. They receive its errors.
    tokio::spawn(connection);
    sender.send_request(request).await.map_err(failed)
}
