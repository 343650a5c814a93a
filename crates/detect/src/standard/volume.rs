//! The threshold for volumes that are not mounted.

use std::time::Duration;

use tidegate_event::Severity;

use super::{Standard, Unit, clause};
use crate::figure::capitalized;
use crate::{Figures, Measure, Rule, Threshold, ThresholdBuilder, Wording};

pub(super) const THRESHOLDS: &[Standard] = &[Standard {
    builder: Threshold::volume_missing,
    unit: Unit::Fixed("opens if a configured volume is not mounted for 1 min, closes when it is mounted"),
}];

/// The threshold for volumes.
impl Threshold {
    /// Returns the settings of `volume-missing`: the configured volumes that are not mounted. Opens after a minute, because
    /// some are mounted only after tidegate has started. Closes at once. Severity: error.
    pub fn volume_missing() -> ThresholdBuilder {
        let measure =
            Measure::value("system.filesystem.missing", "1").with_reason("system.filesystem.missing_reason", "reason");
        Self::builder("volume-missing", measure, Rule::consistently(0.0, Duration::from_mins(1)))
            .with_severity(Severity::Error)
            .with_wording(Missing)
            .with_subject("volume")
            .with_remedy(
                "Mount the volume on the node (sudo mount -a). If it is no longer needed, or not a mount point, correct \
                 `volumes` of the host source.",
            )
    }
}

#[derive(Debug)]
struct Missing;

impl Wording for Missing {
    fn summary(&self, figures: &Figures<'_>) -> String {
        format!("Volume {} is not mounted", figures.resource)
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        match figures.reason {
            _ if figures.value == 0.0 => "The volume is mounted.".to_owned(),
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

    #[test]
    fn missing_volume_opens_after_a_minute_and_closes_when_mounted() {
        let mut detector = Threshold::volume_missing().build().expect("valid");
        assert_eq!(measure(&mut detector, 0..60, true), [], "mounted while the machine starts");
        assert_eq!(measure(&mut detector, 60..100, false), []);
        assert_eq!(observe(&mut detector, &gap(node("a").with_part("/data"))).len(), 1);
        let opened = measure(&mut detector, 100..300, true);
        assert_eq!(verdicts(&opened), ["160 met"]);
        assert_eq!(details(&opened[0]).summary, "Volume /data on node a of cluster orders is not mounted");
        let expected = "No filesystem is mounted at /data; the path belongs to the filesystem at /. It began at \
                        2023-11-14 22:15:00 UTC or earlier.";
        assert_eq!(cause(&opened[0]), expected);

        // After a restart, the issue is still open.
        let issue = open_issue("volume-missing", node("a").with_part("/data"), details(&opened[0]).clone());
        let mut restarted = Threshold::volume_missing().build().expect("valid");
        observe(&mut restarted, &issue.into());
        for mut detector in [detector, restarted] {
            let closed = measure(&mut detector, 300..400, false);
            assert_eq!(verdicts(&closed), ["300 cleared"]);
            assert_eq!(cause(&closed[0]), "The volume is mounted.");
        }
    }
}
