//! `tidegate metrics`: lists the series that the sources measure, or saves their samples.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use futures::StreamExt;
use serde::Serialize;
use tidegate::event::internal::{METRIC_LABEL, SERIES_ENDED, desaturate};
use tidegate::event::{Event, Sample, SampleKind};
use tidegate::sinks::console::{escape, escape_json};

use crate::args::MetricsArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::measure::{self, Measured};
use crate::report::print;
use crate::report::series::{LastSamples, MAX_SERIES, Metric, plain};
use crate::run::configuration::Configuration;
use crate::toml::quote;

/// The widest column of matchers, so that one long series does not indent all others.
const WIDEST: usize = 72;

pub(crate) async fn run(args: MetricsArgs, context: &Context) -> Result<String, Failure> {
    let configuration = Configuration::read(context.file.path(), &context.registry)?;
    if measure::sources(&configuration.plan).next().is_none() {
        let file = escape(&configuration.name()).into_owned();
        return Err(Failure::Usage(format!("{file} has no source of metrics; add one, such as `type = \"host\"`")));
    }
    if configuration.plan.agents_source().is_some() {
        context.screen.print("note: to list the metrics of a node agent, run this command on its node\n".to_owned());
    }
    let pattern = args.pattern.as_deref().unwrap_or_default();
    let is_json = args.json || args.duration.is_some();
    let (mut selected, mut others) = (LastSamples::default(), LastSamples::default());
    let mut last_gaps = BTreeMap::new();
    let mut results = measure::measure(&configuration.plan, args.duration);
    while let Some(result) = results.next().await {
        let samples = match result {
            Measured::Samples(samples) => samples,
            Measured::Gap(gap) => {
                if last_gaps.insert(gap.resource.clone(), gap.why.clone()).as_ref() != Some(&gap.why) {
                    context.screen.print(format!("not measured: {}\n", gap.line()));
                }
                if args.duration.is_some() && !print(&json_lines([gap])?)? {
                    return Ok(String::new());
                }
                continue;
            }
            Measured::Missing(line) => {
                context.screen.print(format!("not measured: {line}\n"));
                continue;
            }
        };
        // Only a recording needs the ends of series.
        let samples = samples.into_iter().filter(|one| args.duration.is_some() || *one.name != *SERIES_ENDED);
        let (samples, rest): (Vec<_>, Vec<_>) = samples.partition(|one| matches(pattern, metric_name(one)));
        if is_json && !print(&json_lines(samples.iter().cloned().map(Event::Metric))?)? {
            return Ok(String::new());
        }
        for sample in samples {
            selected.add(sample);
        }
        for sample in rest {
            others.add(sample);
        }
    }
    if selected.is_empty() && others.is_empty() {
        return Err(Failure::Failed("the sources have returned no samples".to_owned()));
    }
    if selected.is_empty() {
        let message = format!("no metric matches `{pattern}`{}", others.suggestion(pattern));
        return Err(Failure::Failed(escape(&message).into_owned()));
    }
    if is_json {
        return Ok(String::new());
    }
    print(&selected.metrics().map(|(name, metric)| describe(name, metric)).collect::<String>())?;
    if selected.is_full() {
        return Ok(format!("Only the first {MAX_SERIES} series are listed; use a pattern to see others.\n"));
    }
    Ok(String::new())
}

/// Returns the name of a sample, or that of the series whose end it marks.
fn metric_name(sample: &Sample) -> &str {
    sample.labels.value(METRIC_LABEL).filter(|_| *sample.name == *SERIES_ENDED).unwrap_or(&sample.name)
}

/// Returns whether `name` contains the parts of `pattern` between its stars, in their order.
fn matches(pattern: &str, name: &str) -> bool {
    let name = plain(name);
    plain(pattern).split('*').try_fold(name.as_str(), |rest, part| Some(rest.split_once(part)?.1)).is_some()
}

fn json_lines<T: Serialize>(values: impl IntoIterator<Item = T>) -> Result<String, Failure> {
    let line = |value: T| Ok(escape_json(serde_json::to_string(&value)?) + "\n");
    values.into_iter().map(line).collect::<serde_json::Result<String>>().map_err(|error| Failure::failed(&error))
}

/// Describes a metric and its series as keys of a rule, with the values in comments.
fn describe(name: &str, metric: &Metric) -> String {
    let is_counter = metric.values().any(|sample| sample.kind == Some(SampleKind::Counter));
    let name = quote(name);
    let mut text = format!("metric = {name}{}\n", if is_counter { "  # a counter" } else { "" });
    let keys: Vec<String> = metric.keys().map(|(matchers, _)| match_key(matchers)).collect();
    let width = keys.iter().map(|key| key.chars().count()).max().unwrap_or_default().min(WIDEST);
    for (key, sample) in keys.iter().zip(metric.values()) {
        let unit = if &*sample.unit == "1" { String::new() } else { format!(" {}", sample.unit) };
        let value = match desaturate(sample.value()) {
            f64::INFINITY => "+Inf".to_owned(),
            f64::NEG_INFINITY => "-Inf".to_owned(),
            value => value.to_string(),
        };
        let comment = format!("{value}{unit}, {}", sample.resource);
        // Writing to a String cannot fail.
        let _ = writeln!(text, "  {key:width$}# {}", escape(&comment));
    }
    text
}

/// Returns the key `match` in TOML, with the spaces before a comment.
fn match_key(matchers: &str) -> String {
    if matchers.is_empty() {
        String::new()
    } else if matchers.contains('\'') || escape(matchers) != matchers {
        format!("match = {}  ", quote(matchers))
    } else {
        format!("match = '{matchers}'  ")
    }
}
