//! The `Read` call of the gRPC API, on the HTTP port of a node.

mod messages;
mod read;
#[cfg(test)]
mod tests;

use std::future::{pending, poll_fn};

use bytes::Bytes;
use h2::server::SendResponse;
use h2::{RecvStream, SendStream};
use http::{HeaderMap, HeaderValue, Request, Response};
use prost::Message as _;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;

use self::messages::{ReadRequest, ReadResponse};
use self::read::{Reader, Refusal};
use crate::Cluster;
use crate::response::{User, user};
use crate::wire::{date, with_header};

/// The first bytes of an HTTP/2 connection.
pub(crate) const PREFACE: &[u8] = b"PRI";

pub(crate) async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    cluster: &Cluster,
    node: usize,
) -> Result<(), h2::Error> {
    let mut connection = h2::server::Builder::new().max_concurrent_streams(100).handshake(stream).await?;
    let mut calls = JoinSet::new();
    while let Some((request, responder)) = connection.accept().await.transpose()? {
        while calls.try_join_next().is_some() {}
        calls.spawn(call(request, responder, cluster.clone(), node));
    }
    Ok(())
}

async fn call(
    request: Request<RecvStream>,
    mut responder: SendResponse<Bytes>,
    cluster: Cluster,
    node: usize,
) -> Result<(), h2::Error> {
    let (head, mut incoming) = request.into_parts();
    let mut body = Vec::new();
    while let Some(bytes) = incoming.data().await.transpose()? {
        incoming.flow_control().release_capacity(bytes.len())?;
        body.extend(bytes);
    }
    if cluster.with(node, |node| node.is_frozen()) {
        pending::<()>().await;
    }
    let response = with_header(Response::default(), "content-type", "application/grpc");
    let mut response = with_header(response, "date", &date(cluster.now())).map(drop);
    match start(&Request::from_parts(head, body.into()), &cluster, node) {
        Ok(reader) => send(reader, responder.send_response(response, false)?, &cluster).await,
        Err(refusal) => {
            response.headers_mut().extend(status(refusal));
            responder.send_response(response, true).map(drop)
        }
    }
}

fn start(request: &Request<Bytes>, cluster: &Cluster, node: usize) -> Result<Reader, Refusal> {
    let mut world = cluster.world();
    *world.streams.calls.entry(node).or_default() += 1;
    match user(&world, request) {
        _ if request.uri().path() != "/event_store.client.streams.Streams/Read" => Err(read::UNIMPLEMENTED),
        _ if !world.nodes[node - 1].process.runs() => Err(read::NOT_READY),
        User::Unknown => Err(read::UNAUTHENTICATED),
        User::Anonymous if world.settings.credentials.is_some() => Err(read::DENIED),
        _ => {
            let request = request.body().get(5..).and_then(|message| ReadRequest::decode(message).ok());
            Reader::new(request.and_then(|request| request.options).ok_or(read::INVALID)?, &world.streams)
        }
    }
}

async fn send(mut reader: Reader, mut stream: SendStream<Bytes>, cluster: &Cluster) -> Result<(), h2::Error> {
    let mut changes = cluster.changes();
    loop {
        let (page, delay) = {
            let streams = &mut cluster.world().streams;
            (reader.next_page(streams), streams.page_time)
        };
        stream.send_data(page.iter().flat_map(frame).collect::<Vec<_>>().concat().into(), false)?;
        if !reader.is_subscription() {
            return stream.send_trailers(status(read::OK));
        }
        tokio::select! {
            biased;
            _ = poll_fn(|cx| stream.poll_reset(cx)) => return Ok(()),
            _ = changes.changed(), if reader.is_live => {}
            () = tokio::time::sleep(delay), if !reader.is_live => {}
        }
    }
}

fn frame(message: &ReadResponse) -> [Vec<u8>; 3] {
    let length = u32::try_from(message.encoded_len()).unwrap_or(u32::MAX);
    [vec![0], length.to_be_bytes().to_vec(), message.encode_to_vec()]
}

fn status(Refusal(code, exception, message): Refusal) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, value) in [("grpc-status", code), ("exception", exception), ("grpc-message", message)] {
        if !value.is_empty() {
            headers.insert(name, HeaderValue::from_static(value));
        }
    }
    headers
}
