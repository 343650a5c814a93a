//! The reuse of connections.

use std::future::poll_fn;
use std::pin::pin;
use std::time::Duration;

use tidegate_http::{HttpTransport, Transport as _};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::{sleep, timeout};

use super::{builder, post_to, send, transport};

const OK: &[u8] = b"HTTP/1.1 204 No Content\r\n\r\n";

/// Returns a listener with small buffers and room for one waiting connection, and its URL.
fn listen() -> (TcpListener, String) {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.set_recv_buffer_size(4096).expect("a valid size");
    socket.bind(([127, 0, 0, 1], 0).into()).expect("a free port");
    let url = format!("http://{}", socket.local_addr().expect("bound"));
    (socket.listen(0).expect("listening"), url)
}

async fn accept(listener: &TcpListener) -> BufReader<TcpStream> {
    BufReader::new(listener.accept().await.expect("a connection").0)
}

/// Sends a request over a new connection, and returns the server's end of it.
async fn connect(transport: &HttpTransport, listener: &TcpListener, url: &str) -> BufReader<TcpStream> {
    let server = async {
        let mut stream = accept(listener).await;
        answer(&mut stream, OK, Duration::ZERO).await;
        stream
    };
    let (sent, stream) = tokio::join!(send(transport, url), server);
    assert_eq!(sent.expect("a response").status(), 204);
    stream
}

/// Reads the head of a request, sends `response`, and then reads the body.
async fn answer(stream: &mut BufReader<TcpStream>, response: &[u8], pause: Duration) {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        assert!(stream.read_line(&mut head).await.expect("readable") > 0, "the connection was closed");
    }
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).expect("a length");
    stream.write_all(response).await.expect("written");
    sleep(pause).await;
    stream.read_exact(&mut vec![0; length.parse().expect("a number")]).await.expect("the whole body");
}

#[tokio::test]
async fn sends_the_whole_body_after_an_early_response() {
    for response in [OK, b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n"] {
        let (listener, url) = listen();
        let server = async { answer(&mut accept(&listener).await, response, Duration::from_millis(200)).await };
        let transport = transport();
        let (sent, ()) = tokio::join!(transport.send(post_to(&url, &"x".repeat(8 << 20))), server);
        assert_eq!(sent.expect("a response").status(), 204);
    }
}

#[tokio::test]
async fn takes_an_idle_connection_while_the_server_accepts_no_new_one() {
    let (listener, url) = listen();
    let transport = transport();
    let mut stream = connect(&transport, &listener, &url).await;
    let address = listener.local_addr().expect("bound");
    let mut backlog = Vec::new();
    while let Ok(waiting) = timeout(Duration::from_millis(200), TcpStream::connect(address)).await {
        backlog.push(waiting);
    }
    let server = async {
        for _ in 0..2 {
            answer(&mut stream, OK, Duration::ZERO).await;
        }
    };
    let both = async { tokio::join!(send(&transport, &url), send(&transport, &url), server) };
    let (second, third, ()) = timeout(Duration::from_secs(5), both).await.expect("no wait for a connection");
    assert!(second.is_ok() && third.is_ok());
}

#[tokio::test]
async fn replaces_a_connection_that_was_closed_or_has_unexpected_bytes() {
    for rest in ["", "HTTP/1.1 408 Request Timeout\r\n\r\n"] {
        let (listener, url) = listen();
        let transport = transport();
        for _ in 0..2 {
            let mut stream = connect(&transport, &listener, &url).await;
            stream.write_all(rest.as_bytes()).await.expect("written");
            drop(stream);
            sleep(Duration::from_millis(100)).await;
        }
    }
}

#[tokio::test]
async fn closes_a_connection_after_its_idle_time() {
    let (listener, url) = listen();
    let transport = builder().with_idle_timeout(Duration::from_millis(50)).build().expect("a transport");
    let mut stream = connect(&transport, &listener, &url).await;
    let end = timeout(Duration::from_secs(10), stream.read(&mut [0])).await;
    assert!(matches!(end, Ok(Ok(0))), "{end:?}");
}

#[tokio::test]
async fn reads_the_parts_that_have_arrived_without_yielding() {
    let (listener, url) = listen();
    let response =
        format!("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n{}0\r\n\r\n", "1\r\nx\r\n".repeat(100));
    let server =
        tokio::spawn(async move { answer(&mut accept(&listener).await, response.as_bytes(), Duration::ZERO).await });
    let transport = transport();
    let mut sending = pin!(send(&transport, &url));
    let mut polls = 0;
    let sent = poll_fn(|context| {
        polls += 1;
        sending.as_mut().poll(context)
    });
    assert_eq!(sent.await.expect("a response").body().len(), 100);
    assert!(polls < 50, "{polls} polls");
    server.await.expect("no panic");
}
