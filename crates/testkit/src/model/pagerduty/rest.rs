//! The lists of incidents and alerts of the REST API.

use bytes::Bytes;
use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};
use http::{Request, Response};
use serde_json::{Value, json};

use super::PagerDuty;
use crate::model::http::{header, time_to_wait, with_header};
use crate::server::json as json_response;

/// Requests per minute.
const RATE: usize = 960;
const DEFAULT_PAGE: usize = 25;
const LARGEST_PAGE: usize = 100;

/// The acknowledgement of an incident.
#[derive(Clone, Copy)]
pub(super) struct Acknowledged {
    pub(super) at: DateTime<Utc>,
    /// Otherwise an event has acknowledged it.
    pub(super) by_user: bool,
}

impl Acknowledged {
    fn to_json(self) -> Value {
        let acknowledger = if self.by_user {
            json!({ "id": "PUSER01", "type": "user_reference", "summary": "Anna Berg" })
        } else {
            json!({ "id": "PSERV01", "type": "service_reference", "summary": "Databases" })
        };
        json!({ "at": self.at.to_rfc3339_opts(SecondsFormat::Secs, true), "acknowledger": acknowledger })
    }
}

impl PagerDuty {
    pub(super) fn read(
        &mut self,
        request: &Request<Bytes>,
        now: DateTime<Utc>,
        complaints: &mut Vec<String>,
    ) -> Response<Bytes> {
        let key = header(request, "authorization").strip_prefix("Token token=");
        if key.is_none() || key != self.api_key.as_deref() {
            return error(401, "Unauthorized");
        }
        if let Some(wait) = time_to_wait(self.reads.iter().rev().copied(), RATE, TimeDelta::minutes(1), now) {
            let seconds = wait.num_seconds() + 1;
            return with_header(error(429, "Rate Limit Exceeded"), "ratelimit-reset", &seconds.to_string());
        }
        self.reads.push(now);
        if !header(request, "accept").contains("version=2") {
            complaints.push("a request to the REST API without its version".to_owned());
        }
        let path = request.uri().path().rsplit("/incidents").next().unwrap_or_default();
        if path.is_empty() {
            if parameter(request, "date_range").as_deref() != Some("all") {
                complaints.push("without date_range=all, the list omits incidents older than a month".to_owned());
            }
            return page(request, "incidents", &self.incidents(request));
        }
        let index = path.strip_prefix("/Q").and_then(|rest| rest.strip_suffix("/alerts")?.parse::<usize>().ok());
        let Some(alert) = index.and_then(|index| self.alerts.get(index)) else { return error(404, "Not Found") };
        let alert = json!({
            "alert_key": alert.dedup_key,
            "status": if alert.is_open() { "triggered" } else { "resolved" },
            "body": { "details": alert.last()["payload"]["custom_details"] },
        });
        page(request, "alerts", &[alert])
    }

    /// Returns the incidents that match the request, newest first. Incidents with alerts have no key of their own.
    fn incidents(&self, request: &Request<Bytes>) -> Vec<Value> {
        let wanted_status = parameter(request, "statuses%5B%5D");
        let wanted_key = parameter(request, "incident_key");
        let mut incidents = Vec::new();
        for (index, alert) in self.alerts.iter().enumerate().rev() {
            let acknowledged = self.acknowledgements.get(&index).filter(|_| alert.is_open());
            let status = match acknowledged {
                Some(_) => "acknowledged",
                None if alert.is_open() => "triggered",
                None => "resolved",
            };
            let has_status = wanted_status.as_ref().is_none_or(|wanted| wanted == status);
            if has_status && wanted_key.as_ref().is_none_or(|wanted| *wanted == alert.dedup_key) {
                let acknowledgements: Vec<Value> = acknowledged.map(|given| given.to_json()).into_iter().collect();
                incidents.push(json!({
                    "id": format!("Q{index}"),
                    "status": status,
                    "incident_key": null,
                    "acknowledgements": acknowledgements,
                }));
            }
        }
        incidents
    }
}

/// Returns a parameter of the query. Of the characters in the keys of alerts, only `:` needs decoding.
fn parameter(request: &Request<Bytes>, name: &str) -> Option<String> {
    let value = request.uri().query()?.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))?;
    Some(value.replace("%3A", ":"))
}

fn page(request: &Request<Bytes>, name: &str, items: &[Value]) -> Response<Bytes> {
    let number = |name| parameter(request, name)?.parse::<usize>().ok();
    let limit = number("limit").unwrap_or(DEFAULT_PAGE).min(LARGEST_PAGE);
    let offset = number("offset").unwrap_or_default();
    let page: Vec<&Value> = items.iter().skip(offset).take(limit).collect();
    json_response(200, &json!({ name: page, "limit": limit, "offset": offset, "more": offset + limit < items.len() }))
}

fn error(status: u16, message: &str) -> Response<Bytes> {
    json_response(status, &json!({ "error": { "message": message } }))
}
