//! The refusals and addresses that the server passes to the router, for the issue `alerts-refused`.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use tidegate_base::Secret;
use tidegate_router::{Handle, RefusalCause, Router};
use tidegate_status::{Notifications, Peers, Standby, Status, Tls};
use tidegate_store::{MemoryLog, MemoryState, Space, StateStore as _};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use crate::client::{TIMEOUT, request};
use crate::health::{Server, any_port, router};

const LOCAL: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
const POST: &[u8] = b"POST /api/v2/alerts HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
const GET: &[u8] = b"GET /api/v2/alerts HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
/// A TLS record with an empty `ClientHello`.
const HELLO: &[u8] = &[0x16, 3, 1, 0, 4, 1, 0, 0, 0];

fn token() -> Notifications {
    Notifications::new().with_token(Secret::literal("sender"))
}

fn status(handle: Handle) -> Status {
    Status::new(handle).with_notifications(token()).with_alerts()
}

fn tls() -> Tls {
    let rcgen::CertifiedKey { cert, signing_key } =
        rcgen::generate_simple_self_signed(["a".to_owned()]).expect("a key");
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, cert.pem() + &signing_key.serialize_pem()).expect("written");
    Tls::from_files(&file, &file).expect("a valid file")
}

/// Sends bytes, and waits until the server closes the connection.
async fn exchange(server: &Server, bytes: &[u8]) {
    let mut stream = TcpStream::connect(server.address).await.expect("the server listens");
    stream.write_all(bytes).await.expect("sent");
    if bytes.is_empty() {
        stream.shutdown().await.expect("closed");
    }
    // The server may reset the connection.
    let _ = stream.read_to_end(&mut Vec::new()).await;
}

/// Returns an active agent with the standby in front of it.
async fn pair(handle: Handle) -> (Server, Server) {
    let peers = |name| Peers::new(name, Secret::literal("peer-t0ken"), b"").expect("no authorities");
    let (one, two) = (peers("one"), peers("two"));
    one.set_active(1, Instant::now() + Duration::from_hours(1));
    let active = Server::with(status(handle).with_peers(one)).await;
    two.set_standby(Some(&format!("http://{}", active.address)));
    (active, Server::serve(Standby::new(two).with_alerts(token()).bind(any_port()).await.expect("a free port")))
}

#[tokio::test]
async fn only_refused_senders_of_alerts_are_reported() {
    // A router that does not run leaves the refusals in the list.
    let handle = router().handle();
    let plain = Server::with(status(handle.clone())).await;
    let encrypted = Server::with(status(handle.clone()).with_tls(tls())).await;
    let missing = Notifications::new().with_token(Secret::from_file("/missing/token"));
    let unreadable = Server::with(status(handle.clone()).with_notifications(missing)).await;
    let without_alerts = Server::with(Status::new(handle.clone()).with_tls(tls())).await;
    for (server, bytes, expected) in [
        (&plain, POST, Some(RefusalCause::Token)),
        (&unreadable, POST, Some(RefusalCause::UnreadableToken)),
        (&plain, HELLO, Some(RefusalCause::UnexpectedTls)),
        (&plain, GET, None),
        (&encrypted, POST, Some(RefusalCause::PlainHttp)),
        (&encrypted, HELLO, Some(RefusalCause::Handshake)),
        (&encrypted, GET, None),
        (&encrypted, b"", None),
        (&without_alerts, POST, None),
    ] {
        exchange(server, bytes).await;
        assert_eq!(handle.refused_posts().take().remove(&LOCAL), expected, "{}", bytes.escape_ascii());
    }
}

#[tokio::test]
async fn standby_reports_its_refusals_to_the_active_agent() {
    let handle = router().handle();
    let (_active, standby) = pair(handle.clone()).await;
    exchange(&standby, POST).await;
    let reported = async {
        while handle.refused_posts().take().remove(&LOCAL) != Some(RefusalCause::Token) {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TIMEOUT, reported).await.expect("the active agent has the refusal");
}

#[tokio::test]
async fn address_of_an_accepted_sender_is_that_of_its_connection() {
    for uses_standby in [false, true] {
        let state = std::sync::Arc::new(MemoryState::new());
        let router = Router::builder().with_storage(MemoryLog::new(), state.clone()).build().expect("a valid router");
        let (active, standby) = pair(router.handle()).await;
        tokio::spawn(router.run());
        let headers = "host: localhost\r\ncontent-type: application/json\r\nauthorization: Bearer sender\r\n";
        let body = r#"[{"labels":{"alertname":"Down"},"tidegatePostedFrom":"192.0.2.1"}]"#;
        let address = if uses_standby { standby.address } else { active.address };
        assert_eq!(request(address, "POST /api/v2/alerts", headers, body).await.code, 200);
        let records = state.load(Space::Catalog, "alert-sender/").await.expect("loaded");
        assert_eq!(records.iter().map(|(key, _)| &**key).collect::<Vec<_>>(), ["alert-sender/127.0.0.1"]);
    }
}
