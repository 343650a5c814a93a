//! `type = "tail"`: log files.

use serde::Deserialize;
use tidegate_event::LogLevel;
use tidegate_source_tail::{Format, JsonNames, Series, StartFrom, Tail, TailErrorKind};

use crate::{ConfiguredSource, DurationConfig, PathConfig, Refused, Registry, Section};

#[derive(Deserialize)]
struct TailKeys {
    cluster: Option<String>,
    node: Option<String>,
    path: PathConfig,
    #[serde(default)]
    format: FormatName,
    #[serde(default)]
    container_logs: bool,
    #[serde(default)]
    join_stack_traces: bool,
    series: Option<Vec<Series>>,
    min_level: Option<LogLevel>,
    #[serde(default)]
    from: StartFrom,
    fields: Option<JsonNames>,
    start: Option<String>,
    time_zone: Option<String>,
    time_format: Option<String>,
    interval: Option<DurationConfig>,
}

#[derive(Deserialize, Default, Clone, Copy)]
#[serde(rename_all = "lowercase")]
enum FormatName {
    #[default]
    KurrentDb,
    Json,
    Text,
}

pub(crate) fn register(registry: Registry) -> Registry {
    registry.with_source("tail", build)
}

fn build(section: &Section<'_>) -> Result<ConfiguredSource, Refused> {
    let keys: TailKeys = section.parse()?;
    let mut builder = Tail::builder()
        .with_section_name(section.name(), !section.has("name"))
        .with_path(keys.path.get())
        .with_from(keys.from)
        .with_coverage_reports(true)
        .with_container_logs(keys.container_logs)
        .with_join_stack_traces(keys.join_stack_traces)
        .with_format(format(section, keys.format, keys.fields, keys.start)?);
    if let Some(cluster) = keys.cluster {
        builder = builder.with_cluster(cluster);
    }
    if let Some(node) = keys.node {
        builder = builder.with_node(node);
    }
    if let Some(series) = keys.series {
        builder = builder.with_series(series);
    }
    if let Some(level) = keys.min_level {
        builder = builder.with_min_level(level);
    }
    if let Some(zone) = keys.time_zone {
        builder = builder.with_time_zone(zone);
    }
    if let Some(format) = keys.time_format {
        builder = builder.with_time_format(format);
    }
    if let Some(interval) = keys.interval.map(DurationConfig::get) {
        builder = builder.with_interval(interval);
    }
    let tail = builder.build().map_err(|error| match error.kind() {
        TailErrorKind::Path => section.refuse_at("path", error),
        TailErrorKind::Series => section.refuse_at("series", error),
        TailErrorKind::Fields => section.refuse_at("fields", error),
        TailErrorKind::Start => section.refuse_at("start", error),
        TailErrorKind::MinLevel => section.refuse_at("min_level", error),
        TailErrorKind::TimeZone => section.refuse_at("time_zone", error),
        TailErrorKind::TimeFormat => section.refuse_at("time_format", error),
        TailErrorKind::Interval => section.refuse_at("interval", error),
        _ => section.refuse(error),
    })?;
    // Without a cluster or node, the files are read even if a cluster is retired.
    let resource = Some(tail.resource().clone()).filter(|resource| !resource.is_empty());
    let has_kurrentdb_logs = matches!(keys.format, FormatName::KurrentDb);
    let mut source = ConfiguredSource::new(tail.clone());
    source.has_coverage = has_kurrentdb_logs;
    source.tail = Some(tail);
    Ok(source.with_resources(resource).with_kurrentdb_logs(has_kurrentdb_logs))
}

/// Returns the format. Rejects keys of other formats, which would have no effect.
fn format(
    section: &Section<'_>,
    format: FormatName,
    fields: Option<JsonNames>,
    start: Option<String>,
) -> Result<Format, Refused> {
    match (format, fields, start) {
        (FormatName::KurrentDb | FormatName::Text, Some(_), _) => {
            Err(section.refuse_at("fields", "`fields` needs `format = \"json\"`"))
        }
        (FormatName::KurrentDb | FormatName::Json, _, Some(_)) => {
            Err(section.refuse_at("start", "`start` needs `format = \"text\"`"))
        }
        (FormatName::KurrentDb, None, None) => Ok(Format::KurrentDb),
        (FormatName::Json, fields, None) => Ok(Format::Json(fields.unwrap_or_default())),
        (FormatName::Text, None, start) => Ok(Format::Text { start }),
    }
}
