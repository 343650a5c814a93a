use std::time::Duration;

use bytes::Bytes;
use tidegate_http::{CutBody, OptionalBody, Transport as _, TransportErrorKind};
use tidegate_sink::{SinkError, SinkErrorKind};
use tidegate_testkit::server::{Fault, Point, RetryAfter, Server, text};
use tokio::net::{TcpSocket, TcpStream};

use super::{SECRET, failed, hasty, post_to, send, server, transport, unknown_host};
use tidegate_testkit::acceptance::ClosedPort;

#[tokio::test]
async fn transfers_request_and_response_unchanged() {
    let server = server().await;
    let response = send(&transport(), &server.url()).await.expect("a response");
    assert_eq!((response.status().as_u16(), response.body().len() > 200), (200, true));
    assert_eq!(response.headers()["content-type"], "application/json");

    let received = &server.received()[0].request;
    assert_eq!((received.method().as_str(), received.uri().path()), ("POST", &*format!("/hook/{SECRET}")));
    assert_eq!(received.headers()["authorization"], format!("Bearer {SECRET}"));
    assert_eq!(received.headers()["user-agent"], concat!("tidegate/", env!("CARGO_PKG_VERSION")));
    assert_eq!(received.body(), &format!("{SECRET} "));
}

#[tokio::test]
async fn returns_error_statuses_as_responses() {
    let server = server().await;
    server.script([Fault::throttled(RetryAfter::Seconds(4)), Fault::status(401), Fault::status_after(500)]);
    let transport = transport();
    for status in [429, 401, 500] {
        assert_eq!(send(&transport, &server.url()).await.expect("a response").status(), status);
    }
    assert_eq!(server.connections(), 1, "the connection is kept alive");
}

#[tokio::test]
async fn failed_connections_are_unreachable() {
    let closed = ClosedPort::reserve();
    let message = failed(send(&transport(), &closed.url()).await, TransportErrorKind::Unreachable);
    let address = closed.url().replace("http://", "");
    assert_eq!(message, format!("no connection to {address}: connection refused"));

    let transport = super::builder().with_http_allowed().build().expect("a transport");
    let message = failed(send(&transport, &unknown_host()).await, TransportErrorKind::Unreachable);
    assert!(message.ends_with(": the host name does not resolve"), "{message}");
}

/// Uses a listener with a full backlog, which ignores further connections.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn connection_timeouts_are_unreachable() {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind("127.0.0.1:0".parse().expect("an address")).expect("a port");
    let listener = socket.listen(1).expect("a listener");
    let address = listener.local_addr().expect("an address");
    let mut queued = Vec::new();
    while let Ok(Ok(stream)) = tokio::time::timeout(Duration::from_millis(50), TcpStream::connect(address)).await {
        queued.push(stream);
    }
    let short = Duration::from_millis(150);
    // With a short timeout for the whole request, the connection must still time out first.
    for builder in [super::builder().with_connect_timeout(short), super::builder().with_timeout(short)] {
        let transport = builder.build().expect("a transport");
        let message = failed(send(&transport, &format!("http://{address}")).await, TransportErrorKind::Unreachable);
        assert_eq!(message, format!("no connection to {address} in time"));
    }
}

#[tokio::test]
async fn closed_connections_are_interrupted_and_not_retried() {
    for point in Point::ALL {
        for fault in [Fault::Close(point), Fault::Reset(point)] {
            let server = server().await;
            server.script([fault.clone()]);
            // Larger than the socket buffers, so that the body is still being sent.
            let request = post_to(&server.url(), &"x".repeat(8 << 20));
            let message = failed(transport().send(request).await, TransportErrorKind::Interrupted);
            assert!(message.starts_with("no complete response from 127.0.0.1:"), "{fault:?}: {message}");
            assert!(!message.contains("os error") && message.matches(": ").count() == 1, "{fault:?}: {message}");
            assert_eq!(server.connections(), 1, "{fault:?}: sent again");
        }
    }
    let server = server().await;
    server.script([Fault::Garbage]);
    failed(send(&transport(), &server.url()).await, TransportErrorKind::Interrupted);
}

#[tokio::test]
async fn slow_responses_time_out() {
    for point in Point::ALL {
        let server = server().await;
        server.script([Fault::Hang(point)]);
        failed(send(&hasty(), &server.url()).await, TransportErrorKind::TimedOut);
    }
    let server = server().await;
    server.script([Fault::Slow(Duration::from_millis(50)), Fault::Delay(Duration::from_secs(5))]);
    failed(send(&hasty(), &server.url()).await, TransportErrorKind::TimedOut);
    failed(send(&hasty(), &server.url()).await, TransportErrorKind::TimedOut);
}

#[tokio::test]
async fn long_responses_fail_if_successful_and_are_cut_otherwise() {
    let server = Server::start(|request| {
        let status = if request.uri().path().contains("refuse") { 403 } else { 200 };
        text(status, vec![b'x'; 10 << 20])
    })
    .await;
    let message = failed(send(&transport(), &server.url()).await, TransportErrorKind::TooLarge);
    assert!(message.ends_with("returned 200 OK with more than 65536 bytes"), "{message}");

    let refused = send(&transport(), &format!("{}/refuse", server.url())).await.expect("a response");
    assert_eq!((refused.status().as_u16(), refused.body().len()), (403, 64 * 1024));
}

#[tokio::test]
async fn an_optional_body_may_break_off_stall_or_be_too_large() {
    let server = Server::start(|_| text(200, "abcdefgh")).await;
    let transport = transport().limited_to(Duration::from_secs(1), 6);
    let table =
        [(Fault::Close(Point::HalfBody), "abcd"), (Fault::Hang(Point::HalfBody), "abcd"), (Fault::None, "abcdef")];
    for (fault, part) in table {
        server.script([fault]);
        let mut request = post_to(&server.url(), "");
        request.extensions_mut().insert(OptionalBody);
        let response = transport.send(request).await.expect("a response");
        assert_eq!(response.body(), part);
        assert!(response.extensions().get::<CutBody>().is_some());
    }
}

#[tokio::test]
async fn accepts_responses_up_to_the_limit() {
    let server = Server::start(|request| text(200, vec![b'x'; request.body().len()])).await;
    let limit = SECRET.len() + 1 + 100;
    let transport = super::builder().with_answer_limit(limit).build().expect("a transport");
    let response = transport.send(post_to(&server.url(), &"x".repeat(100))).await.expect("a response");
    assert_eq!(response.body().len(), limit);
    let longer = transport.send(post_to(&server.url(), &"x".repeat(101))).await;
    failed(longer, TransportErrorKind::TooLarge);

    // A chunk of the body ends exactly at the limit.
    server.script([Fault::Slow(Duration::from_millis(1))]);
    let whole = limit / 7 * 8;
    let transport = super::builder().with_answer_limit(whole / 8 * 7).build().expect("a transport");
    let longer = transport.send(post_to(&server.url(), &"x".repeat(whole - SECRET.len() - 1))).await;
    failed(longer, TransportErrorKind::TooLarge);
}

#[tokio::test]
async fn does_not_follow_redirects() {
    let other = server().await;
    let server = server().await;
    let redirect = http::Response::builder().status(307).header("location", other.url()).body(Bytes::new());
    server.script([Fault::Instead(redirect.expect("a response"))]);
    assert_eq!(send(&transport(), &server.url()).await.expect("a response").status(), 307);
    assert_eq!(other.received().len(), 0);
}

#[tokio::test]
async fn follows_307_and_308_if_configured() {
    let redirect = |status: u16, location: &str| {
        let response = http::Response::builder().status(status).header("location", location).body(Bytes::new());
        Fault::Instead(response.expect("a response"))
    };
    let other = server().await;
    let server = server().await;
    let transport = super::builder().with_redirects().build().expect("a transport");
    server.script([redirect(307, "/moved"), redirect(308, &other.url())]);
    assert_eq!(send(&transport, &server.url()).await.expect("a response").status(), 200);
    let moved = &server.received()[1].request;
    assert_eq!((moved.uri().path(), moved.headers().contains_key("authorization")), ("/moved", true));
    let last = &other.received()[0].request;
    assert_eq!((last.method().as_str(), last.headers().contains_key("authorization")), ("POST", false));
    assert_eq!(last.body(), &format!("{SECRET} "));

    server.script([redirect(302, &other.url())]);
    assert_eq!(send(&transport, &server.url()).await.expect("a response").status(), 302);
    server.script(vec![redirect(307, "/again"); 6]);
    let message = failed(send(&transport, &server.url()).await, TransportErrorKind::Unreachable);
    assert!(message.contains("redirects more than 5 times"), "{message}");
}

#[tokio::test]
async fn opens_a_new_connection_after_the_service_closed_one() {
    let server = server().await;
    let transport = transport();
    let mut request = post_to(&server.url(), "");
    request.headers_mut().insert("connection", "close".parse().expect("a header value"));
    transport.send(request).await.expect("a response");
    send(&transport, &server.url()).await.expect("a response");
    assert_eq!((server.connections(), server.received().len()), (2, 2));
}

#[test]
fn sink_errors_keep_whether_a_request_may_have_been_sent() {
    for kind in TransportErrorKind::ALL {
        let error = SinkError::from(tidegate_http::TransportError::new(kind, "a message"));
        assert_eq!(error.kind().may_have_applied(), kind.may_have_been_sent(), "{kind:?}");
        assert_eq!(error.context(), "a message");
    }
    assert_eq!(TransportErrorKind::Certificate.sink_kind(), SinkErrorKind::Misconfigured);
    assert_eq!(TransportErrorKind::Unreachable.sink_kind(), SinkErrorKind::Unreachable);
}
