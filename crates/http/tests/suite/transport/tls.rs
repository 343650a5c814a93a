use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http::HeaderValue;
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};
use tidegate_http::{Call, Transport as _, TransportErrorKind};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::PrivatePkcs8KeyDer;

use super::{SECRET, builder, failed, post_to, send, server, transport};

/// Starts a service with a self-signed certificate for `host`. Returns its address and the certificate as PEM.
async fn service_for(host: &str) -> (SocketAddr, String) {
    service_with(&CertificateParams::new([host.to_owned()]).expect("parameters")).await
}

async fn service_with(params: &CertificateParams) -> (SocketAddr, String) {
    let signing_key = KeyPair::generate().expect("a key");
    let cert = params.self_signed(&signing_key).expect("a certificate");
    let key = PrivatePkcs8KeyDer::from(signing_key.serialize_der()).into();
    let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("TLS 1.2 and 1.3")
        .with_no_client_auth()
        .with_single_cert(vec![cert.der().clone()], key)
        .expect("a matching key");
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address");
    let acceptor = TlsAcceptor::from(Arc::new(config));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(mut stream) = acceptor.accept(stream).await else { continue };
            let mut request = [0; 4096];
            let _ = stream.read(&mut request).await;
            if String::from_utf8_lossy(&request).contains("upgrade: echo") {
                let _ =
                    stream.write_all(b"HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: echo\r\n\r\nhello ").await;
                let byte = stream.read_u8().await.expect("a byte");
                let _ = stream.write_u8(byte).await;
                let _ = stream.shutdown().await;
                continue;
            }
            // Returns the text between two bars, and closes without `close_notify`.
            if let Some(response) = request.split(|byte| *byte == b'|').nth(1) {
                let _ = stream.write_all(response).await;
                let _ = stream.flush().await;
                continue;
            }
            let _ = stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await;
            let _ = stream.shutdown().await;
        }
    });
    (address, cert.pem())
}

#[tokio::test]
async fn rejects_certificates_of_unknown_authorities() {
    let (address, _) = service_for("localhost").await;
    let url = format!("https://localhost:{}", address.port());
    let message = failed(send(&transport(), &url).await, TransportErrorKind::Certificate);
    assert!(message.contains(&format!("localhost:{}", address.port())), "{message}");
    assert!(message.contains("certificate"), "{message}");
}

#[tokio::test]
async fn upgrades_follow_the_rules_of_other_requests() {
    let (address, pem) = service_for("localhost").await;
    let request = || post_to(&format!("https://localhost:{}", address.port()), "");
    let echo = || HeaderValue::from_static("echo");
    let error = transport().upgrade(request(), echo()).await.err().expect("an unknown authority");
    assert_eq!(error.kind(), TransportErrorKind::Certificate);

    let transport = builder().with_certificates(pem).build().expect("a transport");
    let mut connection = transport.upgrade(request(), echo()).await.expect("an upgrade").into_body();
    connection.write_u8(b'x').await.expect("an open connection");
    connection.flush().await.expect("an open connection");
    let mut text = String::new();
    connection.read_to_string(&mut text).await.expect("text");
    assert_eq!(text, "hello x");

    let error = transport.upgrade(request(), HeaderValue::from_static("other")).await.err().expect("no upgrade");
    assert!(error.to_string().ends_with("returned 204 No Content instead of upgrading the connection"), "{error}");
}

#[tokio::test]
async fn trusts_configured_authorities_for_their_host_names() {
    let (address, pem) = service_for("localhost").await;
    let transport = builder().with_certificates(pem).build().expect("a transport");
    let response = send(&transport, &format!("https://localhost:{}", address.port())).await.expect("a response");
    assert_eq!(response.status(), 204);
    failed(send(&transport, &format!("https://{address}")).await, TransportErrorKind::Certificate);
}

/// `openssl req -x509` marks its certificates as authorities.
#[tokio::test]
async fn trusts_a_configured_self_signed_authority_for_its_names_until_it_expires() {
    let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).expect("parameters");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let trusting = |pem: String| builder().with_certificates(pem).build().expect("a transport");
    let (address, pem) = service_with(&params).await;
    let transport = trusting(pem);
    assert_eq!(send(&transport, &format!("https://{address}")).await.expect("a response").status(), 204);

    let (twin, _) = service_with(&params).await;
    let message = failed(send(&transport, &format!("https://{twin}")).await, TransportErrorKind::Certificate);
    assert!(message.ends_with("self-signed or that of an authority; add it to the authorities of this machine"));

    let mut expired = params.clone();
    expired.not_after = date_time_ymd(2021, 1, 1);
    let mut renamed = params.clone();
    renamed.subject_alt_names =
        CertificateParams::new(["a.invalid".into(), "192.0.2.1".into()]).expect("names").subject_alt_names;
    params.subject_alt_names.clear();
    for (params, problem) in [
        (expired, "is expired; renew it"),
        (renamed, "than the one in the URL: a.invalid, 192.0.2.1; use one of these"),
        (params, "has no subject alternative name; reissue it"),
    ] {
        let (address, pem) = service_with(&params).await;
        let message =
            failed(send(&trusting(pem), &format!("https://{address}")).await, TransportErrorKind::Certificate);
        assert!(message.contains(problem), "{message}");
    }
}

#[tokio::test]
async fn failed_handshakes_are_unreachable() {
    let server = server().await;
    let result = send(&transport(), &format!("https://{}", server.address())).await;
    let message = failed(result, TransportErrorKind::Unreachable);
    assert!(message.starts_with("the TLS handshake with 127.0.0.1:"), "{message}");

    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("https://{}", silent.local_addr().expect("an address"));
    let hasty = builder().with_connect_timeout(Duration::from_millis(100)).build().expect("a transport");
    failed(send(&hasty, &url).await, TransportErrorKind::Unreachable);
}

/// Starts a proxy that connects one client to `target`. Returns its address, and then the head of the client's request.
async fn tunnel(target: SocketAddr) -> (SocketAddr, JoinHandle<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address");
    let serve = async move {
        let (mut client, mut head) = (listener.accept().await.expect("a client").0, String::new());
        while !head.ends_with("\r\n\r\n") {
            head.push(client.read_u8().await.expect("a request").into());
        }
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.expect("sent");
        let mut target = TcpStream::connect(target).await.expect("a connection");
        let _ = tokio::io::copy_bidirectional(&mut client, &mut target).await;
        head
    };
    (address, tokio::spawn(serve))
}

#[tokio::test]
async fn verifies_the_service_behind_a_proxy() {
    let (service, pem) = service_for("desk.invalid").await;
    let through = |proxy| builder().with_certificates(&*pem).with_proxy(format!("http://user:p@ss@{proxy}")).build();
    let (proxy, head) = tunnel(service).await;
    let response = send(&through(proxy).expect("a transport"), "https://desk.invalid").await;
    assert_eq!(response.expect("a response").status(), 204);
    let head = head.await.expect("no panic");
    assert!(head.starts_with("CONNECT desk.invalid:443 ") && head.contains(": Basic dXNlcjpwQHNz\r\n"), "{head}");
    assert!(head.contains("user-agent: tidegate/") && !head.contains(SECRET), "{head}");

    let (proxy, _) = tunnel(service).await;
    failed(send(&through(proxy).expect("a transport"), "https://other.invalid").await, TransportErrorKind::Certificate);
}

#[tokio::test]
async fn a_response_needs_no_close_notify() {
    let (address, pem) = service_for("localhost").await;
    let transport = builder().with_certificates(pem).build().expect("a transport");
    let url = format!("https://localhost:{}", address.port());
    for (response, is_optional, is_usable) in [
        ("200 OK\r\n\r\n", true, true),
        ("400 Bad Request\r\n\r\n{", true, true),
        ("200 OK\r\n\r\nup 1\n", false, true),
        ("200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\nx\r\n", false, false),
        ("200 OK\r\ncontent-length: 9\r\n\r\n{}", false, false),
        ("200 OK\r\n\r\n{}", false, true),
        ("404 Not Found\r\n\r\n{}", false, true),
    ] {
        let call = Call::post(&url, "").with_body(format!("|HTTP/1.1 {response}|"));
        let call = if is_optional { call.with_optional_body() } else { call };
        let result = transport.send(call.build().expect("a request")).await;
        assert_eq!(result.is_ok(), is_usable, "{response:?}: {result:?}");
    }
}

#[tokio::test]
async fn reads_pem_as_windows_saves_it() {
    let (address, pem) = service_for("127.0.0.1").await;
    let (_, other) = service_for("other.example").await;
    let text = format!("\u{feff}{other}\u{feff}{pem}").replace('\n', "\r\n");
    let utf16 = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<_>>();
    for file in [text.as_bytes().to_vec(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
        let transport = builder().with_certificates(file).build().expect("valid certificates");
        send(&transport, &format!("https://{address}")).await.expect("a trusted certificate");
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn reads_ssl_cert_file_as_windows_saves_it() {
    use tidegate_harness::process::is_child;

    const URL: &str = "TIDEGATE_TEST_URL";
    let (address, pem) = service_for("127.0.0.1").await;
    let utf16 = pem.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for content in [pem.clone().into_bytes(), format!("\u{feff}{pem}").into_bytes(), utf16] {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, content).expect("written");
        let environment = [("SSL_CERT_FILE", file.path().display().to_string()), (URL, format!("https://{address}"))];
        let test = "transport::tls::reads_ssl_cert_file_as_windows_saves_it";
        if tokio::task::spawn_blocking(move || is_child(test, environment)).await.expect("the child ran") {
            send(&transport(), &std::env::var(URL).expect("the URL")).await.expect("a trusted certificate");
            return;
        }
    }
}
