//! Finds out which needs of the detectors a node meets, and reports them for the coverage.

use std::hash::BuildHasher;

use foldhash::quality::FixedState;
use tidegate_event::internal::{Kind, Metric, Need, Request, Shortage, Supply};
use tidegate_event::{Resource, Sample, Signal};

use crate::list::Origin;
use crate::metrics::{Reader, Scrape};
use crate::version::Version;

/// The number of scrapes after which all supplies are sent again. Another node may have been the leader in between.
const REPEAT_AFTER: u8 = 20;
/// The most series that the server keeps of one metric. Before 25.0, it drops further ones without a sign.
const SERVER_SERIES: usize = 2_000;
const AT_LIMIT: &str = "the server has reached its limit of";

/// The supply of some needs.
pub(crate) type Supplies = Vec<(Need, Supply)>;

/// Sends the supplies of a node when they change, and those that are missing each time.
#[derive(Default)]
pub(crate) struct Reporter {
    /// The hash of the last supplies.
    last: u64,
    repeat_in: u8,
    has_overflow: bool,
}

impl Reporter {
    pub(crate) fn report(&mut self, supplies: &Supplies, origin: Origin<'_>) -> Vec<Signal> {
        let hash = FixedState::default().hash_one(supplies);
        let is_due = std::mem::replace(&mut self.last, hash) != hash || self.repeat_in == 0;
        self.repeat_in = if is_due { REPEAT_AFTER } else { self.repeat_in - 1 };
        if is_due {
            self.warn_of_overflow(supplies, origin);
        }
        let cluster = Resource { node: None, ..origin.resource.clone() };
        let report = |(need, supply): &(Need, Supply)| {
            supply.report(*need, if need.is_of_cluster() { &cluster } else { origin.resource }, origin.at)
        };
        let due = supplies.iter().filter(|(_, supply)| is_due || supply.shortage() == Some(Shortage::Missing));
        due.filter_map(report).collect()
    }

    /// Logs an overflow once. The coverage opens no issue for one that is older than the agent.
    fn warn_of_overflow(&mut self, supplies: &Supplies, origin: Origin<'_>) {
        let overflow =
            supplies.iter().filter_map(|(_, supply)| supply.lack()).find(|lack| lack.reason.starts_with(AT_LIMIT));
        if let Some(lack) = overflow.filter(|_| !self.has_overflow) {
            tracing::warn!(resource = %origin.resource, reason = %lack.reason, fix = %lack.fix,
                "some subscriptions or projections are not measured");
        }
        self.has_overflow = overflow.is_some();
    }
}

/// Returns the supplies that a response of `/metrics` shows. The samples of the machine show that those are available.
pub(crate) fn of_scrape(scrape: &Scrape, reader: &Reader, is_leader: bool) -> Supplies {
    let supply = |need: Need| match need {
        Need::Metric(metric) if is_leader || !need.is_of_cluster() => Some(of_metric(metric, scrape, reader)),
        Need::ScavengeStatus if scrape.statuses.iter().any(|one| &*one.name == "Scavenge") => Some(Supply::Available),
        Need::ScavengeStatus => Some(not_reported("the status of scavenges", "Scavenge in Statuses")),
        Need::Machine(_) => Some(scrape.missing.iter().find(|missing| missing.need() == need)?.supply()),
        _ => None,
    };
    Kind::all_needs().iter().filter_map(|need| Some((*need, supply(*need)?))).collect()
}

/// Returns the supplies of a node whose metrics cannot be read.
pub(crate) fn of_failure(reason: &str, reader: &Reader, is_leader: bool) -> Supplies {
    let supply = Shortage::Interrupted.because(&format!("cannot read /metrics: {reason}"), "");
    let is_affected = |need: &&Need| match need {
        Need::Machine(_) => reader.is_standard(),
        _ => need.is_scraped() && (is_leader || !need.is_of_cluster()),
    };
    Kind::all_needs().iter().filter(is_affected).map(|need| (*need, supply.clone())).collect()
}

/// Adds the supply of a list of the leader. If the list is empty or unreadable, that also explains its missing metrics.
pub(crate) fn add_list(supplies: &mut Supplies, request: Request, list: &Supply) {
    for (need, supply) in supplies.iter_mut() {
        let is_listed = matches!(need, Need::Metric(metric) if metric.list == Some(request));
        let is_explained = supply.shortage() == Some(Shortage::Missing) && *list != Supply::Available;
        if is_listed && (is_explained || list.shortage() == Some(Shortage::NotApplicable)) {
            *supply = list.clone();
        }
    }
    supplies.push((Need::Request(request), list.clone()));
}

/// Replaces the supply of an available metric, because its detector needs more than the metric.
pub(crate) fn restrict(supplies: &mut Supplies, name: &str, lack: &Supply) {
    for (need, supply) in supplies {
        if matches!(need, Need::Metric(metric) if metric.names.contains(&name)) && *supply == Supply::Available {
            *supply = lack.clone();
        }
    }
}

/// Returns the supply of a request that has failed.
pub(crate) fn of_failed_request(path: &str, reason: &str) -> Supply {
    let fix = format!("check that the configured user can read {path}, also through a proxy");
    Shortage::Missing.because(&format!("cannot read {path}: {reason}"), &fix)
}

/// Returns the supply of a metric that the filter leaves out.
pub(crate) fn excluded(metric: &Metric) -> Supply {
    let other = metric.occasional.map(|name| format!(" or {name}")).unwrap_or_default();
    Shortage::Off.because(&format!("`include` and `exclude` leave out {}{other}", metric.name()), "include the metric")
}

/// Returns a sentence for each kind that lacks one of the supplies, such as `gc-pause is unknown: …`.
pub(crate) fn notes(supplies: &Supplies) -> Vec<String> {
    let note = |kind: &Kind| {
        let lacks = supplies.iter().filter(|(need, _)| kind.needs.contains(need)).filter_map(|(_, one)| one.lack());
        let lack = lacks.max_by_key(|lack| lack.shortage).filter(|lack| lack.shortage != Shortage::NotApplicable)?;
        let separator = if lack.fix.is_empty() { "" } else { "; " };
        Some(format!("{} is unknown: {}{separator}{}", kind.name, lack.reason, lack.fix))
    };
    Kind::ALL.iter().filter_map(note).collect()
}

fn of_metric(metric: &Metric, scrape: &Scrape, reader: &Reader) -> Supply {
    let is_series = |sample: &&Sample| metric.names.contains(&&*sample.name);
    let first = scrape.samples.iter().position(|sample| is_series(&sample)).unwrap_or(scrape.samples.len());
    // The series of a metric follow each other.
    let count = scrape.samples[first..].iter().take_while(is_series).count();
    let series = &scrape.samples[first..first + count];
    let (major, minor) = metric.since;
    if (count == 0 || metric.occasional.is_some()) && reader.excludes(metric) {
        excluded(metric)
    } else if let Some(part) = metric.optional_part.filter(|_| count == 0 && scrape.over == 0) {
        Shortage::NotApplicable.because(&format!("the nodes report no {part}"), "")
    } else if count == 0 && reader.version().is_some_and(|version| version < Version(major, minor, 0)) {
        let reason = format!("the server is older than {major}.{minor}, the first version with {}", metric.name());
        Shortage::Missing.because(&reason, "upgrade the server")
    } else if scrape.over > 0 && first + count >= reader.max_samples() {
        let reason =
            format!("the node reports more than {} series, and the source skips the rest", reader.max_samples());
        Shortage::Missing.because(&reason, "`exclude` metrics that you do not need")
    } else if count == 0 {
        not_reported(metric.name(), metric.option)
    } else if is_overflowing(series, reader.version()) {
        let reason = format!("{AT_LIMIT} {SERVER_SERIES} series of {}", metric.name());
        let fix = "delete unused projections and subscriptions, then restart the leader when `--ok-to-stop` allows it";
        Shortage::Missing.because(&reason, fix)
    } else {
        Supply::Available
    }
}

fn is_overflowing(series: &[Sample], version: Option<Version>) -> bool {
    // One of the server's slots is for a series without labels.
    let is_full = |metric: &[Sample]| (SERVER_SERIES - 1..=SERVER_SERIES).contains(&metric.len());
    let mut metrics = series.chunk_by(|one, other| one.name == other.name);
    (version < Some(Version(25, 0, 0)) && metrics.any(is_full))
        || series.iter().any(|sample| sample.labels.value("otel_metric_overflow").is_some())
}

fn not_reported(subject: &str, option: &str) -> Supply {
    let fix = format!("enable {option} in its metricsconfig.json");
    Shortage::Missing.because(&format!("the server does not report {subject}"), &fix)
}
