//! Reads the states of the leader's connectors. Their metrics come from a closed library, and have no reliable names.
//!
//! This is based on the server's source code, and has not been tested against a real server.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, TimeDelta};
use http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use tidegate_detect::internal::{CONNECTOR_FAILED, CONNECTOR_FAULT};
use tidegate_event::Sample;
use tidegate_event::internal::{Request, Shortage, Supply};
use tokio::time::Instant;

use crate::list::{List, Names, Origin};
use crate::node::Node;
use crate::node_client::{Endpoint, NodeClient, UNKNOWN_FORMAT};
use crate::projections::fault;
use crate::supplies;
use crate::version::Version;

const CONNECTORS: Endpoint = Endpoint {
    path: Request::Connectors.path(),
    accept: "application/json",
    timeout: Duration::from_secs(5),
    limit: 8 << 20,
    not_found: "connectors are disabled on the node",
};
/// The largest page that the server accepts.
const PAGE_SIZE: usize = 100;
const MAX_PAGES: usize = 100;
const NAMES: Names = Names {
    entry: "kurrentdb.connector_listed",
    count: "kurrentdb.connector_count",
    metrics: "kurrentdb.connector_",
    labels: &["connector"],
};
/// The time between two requests to a cluster without connectors.
const IDLE_INTERVAL: Duration = Duration::from_mins(10);
const RECENT: TimeDelta = TimeDelta::minutes(10);
const FIRST_VERSION: Version = Version(24, 10, 0);
/// The first version that clears the error of a connector when it runs again.
const CLEARS_ERRORS: Version = Version(25, 1, 1);

/// The connectors of a leader.
pub(crate) struct Connectors {
    next: Instant,
    /// Whether a failure is repeated early. A new leader may not be ready yet.
    may_retry: bool,
    /// Whether the server reads the paging from a request body, as versions up to 25.1.0 do.
    needs_body: bool,
    list: List,
    /// Each known connector, with its error when it last had not failed.
    old_errors: BTreeMap<String, Option<Value>>,
    pub(crate) supply: Supply,
}

#[derive(Deserialize)]
struct Page {
    #[serde(default)]
    items: Vec<Connector>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Connector {
    #[serde(rename = "connectorId")]
    id: String,
    #[serde(default)]
    state: Value,
    #[serde(default)]
    error_details: Value,
    state_update_time: Option<String>,
}

impl Connectors {
    pub(crate) fn new() -> Self {
        Self {
            next: Instant::now(),
            may_retry: true,
            needs_body: false,
            list: List::new(&NAMES),
            old_errors: BTreeMap::new(),
            supply: none(),
        }
    }

    /// Returns the samples of the connectors, if their request is due. `pace`: the speed of the node's time.
    pub(crate) async fn poll(
        &mut self,
        client: &NodeClient,
        node: &Node,
        version: Option<Version>,
        origin: Origin<'_>,
        pace: f64,
    ) -> Vec<Sample> {
        let is_due = !self.old_errors.is_empty() || self.next <= Instant::now();
        if !is_due || version.is_some_and(|version| version < FIRST_VERSION) {
            return Vec::new();
        }
        let result = self.request(client, node).await;
        let retries = std::mem::take(&mut self.may_retry) && result.is_err();
        let interval = if retries { IDLE_INTERVAL / 20 } else { IDLE_INTERVAL };
        self.next = Instant::now() + interval.div_f64(pace);
        let path = Request::Connectors.path();
        self.supply = match result {
            Ok(Some(list)) => return self.measure(&list, version >= Some(CLEARS_ERRORS), origin),
            Ok(None) if self.old_errors.is_empty() => none(),
            Ok(None) => supplies::of_failed_request(path, CONNECTORS.not_found),
            // The cluster may have none, so this must open no issue.
            Err(reason) if self.old_errors.is_empty() => {
                Shortage::Partial.because(&format!("cannot read {path}: {reason}"), "")
            }
            Err(reason) => supplies::of_failed_request(path, &reason),
        };
        Vec::new()
    }

    /// Returns the most events per second that the connectors write for themselves.
    pub(crate) fn own_rate(&self) -> f64 {
        // Each saves a checkpoint every 5 s. Up to 25.0, it also renews a lease of 5 s.
        2.0 * self.old_errors.len() as f64
    }

    /// Reads all pages. Returns `None` if the node has no such path.
    async fn request(&mut self, client: &NodeClient, node: &Node) -> Result<Option<Vec<Connector>>, String> {
        let mut all = BTreeMap::new();
        // Up to 25.1.0, the offset of a page is its number minus its size. So page 2 repeats page 1, and page 200 follows it.
        let mut factor = 1;
        let mut number = 1;
        while number <= MAX_PAGES {
            let Some(Page { items }) = self.request_page(client, node, number * factor).await? else { return Ok(None) };
            let (known, is_last) = (all.len(), items.len() < PAGE_SIZE);
            all.extend(items.into_iter().map(|connector| (connector.id.clone(), connector)));
            if is_last {
                return Ok(Some(all.into_values().collect()));
            } else if all.len() > known {
                number += 1;
            } else if std::mem::replace(&mut factor, PAGE_SIZE) != 1 {
                return Err("each page has the same connectors".to_owned());
            }
        }
        Err(format!("the cluster has {} connectors or more", MAX_PAGES * PAGE_SIZE))
    }

    async fn request_page(&mut self, client: &NodeClient, node: &Node, number: usize) -> Result<Option<Page>, String> {
        let path = format!("{}?paging.page={number}&paging.pageSize={PAGE_SIZE}", CONNECTORS.path);
        let paging = json!({ "paging": { "page": number, "pageSize": PAGE_SIZE } }).to_string();
        loop {
            let body = if self.needs_body { &paging } else { "" };
            let response = client.get_with_body(node, &Endpoint { path: &path, ..CONNECTORS }, true, body).await;
            let response = response.map_err(|error| error.to_string())?;
            self.may_retry &= response.status.is_server_error() || response.status == StatusCode::REQUEST_TIMEOUT;
            match response.status {
                StatusCode::OK => return serde_json::from_slice(&response.body).map_err(|_| UNKNOWN_FORMAT.to_owned()),
                StatusCode::NOT_FOUND => return Ok(None),
                // Only then, because some proxies refuse a GET with a body.
                StatusCode::BAD_REQUEST | StatusCode::UNSUPPORTED_MEDIA_TYPE if !self.needs_body => {
                    self.needs_body = true;
                }
                _ => return Err(client.describe_failure(node, &CONNECTORS, &response, client.can_authenticate(node))),
            }
        }
    }

    fn measure(&mut self, connectors: &[Connector], clears_errors: bool, origin: Origin<'_>) -> Vec<Sample> {
        self.supply = if connectors.is_empty() { none() } else { Supply::Available };
        let mut before = std::mem::take(&mut self.old_errors);
        let mut samples = Vec::new();
        for connector in connectors {
            let old_error = if clears_errors { Some(Value::Null) } else { before.remove(&connector.id).flatten() };
            // A connector may fail at the start on a new leader, or soon again with the same error.
            let is_recent = connector.has_changed_recently(origin);
            let old_error = old_error.or((is_recent && connector.is_stopped()).then_some(Value::Null));
            let has_failed = connector.has_failed(old_error.as_ref());
            samples.extend(has_failed.into_iter().flat_map(|has_failed| connector.samples(has_failed, origin)));
            if has_failed.is_none() && connector.is_stopped() {
                let reason = format!("the connector {} has stopped, and its error may be an old one", connector.id);
                self.supply = Shortage::Partial.because(&reason, "upgrade the server to 25.1.1 or later");
            }
            let has_settled = has_failed == Some(false) && !(is_recent && old_error.is_some());
            let old_error = if has_settled { Some(connector.error_details.clone()) } else { old_error };
            self.old_errors.insert(connector.id.clone(), old_error);
        }
        let keys = connectors.iter().map(|connector| (connector.id.as_str().into(), None)).collect();
        samples.extend(self.list.update(keys, &[], origin));
        samples
    }
}

impl Connector {
    fn is_stopped(&self) -> bool {
        self.state == "CONNECTOR_STATE_STOPPED"
    }

    fn has_changed_recently(&self, origin: Origin<'_>) -> bool {
        let changed_at = self.state_update_time.as_deref().and_then(|text| DateTime::parse_from_rfc3339(text).ok());
        changed_at.is_some_and(|at| origin.at - at.to_utc() < RECENT)
    }

    /// Returns `None` if that is unknown. `old_error`: the error that it had while it worked, if it was seen to work.
    fn has_failed(&self, old_error: Option<&Value>) -> Option<bool> {
        if self.state == "CONNECTOR_STATE_RUNNING" || (self.is_stopped() && self.reason().is_none()) {
            return Some(false);
        }
        (self.is_stopped() && *old_error? != self.error_details).then_some(true)
    }

    fn reason(&self) -> Option<&str> {
        ["message", "code"].iter().find_map(|field| self.error_details[field].as_str().filter(|text| !text.is_empty()))
    }

    fn samples(&self, has_failed: bool, origin: Origin<'_>) -> impl Iterator<Item = Sample> + use<> {
        let name = ("connector", self.id.as_str());
        let reason = self.reason().filter(|_| has_failed);
        let fault = reason.map(|reason| fault(CONNECTOR_FAULT, name, reason, origin)).unwrap_or_default();
        fault.into_iter().chain(origin.gauge(CONNECTOR_FAILED, &[name], f64::from(u8::from(has_failed))))
    }
}

fn none() -> Supply {
    Shortage::NotApplicable.because("the cluster has no connectors", "")
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;
    use tidegate_event::Resource;

    use super::*;

    /// Returns a letter for each state with its error: `F` for failed, `-` for not, `?` for unknown.
    fn verdicts(clears_errors: bool, states: &[(&str, &str)]) -> String {
        let mut connectors = Connectors::new();
        let verdict = |(state, error): &(&str, &str)| {
            let (state, time) =
                state.strip_prefix("just ").map_or((*state, ""), |state| (state, "1970-01-01T00:00:00Z"));
            let item = json!({ "connectorId": "a", "stateUpdateTime": time, "state": format!("CONNECTOR_STATE_{state}"), "errorDetails": { "message": error } });
            let origin = Origin { resource: &Resource::new(), at: DateTime::UNIX_EPOCH };
            let samples = connectors.measure(&[serde_json::from_value(item).unwrap()], clears_errors, origin);
            let failed = samples.iter().find(|sample| *sample.name == *CONNECTOR_FAILED);
            failed.map_or('?', |sample| if sample.value() > 0.0 { 'F' } else { '-' })
        };
        states.iter().map(verdict).collect()
    }

    #[test]
    fn only_a_stop_with_an_error_is_a_failure() {
        assert_eq!(verdicts(true, &[("STOPPED", "x"), ("ACTIVATING", "x"), ("RUNNING", ""), ("STOPPED", "")]), "F?--");
    }

    #[test]
    fn older_versions_need_a_new_error() {
        let states = [("STOPPED", "x"), ("RUNNING", "x"), ("STOPPED", "x"), ("STOPPED", "y"), ("STOPPED", "y")];
        assert_eq!(verdicts(false, &states), "?-?FF");
        assert_eq!(verdicts(false, &[("just STOPPED", "x"), ("just RUNNING", "x"), ("STOPPED", "x")]), "F-F");
    }
}
