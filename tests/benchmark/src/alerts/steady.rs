//! The usual load: many open alerts in groups, with silences and inhibit rules, all sent again every minute.

use std::fmt::Write as _;
use std::time::Duration;

use chrono::{SecondsFormat, TimeDelta, Utc};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until};

use super::setup::{Program, Setup};
use super::{ALERTS, API, PER_REQUEST};
use crate::report::{count, megabytes, row, table};
use crate::setting;

const GROUPS: usize = 200;
pub(super) const SILENCES: usize = 100;
const RULES: usize = 20;
const MINUTE: Duration = Duration::from_mins(1);

/// Runs `steady`. The programs run at the same time: each needs a small part of a core, and only its own CPU time counts.
pub(crate) async fn compare() {
    let minutes = setting("BENCH_MINUTES").unwrap_or(2).max(2);
    let columns = ["program", "alerts", "CPU in the first minute", "CPU per later minute", "peak memory"];
    table(&format!("Alerts that are sent again every minute, for {minutes} minutes:"), &columns);
    let rows = tokio::join!(
        measure(Program::Tidegate, ALERTS, minutes),
        measure(Program::Alertmanager, ALERTS, minutes),
        measure(Program::Tidegate, 10 * ALERTS, minutes),
    );
    for cells in <[_; 3]>::from(rows) {
        row(&cells.each_ref().map(String::as_str));
    }
}

/// Returns a row of the table.
async fn measure(program: Program, alerts: usize, minutes: usize) -> [String; 5] {
    let setup = Setup::start(program, |url| config(program, url)).await;
    let mut connection = setup.connect().await;
    for number in 0..SILENCES {
        connection.post("/api/v2/silences", &silence(number).to_string()).await;
    }
    let starts_at = Utc::now().to_rfc3339_opts(SecondsFormat::Millis, true);
    let requests = alerts / PER_REQUEST;
    let mut start = Instant::now();
    let mut cpu_times = Vec::new();
    for _ in 0..minutes {
        for request in 0..requests {
            // Prometheus spreads the evaluation of its rules over the interval.
            sleep_until(start + MINUTE.mul_f64(request as f64 / requests as f64)).await;
            connection.post(API, &body(request * PER_REQUEST, alerts / GROUPS, &starts_at)).await;
        }
        start += MINUTE;
        sleep_until(start).await;
        cpu_times.push(setup.process.usage().cpu.as_secs_f64());
    }
    assert!(setup.receiver.state().requests > 0, "{} sent no groups", program.name());
    let first = cpu_times[0];
    let later = (cpu_times[minutes - 1] - first) / (minutes - 1) as f64;
    let memory = megabytes(setup.process.usage().peak_memory);
    [program.name().to_owned(), count(alerts), format!("{first:.2} s"), format!("{later:.2} s"), memory]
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
pub(super) fn silence(number: usize) -> Value {
    let now = Utc::now();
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
    let ends_at = (Utc::now() + TimeDelta::minutes(4)).to_rfc3339_opts(SecondsFormat::Millis, true);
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
