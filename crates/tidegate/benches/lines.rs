//! Sends a million lines of a KurrentDB log, 300 bytes each, to a sink that does nothing, to a local webhook, and through
//! the stores on disk to that webhook.
//!
//! Run: `cargo bench -p tidegate --features source-tail,sink-webhook,store-disk --bench lines`; half a minute. `TMPDIR`
//! selects the disk, and `-- "file to webhook"` a single row. Targets: 400,000 lines/s to the webhook with 2.5 µs of
//! processor time per line; 200,000 lines/s with 3.5 µs through the disk.
//!
//! The webhook is a second process. The baseline posts the lines unchanged, in bodies of the same size.

#[path = "common/spent.rs"]
mod spent;

use std::io::{BufRead as _, BufReader, BufWriter, Read as _, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use spent::{processor, resident};
use tidegate::base::Secret;
use tidegate::event::{Event, EventKind};
use tidegate::router::{Integration, Policy, Router, RouterBuilder, Subscription};
use tidegate::sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};
use tidegate::sinks::webhook::WebhookSink;
use tidegate::sources::tail::{StartFrom, Tail};
use tidegate_bench_harness::common::Counting;
use tidegate_bench_harness::stores;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Builder;
use tokio::time::{Instant, sleep};

const LINES: usize = 1_000_000;
const BODY: usize = 1 << 20;
const SECRET: &str = "whsec_dGlkZWdhdGUtYWNjZXB0YW5jZS1zZWNyZXQtMDE=";

/// Writes the log file and returns its size in bytes.
fn write(path: &Path) -> usize {
    let mut lines = BufWriter::new(std::fs::File::create(path).expect("a file"));
    // Numbers of the same length give lines of the same length.
    for number in LINES..2 * LINES {
        writeln!(
            lines,
            r#"{{"@t":"2026-07-25T00:01:00.2521000+00:00","@mt":"SLOW QUEUE MSG [{{queue}}]: {{message}} - {{elapsed}}ms. Q: {{before}}/{{after}}.","@l":"Debug","@i":642274653,"queue":"MainQueue","message":"SystemInit","elapsed":{number},"before":0,"after":4,"SourceContext":"KurrentDB.Core.Bus.Queue","ThreadId":9}}"#
        )
        .expect("written");
    }
    lines.flush().expect("written");
    usize::try_from(path.metadata().expect("there").len()).expect("it fits")
}

/// Runs the webhook until the other process ends.
async fn receive() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    println!("{}", listener.local_addr().expect("bound"));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(respond(stream));
        }
    });
    let _ = tokio::task::spawn_blocking(|| std::io::Read::read(&mut std::io::stdin(), &mut [0])).await;
}

async fn respond(mut stream: TcpStream) -> Option<()> {
    let mut buffer = vec![0; 256 * 1024];
    let mut head = Vec::new();
    loop {
        while !head.windows(4).any(|end| end == b"\r\n\r\n") {
            let count = stream.read(&mut buffer).await.ok().filter(|count| *count > 0)?;
            head.extend_from_slice(buffer.get(..count)?);
        }
        let end = head.windows(4).position(|end| end == b"\r\n\r\n")? + 4;
        let text = String::from_utf8_lossy(&head[..end]).to_ascii_lowercase();
        let length: usize = text.split_once("content-length: ")?.1.split("\r\n").next()?.parse().ok()?;
        let mut left = length.checked_sub(head.len() - end)?;
        while left > 0 {
            left -= stream.read(&mut buffer).await.ok().filter(|count| *count > 0)?;
        }
        stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.ok()?;
        head.clear();
    }
}

/// The webhook sink with a counter of accepted lines.
struct Counted(WebhookSink, Arc<AtomicUsize>);

#[async_trait]
impl Sink for Counted {
    fn profile(&self) -> &Profile {
        self.0.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let is_parsed = |delivery: &Delivery| matches!(&*delivery.event, Event::Log(line) if line.flags.is_empty());
        assert!(batch.iter().all(is_parsed), "all lines are parsed");
        let outcomes = self.0.deliver(batch).await?;
        let accepted = outcomes.iter().filter(|outcome| matches!(outcome, Outcome::Accepted(_))).count();
        self.1.fetch_add(accepted, Ordering::Release);
        Ok(outcomes)
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.0.probe().await
    }
}

fn row(what: &str, took: Duration, processor: f64) {
    let lines = LINES as f64;
    println!(
        "{what}: {:.0} lines/s, {:.2} µs of processor time per line; resident {:.0} MB",
        lines / took.as_secs_f64(),
        processor * 1e6 / lines,
        resident()
    );
}

/// Measures the time from the start of the router until `delivered` completes.
async fn measure(what: &str, router: RouterBuilder, file: &Path, sink: impl Sink + 'static, delivered: impl AsyncFn()) {
    let tail = Tail::builder().with_name("logs").with_cluster("orders").with_node("10.0.0.1:2113");
    let tail = tail.with_path(file).with_from(StartFrom::Beginning).build().expect("a source");
    let integration = Integration::new("lines", sink, Subscription::new([EventKind::Log]));
    // Otherwise the last batch waits a second for more lines.
    let integration = integration.with_policy(Policy::new().with_linger(Duration::from_millis(10)));
    let router = router.with_source(tail).with_integration(integration).build().expect("a router");
    let handle = router.handle();
    let (began, before) = (Instant::now(), processor());
    let running = tokio::spawn(router.run());
    delivered().await;
    row(what, began.elapsed(), processor() - before);
    handle.stop();
    running.await.expect("no panic").expect("no error");
}

/// Posts the unchanged contents of the file.
async fn baseline(file: &Path, address: &str) {
    let (began, before) = (Instant::now(), processor());
    let mut stream = TcpStream::connect(address).await.expect("connected");
    let file = std::fs::File::open(file).expect("readable");
    let mut body = Vec::new();
    while (&file).take(BODY as u64).read_to_end(&mut body).expect("readable") > 0 {
        let head = format!("POST / HTTP/1.1\r\nhost: x\r\ncontent-length: {}\r\n\r\n", body.len());
        stream.write_all(head.as_bytes()).await.expect("sent");
        stream.write_all(&body).await.expect("sent");
        body.clear();
        let mut response = [0; 27];
        stream.read_exact(&mut response).await.expect("a response");
    }
    row("baseline: unchanged file", began.elapsed(), processor() - before);
}

/// Returns whether the command selects this row. Without arguments, it selects all.
fn is_selected(what: &str) -> bool {
    let mut names = std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).peekable();
    names.peek().is_none() || names.any(|name| name == what)
}

async fn run(address: &str) {
    let folder = stores::folder();
    let file = folder.path().join("log20260725.json");
    println!("{} bytes per line", write(&file) / LINES);
    baseline(&file, address).await;
    if is_selected("file to nothing") {
        let (nothing, count) = Counting::new(2_500);
        measure("file to nothing", Router::builder(), &file, nothing, async || count.reach(LINES as u64).await).await;
    }
    for (what, disk) in [("file to webhook", false), ("file to disk to webhook", true)] {
        if !is_selected(what) {
            continue;
        }
        let accepted = Arc::new(AtomicUsize::new(0));
        let hook = WebhookSink::builder().with_url(format!("http://{address}/")).with_secret(Secret::literal(SECRET));
        let hook = hook.with_batch(2_500).with_batch_bytes(BODY).build().expect("a sink");
        let sink = Counted(hook, Arc::clone(&accepted));
        let state = stores::folder();
        let router = if disk { stores::on_disk(Router::builder(), state.path()) } else { Router::builder() };
        let all = async || {
            while accepted.load(Ordering::Acquire) < LINES {
                sleep(Duration::from_millis(1)).await;
            }
        };
        measure(what, router, &file, sink, all).await;
    }
}

fn main() {
    let runtime = Builder::new_multi_thread().enable_all().build().expect("a runtime");
    if std::env::args().any(|argument| argument == "--receive") {
        return runtime.block_on(receive());
    }
    let this = std::env::current_exe().expect("a path");
    let mut receiver =
        Command::new(this).arg("--receive").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("a receiver");
    let mut line = String::new();
    BufReader::new(receiver.stdout.take().expect("piped")).read_line(&mut line).expect("an address");
    runtime.block_on(run(line.trim()));
    drop(receiver.stdin.take());
    receiver.wait().expect("no error");
}
