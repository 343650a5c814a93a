//! Thresholds for the connectors and the secondary index of KurrentDB.

use std::time::Duration;

use tidegate_event::Severity;

use super::{Standard, Unit, clause, measured};
use crate::figure::{capitalized, on};
use crate::kinds::commands::ERRORS;
use crate::kinds::metrics::{CONNECTOR_FAILED, CONNECTOR_FAULT, INDEX_STALLED};
use crate::remedy::{OUT_OF_MEMORY, Target};
use crate::threshold::{Refinements, limits};
use crate::{Figures, Measure, Rule, Threshold, ThresholdBuilder, Wording, list};

pub(super) const THRESHOLDS: &[Standard] = &[
    Standard {
        builder: Threshold::connector_failed,
        unit: Unit::Fixed("opens when an error has stopped a connector, closes when it runs again"),
    },
    Standard { builder: Threshold::secondary_index_stalled, unit: Unit::Duration },
];

/// The thresholds for connectors and secondary indexes.
impl Threshold {
    /// Returns the settings of `connector-failed`: the connectors that an error has stopped. Opens and closes at once.
    /// Severity: error.
    ///
    /// **Inputs**: `kurrentdb.connector_failed` with the label `connector`, 1 or 0.
    pub fn connector_failed() -> ThresholdBuilder {
        let measure = Measure::value(CONNECTOR_FAILED, "1")
            .with_reason(CONNECTOR_FAULT, "reason")
            .with_part(list::CONNECTOR)
            .of_cluster();
        Self::builder("connector-failed", measure, Rule::at_once(0.0))
            .with_severity(Severity::Error)
            .with_wording(FailedConnector)
            .with_subject("state of the connector")
            .with_list(&list::CONNECTORS)
            .with_refinements(Refinements {
                remedies: &[(OUT_OF_MEMORY, |target| {
                    format!("{} Then {}", target.add_memory_to_voters(), start_connector(target))
                })],
                ..Refinements::default()
            })
            .with_command(|target| format!("Fix its settings or its destination, then {}", start_connector(target)))
    }

    /// Returns the settings of `secondary-index-stalled`: the lag of a node's default secondary index while it makes no
    /// progress. Opens after 30 s above 5 minutes, closes at its next progress. Severity: warning.
    ///
    /// **Inputs**: `kurrentdb.secondary_index_stalled_seconds`.
    pub fn secondary_index_stalled() -> ThresholdBuilder {
        let open = Rule::consistently(300.0, Duration::from_secs(30));
        Self::builder("secondary-index-stalled", Measure::value(INDEX_STALLED, "s"), open)
            .with_wording(StalledIndex).with_refinements(Refinements { begins_above_zero: true, ..Refinements::default() })
            .with_subject("progress of the secondary index")
            .with_command(|target| {
                format!(
                    "Read the errors of the node: {ERRORS}. If it has logged \"Error while processing event\", run `{}`, \
                     and restart it once that approves. Indexing then resumes.",
                    target.stop_check()
                )
            })
    }
}

fn start_connector(target: &Target<'_>) -> String {
    format!(
        "start the connector: `{} -H 'Content-Type: application/json'`",
        target.post("/connectors/{connector}/start")
    )
}

#[derive(Debug)]
struct FailedConnector;

impl Wording for FailedConnector {
    fn summary(&self, figures: &Figures<'_>) -> String {
        format!("{} has failed", capitalized(&figures.resource.to_string()))
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        if figures.value == 0.0 {
            return "The connector no longer reports an error.".to_owned();
        }
        let reason = figures.reason.map(|reason| format!(": {}", clause(reason))).unwrap_or_default();
        format!("An error has stopped the connector, so it passes on no events{reason}.")
    }
}

#[derive(Debug)]
struct StalledIndex;

impl Wording for StalledIndex {
    fn summary(&self, figures: &Figures<'_>) -> String {
        format!("Secondary index{} no longer follows the log", on(figures.resource))
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        if figures.value == 0.0 {
            return "The secondary index makes progress again.".to_owned();
        }
        let lag = measured(figures.value);
        format!(
            "The default index is {lag} behind the log ({}), so its readers get no new events.",
            limits(self, figures)
        )
    }

    fn limit(&self, limit: f64) -> String {
        measured(limit)
    }
}
