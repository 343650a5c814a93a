use std::time::Duration;

use futures::future::try_join_all;
use tidegate_http::{HttpTransport, HttpTransportBuilder, Transport as _, TransportErrorKind};
use tidegate_testkit::server::{Fault, Server, text};

use super::{SECRET, builder, failed, message, send, server, transport, unknown_host};
use tidegate_harness::process::is_child;
use tidegate_testkit::acceptance::ClosedPort;

fn rejected(builder: HttpTransportBuilder) -> String {
    let error = builder.build().expect_err("an invalid setting");
    let message = message(&error);
    assert_eq!(error.kind(), TransportErrorKind::Invalid, "{message}");
    assert!(!format!("{message} {error:?}").contains(SECRET), "{error:?}");
    message
}

#[test]
fn rejects_invalid_settings() {
    let zero = Duration::ZERO;
    assert_eq!(rejected(builder().with_timeout(zero)), "the timeout is zero; set a longer one, such as 5 s");
    assert!(rejected(builder().with_connect_timeout(zero)).starts_with("the connect timeout is zero"));
    assert!(rejected(builder().with_answer_limit(0)).starts_with("the response limit is 0 bytes"));
    assert!(rejected(builder().with_answer_limit(1 << 30)).starts_with("the response limit is 1073741824 bytes"));
    for address in [
        SECRET,
        "",
        "ftp://a.example",
        "http://",
        "http://a.example:99999",
        &format!("{SECRET}://user:{SECRET}@a.example"),
    ] {
        assert!(rejected(builder().with_proxy(address)).starts_with("the proxy address is invalid"), "{address}");
    }
    assert!(rejected(builder().with_certificates("no certificate")).starts_with("there is no certificate"));
    let broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    assert!(rejected(builder().with_certificates(broken)).starts_with("one of the certificates"));
}

#[tokio::test]
async fn allows_plain_http_to_this_machine_only_by_default() {
    let message = failed(send(&transport(), "http://desk.invalid").await, TransportErrorKind::Invalid);
    assert_eq!(
        message,
        "plain http to desk.invalid would expose secrets to the network; use https, or set `allow_http`"
    );
    let allowed = builder().with_http_allowed().build().expect("a transport");
    failed(send(&allowed, &unknown_host()).await, TransportErrorKind::Unreachable);
    failed(send(&allowed, "ftp://desk.invalid").await, TransportErrorKind::Invalid);
    failed(allowed.send(http::Request::new(bytes::Bytes::new())).await, TransportErrorKind::Invalid);
}

#[tokio::test]
async fn uses_a_proxy_except_for_this_machine() {
    let (proxy, local) = (server().await, server().await);
    let address = format!("http://user:{SECRET}@{}", proxy.address());
    let transport = builder().with_http_allowed().with_proxy(address).build().expect("a transport");
    send(&transport, "http://desk.invalid").await.expect("a response");
    send(&transport, &local.url()).await.expect("a response");
    let received = proxy.received();
    assert_eq!((received.len(), local.received().len()), (1, 1));
    assert_eq!(received[0].request.uri().host(), Some("desk.invalid"));
    assert!(received[0].request.headers().contains_key("proxy-authorization"));
}

#[tokio::test]
async fn uses_the_proxy_of_the_environment_except_for_this_machine() {
    const LOCAL: &str = "TIDEGATE_TEST_LOCAL";
    let (proxy, local) = (server().await, server().await);
    let environment = [
        (LOCAL, local.url()),
        ("HTTP_PROXY", proxy.url()),
        ("http_proxy", proxy.url()),
        ("NO_PROXY", String::new()),
        ("no_proxy", String::new()),
    ];
    let test = "transport::settings::uses_the_proxy_of_the_environment_except_for_this_machine";
    if tokio::task::spawn_blocking(move || is_child(test, environment)).await.expect("the child ran") {
        let transport = HttpTransport::builder().with_http_allowed().build().expect("a transport");
        send(&transport, "http://desk.invalid").await.expect("a response from the proxy");
        send(&transport, &std::env::var(LOCAL).expect("the URL")).await.expect("a response");
        return;
    }
    assert_eq!((proxy.received().len(), local.received().len()), (1, 1));
}

#[tokio::test]
async fn refused_proxy_tunnels_are_unreachable() {
    let proxy = Server::start(|_| text(407, "who are you?")).await;
    let transport = builder().with_proxy(proxy.url()).build().expect("a transport");
    failed(send(&transport, "https://desk.invalid").await, TransportErrorKind::Unreachable);
    assert_eq!(proxy.received()[0].request.method(), "CONNECT");
}

#[tokio::test]
async fn errors_name_the_proxy_that_failed() {
    let error = async |proxy: String, url| {
        let transport = builder().with_http_allowed().with_proxy(proxy).build().expect("a transport");
        failed(send(&transport, url).await, TransportErrorKind::Unreachable)
    };
    let closed = ClosedPort::reserve();
    for url in ["http://desk.invalid", "https://desk.invalid"] {
        let address = closed.url().replace("http://", "");
        assert_eq!(error(closed.url(), url).await, format!("no connection to the proxy {address}: connection refused"));
    }
    for (status, url, expected) in [
        (407, "http://desk.invalid", "407 Proxy Authentication Required; check the user and password"),
        (407, "https://desk.invalid", "407 Proxy Authentication Required; check the user and password"),
        (403, "https://desk.invalid", "403 Forbidden; allow this host in the proxy"),
    ] {
        let proxy = Server::start(move |_| text(status, "")).await;
        let message = error(format!("http://user:{SECRET}@{}", proxy.address()), url).await;
        assert!(message.contains(&format!("the proxy {} returned {expected}", proxy.address())), "{message}");
    }
}

#[tokio::test]
async fn sends_credentials_in_the_url_as_basic_authentication() {
    let server = server().await;
    let url = format!("http://user:pass@{}", server.address());
    let request = http::Request::get(url).body(bytes::Bytes::new()).expect("a request");
    transport().send(request).await.expect("a response");
    assert_eq!(server.received()[0].request.headers()["authorization"], "Basic dXNlcjpwYXNz");
}

#[test]
fn debug_output_hides_secrets() {
    let builder = HttpTransport::builder().with_proxy(format!("http://user:{SECRET}@127.0.0.1:1"));
    let shown = format!("{builder:?} {:?}", builder.clone().build().expect("a transport"));
    assert!(!shown.contains(SECRET), "{shown}");
}

#[tokio::test]
async fn encodes_the_url_and_removes_its_credentials() {
    for (before, after, path, authorization) in [
        ("", "", "/", None),
        ("@", "?a=/../b", "/?a=/../b", None),
        ("user@", "/../a/./b/..\\.c//d/..", "/a/.c//", Some("Basic dXNlcjo=")),
        ("a%40b:c%3Ad@e@", "/a/", "/a/", Some("Basic YUBiOmM6ZEBl")),
        ("", "/é/{a}/%20?ü='1'&b={c}", "/%C3%A9/%7Ba%7D/%20?%C3%BC=%271%27&b={c}", None),
    ] {
        let proxy = server().await;
        let transport = builder().with_http_allowed().with_proxy(proxy.url()).build().expect("a transport");
        let request = http::Request::get(format!("http://{before}Desk.invalid{after}"));
        transport.send(request.body(bytes::Bytes::new()).expect("a request")).await.expect("a response");
        let received = &proxy.received()[0].request;
        assert_eq!(received.uri().to_string(), format!("http://desk.invalid{path}"));
        assert_eq!(received.headers()["host"], "desk.invalid");
        assert_eq!(received.headers().get("authorization").map(|value| value.to_str().expect("ASCII")), authorization);
    }
}

#[tokio::test]
async fn keeps_the_connections_of_parallel_requests() {
    let (server, transport) = (server().await.with_fault(Fault::Delay(Duration::from_millis(100))), transport());
    let url = server.url();
    for _ in 0..3 {
        try_join_all((0..16).map(|_| send(&transport, &url))).await.expect("responses");
    }
    // A request can start before the last connections are idle again.
    assert!(server.connections() < 24, "{} connections", server.connections());
}
