//! The metrics and the lists of the nodes, for recordings.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::{self, BoxStream};
use http::StatusCode;
use serde_json::Value;
use tidegate_event::Name;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

use super::{GossipError, GossipErrorKind};
use crate::metrics::Reader;
use crate::metrics_polling::{METRICS, MetricsSettings};
use crate::node::Node;
use crate::node_client::{Endpoint, INFO, NodeClient};
use crate::projections::STATISTICS;
use crate::subscriptions::SUBSCRIPTIONS;

/// The time between two requests for `/info`, and for the lists of a follower, which forwards them to the leader.
const SLOW_INTERVAL: Duration = Duration::from_mins(1);

/// The response of a node to a request for its metrics, its projections, its subscriptions or its features.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct PathResponse {
    /// `host:port` of the node, as configured.
    pub node: Name,
    /// The time of the request for the metrics. The other requests follow it.
    pub at: DateTime<Utc>,
    /// `/metrics`, `/projections/any`, `/subscriptions` or `/info`.
    pub path: &'static str,
    /// The duration of the request.
    pub took: Duration,
    /// The body, without histogram buckets, timestamps, URLs and settings of the authentication.
    pub body: Result<String, GossipError>,
}

/// Polls each node on its own, without end.
pub(crate) fn path_responses(
    nodes: &[Node],
    client: &Arc<NodeClient>,
    settings: &MetricsSettings,
) -> BoxStream<'static, PathResponse> {
    let start = Instant::now();
    let poll = |node: &Node| {
        // A period of zero is invalid.
        let mut timer = interval_at(start, settings.interval.max(Duration::from_millis(1)));
        timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let polling = Polling {
            node: node.clone(),
            client: Arc::clone(client),
            reader: settings.reader(node),
            timer,
            next_slow: start,
            has_warned: false,
        };
        stream::unfold(polling, async |mut polling| Some((polling.next().await, polling)))
            .flat_map(stream::iter)
            .boxed()
    };
    stream::select_all(nodes.iter().map(poll)).boxed()
}

struct Polling {
    node: Node,
    client: Arc<NodeClient>,
    reader: Reader,
    timer: Interval,
    next_slow: Instant,
    has_warned: bool,
}

impl Polling {
    async fn next(&mut self) -> Vec<PathResponse> {
        let (now, at) = (self.timer.tick().await, self.client.clock.system_time());
        let metrics = self.request(&METRICS, at).await;
        let endpoints: &[&Endpoint] = match &metrics.body {
            Err(error) => {
                self.warn_once(error);
                // The node may restart with other features.
                self.next_slow = now;
                &[]
            }
            Ok(_) if now >= self.next_slow => {
                self.next_slow = now + SLOW_INTERVAL;
                &[&STATISTICS, &SUBSCRIPTIONS, &INFO]
            }
            Ok(body) if self.may_be_leader(body, at) => &[&STATISTICS, &SUBSCRIPTIONS],
            Ok(_) => &[],
        };
        let mut responses = join_all(endpoints.iter().map(|endpoint| self.request(endpoint, at))).await;
        responses.push(metrics);
        responses
    }

    async fn request(&self, endpoint: &Endpoint<'static>, at: DateTime<Utc>) -> PathResponse {
        let (node, started) = (&self.node, Instant::now());
        let body = match self.client.get(node, endpoint, true).await {
            Err(error) => Err(GossipError::from_request(&error, error.to_string())),
            Ok(response) if response.status != StatusCode::OK => {
                let message =
                    self.client.describe_failure(node, endpoint, &response, self.client.can_authenticate(node));
                Err(GossipError::from_response(&response, message))
            }
            Ok(response) if endpoint.path == METRICS.path => Ok(thin_metrics(&String::from_utf8_lossy(&response.body))),
            Ok(response) => {
                thin_json(&response.body).map_err(|error| GossipError::from_response(&response, error.to_string()))
            }
        };
        PathResponse { node: node.name.clone(), at, path: endpoint.path, took: started.elapsed(), body }
    }

    fn may_be_leader(&mut self, metrics: &str, at: DateTime<Utc>) -> bool {
        let scrape = self.reader.read(metrics.as_bytes(), "text/plain", at);
        scrape.is_ok_and(|scrape| scrape.is_leader() != Some(false))
    }

    /// Logs a failure that comes from the configuration, so that nobody records for hours without metrics.
    fn warn_once(&mut self, error: &GossipError) {
        if !self.has_warned && matches!(error.kind, GossipErrorKind::Status(..500)) {
            tracing::warn!(node = %self.node.name, %error, "cannot record the metrics of a node");
            self.has_warned = true;
        }
    }
}

/// Removes help texts, histogram buckets, timestamps and scopes: three quarters of a response.
fn thin_metrics(body: &str) -> String {
    let mut thinned = String::new();
    for line in body.lines() {
        let name = line.split(['{', ' ']).next().unwrap_or_default();
        if line.starts_with("# TYPE") || line == "# EOF" {
            thinned.extend([line, "\n"]);
        } else if !(name.is_empty() || name.starts_with('#') || name.ends_with("_bucket")) {
            thinned.extend([&thin_sample(name, line), "\n"]);
        }
    }
    thinned
}

fn thin_sample(name: &str, line: &str) -> String {
    let (series, rest) = line.split_at(line.rfind('}').map_or(name.len(), |end| end + 1));
    let value = rest.split_whitespace().next().unwrap_or_default();
    let mut labels = series[name.len()..].strip_prefix('{').unwrap_or("}");
    // The reader recognises the meaning of the total memory by its scope.
    while labels.starts_with("otel_scope_") && !name.ends_with("sys_mem_bytes") {
        labels = labels.splitn(3, '"').nth(2).unwrap_or("}").trim_start_matches(',');
    }
    if labels == "}" { format!("{name} {value}") } else { format!("{name}{{{labels} {value}") }
}

/// Removes white space, URLs and the `properties` of the authentication.
fn thin_json(body: &[u8]) -> serde_json::Result<String> {
    fn thin(value: &mut Value) {
        let is_unused =
            |name: &str| matches!(name, "links" | "properties") || name.ends_with("Url") || name.ends_with("Uri");
        match value {
            Value::Object(fields) => {
                fields.retain(|name, _| !is_unused(name));
                fields.values_mut().for_each(thin);
            }
            Value::Array(values) => values.iter_mut().for_each(thin),
            _ => {}
        }
    }
    let mut value = serde_json::from_slice(body)?;
    thin(&mut value);
    Ok(value.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_keep_their_types_labels_and_values() {
        let scope = r#"otel_scope_name="EventStore.Core",otel_scope_version="1.0.0""#;
        let body = format!(
            "# HELP a_total Text\n# TYPE a_total counter\na_total{{{scope},name=\"a }} b\"}} 1 1798294055968\n\n\
             b{{{scope}}} 2\nc 3 1798294055968\nd_bucket{{le=\"1\"}} 4\neventstore_sys_mem_bytes{{{scope}}} 5\n# EOF\n"
        );
        let thinned = format!(
            "# TYPE a_total counter\na_total{{name=\"a }} b\"}} 1\nb 2\nc 3\neventstore_sys_mem_bytes{{{scope}}} 5\n# EOF\n"
        );
        assert_eq!(thin_metrics(&body), thinned);
    }

    #[test]
    fn lists_lose_their_urls() {
        let body =
            br#"[ {"links": [], "groupName": "a", "getMessagesUri": "http://db1", "more": {"stateUrl": null}} ]"#;
        assert_eq!(thin_json(body).expect("JSON"), r#"[{"groupName":"a","more":{}}]"#);
    }
}
