//! The threshold for unusable volumes, and their remedies.

use std::time::Duration;

use tidegate_event::Severity;

use super::{Standard, Unit, clause};
use crate::figure::capitalized;
use crate::kinds::metrics::{VOLUME_NOT_RESPONDING, VOLUME_READ_ONLY, VolumeFault};
use crate::remedy::{Form, Target, if_database_volume};
use crate::threshold::Refinements;
use crate::{Figures, Measure, Rule, Threshold, ThresholdBuilder, Wording, list};

pub(super) const THRESHOLDS: &[Standard] = &[Standard {
    builder: Threshold::volume_missing,
    unit: Unit::Fixed(
        "opens if a configured volume is not mounted, has turned read-only or does not respond for 1 min, closes when it is usable",
    ),
}];

/// The threshold for volumes.
impl Threshold {
    /// Returns the settings of `volume-missing`: the configured volumes that are not mounted, have turned read-only or do
    /// not respond. Opens after a minute, because some are mounted only after tidegate has started. Closes at once.
    /// Severity: error.
    ///
    /// **Inputs**: `system.filesystem.missing`, 1 or 0.
    pub fn volume_missing() -> ThresholdBuilder {
        let measure =
            Measure::value("system.filesystem.missing", "1").with_reason("system.filesystem.missing_reason", "reason");
        Self::builder("volume-missing", measure, Rule::consistently(0.0, Duration::from_mins(1)))
            .with_severity(Severity::Error)
            .with_wording(Missing)
            .with_subject("volume")
            .with_list(&list::NAMED_VOLUMES)
            .with_command(mount)
            .with_refinements(Refinements {
                remedies: &[(VOLUME_READ_ONLY, repair), (VOLUME_NOT_RESPONDING, reconnect)],
                ..Refinements::default()
            })
    }
}

fn mount(_: &Target<'_>) -> String {
    "Mount the volume on the node (`sudo mount -a`). If it is no longer needed, or not a mount point, correct `volumes` \
     of the host source."
        .to_owned()
}

fn repair(_: &Target<'_>) -> String {
    Form::numbered()
        .line("If the volume is meant to be read-only, only remove it from `volumes` of the host source. If it is not:")
        .action("Find the disk error on the machine: `sudo dmesg -T`")
        .action("Stop the programs that use the volume.")
        .action("Unmount the volume, and repair the filesystem.")
        .action("Mount the volume again.")
        .finish()
}

fn reconnect(_: &Target<'_>) -> String {
    "Run `sudo dmesg -T` on the machine to find the failing disk or file server, and restore the connection to it. \
     Commands that access the volume, such as `df`, may hang."
        .to_owned()
}

/// Returns the remedy for a full volume. `scavenge`: the command, if there is room for that.
pub(super) fn free_space(target: &Target<'_>, scavenge: Option<&str>) -> String {
    format!(
        "Run `du -xhd1 {}` on the node to find what grows. Delete what is not needed, or move to a larger disk. {}",
        target.part().as_deref().unwrap_or("/"),
        if_database_volume(scavenge)
    )
}

/// Returns the remedy of `disk-usage` for inodes.
pub(super) fn free_inodes(target: &Target<'_>) -> String {
    format!(
        "Run `du --inodes -xd1 {}` on the node to find the folder with the most files. Delete those that are not needed, \
         but no files of the database. Otherwise move to a filesystem with more inodes.",
        target.part().as_deref().unwrap_or("/")
    )
}

#[derive(Debug)]
struct Missing;

impl Wording for Missing {
    fn summary(&self, figures: &Figures<'_>) -> String {
        let state = match VolumeFault::parse(figures.reason.unwrap_or_default()) {
            VolumeFault::ReadOnly => "has turned read-only",
            VolumeFault::NotResponding => "is not responding",
            VolumeFault::NotMounted => "is not mounted",
        };
        format!("Volume {} {state}", figures.resource)
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        match figures.reason {
            _ if figures.value == 0.0 => "The volume is mounted and usable.".to_owned(),
            Some(reason) => format!("{}.", capitalized(&clause(reason))),
            None => "No filesystem is mounted at this path.".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::{Sample, Signal};

    use super::*;
    use crate::Finding;
    use crate::kinds::metrics::INODE_USAGE;
    use crate::test_util::{at, cause, details, gap, node, observe, open_issue, verdicts};

    const REASON: &str = "no filesystem is mounted at /data; the path belongs to the filesystem at /";

    /// Measures every 10 s, as the host source does.
    fn measure(detector: &mut Threshold, seconds: std::ops::Range<i64>, is_missing: bool) -> Vec<Finding> {
        let mut findings = Vec::new();
        for second in seconds.step_by(10) {
            let mut observe = |name: &str, value: f64| {
                let sample = Sample::new(name, node("a").with_part("/data"), value, "1", at(second)).expect("finite");
                let labels = name.ends_with("reason").then_some(("reason", REASON)).into_iter().collect();
                findings.extend(observe(detector, &Signal::from(sample.with_labels(labels))));
            };
            if is_missing {
                observe("system.filesystem.missing_reason", 1.0);
            }
            observe("system.filesystem.missing", f64::from(u8::from(is_missing)));
        }
        findings
    }

    fn sample(name: &str, value: f64, second: i64) -> Sample {
        Sample::new(name, node("a").with_part("/data"), value, "1", at(second)).expect("finite")
    }

    /// Measures the used shares of the bytes and the inodes every 10 s.
    fn fill(detector: &mut Threshold, seconds: std::ops::Range<i64>, bytes: f64, inodes: f64) -> Vec<Finding> {
        let values = [(INODE_USAGE, inodes), ("system.filesystem.size", 1.0), ("system.filesystem.used", bytes)];
        let samples = seconds.step_by(10).flat_map(|second| values.map(|(name, value)| sample(name, value, second)));
        samples.flat_map(|sample| observe(detector, &Signal::from(sample))).collect()
    }

    #[test]
    fn inodes_open_disk_usage_and_keep_it_open_after_a_restart() {
        let mut detector = Threshold::disk_usage().build().expect("valid");
        let opened = fill(&mut detector, 0..200, 0.5, 1.0);
        assert_eq!(verdicts(&opened), ["120 met"]);
        let alert = details(&opened[0]);
        assert!(alert.summary.ends_with("of its inodes (limit 80 %)"), "{alert:?}");
        assert!(alert.remedy.contains("`du --inodes -xd1 /data` "), "{alert:?}");
        assert_eq!((alert.severity, &*alert.evidence[0].name), (Severity::Critical, INODE_USAGE));

        let mut restarted = Threshold::disk_usage().build().expect("valid");
        observe(&mut restarted, &open_issue("disk-usage", node("a").with_part("/data"), alert.clone()).into());
        assert_eq!(verdicts(&fill(&mut restarted, 200..300, 0.5, 1.0)), ["200 met"]);
        let closed = fill(&mut restarted, 300..400, 0.5, 0.1);
        assert_eq!(verdicts(&closed), ["300 cleared"]);
        assert!(cause(&closed[0]).contains("inodes"));
    }

    #[test]
    fn disk_usage_reports_the_higher_share_above_the_limit() {
        let mut detector = Threshold::disk_usage().build().expect("valid");
        let mut findings = fill(&mut detector, 0..130, 0.85, 0.82);
        findings.extend(fill(&mut detector, 130..140, 0.85, 0.95));
        findings.extend(fill(&mut detector, 140..150, 0.85, 0.7));
        findings.extend(fill(&mut detector, 150..160, 0.5, 0.7));
        assert_eq!(verdicts(&findings), ["120 met", "130 met", "140 met", "150 cleared"]);
        let names_inodes: Vec<bool> = findings.iter().map(|finding| cause(finding).contains("inodes")).collect();
        assert_eq!(names_inodes, [false, true, false, false]);
    }

    #[test]
    fn each_fault_has_its_summary_and_remedy() {
        for (reason, summary, remedy) in [
            ("the filesystem is read-only, but was writable before", "has turned read-only", "repair"),
            ("the filesystem is not responding; I/O error", "is not responding", "file server"),
            (REASON, "is not mounted", "mount -a"),
        ] {
            let mut detector = Threshold::volume_missing().build().expect("valid");
            let mut findings = Vec::new();
            for second in (0..70).step_by(10) {
                let labels = [("reason", reason)].into_iter().collect();
                let explanation = sample("system.filesystem.missing_reason", 1.0, second).with_labels(labels);
                observe(&mut detector, &explanation.into());
                findings.extend(observe(&mut detector, &sample("system.filesystem.missing", 1.0, second).into()));
            }
            let alert = details(&findings[0]);
            assert!(alert.summary.ends_with(summary) && alert.remedy.contains(remedy), "{alert:?}");
        }
    }

    #[test]
    fn missing_volume_opens_after_a_minute_and_closes_when_mounted() {
        let mut detector = Threshold::volume_missing().build().expect("valid");
        assert_eq!(measure(&mut detector, 0..60, true), [], "mounted while the machine starts");
        assert_eq!(measure(&mut detector, 60..100, false), []);
        assert_eq!(observe(&mut detector, &gap(node("a").with_part("/data"))).len(), 1);
        let opened = measure(&mut detector, 100..300, true);
        assert_eq!(verdicts(&opened), ["160 met"]);
        assert_eq!(details(&opened[0]).summary, "Volume /data on node a of cluster orders is not mounted");
        assert_eq!(cause(&opened[0]), "No filesystem is mounted at /data; the path belongs to the filesystem at /.");
        assert_eq!(tidegate_event::internal::stated(&opened[0].key).times.began_at, Some(at(100)));

        // After a restart, the issue is still open.
        let issue = open_issue("volume-missing", node("a").with_part("/data"), details(&opened[0]).clone());
        let mut restarted = Threshold::volume_missing().build().expect("valid");
        observe(&mut restarted, &issue.into());
        for mut detector in [detector, restarted] {
            let closed = measure(&mut detector, 300..400, false);
            assert_eq!(verdicts(&closed), ["300 cleared"]);
            assert_eq!(cause(&closed[0]), "The volume is mounted and usable.");
        }
    }
}
