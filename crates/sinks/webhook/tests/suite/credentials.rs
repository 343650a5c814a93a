//! Authentication, custom headers and TLS, over the network.

use std::sync::Arc;

use bytes::Bytes;
use http::Response;
use serde_json::{Value, json};
use tidegate_sink::SinkErrorKind::{Unauthorized, Unavailable};
use tidegate_sink::{Outcome, Sink};
use tidegate_sink_webhook::{WebhookConfig, WebhookSink};
use tidegate_testkit::sample;
use tidegate_testkit::server::{Server, text};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::PrivatePkcs8KeyDer;
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{RootCertStore, ServerConfig, crypto};

use crate::common::{deliver, kind, message};

fn sink(url: &str, mut settings: Value) -> WebhookSink {
    settings["url"] = url.into();
    serde_json::from_value::<WebhookConfig>(settings).expect("settings").build_sink().expect("a sink")
}

async fn post(sink: &WebhookSink) -> Outcome {
    deliver(sink, &sample::delivery(sample::issue())).await
}

async fn redirect_to(url: String) -> Server {
    let redirect = move || Response::builder().status(307).header("location", &url).body(Bytes::new());
    Server::start(move |_| redirect().expect("a response")).await
}

#[tokio::test]
async fn credentials_reach_neither_errors_nor_other_hosts() {
    let refusing = Server::start(|_| text(401, "unknown: s3cret, dTpzM2NyZXQ=")).await;
    let other = Server::start(|_| text(200, "ok")).await;
    let moved = redirect_to(other.url()).await;
    for (settings, header, value) in [
        (json!({ "bearer_token": "s3cret" }), "authorization", "Bearer s3cret"),
        (json!({ "authorization": "Token s3cret" }), "authorization", "Token s3cret"),
        (json!({ "username": "u", "password": "s3cret" }), "authorization", "Basic dTpzM2NyZXQ="),
        (json!({ "headers": { "X-Key": "s3cret" } }), "x-key", "s3cret"),
    ] {
        let refused = sink(&refusing.url(), settings.clone());
        let shown = format!("{} {refused:?}", message(&post(&refused).await));
        let token = value.rsplit(' ').next().expect("a token");
        assert!(shown.contains("unknown: ***") && !shown.contains(token), "{shown}");
        assert_eq!(refusing.received().pop().expect("a request").request.headers()[header], value);

        assert_eq!(kind(&post(&sink(&moved.url(), settings)).await), None);
        assert!(!other.received().pop().expect("a request").request.headers().contains_key(header));
    }
    let probe = sink(&refusing.url(), json!({ "bearer_token": "s3cret" })).probe().await;
    assert_eq!(probe.expect_err("a wrong token").kind(), Unauthorized);
}

#[tokio::test]
async fn secrets_in_the_body_reach_neither_errors_nor_other_hosts() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("token");
    let settings = json!({ "body": { "user": [{ "file": path }] } });
    let other = Server::start(|request| text(400, request.body().clone())).await;
    let moved = redirect_to(other.url()).await;
    let direct = sink(&other.url(), settings.clone());
    let error = direct.deliver(&[sample::delivery(sample::issue())]).await.expect_err("no file yet");
    assert_eq!(error.kind(), Unauthorized);

    std::fs::write(&path, "s3cret\n").expect("a file");
    assert_eq!(kind(&post(&sink(&moved.url(), settings)).await), Some(Unavailable));
    assert!(other.received().is_empty());
    let shown = message(&post(&direct).await);
    assert!(shown.contains("***") && !shown.contains("s3cret"), "{shown}");
    assert_eq!(other.received()[0].request.body(), r#"{"user":["s3cret"]}"#);
}

#[tokio::test]
async fn trusts_the_ca_file_and_presents_the_client_certificate() {
    let generate = |name: &str| rcgen::generate_simple_self_signed([name.to_owned()]).expect("a certificate");
    let server = generate("127.0.0.1");
    let client = generate("client");
    let provider = Arc::new(crypto::ring::default_provider());
    let mut clients = RootCertStore::empty();
    clients.add(client.cert.der().clone()).expect("an authority");
    let verifier = WebPkiClientVerifier::builder_with_provider(clients.into(), Arc::clone(&provider)).build();
    let key = PrivatePkcs8KeyDer::from(server.signing_key.serialize_der()).into();
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("TLS 1.2 and 1.3")
        .with_client_cert_verifier(verifier.expect("a verifier"))
        .with_single_cert(vec![server.cert.der().clone()], key)
        .expect("a matching key");
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("https://{}", listener.local_addr().expect("an address"));
    let acceptor = TlsAcceptor::from(Arc::new(config));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(mut stream) = acceptor.accept(stream).await else { continue };
            let _ = stream.read(&mut [0; 4096]).await;
            let _ = stream.write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n").await;
            let _ = stream.read_to_end(&mut Vec::new()).await;
        }
    });

    let folder = tempfile::tempdir().expect("a folder");
    let file = |name: &str, pem: String| {
        let path = folder.path().join(name);
        std::fs::write(&path, pem).expect("a file");
        path
    };
    let untrusted = format!("{:?}", post(&sink(&url, json!({}))).await);
    assert!(untrusted.contains("`ca_file`"), "{untrusted}");
    let mut settings = json!({ "ca_file": file("ca", server.cert.pem()) });
    assert!(kind(&post(&sink(&url, settings.clone())).await).is_some());
    settings["client_certificate"] = json!(file("certificate", client.cert.pem()));
    settings["client_key"] = json!(file("key", client.signing_key.serialize_pem()));
    assert_eq!(kind(&post(&sink(&url, settings)).await), None);
}
