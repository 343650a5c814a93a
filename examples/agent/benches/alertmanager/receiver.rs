//! A webhook receiver that records when each alert arrives, and a client for the same minimal HTTP.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpSocket, TcpStream};

#[derive(Default)]
pub(crate) struct State {
    /// The status code with which all requests are refused.
    pub(crate) error: Option<u16>,
    pub(crate) arrivals: HashMap<usize, Instant>,
    pub(crate) requests: usize,
}

#[derive(Clone)]
pub(crate) struct Receiver {
    pub(crate) address: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl Receiver {
    pub(crate) fn start() -> Self {
        let socket = TcpSocket::new_v4().expect("a socket");
        // Alertmanager opens thousands of connections at once.
        let listener = socket.bind(([127, 0, 0, 1], 0).into()).and_then(|()| socket.listen(32_768)).expect("a port");
        let receiver = Self { address: listener.local_addr().expect("bound"), state: Arc::default() };
        let shared = receiver.clone();
        tokio::spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.expect("a connection; raise `ulimit -n`");
                tokio::spawn(shared.clone().respond(BufReader::new(stream)));
            }
        });
        receiver
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic")
    }

    /// Waits for this many alerts, at most 30 s.
    pub(crate) async fn wait_for(&self, alerts: usize) {
        let began = Instant::now();
        while self.state().arrivals.len() < alerts && began.elapsed() < Duration::from_secs(30) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn respond(self, mut stream: BufReader<TcpStream>) -> Option<()> {
        loop {
            let (_, body) = read(&mut stream).await?;
            let error = self.state().error;
            self.state().requests += usize::from(error.is_none());
            if let (None, Some((_, rest))) = (error, body.split_once("host-")) {
                self.state().arrivals.entry(rest.get(..5)?.parse().ok()?).or_insert_with(Instant::now);
            }
            let response = format!("HTTP/1.1 {} X\r\ncontent-length: 0\r\n\r\n", error.unwrap_or(200));
            stream.write_all(response.as_bytes()).await.ok()?;
        }
    }
}

/// Posts JSON, and waits for a successful response.
pub(crate) async fn post(stream: &mut BufReader<TcpStream>, path: &str, body: &str) {
    let headers = format!("host: localhost\r\ncontent-type: application/json\r\ncontent-length: {}", body.len());
    stream.write_all(format!("POST {path} HTTP/1.1\r\n{headers}\r\n\r\n{body}").as_bytes()).await.expect("sent");
    expect_success(stream).await;
}

/// Requests a page, and waits for a successful response.
pub(crate) async fn get(stream: &mut BufReader<TcpStream>, path: &str) {
    stream.write_all(format!("GET {path} HTTP/1.1\r\nhost: localhost\r\n\r\n").as_bytes()).await.expect("sent");
    expect_success(stream).await;
}

async fn expect_success(stream: &mut BufReader<TcpStream>) {
    let (head, body) = read(stream).await.expect("a response");
    assert!(head.starts_with("http/1.1 20"), "{head}{body}");
}

/// Reads a request or a response. Returns its head in lower case, and its body.
async fn read(stream: &mut BufReader<TcpStream>) -> Option<(String, String)> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        stream.read_line(&mut head).await.ok().filter(|bytes| *bytes > 0)?;
    }
    head.make_ascii_lowercase();
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    stream.read_exact(&mut body).await.ok()?;
    Some((head, String::from_utf8(body).ok()?))
}
