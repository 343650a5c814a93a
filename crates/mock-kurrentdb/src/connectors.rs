//! `/connectors`.

use std::collections::BTreeMap;

use bytes::Bytes;
use chrono::{DateTime, SecondsFormat, Utc};
use http::Request;
use serde_json::{Value, json};

use super::{Cluster, Version};
use crate::wire::header;

const LARGEST_PAGE: usize = 100;

/// The connectors of a cluster, by their ids.
pub(crate) type Connectors = BTreeMap<String, Connector>;

#[derive(Debug, Default)]
pub(crate) struct Connector {
    status: Status,
    since: DateTime<Utc>,
    last_error: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Status {
    Running,
    #[default]
    Stopped,
    Failed,
}

/// # Connectors
///
/// Each method creates the connector if it is new. Before 24.10, `/connectors` has the status 404. Up
/// to 25.1.0, it requires a request body, and a connector keeps its last error in all states.
impl Cluster {
    /// Starts a connector.
    pub fn start_connector(&self, id: &str) {
        self.set_connector(id, Status::Running, None);
    }

    /// Stops a connector, as an operator can request.
    pub fn stop_connector(&self, id: &str) {
        self.set_connector(id, Status::Stopped, None);
    }

    /// Stops a connector with `error`.
    pub fn fail_connector(&self, id: &str, error: &str) {
        self.set_connector(id, Status::Failed, Some(error));
    }

    fn set_connector(&self, id: &str, status: Status, error: Option<&str>) {
        let now = self.now();
        let mut world = self.world();
        let connector = world.connectors.entry(id.to_owned()).or_default();
        connector.status = status;
        connector.since = now;
        if let Some(error) = error {
            connector.last_error = Some(error.to_owned());
        }
    }
}

/// Returns the requested page; `None` if the paging is invalid, or the request lacks a body that this version requires.
pub(crate) fn page(connectors: &Connectors, version: Version, request: &Request<Bytes>) -> Option<String> {
    let is_old = version <= Version::V25_0;
    let (number, size) = match if is_old { paging_in_body(request)? } else { paging_in_query(request) } {
        [None, None] => (1, LARGEST_PAGE),
        [Some(number @ 1..), Some(size @ 1..=LARGEST_PAGE)] => (number, size),
        _ => return None,
    };
    // The old offset is an error of the server.
    let offset = if is_old { number.saturating_sub(size) } else { (number - 1).saturating_mul(size) };
    let shown = connectors.iter().skip(offset).take(size);
    let items: Vec<Value> = shown.map(|(id, connector)| item(id, connector, is_old)).collect();
    Some(json!({ "totalSize": items.len(), "items": items }).to_string())
}

fn paging_in_body(request: &Request<Bytes>) -> Option<[Option<usize>; 2]> {
    if !header(request, "content-type").starts_with("application/json") {
        return None;
    }
    let body: Value = serde_json::from_slice(request.body()).ok()?;
    let number = |name: &str| usize::try_from(body["paging"][name].as_u64()?).ok();
    Some([number("page"), number("pageSize")])
}

fn paging_in_query(request: &Request<Bytes>) -> [Option<usize>; 2] {
    let query = request.uri().query().unwrap_or_default();
    let number = |start: &str| query.split('&').find_map(|pair| pair.strip_prefix(start)?.parse::<usize>().ok());
    [number("paging.page="), number("paging.pageSize=")]
}

/// Returns the fields of the server, without the position and the settings.
fn item(id: &str, connector: &Connector, keeps_errors: bool) -> Value {
    let state = match connector.status {
        Status::Running => "CONNECTOR_STATE_RUNNING",
        Status::Stopped | Status::Failed => "CONNECTOR_STATE_STOPPED",
    };
    let since = connector.since.to_rfc3339_opts(SecondsFormat::AutoSi, true);
    let mut item = json!({ "connectorId": id, "name": id, "state": state, "stateUpdateTime": since });
    let shows_error = keeps_errors || connector.status == Status::Failed;
    if let Some(message) = connector.last_error.as_deref().filter(|_| shows_error) {
        item["errorDetails"] = json!({ "code": "InvalidOperationException", "message": message });
    }
    item
}
