//! A checkpoint in a Prometheus metric.

use std::error::Error;

use async_trait::async_trait;
use bytes::Bytes;
use http::header::ACCEPT;
use http::{Request, StatusCode, Uri};
use tidegate_base::Secret;
use tidegate_event::Labels;
use tidegate_exposition::{Format, Sample, Samples};
use tidegate_http::{HttpTransport, Transport as _};

use super::checkpoint::{CheckpointStore, parse};
use crate::metrics_polling::METRICS;

#[derive(Clone)]
pub(super) struct Metric {
    pub(super) url: Secret,
    pub(super) name: String,
    pub(super) labels: Labels,
}

pub(super) struct MetricStore {
    pub(super) metric: Metric,
    pub(super) http: HttpTransport,
}

pub(super) fn transport() -> Result<HttpTransport, String> {
    let builder = HttpTransport::builder().without_proxy().with_http_allowed().with_answer_limit(METRICS.limit);
    builder.build().map_err(|error| error.to_string())
}

impl Metric {
    pub(super) fn check(&self) -> Result<(), String> {
        let is_valid =
            |url: &str| url.parse::<Uri>().is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https")));
        if self.url.reveal().is_ok_and(|url| !is_valid(&url)) {
            return Err("`url` must look like http://replicator:5000/metrics".to_owned());
        }
        if self.name.is_empty() || self.name.contains('{') {
            return Err("`metric` must be only a name; use `labels` to select a series".to_owned());
        }
        Ok(())
    }

    fn matches(&self, sample: &Sample<'_>) -> bool {
        sample.name == self.name
            && self.labels.iter().all(|(name, value)| sample.labels.get(name).as_deref() == Some(&**value))
    }
}

#[async_trait]
impl CheckpointStore for MetricStore {
    async fn position(&self) -> Result<Option<u64>, Box<dyn Error + Send + Sync>> {
        let request = Request::get(&*self.metric.url.reveal()?).header(ACCEPT, METRICS.accept).body(Bytes::new())?;
        let response = self.http.send(request).await?;
        if response.status() != StatusCode::OK {
            return Err(format!("the URL returns {}", response.status()).into());
        }
        let name = &self.metric.name;
        let mut series = Samples::new(response.body(), Format::Text).flatten().filter(|one| self.metric.matches(one));
        match (series.next(), series.next()) {
            (Some(only), None) => Ok(parse(&only.value.to_string())?),
            (None, _) => Err(format!("the response has no matching series of {name}").into()),
            _ => Err(format!("the response has several series of {name}; select one with `labels`").into()),
        }
    }
}
