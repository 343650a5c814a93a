//! Many clients that connect to the status port and do not finish their requests.

use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};

use crate::common::http::{get, post_notification};
use crate::common::slack::Slack;
use crate::common::wait_until;
use crate::feed::Feed;

const IDLE: usize = 2_000;
const SLOW: usize = 100;

/// Sends a request byte by byte, for longer than the test.
async fn send_slowly(address: String, number: usize) {
    let head = format!("POST /v1/notifications HTTP/1.1\r\nhost: {address}\r\ncontent-type: application/json\r\n");
    let (at_once, slowly) = match number % 2 {
        0 => (String::new(), head),
        _ => (format!("{head}content-length: 10000\r\n\r\n"), " ".repeat(10_000)),
    };
    let Ok(mut client) = TcpStream::connect(&address).await else { return };
    let mut sent = client.write_all(at_once.as_bytes()).await;
    for byte in slowly.bytes() {
        if sent.is_err() {
            break;
        }
        sleep(Duration::from_millis(50)).await;
        sent = client.write_all(&[byte]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_and_slow_clients_do_not_delay_health_checks_and_alerts() {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).expect("raised");
    let slack = Slack::start().await;
    let server = "[status]\nlisten = \"127.0.0.1:0\"\n[intake]\n";
    let (site, feed) = Feed::site(&format!("{server}{}", slack.integration("ops", "")));
    let agent = site.start();
    agent.wait_until_started().await;
    let address = agent.address();

    for number in 0..SLOW {
        tokio::spawn(send_slowly(address.clone(), number));
    }
    let mut idle = Vec::new();
    for _ in 0..IDLE {
        idle.push(TcpStream::connect(&address).await.expect("connected"));
    }
    let start = Instant::now();
    assert_eq!(get(&address, "/health/ready").await.status, 200);
    let healthy = start.elapsed();
    let start = Instant::now();
    feed.fill("/data", 0.95).await;
    let alerted = wait_until("an alert", || slack.is_open()).await - start;
    let start = Instant::now();
    let body = r#"{"id":"1","kind":"backup","message":"done"}"#;
    let response = post_notification(&address, "content-type: application/json", body).await.expect("a response");
    let notified = start.elapsed();
    assert_eq!(response.status, 202, "{response:?}");
    println!("health {healthy:?}, alert {alerted:?}, notification {notified:?}");
    assert!([healthy, alerted, notified].iter().all(|time| *time < Duration::from_secs(1)));
    drop(idle);
    agent.stop().await;
}
