use std::time::Duration;

use axum::body::Body;
use axum::http::StatusCode;
use futures::StreamExt;
use tokio::time::timeout;

use crate::response::Refusal;

/// The maximum size of a body in MiB: several times what a message of 64 KiB and the other fields can take.
pub(super) const MAX_MIB: usize = 1;
/// How much beyond the limit is read and discarded. A client that is disconnected while it sends does not see the
/// response.
const MAX_DISCARDED: usize = 15 * 1024 * 1024;
/// The time limit for the whole body.
const TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) async fn read(body: Body) -> Result<Vec<u8>, Refusal> {
    read_up_to(body, MAX_MIB).await
}

pub(super) async fn read_up_to(body: Body, mib: usize) -> Result<Vec<u8>, Refusal> {
    timeout(TIMEOUT, collect(body, mib)).await.unwrap_or_else(|_| {
        let reason = format!("the body did not arrive within {} s", TIMEOUT.as_secs());
        Err(Refusal::new(StatusCode::REQUEST_TIMEOUT, reason))
    })
}

/// Returns the first `limit` bytes, and discards the rest. A slow or incomplete body is not an error.
pub(super) async fn read_start(body: Body, limit: usize) -> Vec<u8> {
    let (mut stream, mut bytes) = (body.into_data_stream(), Vec::new());
    let read = async {
        while let Some(Ok(piece)) = stream.next().await {
            bytes.extend(piece.iter().take(limit - bytes.len()));
        }
    };
    let _ = timeout(TIMEOUT, read).await;
    without_bom(bytes)
}

async fn collect(body: Body, mib: usize) -> Result<Vec<u8>, Refusal> {
    let limit = mib * 1024 * 1024;
    let mut stream = body.into_data_stream();
    let (mut bytes, mut length) = (Vec::new(), 0_usize);
    while let Some(piece) = stream.next().await {
        let piece =
            piece.map_err(|_| Refusal::new(StatusCode::BAD_REQUEST, "the body is incomplete; send it again"))?;
        length = length.saturating_add(piece.len());
        if length <= limit {
            bytes.extend_from_slice(&piece);
        } else {
            bytes = Vec::new();
        }
        if length > limit + MAX_DISCARDED {
            break;
        }
    }
    if length > limit {
        return Err(Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, format!("the body is larger than {mib} MiB")));
    }
    Ok(without_bom(bytes))
}

/// Removes the byte order mark that editors on Windows add.
fn without_bom(mut bytes: Vec<u8>) -> Vec<u8> {
    if bytes.starts_with("\u{feff}".as_bytes()) {
        bytes.drain(..3);
    }
    bytes
}
