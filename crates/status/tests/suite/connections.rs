//! Clients that connect and do not finish their requests.

use std::time::Duration;

use tidegate_status::{Status, StatusPage};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use crate::health::{Server, router};

/// More than the maximum number of connections.
const MANY: usize = 300;

async fn connect(server: &Server, start: &[u8]) -> TcpStream {
    let mut client = TcpStream::connect(server.address).await.expect("the server listens");
    client.write_all(start).await.expect("sent");
    client
}

async fn is_closed(client: &mut TcpStream) -> bool {
    matches!(timeout(Duration::from_millis(10), client.read(&mut [0; 1024])).await, Ok(Ok(0) | Err(_)))
}

#[tokio::test]
async fn idle_connections_do_not_block_requests() {
    let server = Server::start(router().handle()).await;
    for start in ["", "GET /health/live HTTP/1.1\r\nhost: "] {
        let mut clients = Vec::new();
        for _ in 0..MANY {
            clients.push(connect(&server, start.as_bytes()).await);
        }
        let request = timeout(Duration::from_secs(5), server.request("GET /health/live"));
        assert_eq!(request.await.expect("in time").0, 200);
        assert!(is_closed(&mut clients[0]).await, "the oldest was replaced");
        assert!(!is_closed(&mut clients[MANY - 1]).await, "the latest was kept");
    }
    server.stop().await;
}

#[tokio::test]
async fn a_connection_with_a_request_in_progress_is_kept() {
    // The router does not run, so the response takes 2 s.
    let server = Server::start(router().handle()).await;
    let mut busy = connect(&server, b"GET /health/ready HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").await;
    sleep(Duration::from_millis(50)).await;
    let mut clients = Vec::new();
    for _ in 0..MANY {
        clients.push(connect(&server, b"").await);
    }
    let mut response = String::new();
    busy.read_to_string(&mut response).await.expect("a response");
    assert!(response.starts_with("HTTP/1.1 503"), "{response}");
}

#[tokio::test(start_paused = true)]
async fn idle_connections_are_closed_after_a_while() {
    let server = Server::start(router().handle()).await;
    let request = b"GET /health/live HTTP/1.1\r\nhost: x\r\n\r\n";
    let mut idle = connect(&server, request).await;
    assert!(idle.read(&mut [0; 1024]).await.expect("a response") > 0);
    sleep(Duration::from_mins(1)).await;
    idle.write_all(request).await.expect("sent");
    assert!(idle.read(&mut [0; 1024]).await.expect("a response") > 0, "load balancers keep connections for 60 s");
    for start in ["", "GET /health/live HTTP/1.1\r\nhost: "] {
        let mut client = connect(&server, start.as_bytes()).await;
        sleep(Duration::from_secs(80)).await;
        assert!(is_closed(&mut client).await, "{start:?}");
    }
    assert!(is_closed(&mut idle).await);
}

/// Starts a request with a body of `length` bytes, and waits until the server reads that body.
async fn start_post(server: &Server, path: &str, length: usize) -> TcpStream {
    let mut client = connect(server, post_head(path, length).as_bytes()).await;
    assert_eq!(status(&mut client).await, "100");
    client
}

fn post_head(path: &str, length: usize) -> String {
    format!(
        "POST {path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\nexpect: 100-continue\r\n\
         content-length: {length}\r\n\r\n"
    )
}

async fn status(client: &mut TcpStream) -> String {
    let mut response = [0; 1024];
    let length = timeout(Duration::from_secs(5), client.read(&mut response)).await.expect("in time").expect("open");
    String::from_utf8_lossy(&response[..length]).split(' ').nth(1).unwrap_or_default().to_owned()
}

async fn server_for_alerts() -> Server {
    let router = router();
    let status = Status::new(router.handle()).with_page(StatusPage::new()).with_alerts();
    tokio::spawn(router.run());
    Server::with(status).await
}

#[tokio::test]
async fn unfinished_logins_neither_delay_nor_interrupt_alerts() {
    let server = server_for_alerts().await;
    let earlier = start_post(&server, "/api/v2/alerts", 2).await;
    let mut logins = Vec::new();
    for _ in 0..MANY {
        logins.push(start_post(&server, "/login", 50).await);
    }
    let later = start_post(&server, "/api/v2/alerts", 2).await;
    for mut sender in [earlier, later] {
        sender.write_all(b"[]").await.expect("sent");
        assert_eq!(status(&mut sender).await, "200");
    }
}

#[tokio::test]
async fn large_bodies_take_turns_and_small_ones_pass() {
    const LARGE: usize = 2 << 20;
    let server = server_for_alerts().await;
    let first = start_post(&server, "/api/v2/alerts", LARGE).await;
    let _second = start_post(&server, "/api/v2/alerts", LARGE).await;
    let mut third = connect(&server, post_head("/api/v2/alerts", LARGE).as_bytes()).await;
    let mut small = start_post(&server, "/api/v2/alerts", 2).await;
    small.write_all(b"[]").await.expect("sent");
    assert_eq!(status(&mut small).await, "200");
    assert!(third.try_read(&mut [0; 1024]).is_err(), "its body is not requested yet");
    drop(first);
    assert_eq!(status(&mut third).await, "100");
}
