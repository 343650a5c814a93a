//! The usual load: many open alerts in groups, with silences and inhibit rules, all sent again every minute.

use std::fmt::Write as _;
use std::time::Duration;

use chrono::TimeDelta;
use serde_json::{Value, json};
use tidegate::event::time;
use tidegate_base::{Clock, SystemClock};
use tokio::time::{Instant, sleep_until};

use crate::receiver::post;
use crate::setup::{Program, Setup};
use crate::{ALERTS, API, PER_REQUEST, setting};

const GROUPS: usize = 200;
pub(crate) const SILENCES: usize = 100;
const RULES: usize = 20;
const MINUTE: Duration = Duration::from_mins(1);

/// The resources that a program has used.
struct Usage {
    cpu: Duration,
    peak_kib: f64,
}

/// The programs run at the same time: each needs a small part of a core, and only its own CPU time counts.
pub(crate) async fn compare() {
    let minutes = setting("BENCH_MINUTES", 3);
    let (other, small, large) = tokio::join!(
        measure(Program::Alertmanager, ALERTS, minutes),
        measure(Program::Tidegate, ALERTS, minutes),
        measure(Program::Tidegate, 10 * ALERTS, minutes),
    );
    for (name, usage, base) in [("tidegate to Alertmanager", &small, &other), ("ten times the alerts", &large, &small)]
    {
        let cpu = usage.cpu.div_duration_f64(base.cpu);
        let memory = usage.peak_kib / base.peak_kib;
        println!("{name}: {cpu:.2} times the CPU time, {memory:.2} times the peak memory");
    }
}

async fn measure(program: Program, alerts: usize, minutes: u32) -> Usage {
    let setup = Setup::start(program, |url| config(program, url)).await;
    let mut stream = setup.connect().await;
    for number in 0..SILENCES {
        post(&mut stream, "/api/v2/silences", &silence(number).to_string()).await;
    }
    let starts_at = time::format(SystemClock::new().now());
    let requests = alerts / PER_REQUEST;
    let start = Instant::now();
    let mut cpu_times = Vec::new();
    for minute in 0..minutes {
        for request in 0..requests {
            // Prometheus spreads the evaluation of its rules over the interval.
            sleep_until(start + MINUTE * minute + MINUTE.mul_f64(request as f64 / requests as f64)).await;
            post(&mut stream, API, &body(request * PER_REQUEST, alerts / GROUPS, &starts_at)).await;
        }
        sleep_until(start + MINUTE * (minute + 1)).await;
        cpu_times.push(setup.cpu_time());
    }
    let usage = Usage { cpu: setup.cpu_time(), peak_kib: setup.kib("VmHWM") };
    println!(
        "{program:?}, {alerts} alerts for {:.0?}: CPU time {:.2?} (after each minute {cpu_times:.2?}), peak memory {:.0} MiB, \
         {} requests to the webhook",
        start.elapsed(),
        usage.cpu,
        usage.peak_kib / 1024.0,
        setup.receiver.state().requests,
    );
    usage
}

/// Returns a route with Alertmanager's default times. The first groups inhibit as many others on the same instance.
fn config(program: Program, url: &str) -> String {
    let rules = (0..RULES).map(|rule| [rule, rule + RULES].map(|group| format!("alertname=\"Rule{group}\"")));
    match program {
        Program::Alertmanager => {
            let rule = |[source, target]: [String; 2]| json!({ "source_matchers": [source], "target_matchers": [target], "equal": ["instance"] });
            let config = json!({
                "route": { "receiver": "hook", "group_by": ["alertname"] },
                "receivers": [{ "name": "hook", "webhook_configs": [{ "url": url }] }],
                "inhibit_rules": rules.map(rule).collect::<Value>(),
            });
            config.to_string()
        }
        Program::Tidegate => {
            let mut config = format!(
                "[[integration]]\nname = 'hook'\nsink = 'webhook'\nurl = '{url}'\ngroup_by = ['alertname']\n\
                 group_wait = '30s'\ngroup_interval = '5m'\nrepeat_interval = '4h'\n"
            );
            for [source, target] in rules {
                let _ = writeln!(config, "[[inhibit]]\nsource = '{source}'\ntarget = '{target}'\nequal = ['instance']");
            }
            config
        }
    }
}

/// Returns a silence for a tenth of one of the last groups.
pub(crate) fn silence(number: usize) -> Value {
    let now = SystemClock::new().now();
    json!({
        "matchers": [
            { "name": "alertname", "value": format!("Rule{}", GROUPS - 1 - number), "isRegex": false },
            { "name": "instance", "value": format!("node-[0-9]*{}:9100", number % 10), "isRegex": true },
        ],
        "startsAt": now,
        "endsAt": now + TimeDelta::days(1),
        "createdBy": "benchmark",
        "comment": "Maintenance",
    })
}

/// Returns the alerts of one request. It writes the JSON directly, so that the sender takes little time.
fn body(first: usize, per_group: usize, starts_at: &str) -> String {
    let ends_at = time::format(SystemClock::new().now() + TimeDelta::minutes(4));
    let alert = |number: usize| {
        let group = number / per_group;
        let node = number % per_group;
        format!(
            r#"{{"labels":{{"alertname":"Rule{group}","instance":"node-{node}:9100","job":"node","severity":"warning"}},
"annotations":{{"summary":"The disk is almost full","description":"Less than 10 % of /data is free on node-{node}."}},
"startsAt":"{starts_at}","endsAt":"{ends_at}","generatorURL":"http://prometheus.example:9090/graph?g0.expr=rule{group}"}}"#
        )
    };
    format!("[{}]", (first..first + PER_REQUEST).map(alert).collect::<Vec<_>>().join(","))
}
