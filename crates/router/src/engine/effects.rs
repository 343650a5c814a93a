//! The results of one step of a part of the engine. Only the engine passes them on to the other parts.

use tidegate_detect::Condition;
use tidegate_detect::internal::Update;
use tidegate_event::internal::Owner;
use tidegate_event::{IssueEvent, IssueKey, Name};
use tidegate_store::Change;

/// The results of a step. They go into the same save.
#[derive(Default)]
#[must_use]
pub(super) struct Effects {
    /// The conditions of issues about the router itself. Their keys have no shard.
    pub(super) reports: Vec<(IssueKey, Condition)>,
    /// The new events of issues.
    pub(super) events: Vec<IssueEvent>,
    /// The events in which only the response of a tenant has changed, each with the ID of that tenant.
    pub(super) responses: Vec<(Name, IssueEvent)>,
    /// The updates that the ledger has delayed. The worst value often lies between two events.
    pub(super) delayed: Vec<IssueEvent>,
    /// The source of the log line that has caused the events.
    pub(super) log_source: Option<Name>,
    /// The new events of groups.
    pub(super) group_events: Vec<IssueEvent>,
    /// The held members of groups, each with an integration that has received it.
    pub(super) held_members: Vec<(IssueKey, Name)>,
    /// The changes that a source, a request or a delivery waits for.
    pub(super) changes: Vec<Change>,
    /// The changes that can wait for others, such as outcomes.
    pub(super) later_changes: Vec<Change>,
    /// Whether a save must start, for the deliveries and positions that are added to it then.
    pub(super) needs_save: bool,
}

impl Effects {
    pub(super) fn of_events(events: impl IntoIterator<Item = IssueEvent>) -> Self {
        Self { events: events.into_iter().collect(), ..Self::default() }
    }

    pub(super) fn of_changes(changes: impl IntoIterator<Item = Change>) -> Self {
        Self { changes: changes.into_iter().collect(), ..Self::default() }
    }

    pub(super) fn of_reports(reports: impl IntoIterator<Item = (IssueKey, Condition)>) -> Self {
        Self { reports: reports.into_iter().collect(), ..Self::default() }
    }

    pub(super) fn add_updates(&mut self, updates: impl IntoIterator<Item = Update>) {
        for Update { event, owner } in updates {
            match owner {
                Owner::Operator => self.events.push(event),
                Owner::Tenant(tenant) => self.responses.push((tenant, event)),
            }
        }
    }

    /// Adds the results of the pipeline.
    pub(super) fn add_pipeline(&mut self, effects: tidegate_delivery::Effects) {
        self.group_events.extend(effects.events);
        self.held_members.extend(effects.held_members);
        self.changes.extend(effects.changes);
    }

    /// Returns whether there is nothing to pass on, as after most log lines and samples.
    pub(super) fn is_empty(&self) -> bool {
        let Self {
            reports,
            events,
            responses,
            delayed,
            log_source: _,
            group_events,
            held_members,
            changes,
            later_changes,
            needs_save,
        } = self;
        let has_events = !reports.is_empty() || !events.is_empty() || !delayed.is_empty() || !group_events.is_empty();
        !has_events
            && responses.is_empty()
            && held_members.is_empty()
            && changes.is_empty()
            && later_changes.is_empty()
            && !needs_save
    }
}
