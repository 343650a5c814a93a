//! The sinks that the platform offers, and the rules for the settings of a tenant.

use std::net::SocketAddr;

use tidegate::config::{Registry, is_public_address};
use tidegate::serde_json::{Map, Value, json};
use tidegate::sinks::{cloudwatch_metrics, opsgenie, slack};

/// Replaces a secret in a response.
const MASK: &str = "********";

pub(crate) struct Offer {
    pub(crate) registry: Registry,
    /// The JSON Schema of each sink.
    schemas: Vec<Value>,
}

impl Offer {
    /// The sinks connect only to public addresses, and to the `exceptions`.
    pub(crate) fn new(exceptions: Vec<SocketAddr>) -> Self {
        let registry = Registry::new()
            .with_registration(cloudwatch_metrics::registration())
            .with_registration(opsgenie::registration())
            .with_registration(slack::registration())
            .with_address_filter(move |address| is_public_address(address.ip()) || exceptions.contains(&address));
        let schemas = registry.schema()["properties"]["integration"]["items"]["anyOf"].as_array().cloned();
        Self { registry, schemas: schemas.unwrap_or_default() }
    }

    /// Returns the URLs in the settings, by key.
    pub(crate) fn urls<'a>(&'a self, settings: &'a Value) -> impl Iterator<Item = (&'a str, &'a str)> {
        let urls = self.keys(settings).filter(|(_, schema)| schema["format"] == "uri");
        urls.filter_map(|(key, _)| Some((key.as_str(), settings[key].as_str().filter(|url| !url.is_empty())?)))
    }

    /// Returns the settings without the text of their secrets. If their sink is no longer offered, it returns only its name.
    pub(crate) fn masked(&self, settings: &Value) -> Value {
        if self.keys(settings).next().is_none() {
            return json!({ "sink": settings["sink"] });
        }
        let mut masked = settings.clone();
        for key in self.secrets(settings) {
            masked[key] = MASK.into();
        }
        masked
    }

    /// Adds the `stored` secrets that an edit leaves out, leaves blank or returns masked. `null` removes a secret.
    ///
    /// Another sink or endpoint gets none. Otherwise anyone who may edit could send a secret to their own account.
    pub(crate) fn keep_secrets(&self, stored: &Value, edited: &mut Map<String, Value>) {
        let is_same = |key| stored[key].as_str().unwrap_or("") == edited.get(key).and_then(Value::as_str).unwrap_or("");
        let has_same_service = is_same("sink") && is_same("endpoint");
        for key in self.secrets(stored) {
            let is_left_out = edited.get(key).is_none_or(|value| value == "" || value == MASK);
            if is_left_out {
                edited.insert(key.clone(), if has_same_service { stored[key].clone() } else { Value::Null });
            }
        }
    }

    /// Returns the keys of the secrets that the settings have. No offered sink has a secret within a table.
    fn secrets<'a>(&'a self, settings: &'a Value) -> impl Iterator<Item = &'a String> {
        let secrets = self.keys(settings).filter(|(_, schema)| schema["writeOnly"] == true);
        secrets.map(|(key, _)| key).filter(|key| !settings[key].is_null() && settings[key] != "")
    }

    /// Returns the keys of the sink of the settings, each with its schema. The name of a sink can have any letter case.
    fn keys<'a>(&'a self, settings: &'a Value) -> impl Iterator<Item = (&'a String, &'a Value)> {
        let sink = settings["sink"].as_str().unwrap_or_default();
        let is_sink = move |schema: &&Value| {
            let mut names = schema["properties"]["sink"]["anyOf"][0]["enum"].as_array().into_iter().flatten();
            names.any(|name| name.as_str().is_some_and(|name| name.eq_ignore_ascii_case(sink)))
        };
        self.schemas.iter().filter(is_sink).filter_map(|schema| schema["properties"].as_object()).flatten()
    }
}
