use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::fleet;
use tidegate_event::internal::system;
use tidegate_event::{Event, IssueEvent, Sample, Signal};

use crate::figure::duration;
use crate::pair::{LASTING, Term};
use crate::resources::Resources;
use crate::{BlindSpot, Detector, Finding, Inputs};
use volume::{ForecastChange, Rules, Volume};

mod alert;
mod builder;
mod steps;
#[cfg(test)]
mod tests;
mod trend;
mod volume;

pub use builder::DiskFullSoonBuilder;

/// The `disk-full-soon` detector: predicts when a volume will be full.
///
/// It stores the average used space of each 3 minutes, for the last 3 hours.
/// It fits a straight line (least squares) through the latest ones. The slope is the fill rate; free space
/// divided by the fill rate is the time left. With less than 256 MiB free, a volume is full: KurrentDB exits then.
///
/// - **Opens** when less than 4 hours are left. The line covers the period of at least 30 minutes that it fits best (R²
///   of at least 0.95), and predicts at most twice that period ahead. The volume must be more than half full, and the
///   growth must be more than space that was freed within the window. So a single jump, a backup of some minutes, or a
///   regular rise and fall does not open an issue.
/// - **Closes** when the last 30 minutes predict more than 6 hours, or no growth, for 10 minutes. A full volume (98 %)
///   stays open, although it cannot grow. The forecast ends earlier if the volume has not grown for 10 minutes, and
///   for twice the time that its last 64 MiB took.
/// - **Severity**: warning; critical if less than an hour is left.
/// - **Missing data**: after a minute without a measurement, or a [`Gap`](Signal::Gap), the state is unknown, and the
///   10 minutes start again. Earlier averages stay: a line may cross a gap of up to a quarter of its length.
/// - **Memory**: about 1.2 KB for each volume, up to 500,000 volumes. A volume without an issue is removed after an hour
///   without measurements.
/// - **After a restart** without the saved averages, an open issue stays open until there are 30 minutes of data.
///
/// **Inputs**: `system.filesystem.used` and `system.filesystem.size`, from
/// [`Sample::volume`](tidegate_event::Sample::volume).
#[derive(Debug)]
pub struct DiskFullSoon {
    settings: DiskFullSoonBuilder,
    rules: Rules,
    volumes: Resources<Volume>,
}

impl DiskFullSoon {
    /// The kind of issue.
    pub const KIND: &'static str = "disk-full-soon";

    /// Returns the default settings.
    pub fn builder() -> DiskFullSoonBuilder {
        DiskFullSoonBuilder::standard()
    }

    /// Returns the number of monitored volumes.
    pub fn volumes(&self) -> usize {
        self.volumes.len()
    }

    #[inline]
    fn sample(&mut self, sample: &Sample, findings: &mut Vec<Finding>) {
        let is_used = *sample.name == *system::VOLUME_USED;
        if !is_used && *sample.name != *system::VOLUME_SIZE {
            self.settings.common.remedy.observe(sample);
            return self.volumes.observe_list(&crate::list::VOLUMES, sample, findings);
        }
        let at = sample.at.timestamp_millis();
        let term = Term::of(sample);
        let verdict = self.volumes.update(&sample.resource, at, |volume, times| {
            let pair = &mut volume.state.pair;
            let quotient = if is_used { pair.numerator(term, LASTING) } else { pair.denominator(term) }?;
            volume.advance(times).then(|| volume.measure(&self.rules, quotient, at))
        });
        match verdict {
            None | Some(ForecastChange::Same) => {}
            Some(verdict) => self.report(&verdict, sample, findings),
        }
    }

    #[cold]
    fn report(&mut self, verdict: &ForecastChange, sample: &Sample, findings: &mut Vec<Finding>) {
        let is_within_limit = matches!(verdict, ForecastChange::Met(estimate) if estimate.recovering);
        let condition = match verdict {
            ForecastChange::Same => return,
            ForecastChange::Met(estimate) => alert::met(&self.settings, &sample.resource, estimate),
            ForecastChange::NoTrend => alert::no_trend(),
            ForecastChange::Cleared(estimate) => alert::cleared(&self.settings, estimate),
        };
        let trouble = self.settings.common.remedy.as_repair(&sample.resource, &condition);
        let finding = self.volumes.measured(&sample.resource, condition, is_within_limit, sample.at);
        findings.push(finding.with_trouble(trouble));
    }
}

impl Detector for DiskFullSoon {
    fn kind(&self) -> &str {
        Self::KIND
    }

    fn inputs(&self) -> Inputs {
        let metrics = [system::VOLUME_USED, system::VOLUME_SIZE].into_iter().chain(crate::list::VOLUMES.metrics());
        Inputs::none().with_metrics(metrics).with_metrics(self.settings.common.remedy.metric())
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Metric(sample)) => self.sample(sample, findings),
            other => self.volumes.observe(other, findings),
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let why = || format!("The disk usage has not been measured for {}.", duration(self.settings.stale_after()));
        self.volumes.tick(now, why, findings);
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.volumes.blind_spot()
    }

    fn save_progress(&self) -> Option<String> {
        self.volumes.save_progress("")
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        self.volumes.restore_progress("", saved, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.volumes.remove(issue.key.resource());
    }
}

/// The number of averages in `min_data`.
const POINTS_PER_LINE: u32 = 10;
/// The free space in bytes below which a volume counts as full: KurrentDB exits if there is no room for the next chunk of
/// its log.
pub const CHUNK: f64 = (256 << 20) as f64;
/// The used share from which a volume counts as full: no growth is then no recovery.
const FULL: f64 = 0.98;
/// The maximum ratio of `window` to `min_data`. It limits the averages of a volume to 480.
const MAX_WINDOW_RATIO: u32 = 48;
const STALE_AFTER: Duration = Duration::from_mins(1);
const MAX_VOLUMES: usize = fleet::MAX_PARTS;
