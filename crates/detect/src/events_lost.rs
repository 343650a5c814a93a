use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use tidegate_event::figure::{bytes, time};
use tidegate_event::{ClusterChange, Event, EventLoss, IssueEvent, IssueKey, Name, Resource, Severity, Signal};

use crate::consensus::list;
use crate::figure::capitalized;
use crate::safeguard::{MANUAL, keep_copies};
use crate::{ClusterRound, ClusterRounds, Condition, Detector, Finding, Inputs, IssueDetails};

/// The `events-lost` detector: reports each [loss of committed events](EventLoss) that the source of a cluster confirms.
///
/// - **Opens** once for each loss.
/// - **Closes** only when a person closes it, because new writes repair nothing.
/// - **Severity**: critical, or a warning if all voting nodes are new, as after a migration.
#[derive(Debug, Default)]
pub struct EventsLost {
    severity: Option<Severity>,
    remedy: Option<Name>,
    rounds: ClusterRounds,
    open: BTreeSet<Resource>,
}

impl EventsLost {
    /// The kind of issue.
    pub const KIND: &'static str = "events-lost";

    /// Creates the detector with its default settings.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the severity of a certain loss. Default: critical.
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.severity = Some(severity);
        self
    }

    /// Sets the remedy. The advice that protects the last copy precedes it.
    pub fn with_remedy(mut self, remedy: impl Into<Name>) -> Self {
        self.remedy = Some(remedy.into());
        self
    }

    fn round(&mut self, round: &ClusterRound<'_>, findings: &mut Vec<Finding>) {
        let ClusterRound { views, state, .. } = round;
        let resource = |loss: &EventLoss| views.resource.clone().with_part(format!("epoch {:.8}", loss.epoch));
        if state.changes.contains(&ClusterChange::EventsLost) {
            self.open.extend(state.losses.last().map(resource));
        }
        for loss in state.losses.iter().filter(|loss| self.open.contains(&resource(loss))) {
            let condition = Condition::Met(self.details(&views.resource, loss));
            findings.push(Finding::new(IssueKey::new(Self::KIND, resource(loss)), condition, views.at));
        }
    }

    fn details(&self, cluster: &Resource, loss: &EventLoss) -> IssueDetails {
        let EventLoss { leader, from, to, copies, .. } = loss;
        let severity = self.severity.unwrap_or(Severity::Critical);
        let (severity, statement, doubt) = if loss.may_be_migration {
            let doubt =
                " All voting nodes are new: either they lack the data, or this is a migration to another cluster.";
            (severity.min(Severity::Warning), "has lost committed events, or was migrated", doubt)
        } else {
            (severity, "has lost committed events", "")
        };
        let (holders, first_step) = if copies.is_empty() {
            (
                "No known node has more events than the leader.".to_owned(),
                format!("To restore the events from a copy or a backup, follow {MANUAL}."),
            )
        } else {
            (format!("{} may still have the events.", list(copies)), keep_copies(copies))
        };
        let cause = format!(
            "At least {} of the log are missing: {leader} began to lead at position {from}, but position {to} was committed. \
             tidegate last saw that data at {}.{doubt} {holders}",
            bytes(to.saturating_sub(*from) as f64),
            time(loss.last_seen_at),
        );
        let last_step =
            self.remedy.as_deref().unwrap_or("This issue stays open until you close it: `tidegate close events-lost`");
        IssueDetails::new(severity, capitalized(&format!("{cluster} {statement}")))
            .with_cause(cause)
            .with_remedy(format!("{first_step} {last_step}"))
    }
}

impl Detector for EventsLost {
    fn kind(&self) -> &str {
        Self::KIND
    }

    fn inputs(&self) -> Inputs {
        ClusterRounds::inputs()
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        if let Some(round) = self.rounds.observe(signal) {
            return self.round(&round, findings);
        }
        match signal {
            Signal::Event(Event::Issue(issue)) if **issue.key.kind() == *Self::KIND && !issue.is_closed() => {
                self.open.insert(issue.key.resource().clone());
            }
            Signal::Retired { resource, .. } => self.open.retain(|open| !resource.covers(open)),
            _ => {}
        }
    }

    fn tick(&mut self, _now: DateTime<Utc>, _findings: &mut Vec<Finding>) {}

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.open.remove(issue.key.resource());
    }
}
