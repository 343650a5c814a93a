//! The time of one critical alert behind many warnings, at a distant service with a rate limit.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde_json::json;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::setup::{Program, Setup};
use super::{API, alert};
use crate::http::{Message, Server, empty_response, response};
use crate::latency::delay;
use crate::report::{row, table};

const WARNINGS: usize = 200;
const CRITICAL: &str = "ClusterDown";
const PATIENCE: Duration = Duration::from_mins(2);
const KEY: &str = "0123456789abcdef0123456789abcdef";
/// A success for each of the services.
const ACCEPTED: &str = r#"{"ok":true,"channel":"C0000000001","ts":"1.1","status":"success","dedup_key":"k","requestId":"a1","data":{"isSuccess":true}}"#;

#[derive(Debug, Clone, Copy)]
enum Service {
    PagerDuty,
    Opsgenie,
    Slack,
}

impl Service {
    /// Returns the messages that it accepts in any minute. Opsgenie's limit depends on the plan, so it gets PagerDuty's.
    fn limit(self) -> usize {
        match self {
            Self::PagerDuty | Self::Opsgenie => 120,
            Self::Slack => 60,
        }
    }

    fn tidegate_config(self, url: &str) -> String {
        let settings = match self {
            Self::PagerDuty => format!("sink = 'pagerduty'\nrouting_key = '{KEY}'"),
            Self::Opsgenie => format!("sink = 'opsgenie'\napi_key = '{KEY}'"),
            Self::Slack => "sink = 'slack'\ntoken = 'xoxb-benchmark'\nchannel_id = 'C0000000001'".to_owned(),
        };
        format!("[[integration]]\nname = 'team'\nendpoint = '{url}'\n{settings}\n")
    }

    /// Like tidegate by default, it sends each alert on its own and at once.
    fn alertmanager_config(self, url: &str) -> String {
        let (key, settings) = match self {
            Self::PagerDuty => ("pagerduty_configs", json!({ "url": format!("{url}/v2/enqueue"), "routing_key": KEY })),
            Self::Opsgenie => ("opsgenie_configs", json!({ "api_url": url, "api_key": KEY })),
            Self::Slack => ("slack_configs", json!({ "api_url": url, "channel": "alerts" })),
        };
        let route = json!({ "receiver": "team", "group_by": ["..."], "group_wait": "0s" });
        json!({ "route": route, "receivers": [{ "name": "team", key: [settings] }] }).to_string()
    }

    fn start(self, paged: Arc<Notify>) -> Server {
        let accepted = Arc::<Mutex<VecDeque<Instant>>>::default();
        Server::with_delay(delay(), move |request: &Message| {
            if request.head.starts_with("post ") {
                let mut accepted = accepted.lock().expect("no panic");
                accepted.retain(|at| at.elapsed() < Duration::from_mins(1));
                if accepted.len() >= self.limit() {
                    return Some(empty_response(429));
                }
                accepted.push_back(Instant::now());
            }
            if memchr::memmem::find(&request.body, CRITICAL.as_bytes()).is_some() {
                paged.notify_one();
            }
            Some(response(if request.head.starts_with("post /v2/") { 202 } else { 200 }, "application/json", ACCEPTED))
        })
    }
}

/// Runs `critical`.
pub(crate) async fn compare() {
    let title = format!("One critical alert behind {WARNINGS} warnings is confirmed after:");
    table(&title, &["service", "limit per minute", "tidegate", "Alertmanager"]);
    for service in [Service::PagerDuty, Service::Opsgenie, Service::Slack] {
        let ours = measure(Program::Tidegate, service).await;
        let peer = measure(Program::Alertmanager, service).await;
        row(&[&format!("{service:?}"), &service.limit().to_string(), &ours, &peer]);
    }
}

async fn measure(program: Program, service: Service) -> String {
    let paged = Arc::new(Notify::new());
    let server = service.start(Arc::clone(&paged));
    let url = format!("http://{}", server.address);
    let config = match program {
        Program::Tidegate => service.tidegate_config(&url),
        Program::Alertmanager => service.alertmanager_config(&url),
    };
    let setup = Setup::start(program, |_| config).await;
    setup.send(WARNINGS, alert).await;
    sleep(Duration::from_millis(500)).await;
    let start = Instant::now();
    let critical = json!([{ "labels": { "alertname": CRITICAL, "severity": "critical" } }]);
    setup.connect().await.post(API, &critical.to_string()).await;
    match timeout(PATIENCE, paged.notified()).await {
        Ok(()) => format!("{:.1} s", (start.elapsed() + delay()).as_secs_f64()),
        Err(_) => format!("over {} s", PATIENCE.as_secs()),
    }
}
