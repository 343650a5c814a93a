//! `[[source.consumer]]`: a catch-up subscription whose lag is measured.

use std::collections::BTreeMap;

use serde::Deserialize;
use tidegate_source_kurrentdb::{Checkpoint, Consumer};

use crate::{DurationConfig, Refused, SecretConfig, Section};

#[derive(Deserialize)]
pub(super) struct ConsumerKeys {
    name: String,
    stream: String,
    stream_prefixes: Option<Vec<String>>,
    type_prefixes: Option<Vec<String>>,
    checkpoint: CheckpointKeys,
    checkpoint_every: Option<u32>,
    max_lag: Option<DurationConfig>,
}

#[derive(Deserialize)]
struct CheckpointKeys {
    stream: Option<String>,
    field: Option<String>,
    postgres: Option<SecretConfig>,
    query: Option<String>,
    url: Option<SecretConfig>,
    metric: Option<String>,
    labels: Option<BTreeMap<String, String>>,
}

pub(super) fn build(section: &Section<'_>, all: Vec<ConsumerKeys>) -> Result<Vec<Consumer>, Refused> {
    let build = |(index, keys)| {
        consumer(keys).map_err(|(key, problem)| section.refuse_at(&format!("consumer.{index}.{key}"), problem))
    };
    // All errors are reported, not only the first.
    let results: Vec<_> = all.into_iter().enumerate().map(build).collect();
    results.into_iter().collect()
}

/// The error has the key and the message.
fn consumer(keys: ConsumerKeys) -> Result<Consumer, (&'static str, String)> {
    let Some(checkpoint) = checkpoint(keys.checkpoint) else {
        let forms = "`stream` and `field`, `postgres` and `query`, or `url` and `metric` with optional `labels`";
        return Err(("checkpoint", format!("`checkpoint` must have exactly one of these forms: {forms}")));
    };
    let mut consumer = Consumer::new(keys.name, keys.stream, checkpoint);
    if let Some(prefixes) = keys.stream_prefixes {
        consumer = consumer.with_stream_prefixes(prefixes);
    }
    if let Some(prefixes) = keys.type_prefixes {
        consumer = consumer.with_type_prefixes(prefixes);
    }
    if let Some(events) = keys.checkpoint_every {
        consumer = consumer.with_checkpoint_every(events);
    }
    if let Some(max_lag) = keys.max_lag {
        consumer = consumer.with_max_lag(max_lag.get());
    }
    consumer.check().map_err(|error| (error.key(), error.to_string()))?;
    Ok(consumer)
}

fn checkpoint(keys: CheckpointKeys) -> Option<Checkpoint> {
    match ((keys.stream, keys.field), (keys.postgres, keys.query), (keys.url, keys.metric, keys.labels)) {
        ((Some(stream), field), (None, None), (None, None, None)) => {
            Some(Checkpoint::stream(stream, field.as_deref().unwrap_or("position")))
        }
        ((None, None), (Some(url), Some(query)), (None, None, None)) => Some(Checkpoint::postgres(url, query)),
        ((None, None), (None, None), (Some(url), Some(name), labels)) => {
            Some(Checkpoint::metric(url, name, labels.into_iter().flatten().collect()))
        }
        _ => None,
    }
}
