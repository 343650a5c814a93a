//! Log files from the source `tail` to a webhook.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tidegate::base::Random;
use tidegate_testkit::model::WebhookReceiver;
use tidegate_testkit::server::Server;
use tokio::time::{Instant, sleep};

use crate::common::services::SIGNING_SECRET;
use crate::common::site::Site;
use crate::common::wait_until;

const ROTATIONS: usize = 25;
const KILLS: usize = 12;
const LINES_PER_FILE: usize = 1_500;

/// Returns a line in KurrentDB's format.
fn line(number: usize) -> String {
    format!(
        "{{\"@t\":\"2026-07-25T00:00:01.0521000+00:00\",\"@mt\":\"line {{number}}\",\"@l\":\"Information\",\"@i\":1,\
         \"number\":{number},\"SourceContext\":\"KurrentDB.Core\",\"ProcessId\":1,\"ThreadId\":7}}\n"
    )
}

fn open_log(folder: &Path, file: usize) -> File {
    let suffix = if file == 0 { String::new() } else { format!("_{file:03}") };
    let path = folder.join(format!("log20260725{suffix}.json"));
    File::options().create(true).append(true).open(path).expect("opened")
}

/// Writes all files, and some lines in two parts.
#[expect(clippy::disallowed_methods, reason = "runs on a thread of its own")]
fn write_logs(folder: &Path) {
    for file in 0..=ROTATIONS {
        let mut log = open_log(folder, file);
        for number in file * LINES_PER_FILE..(file + 1) * LINES_PER_FILE {
            let line = line(number);
            let (first, second) = line.split_at(if number % 7 == 0 { line.len() / 2 } else { 0 });
            log.write_all(first.as_bytes()).expect("written");
            log.write_all(second.as_bytes()).expect("written");
            if number % 20 == 0 {
                std::thread::sleep(Duration::from_millis(6));
            }
        }
    }
}

/// Returns a site with a source that reads the folder `logs`, and the webhook it sends to.
async fn site() -> (Site, PathBuf, WebhookReceiver, Server) {
    let webhook = WebhookReceiver::new([SIGNING_SECRET]);
    let mock = webhook.clone();
    let server = Server::start(move |request| mock.answer(request)).await;
    let site = Site::new(&format!(
        "[[source]]\ntype = \"tail\"\ncluster = \"orders\"\nnode = \"10.0.0.1:2113\"\npath = \"logs\"\n\
         from = \"beginning\"\n\n[[integration]]\nname = \"hook\"\nsource = \"logs\"\nsink = \"webhook\"\n\
         url = \"{}\"\nsecret = \"{SIGNING_SECRET}\"\nlinger = \"50ms\"\n",
        server.url()
    ));
    let logs = site.path("logs");
    std::fs::create_dir(&logs).expect("created");
    (site, logs, webhook, server)
}

/// Counts how often each line arrived under a new ID.
fn count_lines(webhook: &WebhookReceiver) -> BTreeMap<usize, usize> {
    let mut counts = BTreeMap::new();
    for item in webhook.items() {
        let text = item.to_string();
        let (_, number) = text.split_once("\"message\":\"line ").expect("a line");
        let number = number.split('"').next().and_then(|number| number.parse().ok()).expect("a number");
        *counts.entry(number).or_insert(0) += 1;
    }
    counts
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_lines_arrive_once_despite_rotations_and_kills() {
    let (site, logs, webhook, _server) = site().await;
    let is_written = Arc::new(AtomicBool::new(false));
    let writer = std::thread::spawn({
        let is_written = Arc::clone(&is_written);
        move || {
            write_logs(&logs);
            is_written.store(true, Ordering::Release);
        }
    });
    let mut random = Random::seeded(7);
    let expected = (ROTATIONS + 1) * LINES_PER_FILE;
    let mut delivering = 0;
    for _ in 0..KILLS {
        let (agent, before, started) = (site.start(), webhook.item_count(), Instant::now());
        let is_waiting = |count: usize| count == before && count < expected;
        while is_waiting(webhook.item_count()) && started.elapsed() < Duration::from_secs(20) {
            sleep(Duration::from_millis(5)).await;
        }
        sleep(Duration::from_millis(random.below(250))).await;
        agent.kill();
        delivering += usize::from(webhook.item_count() > before);
    }
    assert!(delivering > KILLS / 4, "only {delivering} of {KILLS} processes delivered anything");
    let _agent = site.start();
    wait_until("all lines written", || is_written.load(Ordering::Acquire)).await;
    writer.join().expect("no panic");
    wait_until("all lines delivered", || webhook.item_count() >= expected).await;
    sleep(Duration::from_secs(1)).await;
    let counts = count_lines(&webhook);
    let wrong: Vec<_> = (0..expected).filter(|line| counts.get(line) != Some(&1)).take(20).collect();
    assert!(wrong.is_empty(), "missing or repeated under another ID: {wrong:?}…");
    assert_eq!(webhook.complaints(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_line_does_not_wait_for_a_batch() {
    let (site, logs, webhook, _server) = site().await;
    let _agent = site.start();
    let mut log = open_log(&logs, 0);
    let mut delays = Vec::new();
    for number in 0..=5 {
        let written = Instant::now();
        log.write_all(line(number).as_bytes()).expect("written");
        let arrived = wait_until("the next line", || webhook.item_count() > number).await;
        delays.push(arrived - written);
    }
    // A wait in the agent would delay each line. A busy machine delays only some.
    assert!(delays[1..].iter().any(|delay| *delay < Duration::from_secs(1)), "{delays:?}");
}
