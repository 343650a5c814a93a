//! Minimal HTTP requests to the program.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// A response with its complete body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) body: String,
}

/// Sends a GET request to `address`.
///
/// # Panics
/// If there is no complete response.
pub(crate) async fn get(address: &str, path: &str) -> Response {
    let request = format!("GET {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
    exchange(address, &request).await.expect("a response")
}

/// Sends a request with a JSON body. `line` is method and path. Returns `None` without a complete response.
pub(crate) async fn send(address: &str, line: &str, body: &str) -> Option<Response> {
    let length = body.len();
    let headers = format!("host: {address}\r\nconnection: close\r\ncontent-type: application/json");
    let request = format!("{line} HTTP/1.1\r\n{headers}\r\ncontent-length: {length}\r\n\r\n{body}");
    exchange(address, &request).await
}

/// Posts a notification to `address` with additional header lines. Returns `None` without a complete response, as after a
/// kill.
pub(crate) async fn post_notification(address: &str, headers: &str, body: &str) -> Option<Response> {
    let length = body.len();
    let request = format!(
        "POST /v1/notifications HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n{headers}\r\n\
         content-length: {length}\r\n\r\n{body}"
    );
    exchange(address, &request).await.filter(|response| response.body.ends_with('\n'))
}

async fn exchange(address: &str, request: &str) -> Option<Response> {
    let mut stream = TcpStream::connect(address).await.ok()?;
    stream.write_all(request.as_bytes()).await.ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await.ok()?;
    let (head, body) = response.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
    Some(Response { status, body: body.to_owned() })
}
