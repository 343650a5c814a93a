//! `tidegate test-rule`: runs a rule over saved samples or a log.

mod data;
mod exposition;
mod input;
mod playback;

use std::fmt::Write as _;

use tidegate::base::{Clock, SystemClock};
use tidegate::config::{ConfiguredSource, Plan};
use tidegate::detect::{Detector, RuleStatus, SeriesState};
use tidegate::event::{figure, text};
use tidegate::sinks::console::escape;

use self::data::Data;
use self::playback::Playback;
use crate::args::TestRuleArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::report::print;
use crate::run::configuration::Configuration;

/// The most series whose last values are printed.
const MAX_VALUES: usize = 5;

pub(crate) fn run(args: &TestRuleArgs, context: &Context) -> Result<String, Failure> {
    let mut plan = Configuration::read(context.file.path(), &context.registry)?.plan;
    let detector = take_detector(&mut plan, &args.name)?;
    let sources = sources(&plan, args.source.as_deref())?;
    let file = input::name(&args.data);
    let mut data = Data::new(detector.inputs(), SystemClock::new().now());
    data.read(&input::read(&args.data, &context.screen)?, &sources, args.source.is_some())?;
    context.screen.print(data.warnings(&file));

    let name = escape(detector.kind()).into_owned();
    let rule = detector.status().map_or_else(|| plan.detector_rule(detector.kind()).to_owned(), |status| status.rule);
    let (Some(first), Some(last)) = (data.times.first(), data.times.last()) else {
        return Err(Failure::Failed(format!("{file} has no samples and no log lines that {name} can read")));
    };
    let (first, last) = (*first, *last);
    let mut text = format!("{name}: {}\n", escape(&rule));
    // Writing to a String cannot fail.
    let _ = writeln!(text, "{file}: {}, from {} to {}\n", data.contents(), figure::time(first), figure::time(last));

    let has_input = !data.events.is_empty();
    let mut playback = Playback::new(detector, first);
    playback.play(std::mem::take(&mut data.events), std::mem::take(&mut data.gaps));
    playback.finish(last);
    let status = playback.status();
    let is_matched = has_input && (playback.has_matched() || status.is_none());
    if data.lines > 0 && data.inputs.has_logs() {
        playback.continue_without_lines();
    }
    text.push_str(&playback.report());
    if playback.opened() == 0 && !is_matched {
        print(&text)?;
        return Err(Failure::Failed(format!("{name} matches nothing in {file}{}", data.hint())));
    }
    if playback.opened() == 0 {
        text.push_str("No issue would open.\n");
        text.extend(status.iter().flat_map(last_values));
    }
    print(&text)?;
    Ok(String::new())
}

fn take_detector(plan: &mut Plan, name: &str) -> Result<Box<dyn Detector>, Failure> {
    let mut detectors = plan.take_detectors();
    if let Some(index) = detectors.iter().position(|detector| detector.kind().eq_ignore_ascii_case(name)) {
        return Ok(detectors.swap_remove(index));
    }
    Err(unknown("rule or detector", name, detectors.iter().map(Detector::kind).collect()))
}

/// Returns the source with this name, or all.
fn sources<'a>(plan: &'a Plan, name: Option<&str>) -> Result<Vec<&'a ConfiguredSource>, Failure> {
    let Some(name) = name else { return Ok(plan.sources().iter().collect()) };
    let names = || plan.sources().iter().map(|one| one.source().name()).collect();
    let source = plan.sources().iter().find(|one| one.source().name() == name);
    source.map(|source| vec![source]).ok_or_else(|| unknown("source", name, names()))
}

fn unknown(noun: &str, name: &str, mut names: Vec<&str>) -> Failure {
    names.sort_unstable();
    let advice = match text::nearest(name, names.iter().copied()) {
        Some(nearest) => format!("did you mean `{nearest}`?"),
        None if names.is_empty() => "the configuration has none".to_owned(),
        None => format!("the configuration has {}", names.join(", ")),
    };
    Failure::Usage(escape(&format!("unknown {noun} `{name}`; {advice}")).into_owned())
}

/// Describes the series that are nearest to the limit at the end of the data.
fn last_values(status: &RuleStatus) -> impl Iterator<Item = String> {
    status.series.iter().take(MAX_VALUES).map(|series| {
        let value = series.last.as_ref().map_or("no value".to_owned(), |(reading, _)| figure::reading(reading));
        let note = if series.state == SeriesState::Pending { ", but not for long enough" } else { "" };
        format!("  At the end, {}\n", escape(&format!("{}: {value}{note}", series.resource)))
    })
}
