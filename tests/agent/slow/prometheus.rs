//! A real Prometheus sends alerts while both programs are killed at random moments: each alert opens once and closes once in
//! Slack. `TIDEGATE_PROMETHEUS` names the program, and `TIDEGATE_KILLS` sets the number of kills of each (default 1).

mod pages;

use std::ffi::OsStr;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};
use tidegate::base::{Clock, Random, SystemClock};
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::model::SlackMessage;
use tokio::time::sleep;

use crate::common::site::Site;
use crate::common::slack::Slack;
use crate::common::wait_until;
use crate::kill::variable;

/// The seconds between two repetitions of an alert. Prometheus sends nothing in its first 5 s.
const RESEND: u64 = 6;
/// How many seconds an alert fires. Prometheus sets its end as far ahead, so it cannot expire early.
const FIRES_FOR: u64 = 4 * RESEND;

struct Prometheus(Child);

impl Prometheus {
    fn start(program: &OsStr, site: &Site) -> Self {
        let mut command = Command::new(program);
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address=127.0.0.1:0"]);
        command.arg(format!("--rules.alert.resend-delay={RESEND}s"));
        Self(command.current_dir(site.path("")).stderr(Stdio::null()).spawn().expect("started"))
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Writes rules that begin to fire one after the other. JSON is valid YAML.
fn configure(site: &Site, address: &str, alerts: u64) {
    let now = SystemClock::new().now().timestamp().unsigned_abs();
    let rule = |number: u64| {
        let start = now + RESEND + 3 * number;
        let expr = format!("vector(time()) >= {start} < {}", start + FIRES_FOR);
        json!({ "alert": format!("Rule{number}x"), "expr": expr, "annotations": { "description": "It is {{ $value }}." } })
    };
    let rules: Value = (0..alerts).map(rule).collect();
    site.write("rules.yml", json!({ "groups": [{ "name": "test", "interval": "500ms", "rules": rules }] }).to_string());
    let alerting = json!({ "alertmanagers": [{ "static_configs": [{ "targets": [address] }] }] });
    site.write("prometheus.yml", json!({ "rule_files": ["rules.yml"], "alerting": alerting }).to_string());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Prometheus in TIDEGATE_PROMETHEUS"]
async fn alerts_of_prometheus_open_and_close_once_despite_kills() {
    let program = std::env::var_os("TIDEGATE_PROMETHEUS").expect("TIDEGATE_PROMETHEUS");
    let (kills, mut random) = (variable("TIDEGATE_KILLS", 1), Random::seeded(variable("TIDEGATE_SEED", 5)));
    let port = ClosedPort::for_server();
    let (address, slack) = (port.address().to_string(), Slack::start().await);
    let site = Site::new(&format!(
        "[status]\nlisten = \"{address}\"\n[[source]]\ntype = \"alertmanager\"\nresolve_timeout = \"{FIRES_FOR}s\"\n{}",
        slack.integration("ops", "")
    ));
    let alerts = 3 * kills;
    configure(&site, &address, alerts);
    let mut agent = site.start();
    for _ in 0..kills {
        let _prometheus = Prometheus::start(&program, &site);
        let life = 7_500 + random.below(3_500);
        let first = random.below(life);
        sleep(Duration::from_millis(first)).await;
        agent.kill();
        agent = site.start();
        sleep(Duration::from_millis(life - first)).await;
    }
    let _prometheus = Prometheus::start(&program, &site);
    let is_done = |all: &[SlackMessage]| all.len() as u64 >= alerts && all.iter().all(SlackMessage::is_green);
    wait_until("all alerts are closed", || is_done(&slack.service.all())).await;
    // Prometheus repeats resolved alerts too.
    sleep(Duration::from_secs(RESEND + 1)).await;
    let messages = slack.service.all();
    for number in 0..alerts {
        let own = messages.iter().filter(|message| message.mentions(&format!("Rule{number}x")));
        let states = own.map(|message| {
            let mut states: Vec<bool> =
                message.history.iter().map(|body| body["text"].to_string().contains("Resolved")).collect();
            states.dedup();
            states
        });
        assert_eq!(states.collect::<Vec<_>>(), [[false, true]], "rule {number}");
    }
    let expired = messages.iter().filter(|message| message.mentions("no longer reported")).count();
    println!(
        "{kills} kills of each program: {alerts} alerts, {} messages, {expired} no longer reported",
        messages.len()
    );
    assert!(expired < messages.len(), "Prometheus resolves the alerts that end while it runs");
    assert_eq!(slack.service.complaints(), [""; 0]);
    agent.stop().await;
}
