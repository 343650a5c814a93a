//! The reuse of connections.

use std::future::poll_fn;
use std::pin::pin;
use std::time::Duration;

use tidegate_http::{Call, HttpTransport, Transport as _, TransportErrorKind};
use tidegate_testkit::server::{Fault, Point};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::{sleep, timeout};

use super::{builder, failed, post_to, send, transport};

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
async fn takes_an_idle_connection_in_order_while_the_server_accepts_no_new_one() {
    let (listener, url) = listen();
    let transport = transport();
    let mut stream = connect(&transport, &listener, &url).await;
    let address = listener.local_addr().expect("bound");
    let mut backlog = Vec::new();
    while let Ok(waiting) = timeout(Duration::from_millis(200), TcpStream::connect(address)).await {
        backlog.push(waiting);
    }
    let server = async {
        for status in 200..206 {
            let response = format!("HTTP/1.1 {status} OK\r\ncontent-length: 0\r\n\r\n");
            answer(&mut stream, response.as_bytes(), Duration::ZERO).await;
        }
    };
    let once = || async { send(&transport, &url).await.expect("a response").status().as_u16() };
    let clients = futures::future::join_all((0..3).map(|_| async { [once().await, once().await] }));
    let all = async { tokio::join!(clients, server) };
    let (statuses, ()) = timeout(Duration::from_secs(5), all).await.expect("no wait for a connection");
    assert_eq!(statuses, [[200, 203], [201, 204], [202, 205]]);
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

#[tokio::test]
async fn repeats_only_a_get_without_any_response_and_only_once() {
    let close = || Fault::Close(Point::Applied);
    for (is_get, faults, expected) in [
        (true, vec![close()], (true, 2)),
        (true, vec![Fault::Reset(Point::Applied)], (true, 2)),
        (true, vec![close(), close()], (false, 2)),
        (true, vec![Fault::Close(Point::HalfHead)], (false, 1)),
        (false, vec![close()], (false, 1)),
    ] {
        let (server, transport) = (super::server().await, transport());
        let url = server.url();
        server.script([vec![Fault::None], faults.clone()].concat());
        send(&transport, &url).await.expect("a response");
        let request = if is_get { Call::get(&url, "").build().expect("a request") } else { post_to(&url, "") };
        let result = transport.send(request).await;
        assert_eq!((result.is_ok(), server.connections()), expected, "{faults:?}");
    }
}

#[tokio::test]
async fn a_timeout_without_a_connection_is_not_possibly_sent() {
    // The TLS handshake never ends.
    let (_listener, url) = listen();
    let transport = transport().limited_to(Duration::from_millis(50), 100);
    failed(send(&transport, &url.replace("http", "https")).await, TransportErrorKind::Unreachable);
}

#[tokio::test]
async fn names_http2_in_the_error() {
    let (listener, url) = listen();
    let server = async { answer(&mut accept(&listener).await, &[0, 0, 0, 4, 0, 0, 0, 0, 0], Duration::ZERO).await };
    let transport = transport();
    let (sent, ()) = tokio::join!(send(&transport, &url), server);
    assert!(failed(sent, TransportErrorKind::Interrupted).contains("HTTP/2, as gRPC"));
}

#[tokio::test]
async fn accepts_malformed_and_many_headers() {
    let (listener, url) = listen();
    let response = format!("HTTP/1.1 204 OK\r\nA : b\r\nC: d\r\n e\r\nF G: h\r\n{}\r\n", "X: y\r\n".repeat(1000));
    let server = async { answer(&mut accept(&listener).await, response.as_bytes(), Duration::ZERO).await };
    let transport = transport();
    let (sent, ()) = tokio::join!(send(&transport, &url), server);
    assert_eq!(sent.expect("a response").status(), 204);
}

/// Returns the head of a response with `count` headers, for a body of five bytes.
fn head_with_headers(count: usize) -> String {
    format!("HTTP/1.1 200 OK\r\n{}content-length: 5\r\n\r\n", "x: y\r\n".repeat(count - 1))
}

#[tokio::test]
async fn reads_many_headers_and_the_body_without_a_second_request() {
    for count in [100, 101, 1024] {
        let (listener, url) = listen();
        let response = head_with_headers(count) + "hello";
        let server = async {
            let mut stream = accept(&listener).await;
            answer(&mut stream, b"HTTP/1.1 100 Continue\r\n\r\n", Duration::ZERO).await;
            for part in response.as_bytes().chunks(500) {
                stream.write_all(part).await.expect("written");
                sleep(Duration::from_millis(1)).await;
            }
            stream
        };
        let transport = transport();
        let (sent, mut stream) = tokio::join!(send(&transport, &url), server);
        let sent = sent.expect("a response");
        assert_eq!((sent.headers().len(), &sent.body()[..]), (count, &b"hello"[..]));
        drop(transport);
        assert_eq!(stream.read(&mut [0]).await.expect("closed"), 0, "{count} headers");
    }
}

#[tokio::test]
async fn refuses_more_headers_than_the_limit() {
    let (listener, url) = listen();
    let response = head_with_headers(1025) + "hello";
    let server = async { answer(&mut accept(&listener).await, response.as_bytes(), Duration::ZERO).await };
    let transport = transport();
    let (sent, ()) = tokio::join!(send(&transport, &url), server);
    failed(sent, TransportErrorKind::Interrupted);
}

#[tokio::test]
async fn reuses_connections_to_a_server_with_many_headers() {
    let (listener, url) = listen();
    let response = head_with_headers(200) + "hello";
    let server = async {
        let mut stream = accept(&listener).await;
        for _ in 0..3 {
            answer(&mut stream, response.as_bytes(), Duration::ZERO).await;
        }
    };
    let client = async {
        let transport = transport();
        for _ in 0..3 {
            assert_eq!(send(&transport, &url).await.expect("a response").body(), "hello");
        }
    };
    tokio::join!(client, server);
}

#[tokio::test]
async fn accepts_an_early_response_with_many_headers() {
    let (listener, url) = listen();
    let response = head_with_headers(200) + "hello";
    let transport = transport();
    let server = async { answer(&mut accept(&listener).await, response.as_bytes(), Duration::from_millis(200)).await };
    let (sent, ()) = tokio::join!(transport.send(post_to(&url, &"x".repeat(8 << 20))), server);
    assert_eq!(sent.expect("a response").body(), "hello");
}
