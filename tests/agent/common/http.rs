//! Minimal HTTP requests to the program.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};

use rustix::process::Uid;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};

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

/// Sends a request with further header lines from a socket of this user. Another user than the present one needs root. The
/// response has its headers in the body, and nothing else if it is an event stream.
pub(crate) fn send_as(user: u32, address: &str, line: &str, headers: &str, body: &str) -> Response {
    let connect = || {
        rustix::thread::set_thread_uid(Uid::from_raw(user)).expect("permitted");
        std::net::TcpStream::connect(address).expect("connected")
    };
    let mut stream = std::thread::scope(|scope| scope.spawn(connect).join()).expect("no panic");
    // Thousands of sockets in TIME_WAIT would slow down each lookup of an owner.
    TcpSocket::from_std_stream(stream.try_clone().expect("cloned")).set_zero_linger().expect("set");
    let length = body.len();
    let headers = format!("host: {address}\r\nconnection: close\r\ncontent-length: {length}\r\n{headers}");
    stream.write_all(format!("{line} HTTP/1.1\r\n{headers}\r\n{body}").as_bytes()).expect("sent");
    let (mut stream, mut text) = (BufReader::new(stream), String::new());
    while !text.ends_with("\r\n\r\n") {
        assert_ne!(stream.read_line(&mut text).expect("read"), 0, "{line}: {text}");
    }
    let mut rest = Vec::new();
    if !text.contains("text/event-stream") {
        // The server resets a connection whose body it has not read.
        let _ = stream.read_to_end(&mut rest);
    }
    let status = text.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
    Response { status, body: text + &String::from_utf8_lossy(&rest) }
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
