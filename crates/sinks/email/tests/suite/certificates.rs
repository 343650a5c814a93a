//! The errors for invalid server certificates.

use std::sync::Arc;

use rcgen::{CertificateParams, DnType, KeyPair, date_time_ymd};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use tidegate_sink::{Sink as _, SinkErrorKind};
use tidegate_sink_email::TlsMode;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

async fn assert_explained(name: &str, expiry_year: i32, is_trusted: bool, expected: &str) {
    let key = KeyPair::generate().expect("a key");
    let mut parameters = CertificateParams::new([name.to_owned()]).expect("a name");
    parameters.distinguished_name.push(DnType::CommonName, "mail");
    parameters.not_after = date_time_ymd(expiry_year, 1, 1);
    let certificate = parameters.self_signed(&key).expect("a certificate");
    let unrelated = CertificateParams::default().self_signed(&key).expect("a certificate");
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, if is_trusted { certificate.pem() } else { unrelated.pem() }).expect("written");

    let tls = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("TLS versions")
        .with_no_client_auth()
        .with_single_cert(vec![certificate.into()], PrivateKeyDer::Pkcs8(key.serialize_der().into()))
        .expect("a matching key");
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let mut config = crate::config(listener.local_addr().expect("an address").port());
    tokio::spawn(async move { TlsAcceptor::from(Arc::new(tls)).accept(listener.accept().await?.0).await });

    config.tls = TlsMode::Implicit;
    config.ca_file = Some(file.path().to_owned());
    let error = config.build_sink().expect("a sink").probe().await.expect_err(expected);
    assert_eq!(error.kind(), SinkErrorKind::Misconfigured);
    assert!(error.context().contains(expected), "{error}");
}

#[tokio::test]
async fn explains_an_expired_certificate() {
    assert_explained("127.0.0.1", 2001, true, "is expired; renew it").await;
}

#[tokio::test]
async fn explains_a_wrong_name() {
    assert_explained("mail.example", 3000, true, "another name than the one in `host`: mail.example;").await;
}

#[tokio::test]
async fn explains_an_unknown_ca() {
    assert_explained("127.0.0.1", 3000, false, "unknown authority; set `ca_file`").await;
}
