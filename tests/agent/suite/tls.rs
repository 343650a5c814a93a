//! The HTTP server with a certificate of its own and a read-only token.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Arc;

use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use tidegate_testkit::acceptance::ClosedPort;

use crate::common::site::Site;
use crate::common::{TIME_LIMIT, assert_contains, wait_until};

const CONFIG: &str = "[status]\nlisten = \"127.0.0.1:0\"\n\
    token = \"secret-operator\"\nread_token = \"secret-reader\"\ntls_certificate = \"tls.crt\"\ntls_key = \"tls.key\"\n\
    [[source]]\ntype = \"alertmanager\"\n[[integration]]\nname = \"print\"\nsink = \"console\"\n";

/// Writes a new key, and a certificate for `localhost` that expires at the start of `year`.
pub(crate) fn issue(site: &Site, year: i32) -> CertificateDer<'static> {
    let key = KeyPair::generate().expect("a key");
    let mut params = CertificateParams::new(["localhost".to_owned()]).expect("a valid name");
    params.not_after = date_time_ymd(year, 1, 1);
    let certificate = params.self_signed(&key).expect("signed");
    site.write("tls.crt", certificate.pem());
    site.write("tls.key", key.serialize_pem());
    certificate.der().clone()
}

/// Sends a request with the read-only token, as a client that trusts only `trusted`.
fn request(address: &str, trusted: &CertificateDer<'static>, line: &str, body: &str) -> io::Result<String> {
    let mut roots = RootCertStore::empty();
    roots.add(trusted.clone()).expect("a valid certificate");
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().expect("supported versions");
    let config = config.with_root_certificates(roots).with_no_client_auth();
    let connection = ClientConnection::new(Arc::new(config), "localhost".try_into().expect("a name"));
    let socket = TcpStream::connect(address)?;
    socket.set_read_timeout(Some(TIME_LIMIT))?;
    let mut stream = StreamOwned::new(connection.expect("a client"), socket);
    let headers = "host: localhost\r\nauthorization: Bearer secret-reader\r\ncontent-type: application/json\r\n";
    let length = body.len();
    let request = format!("{line} HTTP/1.1\r\n{headers}connection: close\r\ncontent-length: {length}\r\n\r\n{body}");
    stream.write_all(request.as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response)
}

#[test]
fn check_names_the_file_and_its_problem() {
    let site = Site::new(CONFIG);
    assert_contains(&site.fail(&["check"]), &["cannot use the TLS certificate", "tls.crt", "no such file"]);
    issue(&site, 2001);
    assert_contains(&site.fail(&["check"]), &["`tls_certificate` expired on 2001-01-01"]);
    issue(&site, 2100);
    assert_contains(&site.succeed(&["check"]), &["https://127.0.0.1:0/", "valid until 2100-01-01", "read-only token"]);
    let other_key = KeyPair::generate().expect("a key").serialize_pem();
    for (file, content, problem) in [
        ("tls.key", other_key.as_str(), "does not belong to the first certificate in"),
        ("tls.key", "", "it is empty"),
        ("tls.key", "text", "has no private key"),
        ("tls.key", "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n", "password"),
        ("tls.crt", other_key.as_str(), "has no certificate"),
        ("tls.crt", "-----BEGIN CERTIFICATE-----\nAAAA\n", "incomplete"),
        ("tls.crt", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", "not a valid X.509"),
    ] {
        site.write(file, content);
        assert_contains(&site.fail(&["check"]), &[file, problem]);
    }
}

#[tokio::test]
async fn tls_without_a_token_for_alerts_is_a_warning() {
    let warning = "set `token` in `[intake]`";
    let site = Site::new(CONFIG);
    issue(&site, 2100);
    assert_contains(&site.succeed(&["check"]), &[warning]);
    let agent = site.start();
    agent.wait_until_started().await;
    wait_until("the warning", || agent.output().contains(warning)).await;
    assert_contains(&site.succeed(&["reload"]), &[warning]);
    agent.stop().await;

    for config in [format!("{CONFIG}[intake]\ntoken = \"secret-intake\"\n"), CONFIG.replace("alertmanager", "host")] {
        site.write("tidegate.toml", config);
        assert!(!site.succeed(&["check"]).contains(warning));
    }
}

#[tokio::test]
async fn reload_renews_the_certificate_unless_the_new_one_is_invalid() {
    let site = Site::new(CONFIG);
    let expired = issue(&site, 2001);
    let agent = site.start();
    agent.wait_until_started().await;
    let address = agent.address();
    let accepts = |trusted| request(&address, trusted, "GET /health/live", "").is_ok();
    assert!(!accepts(&expired));

    let first = issue(&site, 2100);
    assert_contains(&site.succeed(&["reload"]), &["valid until 2100-01-01"]);
    assert!(accepts(&first));
    issue(&site, 2002);
    assert_contains(&site.fail(&["reload"]), &["not reloaded", "expired on 2002-01-01"]);
    site.write("tls.key", "");
    assert_contains(&site.fail(&["reload"]), &["not reloaded", "tls.key"]);
    assert!(accepts(&first));
    site.succeed(&["status"]);

    // A new integration alone would not restart the server.
    site.write(
        "tidegate.toml",
        format!("state_dir = \"state\"\n{CONFIG}[[integration]]\nname = \"more\"\nsink = \"console\"\nmuted = true\n"),
    );
    let second = issue(&site, 2101);
    site.succeed(&["reload"]);
    assert!(accepts(&second) && !accepts(&first));

    // A renewal needs no reload.
    let third = issue(&site, 2102);
    assert!(accepts(&third));
    issue(&site, 2003);
    assert!(accepts(&third));
    wait_until("the warning", || agent.output().contains("it has expired; the last valid value stays in use")).await;
    agent.stop().await;
}

#[tokio::test]
async fn unfinished_handshakes_do_not_block_alerts() {
    let site = Site::new(CONFIG);
    let trusted = issue(&site, 2100);
    let agent = site.start();
    agent.wait_until_started().await;
    let address = agent.address();
    let send = |bytes: &[u8]| {
        let mut stream = TcpStream::connect(&address).expect("the server listens");
        stream.write_all(bytes).expect("sent");
        stream
    };
    // More than the server keeps open.
    let slow: Vec<_> = (0..200).map(|_| send(&[0x16, 3, 1])).collect();
    let response = request(&address, &trusted, "POST /api/v2/alerts", r#"[{"labels":{"alertname":"Down"}}]"#);
    assert_contains(&response.expect("a response"), &["200 OK"]);
    let mut last = slow.last().expect("a connection");
    last.set_nonblocking(true).expect("set");
    assert_eq!(last.read(&mut [0]).map_err(|error| error.kind()), Err(io::ErrorKind::WouldBlock), "not timed out yet");

    let mut plain = String::new();
    send(b"GET / HTTP/1.1\r\nhost: localhost\r\n\r\n").read_to_string(&mut plain).expect("a response");
    assert_contains(&plain, &["400 Bad Request", "use https://"]);
    agent.stop().await;
}

#[tokio::test]
async fn readers_see_no_secrets_and_get_a_secure_cookie() {
    let closed = ClosedPort::reserve();
    let url = closed.url();
    let site = Site::new(&format!(
        "{CONFIG}[[integration]]\nname = \"hook\"\nsink = \"webhook\"\nurl = \"{url}/secret-path?key=secret-query\"\n\
         [[integration]]\nname = \"chat\"\nsink = \"slack\"\nchannel_id = \"C0123456789\"\ntoken = \"xoxb-secret-slack\"\n\
         endpoint = \"{url}\"\n"
    ));
    let trusted = issue(&site, 2100);
    let agent = site.start();
    agent.wait_until_started().await;
    let send = |line: &str, body| request(&agent.address(), &trusted, line, body).expect("a response");
    assert_contains(&send("POST /login", "token=secret-reader"), &["303 See Other", "; Secure"]);
    let managed = "/integrate/v1/organizations/o/projects/p/integrations";
    for path in ["/", "/integrations", "/api/v1/integrations", "/api/v1/sources", "/api/v2/status", managed] {
        let response = send(&format!("GET {path}"), "");
        assert!(response.starts_with("HTTP/1.1 200") && !response.contains("secret-"), "{path}: {response}");
    }
    agent.stop().await;
}
