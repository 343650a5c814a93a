//! `type = "prometheus"`: endpoints with Prometheus or OpenMetrics text.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::{Deserialize, Deserializer, de};
use tidegate_source_prometheus::{Authentication, Prometheus, PrometheusSettings, TargetDetector};

use crate::config_types::TEXT_OR_OTHER;
use crate::detectors::without_limits;
use crate::service::refuse_setting;
use crate::{ConfiguredSource, DurationConfig, PathConfig, Refused, Registry, SecretConfig, Section, SizeConfig};

#[derive(Deserialize)]
struct PrometheusKeys {
    cluster: String,
    targets: Vec<Target>,
    interval: Option<DurationConfig>,
    timeout: Option<DurationConfig>,
    credentials: Option<BasicKeys>,
    bearer_token: Option<SecretConfig>,
    ca_file: Option<PathConfig>,
    client_certificate: Option<PathConfig>,
    client_key: Option<PathConfig>,
    #[serde(default)]
    allow_http: bool,
    #[serde(default)]
    include: Vec<String>,
    #[serde(default)]
    exclude: Vec<String>,
    max_series: Option<usize>,
    max_response_size: Option<SizeConfig>,
}

#[derive(Deserialize)]
struct BasicKeys {
    username: String,
    password: SecretConfig,
}

/// A URL, or a table with further keys.
struct Target(TargetKeys);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TargetKeys {
    url: String,
    name: Option<String>,
    labels: Option<BTreeMap<String, String>>,
}

impl<'de> Deserialize<'de> for Target {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(TEXT_OR_OTHER, TargetVisitor).map(Self)
    }
}

struct TargetVisitor;

impl<'de> de::Visitor<'de> for TargetVisitor {
    type Value = TargetKeys;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a URL, or a table with `url`, `name` and `labels`")
    }

    fn visit_str<E: de::Error>(self, url: &str) -> Result<TargetKeys, E> {
        Ok(TargetKeys { url: url.to_owned(), name: None, labels: None })
    }

    fn visit_map<A: de::MapAccess<'de>>(self, table: A) -> Result<TargetKeys, A::Error> {
        TargetKeys::deserialize(MapAccessDeserializer::new(table))
    }
}

pub(crate) fn register(registry: Registry) -> Registry {
    registry
        .with_source("prometheus", build)
        .with_detector(TargetDetector::UNAVAILABLE, |section| {
            let rule = "opens after 2 failed requests to a target in a row, closes at the first success";
            without_limits(section, TargetDetector::unavailable(), rule).map(TargetDetector::new)
        })
        .with_detector(TargetDetector::INCOMPLETE, |section| {
            let rule = "opens if series of a target are left out twice in a row, closes when none is";
            without_limits(section, TargetDetector::incomplete(), rule).map(TargetDetector::new)
        })
}

fn build(section: &Section<'_>) -> Result<ConfiguredSource, Refused> {
    let source = Prometheus::new(settings(section)?).map_err(|error| refuse_setting(section, &error))?;
    let mut configured = ConfiguredSource::new(source.clone()).without_logs();
    configured.has_targets = true;
    configured.has_coverage = true;
    configured.prometheus = Some(source.clone());
    configured.last_metric = Some("tidegate.target_failing");
    let configured = configured.with_resources(source.resources()).with_measure_interval(source.interval());
    Ok(configured.with_inspection(move || {
        let source = source.clone();
        async move { source.inspect().await }
    }))
}

fn settings(section: &Section<'_>) -> Result<PrometheusSettings, Refused> {
    let keys: PrometheusKeys = section.parse()?;
    let mut settings = PrometheusSettings::new(keys.cluster, keys.targets.iter().map(|target| &target.0.url));
    for Target(TargetKeys { url, name, labels }) in keys.targets {
        settings.target_names.extend(name.map(|name| (url.clone(), name)));
        settings.target_labels.extend(labels.map(|labels| (url, labels.into_iter().collect())));
    }
    section.name().clone_into(&mut settings.name);
    settings.interval = keys.interval.map_or(settings.interval, DurationConfig::get);
    settings.timeout = keys.timeout.map(DurationConfig::get);
    settings.authentication = match (keys.credentials, keys.bearer_token) {
        (None, None) => None,
        (Some(BasicKeys { username, password }), None) => {
            Some(Authentication::Basic { username, password: password.into() })
        }
        (None, Some(token)) => Some(Authentication::Bearer(token.into())),
        (Some(_), Some(_)) => {
            return Err(section.refuse_at("bearer_token", "`credentials` and `bearer_token` are both set; remove one"));
        }
    };
    settings.allow_http = keys.allow_http;
    settings.tls.ca_file = keys.ca_file.map(Into::into);
    settings.tls.client_certificate = keys.client_certificate.map(Into::into);
    settings.tls.client_key = keys.client_key.map(Into::into);
    settings.include = keys.include;
    settings.exclude = keys.exclude;
    settings.max_series = keys.max_series.unwrap_or(settings.max_series);
    if let Some(size) = keys.max_response_size {
        settings.max_response_size = usize::try_from(size.bytes()).unwrap_or(usize::MAX);
    }
    Ok(settings)
}
