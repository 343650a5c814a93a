//! Alerts of Prometheus, next to Alertmanager.

pub(crate) mod critical;
pub(crate) mod page;
pub(crate) mod postgres;
mod receiver;
pub(crate) mod receiver_process;
mod setup;
pub(crate) mod steady;

use std::time::Duration;

use chrono::Utc;
use receiver_process::ReceiverProcess;
use serde_json::{Value, json};
use setup::{Program, Setup};
use tokio::time::sleep;

use crate::report::{Values, count, row, table};
use crate::turns;

const ALERTS: usize = 20_000;
const PER_REQUEST: usize = 100;
const API: &str = "/api/v2/alerts";

async fn start(program: Program) -> Setup {
    Setup::start(program, |url| config(program, url)).await
}

/// Returns a configuration that sends each alert on its own, at once.
fn config(program: Program, url: &str) -> String {
    match program {
        Program::Alertmanager => json!({
            "route": { "receiver": "hook", "group_by": ["..."], "group_wait": "0s", "group_interval": "20s" },
            "receivers": [{ "name": "hook", "webhook_configs": [{ "url": url }] }],
        })
        .to_string(),
        Program::Tidegate => webhook(url),
    }
}

fn webhook(url: &str) -> String {
    format!("[[integration]]\nname = 'hook'\nsink = 'webhook'\nurl = '{url}'\n")
}

fn alert(number: usize) -> Value {
    json!({
        "labels": { "alertname": "DiskFull", "instance": format!("host-{number:05}"), "job": "node", "severity": "warning" },
        "annotations": { "summary": "The disk is almost full", "description": "Less than 10 % of /data is free." },
        "generatorURL": "http://prometheus.example:9090/graph?g0.expr=disk_free+%3C+0.1",
    })
}

fn resolved(number: usize) -> Value {
    let mut alert = alert(number);
    alert["endsAt"] = json!(Utc::now());
    alert
}

/// The result of one burst. The delays are in milliseconds.
struct Run {
    per_second: f64,
    p50: f64,
    p99: f64,
    bytes_each: f64,
}

/// `start` starts a program that sends to the given URL.
async fn measure(start: impl AsyncFnOnce(&str) -> Setup) -> Run {
    let receiver = ReceiverProcess::start();
    let setup = start(&receiver.url).await;
    let idle = setup.process.memory();
    let sent = setup.send(ALERTS, alert).await;
    let arrivals = receiver.arrivals();
    assert_eq!(arrivals.len(), ALERTS, "the program lost alerts");
    let mut waits: Vec<Duration> = arrivals.iter().map(|(number, at)| *at - sent[number / PER_REQUEST]).collect();
    waits.sort();
    let total = *arrivals.values().max().expect("alerts") - sent[0];
    Run {
        per_second: ALERTS as f64 / total.as_secs_f64(),
        p50: waits[ALERTS / 2].as_secs_f64() * 1e3,
        p99: waits[ALERTS * 99 / 100].as_secs_f64() * 1e3,
        bytes_each: (setup.process.memory() - idle) / ALERTS as f64,
    }
}

/// Runs `burst`.
pub(crate) async fn burst() {
    let mut results = [Program::Tidegate, Program::Alertmanager].map(|program| (program, Vec::new()));
    for _ in 0..turns() {
        for (program, runs) in &mut results {
            runs.push(measure(async |url| Setup::start(*program, |_| config(*program, url)).await).await);
        }
    }
    let title = format!("{} new alerts, median of {} turns:", count(ALERTS), turns());
    table(&title, &["program", "alerts/s", "delay, p50 / p99", "memory per alert", "rate ratio"]);
    let agent = Values::of(&results[0].1, |run| run.per_second).median();
    for (program, runs) in &results {
        let median = |figure: fn(&Run) -> f64| Values::of(runs, figure).median();
        let rates = Values::of(runs, |run| run.per_second);
        row(&[
            program.name(),
            &rates.with_range(),
            &format!("{:.0} / {:.0} ms", median(|run| run.p50), median(|run| run.p99)),
            &format!("{:.1} kB", median(|run| run.bytes_each) / 1e3),
            &format!("{:.2}", agent / rates.median()),
        ]);
    }
}

/// Runs `outages`. All cases run at the same time, because they wait most of the time.
pub(crate) async fn outages() {
    let killed = format!("a kill while {} wait", count(ALERTS / 2));
    let limited = format!("{PER_REQUEST} fire and resolve during 429");
    table("Alerts that arrive after an outage of the webhook:", &["program", &killed, &limited]);
    let both = async |program: Program| {
        let (killed, limited) = tokio::join!(kill(program), rate_limit(program));
        row(&[program.name(), &killed, &limited]);
    };
    tokio::join!(both(Program::Tidegate), both(Program::Alertmanager));
}

async fn kill(program: Program) -> String {
    let mut setup = start(program).await;
    setup.receiver.state().error = Some(503);
    setup.send(ALERTS / 2, alert).await;
    setup.process.kill();
    // The receiver must refuse the requests that are still in its sockets.
    sleep(Duration::from_secs(2)).await;
    setup.process.restart();
    recover(&setup, ALERTS / 2).await
}

async fn rate_limit(program: Program) -> String {
    let setup = start(program).await;
    setup.receiver.state().error = Some(429);
    for item in [alert, resolved] {
        setup.send(PER_REQUEST, item).await;
        sleep(Duration::from_secs(2)).await;
    }
    recover(&setup, PER_REQUEST).await
}

/// Lets the receiver accept requests again, and describes what arrives.
async fn recover(setup: &Setup, alerts: usize) -> String {
    setup.receiver.state().error = None;
    setup.receiver.wait_for(alerts).await;
    sleep(Duration::from_secs(1)).await;
    let state = setup.receiver.state();
    format!("{} in {} requests", count(state.arrivals.len()), count(state.requests))
}
