//! Changed configuration files, applied while events arrive.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::process::Signal;
use tidegate::base::Random;
use tidegate_testkit::model::WebhookReceiver;
use tidegate_testkit::server::Server;
use tokio::time::sleep;

use crate::common::http::{get, post_notification, send};
use crate::common::services::SIGNING_SECRET;
use crate::common::site::Site;
use crate::common::{Ended, assert_contains, wait_until};

/// The number of reloads, unless `TIDEGATE_RELOADS` is set.
const RELOADS: usize = 25;
/// The log lines written with each notification. Together they are about 1,000 events a second.
const LINES: usize = 45;

/// Returns a file with random settings: a log file, an issue that opens at once, and one or two integrations.
fn config(webhook: &str, random: &mut Random) -> String {
    let mut text = format!(
        "state_dir = \"state\"\n[status]\nlisten = \"127.0.0.1:0\"\n\
         [[source]]\ntype = \"tail\"\npath = \"app.log\"\nformat = \"text\"\nfrom = \"beginning\"\nnode = \"a\"\n\
         [[source]]\ntype = \"host\"\nnode = \"a\"\ninterval = \"{}ms\"\n\
         [detector.core-load]\nenabled = false\n[detector.memory-usage]\nopen = {{ above = 0.00000{} }}\ncritical = 1.0\n\
         [[integration]]\nname = \"hook\"\nsink = \"webhook\"\nsource = [\"issues\", \"notifications\", \"logs\"]\n\
         url = \"{webhook}\"\nsecret = \"{SIGNING_SECRET}\"\nlinger = \"{}ms\"\n",
        100 + random.below(2),
        1 + random.below(2),
        10 + random.below(3),
    );
    if random.one_in(2) {
        text.push_str("[[integration]]\nname = \"print\"\nsink = \"console\"\nmuted = true\n");
    }
    text
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_reloads_lose_and_repeat_nothing() {
    let seed = tidegate_harness::extent::number("TIDEGATE_SEED").unwrap_or(7);
    let reloads = tidegate_harness::extent::number("TIDEGATE_RELOADS").unwrap_or(RELOADS);
    println!("TIDEGATE_SEED={seed}");
    let mut random = Random::seeded(seed);
    let webhook = WebhookReceiver::new([SIGNING_SECRET]);
    let mock = webhook.clone();
    let server = Server::start(move |request| mock.answer(request)).await;
    let site = Site::new("");
    let mut log = File::create(site.path("app.log")).expect("created");
    site.write("tidegate.toml", config(&server.url(), &mut random));
    let agent = site.start();
    agent.wait_until_started().await;

    let (address, is_over) = (agent.address(), Arc::new(AtomicBool::new(false)));
    let sender = tokio::spawn({
        let is_over = Arc::clone(&is_over);
        async move {
            let mut count = 0;
            while !is_over.load(Ordering::Acquire) {
                let lines = (0..LINES).map(|line| format!("2026-07-25T00:00:01Z line {count}-{line}.\n"));
                log.write_all(lines.collect::<String>().as_bytes()).expect("written");
                let body = format!("{{\"id\":\"n-{count}\",\"kind\":\"backup\",\"message\":\"backup {count}.\"}}");
                // A server that stops may close a new connection; clients then send the same request again.
                let response = loop {
                    if let Some(response) = post_notification(&address, "content-type: application/json", &body).await {
                        break response;
                    }
                };
                assert_eq!(response.status, 202, "{response:?}");
                count += 1;
                sleep(Duration::from_millis(5)).await;
            }
            count
        }
    });
    for _ in 0..reloads {
        let is_valid = !random.one_in(3);
        let invalid = if is_valid { "" } else { "mutd = true\n" };
        site.write("tidegate.toml", config(&server.url(), &mut random) + invalid);
        let Ended { code, stdout, stderr } = site.run(&["reload"]);
        assert_eq!((code, stdout.starts_with("Reloaded ")), (Some(i32::from(!is_valid)), is_valid), "{stdout}{stderr}");
        assert_eq!(stderr.contains("unknown key `mutd`"), !is_valid, "{stderr}");
        sleep(random.duration(Duration::from_millis(100))).await;
    }
    is_over.store(true, Ordering::Release);
    let count = sender.await.expect("no refused notification");

    let arrived = || {
        let mut arrived = BTreeMap::<String, usize>::new();
        let texts = webhook.items().into_iter().chain(webhook.messages().into_iter().map(|message| message.data));
        for text in texts.map(|data| data["message"].as_str().unwrap_or_default().to_owned()) {
            *arrived.entry(text).or_default() += 1;
        }
        arrived.remove("");
        arrived
    };
    let expected = (LINES + 1) * count;
    wait_until("everything delivered", || arrived().len() >= expected).await;
    agent.stop().await;
    let wrong: Vec<_> = arrived().into_iter().filter(|(_, copies)| *copies != 1).collect();
    assert!(wrong.is_empty() && arrived().len() == expected, "{count} notifications: {wrong:?}");
    println!("{expected} events");
    let opened = webhook.messages().iter().filter(|message| message.r#type == "issue.opened").count();
    assert_eq!((opened, webhook.repeated(), webhook.complaints()), (1, 0, Vec::new()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn reloads_over_http_and_reports_errors() {
    let config = |name: &str, more: &str| {
        format!(
            "state_dir = \"state\"\n[status]\nlisten = \"127.0.0.1:0\"\n[[source]]\ntype = \"alertmanager\"\n\
             [[integration]]\nname = \"{name}\"\nsink = \"console\"\n{more}"
        )
    };
    let site = Site::new("");
    site.write("tidegate.toml", config("first", ""));
    let agent = site.start();
    agent.wait_until_started().await;
    let address = agent.address();
    // The running router applies the first change. The last one needs a new router and a new server.
    for (text, status, error, logged) in [
        (config("first", "muted = true\n"), 200, "", "integration first changed"),
        (config("first", "mutd = true\n"), 500, "unknown key `mutd`", "was not reloaded"),
        (config("second", ""), 200, "", "integration second added"),
    ] {
        site.write("tidegate.toml", text);
        let response = send(&address, "POST /-/reload", "").await.expect("a response");
        assert!(response.status == status && response.body.contains(error), "{response:?}");
        wait_until(logged, || agent.output().contains(logged)).await;
    }
    assert_contains(&get(&address, "/api/v2/receivers").await.body, &["second"]);
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn reports_changes_and_errors() {
    let config = |limit: &str, more: &str| {
        format!(
            "state_dir = \"state\"\n[[source]]\ntype = \"host\"\n[detector.disk-usage]\nopen = {{ above = {limit} }}\n\
             critical = 0.9999\n[[integration]]\nname = \"print\"\nsink = \"console\"\n{more}"
        )
    };
    let site = Site::new("");
    site.write("tidegate.toml", config("0.999", ""));
    assert_contains(&site.fail(&["reload"]), &["tidegate has not run with this `state_dir`"]);
    let agent = site.start();
    agent.wait_until_started().await;

    site.write("tidegate.toml", config("0.9995", ""));
    let text = site.succeed(&["reload"]);
    assert_contains(&text, &["tidegate.toml:\n  detector disk-usage changed\n  - detector", "above 99.95 %"]);
    site.write("tidegate.toml", config("0.9995", "muted = true\n"));
    assert_contains(&site.succeed(&["reload"]), &["  integration print changed\n"]);
    assert_contains(&site.succeed(&["reload"]), &["no setting has changed"]);

    site.write("tidegate.toml", config("2.0", "mutd = true\n"));
    let errors = ["`above` of detector `disk-usage`", "unknown key `mutd`"];
    assert_contains(&site.fail(&["reload"]), &[&errors[..], &["continues with its previous configuration"]].concat());
    agent.signal(Signal::HUP);
    let is_logged = || agent.output().matches("the configuration was not reloaded").count() == 2;
    wait_until("the errors are logged", is_logged).await;
    assert_contains(&agent.output(), &errors);

    site.write("tidegate.toml", format!("bulk_size = \"2MiB\"\n{}", config("0.9995", "")));
    assert_contains(&site.fail(&["reload"]), &["`bulk_size` has changed; restart tidegate to apply it"]);
    site.write("tidegate.toml", config("0.9995", ""));
    agent.signal(Signal::HUP);
    wait_until("reloaded", || agent.output().matches("  integration print changed\n").count() == 2).await;
    agent.stop().await;
    assert_contains(&site.fail(&["reload"]), &["tidegate is not running"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn applies_a_changed_file_by_itself() {
    let config = |keys: &str| {
        format!(
            "state_dir = \"state\"\n[[source]]\ntype = \"host\"\n\
             [[integration]]\nname = \"print\"\nsink = \"console\"\n{keys}"
        )
    };
    let site = Site::new("");
    site.write("tidegate.toml", config(""));
    let agent = site.start_with(&["--watch-config"]);
    agent.wait_until_started().await;
    site.write("tidegate.toml", config("mutd = true\n"));
    wait_until("the error is logged", || agent.output().contains("the configuration was not reloaded")).await;
    site.write("tidegate.toml", config("muted = true\n"));
    wait_until("reloaded", || agent.output().contains("  integration print changed\n")).await;
    let output = agent.stop().await;
    let count = |text: &str| output.matches(text).count();
    assert_eq!((count("unknown key `mutd`"), count("Reloaded ")), (1, 1), "{output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn issue_in_memory_outlives_a_reload() {
    let webhook = WebhookReceiver::new([SIGNING_SECRET]);
    let mock = webhook.clone();
    let server = Server::start(move |request| mock.answer(request)).await;
    let config = |limit: &str| {
        format!(
            "state_dir = \"\"\n[[source]]\ntype = \"host\"\ninterval = \"1s\"\n[detector.core-load]\nenabled = false\n\
             [detector.memory-usage]\nopen = {{ above = {limit} }}\nclose = {{ for = \"0\" }}\ncritical = 1.0\n\
             [[integration]]\nname = \"hook\"\nsink = \"webhook\"\nurl = \"{}\"\nsecret = \"{SIGNING_SECRET}\"\n",
            server.url()
        )
    };
    let site = Site::new("");
    site.write("tidegate.toml", config("0.000001"));
    let agent = site.start();
    wait_until("the issue opens", || webhook.messages().len() == 1).await;
    assert_contains(&site.fail(&["reload"]), &["needs a state folder", "SIGHUP"]);
    site.write("tidegate.toml", config("0.9999"));
    agent.signal(Signal::HUP);
    wait_until("the issue closes", || webhook.messages().len() == 2).await;
    let messages = webhook.messages();
    assert_eq!([&*messages[0].r#type, &*messages[1].r#type], ["issue.opened", "issue.closed"]);
    assert_eq!(messages[0].data["episode"], messages[1].data["episode"]);
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn another_address_with_the_same_port_needs_a_restart() {
    let config = |address: &str| {
        format!(
            "state_dir = \"state\"\n[status]\nlisten = \"{address}\"\n[[source]]\ntype = \"host\"\n\
             [[integration]]\nname = \"print\"\nsink = \"console\"\n"
        )
    };
    let site = Site::new("");
    site.write("tidegate.toml", config("127.0.0.1:0"));
    let agent = site.start();
    agent.wait_until_started().await;
    let address = agent.address().replace("127.0.0.1", "0.0.0.0");
    site.write("tidegate.toml", config(&address));
    let expected = format!("`listen` has changed to {address}; restart tidegate to apply it");
    assert_contains(&site.fail(&["reload"]), &[&expected]);
    agent.stop().await;
}
