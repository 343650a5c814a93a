use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use tidegate_event::figure::{bytes, time};
use tidegate_event::{
    ClusterChange, ClusterState, Event, EventLoss, IssueEvent, IssueKey, Name, Resource, Severity, Signal,
};

use crate::figure::capitalized;
use crate::kinds::commands::RECOVERY;
use crate::kurrentdb::consensus::list;
use crate::kurrentdb::plan::{self, Scope};
use crate::remedy::Form;
use crate::{ClusterRound, ClusterRounds, Condition, Detector, Finding, Inputs, IssueDetails};

/// The `events-lost` detector: reports each [loss of committed events](EventLoss) that the source of a cluster confirms.
///
/// - **Opens** once for each loss.
/// - **Closes** when a person closes it, because new writes repair nothing. It also closes when the issue of a later loss, with
///   at least its severity, replaces it.
/// - **Severity**: critical, or a warning if all voting nodes are new, as after a migration. Behind the same configured
///   names, they must advertise new addresses, and have a log that began empty and is at least as long.
///
/// The amount is a lower bound, because the source misses commits between two gossip rounds and while it is stopped.
/// The source can miss the whole loss after two elections between two rounds, or if several nodes advertise one address.
///
/// **Inputs**: [gossip rounds](tidegate_event::ClusterViews) with the [state](tidegate_event::ClusterState) that the
/// KurrentDB source sends.
#[derive(Debug, Default)]
pub struct EventsLost {
    severity: Option<Severity>,
    remedy: Option<Name>,
    rounds: ClusterRounds,
    open: BTreeMap<Resource, Severity>,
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
        let is_confirmed = state.changes.contains(&ClusterChange::EventsLost);
        let mut copies = BTreeSet::new();
        for (index, loss) in state.losses.iter().enumerate() {
            // An issue inherits the copies of the earlier losses, because it may have replaced their issues.
            copies.extend(loss.copies.iter().cloned());
            let key = IssueKey::new(Self::KIND, views.resource.clone().with_part(format!("epoch {:.8}", loss.epoch)));
            let is_new = is_confirmed && index + 1 == state.losses.len();
            if !is_new && !self.open.contains_key(key.resource()) {
                continue;
            }
            let details = self.details(&key, loss, &Vec::from_iter(copies.clone()), state);
            self.open.insert(key.resource().clone(), details.severity);
            findings.push(Finding::new(key.clone(), Condition::Met(details), views.at));
            if is_new {
                self.replace_earlier(key.resource(), views.at, findings);
            }
        }
    }

    /// Closes the other issues of a cluster, except those with a higher severity than the `latest` one.
    fn replace_earlier(&mut self, latest: &Resource, at: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let (cluster, highest) = (latest.without_part(), self.open.get(latest).copied());
        let is_replaced = |other: &Resource, severity: &mut Severity| {
            other != latest && other.without_part() == cluster && Some(*severity) <= highest
        };
        for (earlier, _) in self.open.extract_if(.., is_replaced) {
            let cause =
                "Replaced by the issue about a later loss. tidegate has not seen these events return.".to_owned();
            let condition = Condition::Cleared { cause, evidence: Vec::new() };
            findings.push(Finding::new(IssueKey::new(Self::KIND, earlier), condition, at));
        }
    }

    fn details(&self, key: &IssueKey, loss: &EventLoss, copies: &[Name], state: &ClusterState) -> IssueDetails {
        let EventLoss { leader, from, to, .. } = loss;
        let severity = self.severity.unwrap_or(Severity::Critical);
        let (severity, statement, doubt) = if loss.may_be_migration {
            let doubt =
                " All voting nodes are new: either they lack the data, or this is a migration to another cluster.";
            (severity.min(Severity::Warning), "has lost committed events, or was migrated", doubt)
        } else {
            (severity, "has lost committed events", "")
        };
        let mut remedy = plan::without_troubles(state, &Scope::loss(copies)).form().unwrap_or_else(Form::paragraph);
        let holders = if copies.is_empty() {
            remedy.action(format!(
                "To restore the events from a copy or a backup, follow {RECOVERY}. If you have already restored them, do not \
                 repeat that."
            ));
            "No known node has more events than the leader.".to_owned()
        } else {
            format!("{} may still hold the missing events.", list(copies))
        };
        let cause = format!(
            "At least {} of the log went missing: {leader} began to lead at position {from}, but position {to} was committed. \
             tidegate last saw that data at {}.{doubt} {holders}",
            bytes(to.saturating_sub(*from) as f64),
            time(loss.last_seen_at),
        );
        // The ID has the cluster and the epoch, so the command closes no other loss when it runs later or twice.
        let close = || format!("This issue stays open until you close it: `tidegate close {}`", key.id());
        remedy.text(self.remedy.as_deref().map_or_else(close, str::to_owned));
        IssueDetails::new(severity, capitalized(&format!("{} {statement}", key.resource().without_part())))
            .with_cause(cause)
            .with_remedy(remedy.finish())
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
                self.open.insert(issue.key.resource().clone(), issue.severity);
            }
            Signal::Retired { resource, .. } => self.open.retain(|open, _| !resource.covers(open)),
            _ => {}
        }
    }

    fn tick(&mut self, _now: DateTime<Utc>, _findings: &mut Vec<Finding>) {}

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.open.remove(issue.key.resource());
    }
}
