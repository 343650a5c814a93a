//! The `data` of an integration for each sink, and the settings that it stands for.

use std::collections::{BTreeMap, BTreeSet};

use axum::http::StatusCode;
use serde_json::{Map, Value, json};
use tidegate_event::text;

use crate::StoredIntegration;
use crate::intake::quoted;
use crate::response::Refusal;

/// A name in the API, and the key in a configuration file.
type Field = (&'static str, &'static str);

/// A sink of the API.
pub(super) struct Form {
    /// The value of `sink` in the API.
    id: &'static str,
    name: &'static str,
    /// The value of `sink` in a configuration file.
    pub(super) sink: &'static str,
    sources: &'static [&'static str],
    texts: &'static [Field],
    /// Responses contain only a mask of these.
    secrets: &'static [Field],
    /// The fields that the clients require and tidegate does not need.
    unused: &'static [&'static str],
}

const ROUTING_KEY: Field = ("authToken", "routing_key");

const FORMS: [Form; 6] = [
    Form {
        id: "slack",
        name: "Slack",
        sink: "slack",
        sources: &["issues", "notifications"],
        texts: &[("channelId", "channel_id")],
        secrets: &[("token", "token")],
        unused: &[],
    },
    Form {
        id: "opsGenie",
        name: "Opsgenie",
        sink: "opsgenie",
        sources: &["issues"],
        texts: &[],
        secrets: &[("apiKey", "api_key")],
        unused: &[],
    },
    Form {
        id: "pagerDuty",
        name: "PagerDuty",
        sink: "pagerduty",
        sources: &["issues"],
        texts: &[],
        secrets: &[ROUTING_KEY],
        unused: &["service", "user"],
    },
    Form {
        id: "awsCloudWatchLogs",
        name: "Amazon CloudWatch Logs",
        sink: "cloudwatch-logs",
        sources: &["logs"],
        texts: &[("groupName", "group_name"), ("region", "region")],
        secrets: &[("accessKeyId", "access_key_id"), ("secretAccessKey", "secret_access_key")],
        unused: &[],
    },
    Form {
        id: "awsCloudWatchMetrics",
        name: "Amazon CloudWatch metrics",
        sink: "cloudwatch-metrics",
        sources: &["metrics"],
        texts: &[("namespace", "namespace"), ("region", "region")],
        secrets: &[("accessKeyId", "access_key_id"), ("secretAccessKey", "secret_access_key")],
        unused: &[],
    },
    Form {
        id: "gcpLogging",
        name: "Google Cloud Logging",
        sink: "gcp-logging",
        sources: &["logs"],
        texts: &[("gcpProjectId", "project_id"), ("logId", "log_id")],
        secrets: &[("gcpServiceAccountPrivateKey", "service_account_key")],
        unused: &[],
    },
];

/// The optional fields of every sink whose values are lists. A text is split at its commas.
const LISTS: [Field; 2] = [("source", "source"), ("clusterIds", "cluster_ids")];
/// The optional address of a proxy, for every sink. The managed cloud does not have it.
const ENDPOINT: Field = ("endpoint", "endpoint");
/// The most items of a list.
const MAX_ITEMS: usize = 1_000;
/// The most invalid fields in a response. A body has room for a hundred thousand.
const MAX_ERRORS: usize = 20;
/// The length of PagerDuty's integration keys.
const ROUTING_KEY_LENGTH: usize = 32;
/// The length of the tokens of PagerDuty's REST API.
const REST_TOKEN_LENGTH: usize = 20;

/// Returns the events that can be sent, each with its sinks.
pub(super) fn options() -> Value {
    let sources = [("issues", "Issues"), ("notifications", "Notifications"), ("logs", "Logs"), ("metrics", "Metrics")];
    let sources = sources.map(|(id, name)| {
        let sinks = FORMS.iter().filter(|form| form.sources.contains(&id));
        let sinks =
            sinks.map(|form| json!({"id": form.id, "name": form.name, "enabled": true, "supportsTestApi": true}));
        json!({ "id": id, "name": name, "enabled": true, "sinks": sinks.collect::<Vec<_>>() })
    });
    json!({ "sources": sources })
}

/// Rejects a key that PagerDuty's Events API refuses. The managed cloud uses the REST API, so its users have such a key.
pub(super) fn check_routing_key(settings: &Map<String, Value>) -> Result<(), Refusal> {
    let Some(key) = settings.get(ROUTING_KEY.1).and_then(Value::as_str).map(str::trim) else { return Ok(()) };
    let is_valid = if settings.get(ENDPOINT.1).is_some_and(Value::is_string) {
        // Other services with the same API have their own keys.
        key.len() != REST_TOKEN_LENGTH
    } else {
        key.len() == ROUTING_KEY_LENGTH && key.bytes().all(|byte| byte.is_ascii_alphanumeric())
    };
    if is_valid {
        return Ok(());
    }
    let reason = format!(
        "`authToken` must be the integration key of an Events API v2 integration ({ROUTING_KEY_LENGTH} letters and \
         digits), not a token of the REST API; PagerDuty shows it in the Integrations tab of the service"
    );
    Err(invalid([(ROUTING_KEY.0, reason)]))
}

impl Form {
    pub(super) fn of_sink(sink: &str) -> Option<&'static Self> {
        FORMS.iter().find(|form| form.sink == sink)
    }

    /// Returns the form for an ID that does not exist. The agent's IDs begin with the sink; others get the first form.
    pub(super) fn of_deleted(id: &str) -> &'static Self {
        FORMS.iter().find(|form| id.starts_with(form.sink)).unwrap_or(&FORMS[0])
    }

    /// Returns the form for a new integration.
    pub(super) fn of_request(data: &Map<String, Value>) -> Result<&'static Self, Refusal> {
        let sink = data.get("sink").and_then(Value::as_str).unwrap_or_default();
        FORMS.iter().find(|form| form.id == sink).ok_or_else(|| {
            let valid = FORMS.iter().map(|form| form.id).collect::<Vec<_>>().join(", ");
            invalid([("sink", format!("`sink` is {}; it must be one of {valid}", quoted(sink)))])
        })
    }

    /// Rejects another sink: its settings are different ones.
    pub(super) fn check_sink(&self, data: &Map<String, Value>) -> Result<(), Refusal> {
        match data.get("sink") {
            Some(sink) if sink != self.id => {
                let reason =
                    format!("the sink of an integration cannot be changed from {}; create another one", self.id);
                Err(invalid([("sink", reason)]))
            }
            _ => Ok(()),
        }
    }

    /// Rejects a new address without the secrets: it would get the stored ones, which clients cannot read.
    pub(super) fn check_endpoint(&self, settings: &Map<String, Value>) -> Result<(), Refusal> {
        let is_default = settings.get(ENDPOINT.1).is_none_or(Value::is_null);
        if is_default || self.secrets.iter().all(|(_, key)| settings.contains_key(*key)) {
            return Ok(());
        }
        let secrets = self.secrets.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(" and ");
        Err(invalid([(ENDPOINT.0, format!("`endpoint` can be changed only together with {secrets}"))]))
    }

    pub(super) fn check_complete(&self, settings: &Map<String, Value>) -> Result<(), Refusal> {
        let required = self.texts.iter().chain(self.secrets);
        let missing = required.filter(|(_, key)| !settings.contains_key(*key));
        let missing: Vec<_> = missing.map(|(name, _)| (*name, format!("`{name}` is missing"))).collect();
        if missing.is_empty() { Ok(()) } else { Err(invalid(missing)) }
    }

    /// Returns the settings in the `data` of a request. Those to remove are `null`.
    pub(super) fn settings(&self, data: &Map<String, Value>) -> Result<Map<String, Value>, Refusal> {
        let (mut settings, mut errors) = (Map::new(), Vec::new());
        let is_used = |name: &str| name != "sink" && !self.unused.contains(&name);
        for (name, value) in data.iter().filter(|(name, value)| is_used(name) && !value.is_null()) {
            if errors.len() == MAX_ERRORS {
                break;
            }
            let Some((_, key)) = self.fields().find(|(known, _)| known == name) else {
                let valid = self.fields().map(|(name, _)| name).collect::<Vec<_>>().join(", ");
                errors.push((name.as_str(), format!("unknown field; valid: {valid}")));
                continue;
            };
            let is_list = LISTS.iter().any(|(list, _)| list == name);
            let value = match value {
                Value::String(text) if is_list => list(text.split(',')),
                Value::String(text) if name == ENDPOINT.0 && text.is_empty() => Value::Null,
                Value::String(_) => value.clone(),
                Value::Array(items) if is_list && items.iter().all(Value::is_string) => {
                    list(items.iter().filter_map(Value::as_str))
                }
                // An object could name a file of this machine as the secret.
                _ => {
                    errors.push((name.as_str(), format!("`{name}` must be text")));
                    continue;
                }
            };
            if value.as_array().is_some_and(|items| items.len() > MAX_ITEMS) {
                errors.push((name.as_str(), format!("`{name}` has more than {MAX_ITEMS} items")));
            }
            settings.insert(key.to_owned(), value);
        }
        if errors.is_empty() { Ok(settings) } else { Err(invalid(errors)) }
    }

    /// Returns the fields of `data` that the clients require, without values.
    pub(super) fn empty_data(&self) -> Value {
        let mut data = json!({ "sink": self.id, "source": "" });
        for name in self.texts.iter().map(|(name, _)| name).chain(self.unused) {
            data[*name] = "".into();
        }
        for (name, _) in self.secrets {
            data[format!("{name}Display")] = "***".into();
        }
        // The Terraform provider requires the list for CloudWatch, and accepts only texts for the others.
        if self.id.starts_with("aws") {
            data["clusterIds"] = json!([]);
        }
        data
    }

    /// Returns the `data` of an integration, without secrets. Terraform plans a change for any difference to its request.
    pub(super) fn data(&self, one: &StoredIntegration) -> Value {
        let mut data = self.empty_data();
        for (name, key) in self.texts.iter().chain([&ENDPOINT]) {
            if let Some(value) = one.settings.get(*key) {
                data[*name] = value.as_str().into();
            }
        }
        let subscription = one.integration.subscription();
        let sources = subscription.kinds().iter().map(|kind| format!("{kind}s")).collect();
        data["source"] = as_written(sources, one.settings.get("source")).join(",").into();
        let clusters = subscription.clusters().map(ToString::to_string).collect();
        let clusters = as_written(clusters, one.settings.get("cluster_ids"));
        if data.get("clusterIds").is_some() {
            data["clusterIds"] = clusters.into();
        } else if !clusters.is_empty() {
            data["clusterIds"] = clusters.join(",").into();
        }
        data
    }

    /// Returns the response for invalid settings, with the names of the API.
    pub(super) fn refuse(&self, errors: BTreeMap<String, String>) -> Refusal {
        let (mut reasons, mut fields) = (Vec::new(), Vec::new());
        for (key, error) in errors {
            match self.fields().find(|(_, known)| *known == key) {
                Some((name, _)) => fields.push((name, error)),
                None => reasons.push(error),
            }
        }
        let mut refusal = invalid(fields);
        refusal.reasons.extend(reasons);
        refusal
    }

    fn fields(&self) -> impl Iterator<Item = Field> {
        self.texts.iter().chain(self.secrets).chain(&LISTS).copied().chain([ENDPOINT])
    }
}

/// Returns the items of a filter, which are sorted, in the order of their setting.
fn as_written(items: Vec<String>, setting: Option<&String>) -> Vec<String> {
    let written: Vec<String> = setting.iter().flat_map(|text| text.split(',')).map(str::to_owned).collect();
    let is_same = written.iter().collect::<BTreeSet<_>>() == items.iter().collect();
    if is_same { written } else { items }
}

/// Returns the items that are not empty, up to one above the limit; `null` if there are none.
fn list<'a>(items: impl Iterator<Item = &'a str>) -> Value {
    let items: Vec<_> = items.map(str::trim).filter(|item| !item.is_empty()).take(MAX_ITEMS + 1).collect();
    if items.is_empty() { Value::Null } else { items.into() }
}

fn invalid<'a>(fields: impl IntoIterator<Item = (&'a str, String)>) -> Refusal {
    let fields = fields.into_iter().map(|(name, error)| (text::line(name, 60), error));
    Refusal::new(StatusCode::BAD_REQUEST, "the integration is invalid").with_fields(fields)
}
