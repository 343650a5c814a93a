//! Aliases and storm limits for standard names, kept for compatibility. Programs that register these names with
//! `with_source` or `with_sink` rely on it. New sinks do not belong here.

use tidegate_sink::Metadata;

const ALIASES: [(&str, &str); 7] = [
    ("eventstoredb", "kurrentdb"),
    ("eventstore", "kurrentdb"),
    ("esdb", "kurrentdb"),
    ("opsGenie", "opsgenie"),
    ("pagerDuty", "pagerduty"),
    ("awsCloudWatchLogs", "cloudwatch-logs"),
    ("awsCloudWatchMetrics", "cloudwatch-metrics"),
];

const WITH_STORM_LIMIT: [&str; 3] = ["opsgenie", "pagerduty", "slack"];
const STORM_LIMIT: u16 = 10;

/// Returns the aliases of a source or sink, each with its type.
pub(crate) fn aliases(kind: &str) -> impl Iterator<Item = (String, String)> {
    ALIASES.into_iter().filter(move |(_, of)| *of == kind).map(|(alias, of)| (alias.to_owned(), of.to_owned()))
}

pub(crate) fn metadata(sink: &str) -> Metadata {
    let mut metadata = Metadata::default();
    if WITH_STORM_LIMIT.contains(&sink) {
        metadata.storm_limit = STORM_LIMIT;
    }
    metadata
}

#[cfg(test)]
mod tests {
    use tidegate_sink::Sink;

    use crate::{Refused, Registry, Section};

    fn refuse(section: &Section<'_>) -> Result<Box<dyn Sink>, Refused> {
        Err(section.refuse("unused"))
    }

    #[test]
    fn an_own_sink_with_a_standard_name_has_its_storm_limit_and_aliases() {
        let registry = Registry::new().with_sink("slack", refuse).with_sink("cloudwatch-logs", refuse);
        assert_eq!(registry.sinks["slack"].metadata.storm_limit, 10);
        assert_eq!(registry.sinks["cloudwatch-logs"].metadata.storm_limit, 0);
        assert_eq!(registry.resolve("awsCloudWatchLogs"), "cloudwatch-logs");
    }
}
