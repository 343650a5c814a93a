//! Thresholds for the metrics of KurrentDB.

use std::time::Duration;

use chrono::DateTime;
use tidegate_event::figure::number;
use tidegate_event::internal::NODE_AGENT_PART;
use tidegate_event::{Resource, Severity};

use super::{CLOSE_AFTER, Standard, Unit, Usage, clause, measured};
use crate::figure::{capitalized, decimal, distinct, on};
use crate::kinds::commands::ERRORS;
use crate::kinds::metrics::{
    COPYING_NODE, GC_PAUSE, GC_PAUSE_BEFORE_ELECTION, LONG_GC_PAUSE, METRICS_MISSING, METRICS_MISSING_REASON,
    NEW_ADDRESS, PARKED_REASON, QUEUE_BLOCKED, RECENT_STARTS, SINGLE_GC_PAUSE, STUCK_NODE,
};
use crate::list;
use crate::remedy::{Form, NEW_LICENSE, OUT_OF_MEMORY, Target, repair_replication};
use crate::threshold::{Refinements, limits};
use crate::{Figures, Measure, Rule, Threshold, ThresholdBuilder, Wording};

#[cfg(test)]
mod tests;

const DAY: f64 = 86_400.0;
/// Dates are read seldom, a license at most once an hour.
const DATE_STALE_AFTER: Duration = Duration::from_hours(4);

pub(super) const THRESHOLDS: &[Standard] = &[
    Standard {
        builder: Threshold::node_restarting,
        unit: Unit::Fixed("opens after 3 starts of a node within 15 min, closes after 15 min without one"),
    },
    Standard { builder: Threshold::certificate_expiry, unit: Unit::TimeLeft },
    Standard { builder: Threshold::license_expiry, unit: Unit::TimeLeft },
    Standard {
        builder: Threshold::projection_faulted,
        unit: Unit::Fixed("opens when a projection has faulted, closes when it runs again"),
    },
    Standard { builder: Threshold::subscription_parked, unit: Unit::Number },
    Standard { builder: Threshold::gc_pause, unit: Unit::Seconds },
    Standard { builder: Threshold::queue_delay, unit: Unit::Seconds },
];

/// The thresholds for KurrentDB.
impl Threshold {
    /// Returns the settings of `certificate-expiry`: the seconds since the certificate of a node expired, which are
    /// negative before. Opens 30 days before. Severity: warning, critical from 7 days before.
    ///
    /// These defaults are at most a quarter and a tenth of the certificate's lifetime, which the KurrentDB source sends.
    ///
    /// **Inputs**: `kurrentdb.certificate.not_after`, in seconds since 1970.
    pub fn certificate_expiry() -> ThresholdBuilder {
        let metric = "kurrentdb.certificate.not_after";
        expiry("certificate-expiry", Measure::since(metric).with_reason(metric, "authority"), CERTIFICATE)
            .with_list(&list::CERTIFICATE)
            .with_refinements(Refinements {
                open_fits_lifetime: true,
                critical_fits_lifetime: true,
                is_repair: true,
                ..Refinements::default()
            })
            .with_command(|target| {
                let reload = target.post("/admin/reloadconfig");
                format!("Replace the node's certificate files, then load them without a restart: `{reload}`")
            })
    }

    /// Returns the settings of `license-expiry`, which are those of `certificate-expiry` for the license of a node. A rejected
    /// key counts as expired.
    ///
    /// **Inputs**: `kurrentdb.license.not_after`, in seconds since 1970.
    pub fn license_expiry() -> ThresholdBuilder {
        let metric = "kurrentdb.license.not_after";
        expiry("license-expiry", Measure::since(metric).with_reason(metric, "rejection"), LICENSE)
            .with_wording(License)
            .with_list(&list::LICENSE)
            .with_remedy(NEW_LICENSE)
    }

    /// Returns the settings of `not-measured`: the nodes that respond, but whose metrics cannot be read. Opens after 5
    /// minutes, closes at once. Severity: error.
    ///
    /// **Inputs**: `kurrentdb.metrics_missing`, 1 or 0.
    pub fn not_measured() -> ThresholdBuilder {
        let measure = Measure::value(METRICS_MISSING, "1").with_reason(METRICS_MISSING_REASON, "reason");
        Self::builder("not-measured", measure, Rule::consistently(0.0, Duration::from_mins(5)))
            .with_severity(Severity::Error)
            .with_wording(NotMeasured)
            .with_subject("state of the measurements")
            .with_command(test_source)
            .with_refinements(Refinements {
                remedies: &[
                    (SILENT_AGENT[0], start_node_agent),
                    (SILENT_AGENT[1], start_node_agent),
                    (STUCK_NODE, |target| repair_replication(&target.node())),
                ],
                ..Refinements::default()
            })
    }

    /// Returns the settings of `node-restarting`: the starts of each node in the last 15 minutes. Opens at 3, closes at 0.
    /// It has recovered once the node has stayed up clearly longer than between its starts. Severity: error.
    ///
    /// **Inputs**: `kurrentdb.recent_starts`.
    pub fn node_restarting() -> ThresholdBuilder {
        let measure = Measure::value(RECENT_STARTS, "{start}").with_note(NEW_ADDRESS, "address");
        Self::builder("node-restarting", measure, Rule::at_once(2.0))
            .with_close(Rule::at_once(1.0))
            .with_severity(Severity::Error)
            .with_stale_after(Duration::from_secs(100))
            .with_refinements(Refinements { counts_starts: true, ..Refinements::default() })
            .with_wording(Restarting)
            .with_subject("number of starts")
            .with_remedy(format!("Find out why it exits: {ERRORS}"))
    }

    /// Returns the settings of `projection-faulted`: the projections that an error has stopped. Opens and closes at once.
    /// Severity: error.
    ///
    /// **Inputs**: `kurrentdb.projection_status` with the labels `projection` and `status`.
    pub fn projection_faulted() -> ThresholdBuilder {
        let measure = Measure::value("kurrentdb.projection_status", "1")
            .with_label("status", "Faulted")
            .with_reason("kurrentdb.projection_fault", "reason")
            .with_part(list::PROJECTION)
            .of_cluster();
        Self::builder("projection-faulted", measure, Rule::at_once(0.0))
            .with_severity(Severity::Error)
            .with_wording(Faulted)
            .with_subject("status of the projection")
            .with_list(&list::PROJECTIONS)
            .with_refinements(Refinements {
                remedies: &[(OUT_OF_MEMORY, |target| {
                    format!("{} Then {}", target.add_memory_to_voters(), start_projection(target))
                })],
                ..Refinements::default()
            })
            .with_command(|target| {
                format!("Fix the error, such as one in the query, then {}", start_projection(target))
            })
    }

    /// Returns the settings of `subscription-parked`: the parked messages of each persistent subscription. Opens after 10
    /// minutes with at least one, closes at 0. Severity: warning, critical from 100 if the number has grown.
    ///
    /// **Inputs**: `kurrentdb.persistent_sub_parked_messages` with the labels `event_stream_id` and `group_name`.
    pub fn subscription_parked() -> ThresholdBuilder {
        let measure = Measure::value("kurrentdb.persistent_sub_parked_messages", "{message}")
            .with_note(PARKED_REASON, "reason")
            .with_part(list::SUBSCRIPTION)
            .of_cluster();
        Self::builder("subscription-parked", measure, Rule::consistently(0.0, Duration::from_mins(10)))
            .with_critical(100.0)
            .with_refinements(Refinements { is_critical_only_after_growth: true, ..Refinements::default() })
            .with_wording(Parked)
            .with_subject("number of parked messages")
            .with_list(&list::SUBSCRIPTIONS)
            .with_command(|target| {
                let replay = target.post("/subscriptions/{event_stream_id}/{group_name}/replayParked");
                format!(
                    "Find out in the log of the consumer why it did not process the messages. A change of the leader skips \
                     unfinished replayed messages, so replay them only while a consumer runs and no restart is planned: `{replay}`"
                )
            })
    }

    /// Returns the settings of `gc-pause`: the longest recent pause of a node for garbage collection. Opens above 0.7 s at
    /// once, unless the source marks it as a single one. Closes after 5 minutes below. Severity: warning.
    ///
    /// **Inputs**: `kurrentdb.gc_pause_duration_max_seconds`.
    pub fn gc_pause() -> ThresholdBuilder {
        let measure = Measure::value(GC_PAUSE, "s").with_replacement(GC_PAUSE_BEFORE_ELECTION);
        let refinements = Refinements {
            exemption: Some(SINGLE_GC_PAUSE),
            exempted: "a single pause below 2.5 s without an election",
            ..Refinements::default()
        };
        Self::builder("gc-pause", measure, Rule::at_once(LONG_GC_PAUSE))
            .with_refinements(refinements)
            .with_close(Rule::consistently(LONG_GC_PAUSE, CLOSE_AFTER))
            .with_wording(Seconds { subject: "Garbage collection pause", cause: "The longest recent pause was" })
            .with_subject("garbage collection pause")
            .with_command(|target| {
                Form::numbered()
                    .line("Up to version 25.0:")
                    .action(format!("On {}, set the environment variable DOTNET_gcServer=1.", target.node()))
                    .action(target.check_restart())
                    .action(target.restart())
                    .line("In all versions:")
                    .action("If pauses stay long, reduce StreamInfoCacheCapacity.")
                    .finish()
            })
    }

    /// Returns the settings of `queue-delay`: the longest recent wait of a message in each queue of a node, or the
    /// time for which the queue has been blocked. Opens after 5 minutes above 1 s, closes after 5 minutes below. Severity: warning.
    ///
    /// **Inputs**: `kurrentdb.queue_queueing_duration_max_seconds` with the label `name`; optionally
    /// `kurrentdb.queue_blocked_seconds`.
    pub fn queue_delay() -> ThresholdBuilder {
        let measure = Measure::value("kurrentdb.queue_queueing_duration_max_seconds", "s")
            .with_replacement(QUEUE_BLOCKED)
            .with_part(list::QUEUE);
        Self::builder("queue-delay", measure, Rule::consistently(1.0, Duration::from_mins(5)))
            .with_close(Rule::consistently(1.0, CLOSE_AFTER))
            .with_wording(QueueDelay)
            .with_subject("delay of the queue")
            .with_list(&list::QUEUES)
            .with_remedy("Find the cause with `top` and `iostat -x` on the node: a slow disk, a busy CPU, or a client that reads a lot.")
    }

    /// Returns the settings of `projection-state-size`: the size of each projection's state, as a share of
    /// `MaxProjectionStateSize`. Opens above 50 %, below which KurrentDB does not report it. Severity: warning, critical from
    /// 90 %.
    ///
    /// **Inputs**: `kurrentdb.projection_state_size` with the label `projection`, and
    /// `kurrentdb.projection_state_size_bound` with `bound="LIMIT"`.
    pub fn projection_state_size() -> ThresholdBuilder {
        let size = "kurrentdb.projection_state_size";
        let limit = "kurrentdb.projection_state_size_bound";
        let measure = Measure::ratio("tidegate.projection_state_usage", size, limit, "By")
            .with_common_denominator("bound", "LIMIT")
            .with_part("partition {partition} of projection {projection}")
            .with_part(list::PROJECTION)
            .of_cluster();
        Self::builder("projection-state-size", measure, Rule::at_once(0.5))
            .with_critical(0.9)
            .with_stale_after(Duration::from_mins(10))
            .with_wording(Usage { subject: state, state: "full" })
            .with_subject("state size of the projection")
            .with_list(&list::PROJECTIONS)
            .with_remedy(
                "Keep less data in the state: remove old entries in the query, or create a new projection with partitionBy or \
                 foreachStream. An edited projection keeps its checkpoint, so its new states would lack all earlier events.",
            )
    }
}

/// The starts of the reasons for a node agent that sends nothing.
const SILENT_AGENT: [&str; 2] = ["the agent has sent no", "the agent has never"];

#[derive(Debug)]
struct NotMeasured;

fn is_node_agent(resource: &Resource) -> bool {
    resource.part.as_deref() == Some(NODE_AGENT_PART)
}

fn test_source(target: &Target<'_>) -> String {
    let place = if target.part().as_deref() == Some(NODE_AGENT_PART) {
        format!(" on {}", target.node())
    } else {
        String::new()
    };
    format!("Fix the error named in the cause, then test the source{place}: `tidegate check --probe`")
}

impl Wording for NotMeasured {
    fn summary(&self, figures: &Figures<'_>) -> String {
        let is_silent = figures.reason.is_none_or(|reason| SILENT_AGENT.iter().any(|start| reason.starts_with(start)));
        match (is_node_agent(figures.resource), is_silent) {
            (false, _) => format!("No measurements of {}", figures.resource),
            (true, true) => format!("The agent on {} sends no data", figures.resource.without_part()),
            (true, false) => format!("The agent on {} sends incomplete data", figures.resource.without_part()),
        }
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        match (is_node_agent(figures.resource), figures.reason) {
            (true, _) if figures.value == 0.0 => "The node agent sends all its data again.".to_owned(),
            (true, Some(reason)) => format!("{}.", capitalized(&clause(reason))),
            (true, None) => "No current data arrives from the node agent.".to_owned(),
            (false, Some(COPYING_NODE)) => format!("Its metrics cannot be read yet: {COPYING_NODE}."),
            (false, _) if figures.value == 0.0 => "Its metrics can be read again.".to_owned(),
            (false, Some(reason)) => format!("Its metrics cannot be read: {}.", clause(reason)),
            (false, None) => "Its metrics cannot be read.".to_owned(),
        }
    }
}

#[derive(Debug)]
struct Restarting;

impl Wording for Restarting {
    fn summary(&self, figures: &Figures<'_>) -> String {
        format!("{} restarts again and again", capitalized(&figures.resource.to_string()))
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        let address = figures.reason.map(|address| format!(" The node has a new address, which is now {address}."));
        format!("Starts within 15 min: {}.{}", number(figures.value), address.unwrap_or_default())
    }
}

fn state(resource: &Resource) -> String {
    format!("State of {resource}")
}

fn expiry(kind: &str, measure: Measure, wording: Expiry) -> ThresholdBuilder {
    Threshold::builder(kind, measure, Rule::at_once(-30.0 * DAY))
        .with_critical(-7.0 * DAY)
        .with_stale_after(DATE_STALE_AFTER)
        .with_subject(format!("expiry date of the {}", wording.subject))
        .with_wording(wording)
}

/// The wording for a date on which something expires. It changes at most once a day, and with it the issue.
#[derive(Debug)]
struct Expiry {
    subject: &'static str,
    /// The format of the date.
    date: &'static str,
    /// The words before a date in the past.
    expired: &'static str,
}

const CERTIFICATE: Expiry = Expiry { subject: "certificate", date: "%Y-%m-%d %H:%M UTC", expired: "expired on" };
/// The server reports the remaining time of a license to a hundredth of a day, so the time of the date varies. After
/// that date it only reports that no time remains.
const LICENSE: Expiry = Expiry { subject: "license", date: "%Y-%m-%d", expired: "expired on or before" };

impl Wording for Expiry {
    fn summary(&self, figures: &Figures<'_>) -> String {
        let chain = if figures.reason.is_some() { " chain" } else { "" };
        let subject = format!("{}{chain}{}", capitalized(self.subject), on(figures.resource));
        if figures.value >= 0.0 {
            return format!("{subject} has expired");
        }
        format!("{subject} expires in {}", days_left(figures.value))
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        #[expect(clippy::cast_possible_truncation, reason = "a date out of range is shown as 1970")]
        let date = DateTime::from_timestamp(figures.numerator as i64, 0).unwrap_or_default();
        let verb = if figures.value >= 0.0 { self.expired } else { "expires on" };
        let owner = figures.reason.map(|name| format!(" of the authority \"{name}\"")).unwrap_or_default();
        format!("The {}{owner} {verb} {} ({}).", self.subject, date.format(self.date), limits(self, figures))
    }

    fn limit(&self, limit: f64) -> String {
        let is_short = limit > -2.0 * DAY && limit % DAY != 0.0;
        if is_short { measured(-limit) } else { days_left(limit) }
    }
}

/// Formats the time until a date in whole days. `seconds` is negative.
fn days_left(seconds: f64) -> String {
    match number((-seconds / DAY).floor()).as_str() {
        "0" => "less than a day".to_owned(),
        "1" => "1 day".to_owned(),
        days => format!("{days} days"),
    }
}

/// The wording for a license. Its reason is that of a rejection.
#[derive(Debug)]
struct License;

impl Wording for License {
    fn summary(&self, figures: &Figures<'_>) -> String {
        match figures.reason {
            Some(_) => format!("License key{} was rejected", on(figures.resource)),
            None => LICENSE.summary(figures),
        }
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        match figures.reason {
            Some(reason) => format!("Licensed features such as auto-scavenge have stopped: {}.", clause(reason)),
            None => LICENSE.cause(figures),
        }
    }

    fn limit(&self, limit: f64) -> String {
        LICENSE.limit(limit)
    }
}

fn start_projection(target: &Target<'_>) -> String {
    format!("start the projection: `{}`", target.post("/projection/{projection}/command/enable"))
}

#[derive(Debug)]
struct Faulted;

impl Wording for Faulted {
    fn summary(&self, figures: &Figures<'_>) -> String {
        format!("{} has faulted", capitalized(&figures.resource.to_string()))
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        match figures.reason {
            _ if figures.value == 0.0 => "The projection is no longer faulted.".to_owned(),
            Some(reason) => format!("An error has stopped the projection: {}.", clause(reason)),
            None => "An error has stopped the projection.".to_owned(),
        }
    }
}

#[derive(Debug)]
struct Parked;

impl Wording for Parked {
    fn summary(&self, figures: &Figures<'_>) -> String {
        let resource = capitalized(&figures.resource.to_string());
        let count = number(figures.value);
        format!("{resource} has {count} parked {}", if count == "1" { "message" } else { "messages" })
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        let count = format!("Parked messages: {} ({}).", number(figures.value), limits(self, figures));
        match figures.reason {
            Some(reason) => format!("{count} {reason}"),
            None => count,
        }
    }
}

#[derive(Debug)]
struct QueueDelay;

const DELAY: Seconds = Seconds { subject: "Delay", cause: "The longest recent wait in the queue was" };

impl Wording for QueueDelay {
    fn summary(&self, figures: &Figures<'_>) -> String {
        match figures.reason {
            Some(_) => format!("{} is blocked", capitalized(&figures.resource.to_string())),
            None => DELAY.summary(figures),
        }
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        match figures.reason {
            Some(_) => {
                format!("The queue is busy, but no message has left it for at least {}.", measured(figures.value))
            }
            None => DELAY.cause(figures),
        }
    }

    fn limit(&self, limit: f64) -> String {
        DELAY.limit(limit)
    }
}

/// The wording for a duration in seconds.
#[derive(Debug)]
struct Seconds {
    subject: &'static str,
    /// The start of the cause, before the duration.
    cause: &'static str,
}

impl Seconds {
    fn value(figures: &Figures<'_>) -> String {
        format!("{} s", distinct(figures.value, &figures.limits()))
    }
}

impl Wording for Seconds {
    fn summary(&self, figures: &Figures<'_>) -> String {
        let resource = on(figures.resource);
        let limit = self.limit(figures.open);
        format!("{}{resource} is {} (limit {limit})", self.subject, Self::value(figures))
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        // Only a pause has a reason.
        let election = if figures.reason.is_some() { " An election followed." } else { "" };
        format!("{} {} ({}).{election}", self.cause, Self::value(figures), limits(self, figures))
    }

    fn limit(&self, limit: f64) -> String {
        format!("{} s", decimal(limit))
    }
}

fn start_node_agent(target: &Target<'_>) -> String {
    format!(
        "Check that the node agent runs on {}, and can reach the central one. If the machine no longer exists, add \
         \"{}\" to `removed` of the source `agents` (`nodeAgents.removed` in the Helm chart).",
        target.node(),
        target.entry()
    )
}
