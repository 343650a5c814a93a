//! A disk that fills up, and four Slack integrations that fail in different ways.

use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::server::{Fault, RetryAfter};
use tokio::time::{Instant, sleep};

use crate::common::site::Site;
use crate::common::slack::{self, Slack};
use crate::common::{assert_contains, wait_until};

/// A volume in memory that all users can write to.
const VOLUME: &str = "/dev/shm";

/// A file that raises the usage of the volume above a limit.
struct Filler {
    path: PathBuf,
    bytes: u64,
    limit: f64,
    /// Another run of the tests would change the usage.
    _lock: File,
}

impl Filler {
    fn new() -> Self {
        let lock = File::open(VOLUME).expect("a directory");
        lock.lock().expect("locked");
        let volume = rustix::fs::statvfs(VOLUME).expect("a volume");
        let (size, used) = (volume.f_blocks * volume.f_frsize, (volume.f_blocks - volume.f_bfree) * volume.f_frsize);
        let bytes = (128 << 20).min((size - used) / 2);
        let limit = (used + bytes / 2) as f64 / size as f64;
        Self {
            path: PathBuf::from(format!("{VOLUME}/tidegate-test-{}", std::process::id())),
            bytes,
            limit,
            _lock: lock,
        }
    }

    fn fill(&self) {
        std::fs::write(&self.path, vec![1; usize::try_from(self.bytes).expect("fits")]).expect("written");
    }

    fn free(&self) {
        std::fs::remove_file(&self.path).expect("removed");
    }
}

impl Drop for Filler {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.path);
    }
}

const OUTAGE: Duration = Duration::from_secs(6);

/// Rejects all updates with status 500, from the first one until the end of the outage.
fn fail_updates() -> impl FnMut(&Request<Bytes>) -> Fault + Send {
    let mut first = None;
    move |request| {
        let is_update = request.uri().path().ends_with("chat.update");
        let fails = is_update && first.get_or_insert_with(Instant::now).elapsed() < OUTAGE;
        if fails { Fault::status(500) } else { Fault::None }
    }
}

#[tokio::test]
async fn each_integration_gets_one_message_despite_failures_of_others() {
    let (working, throttling, mut failing) = (Slack::start().await, Slack::start().await, Slack::start().await);
    throttling.server.script([Fault::throttled(RetryAfter::Seconds(4))]);
    failing.server = failing.server.with_faults(fail_updates());
    let (filler, closed) = (Filler::new(), ClosedPort::reserve());
    let site = Site::new(&format!(
        "[[source]]\ntype = \"host\"\nnode = \"n\"\ninterval = \"500ms\"\nvolumes = [\"{VOLUME}\"]\n\n\
         [detector.core-load]\nenabled = false\n[detector.memory-usage]\nenabled = false\n\n\
         [detector.disk-usage]\nopen = {{ above = {}, for = \"2s\", samples = 2 }}\n\
         close = {{ for = \"0s\" }}\n{}{}{}{}",
        filler.limit,
        slack::integration("dead", &closed.url(), "source = \"issues\""),
        working.integration("working", "source = \"issues\""),
        throttling.integration("throttling", "source = \"issues\""),
        failing.integration("failing", "source = \"issues\""),
    ));
    let agent = site.start();
    agent.wait_until_started().await;
    sleep(Duration::from_secs(1)).await;
    assert_eq!(working.service.requests(), []);

    filler.fill();
    let start = Instant::now();
    let opened = wait_until("issue open in `working`", || working.is_open()).await;
    assert!(opened - start < Duration::from_secs(6), "{:?}", opened - start);
    wait_until("issue open in `throttling`", || throttling.is_open()).await;
    wait_until("issue open in `failing`", || failing.is_open()).await;
    let [throttled, accepted] = &*throttling.requests("chat.postMessage") else { panic!("not two requests") };
    assert!(accepted.at - throttled.at >= Duration::from_secs(4), "{:?}", accepted.at - throttled.at);
    assert_eq!(throttling.server.received().len(), 2);

    filler.free();
    let freed = Instant::now();
    let closed = wait_until("issue closed in `working`", || working.is_closed()).await;
    assert!(closed - freed < Duration::from_secs(4), "{:?}", closed - freed);
    wait_until("issue closed in `throttling`", || throttling.is_closed()).await;
    wait_until("issue closed in `failing`", || failing.is_closed()).await;
    assert!(freed.elapsed() >= OUTAGE && failing.requests("chat.update").len() >= 3);
    for slack in [&working, &throttling] {
        let methods: Vec<_> = slack.service.requests().into_iter().map(|request| request.method).collect();
        assert_eq!(methods, ["chat.postMessage", "chat.update"]);
    }
    for slack in [&working, &throttling, &failing] {
        assert_eq!(slack.service.complaints(), [""; 0]);
    }
    let output = agent.stop().await;
    assert!(output.contains("Not delivered to dead") && !output.contains("s3cret"), "{output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn probe_checks_the_app_token() {
    let slack = Slack::start().await;
    let sockets = slack.service.start_socket_mode("xapp-1-A0-s3cret").await;
    let site = |token| Site::new(&slack.integration("ops", &format!("app_token = \"{token}\"")));
    let passed = site("xapp-1-A0-s3cret").run(&["check", "--probe"]);
    assert_eq!(passed.code, Some(0), "{}{}", passed.stdout, passed.stderr);
    assert_contains(&passed.stdout, &["  ok           Slack accepts `app_token` for Socket Mode\n"]);
    let failed = site("xapp-1-A0-wrong").run(&["check", "--probe"]);
    assert_eq!(failed.code, Some(1), "{}", failed.stdout);
    assert_contains(&failed.stdout, &["  FAILED       Slack returned invalid_auth; `app_token` must be"]);
    assert_eq!(sockets.connections(), 0);
}
