//! The event stream.

use std::net::SocketAddr;

use tidegate_status::{Status, StatusPage};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::site::Site;
use crate::client::TIMEOUT;
use crate::health::{Server, router};

type Stream = BufReader<TcpStream>;

/// Requests the events, and reads the headers of the response.
async fn subscribe(address: SocketAddr) -> Stream {
    let mut stream = BufReader::new(TcpStream::connect(address).await.expect("the server listens"));
    stream.write_all(b"GET /api/v1/changes HTTP/1.1\r\nhost: localhost\r\n\r\n").await.expect("sent");
    read_to(&mut stream, "x-accel-buffering: no").await;
    read_to(&mut stream, "\r\n").await;
    stream
}

/// Reads up to a line that starts with `start`.
async fn read_to(stream: &mut Stream, start: &str) {
    let mut line = String::new();
    let found = async {
        while !line.starts_with(start) {
            line.clear();
            assert!(stream.read_line(&mut line).await.expect("a line") > 0, "the stream has ended before {start:?}");
        }
    };
    assert!(timeout(TIMEOUT, found).await.is_ok(), "no line with {start:?} after {TIMEOUT:?}");
}

#[tokio::test]
async fn changes_are_sent_at_once() {
    let site = Site::start().await;
    let mut stream = subscribe(site.address).await;
    site.open_issue("a").await;
    read_to(&mut stream, "event: change").await;
}

#[tokio::test]
async fn streams_end_when_the_server_stops() {
    let router = router();
    let server = Server::with(Status::new(router.handle()).with_page(StatusPage::new())).await;
    tokio::spawn(router.run());
    let mut stream = subscribe(server.address).await;
    server.stop().await;
    let mut rest = String::new();
    stream.read_to_string(&mut rest).await.expect("the end of the stream");
    // The last chunk is missing if the server closes the connection after its time limit.
    assert!(rest.ends_with("0\r\n\r\n"), "{rest:?}");
}

#[tokio::test]
async fn only_an_embedded_stream_ends_by_itself() {
    let site = Site::start().await;
    let mut own = subscribe(site.address).await;
    let routes = Status::new(site.handle.clone()).with_page(StatusPage::new()).into_service();
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("an address");
    let (running, stopped) = oneshot::channel::<()>();
    let server = axum::serve(listener, routes.into_make_service_with_connect_info::<SocketAddr>());
    let serving = tokio::spawn(server.with_graceful_shutdown(async { _ = stopped.await }).into_future());
    let mut embedded = subscribe(address).await;
    drop(running);
    read_to(&mut embedded, "data: reconnect").await;
    timeout(TIMEOUT, serving).await.expect("the shutdown ends").expect("no panic").expect("no error");

    site.open_issue("a").await;
    read_to(&mut own, "data: now").await;
}
