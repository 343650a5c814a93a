//! The results of one step of a part of the engine. Only the engine passes them on to the other parts.

use tidegate_detect::Condition;
use tidegate_detect::internal::Update;
use tidegate_event::internal::Owner;
use tidegate_event::{IssueEvent, IssueKey, Name};
use tidegate_store::Change;

use super::{Engine, services};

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

impl Engine {
    /// Passes the results of a step on: events to the pipeline, and all changes to the next save.
    pub(super) fn apply(&mut self, mut effects: Effects) {
        if effects.is_empty() {
            return;
        }
        // The reports become events, so this comes first.
        self.issues.take_reports(&mut effects);
        for update in &effects.delayed {
            self.history.add_delayed(update);
        }
        self.history.add_problems(&mut effects.events, self.issues.ledger());
        self.storage.add(effects.changes);
        if !effects.events.is_empty() {
            // A later start closes an issue only if it knows that its resource was configured.
            self.storage.add(self.issues.take_unsaved_catalog());
        }
        // The history needs the deliveries from before the event, so it comes before the pipeline.
        for event in effects.events.iter().chain(&effects.group_events) {
            self.record(event, effects.log_source.as_ref());
        }
        for (member, integration) in &effects.held_members {
            self.storage.add(self.history.record_delivery(member, integration, self.issues.ledger()));
        }
        for event in effects.events {
            if event.is_closed() {
                self.storage.forget_log_issue(&event.key, || self.integrations.has_sent_unsaved(&event.key));
            }
            self.integrations.observe(event);
        }
        for (tenant, event) in effects.responses {
            self.apply_response(tenant, event);
        }
        self.storage.add_later(effects.later_changes);
        if effects.needs_save {
            self.storage.request_save();
        }
    }

    /// Adds an event of an issue or a group to the next save, and informs the components that follow the open issues.
    fn record(&mut self, event: &IssueEvent, log_source: Option<&Name>) {
        let standings = self.integrations.standings_at_close(event);
        self.storage.add(self.history.record(event, standings, log_source));
        self.issue_counts.invalidate();
        self.mutes.observe(event);
        self.follow(event);
    }

    /// Saves an event in which only the response of a tenant has changed, and passes it to that tenant.
    fn apply_response(&mut self, tenant: Name, mut event: IssueEvent) {
        // A later event of the same step has this response too.
        if !self.issues.ledger().is_last(&event) {
            return;
        }
        self.history.add_problems(std::slice::from_mut(&mut event), self.issues.ledger());
        self.storage.add([self.history.save(&event)]);
        self.follow(&event);
        self.integrations.observe_response(tenant, event);
    }

    /// Informs the components that also need the responses of tenants.
    fn follow(&mut self, event: &IssueEvent) {
        self.has_service_change |= services::is_stream(event);
        self.integrations.keep_for_absent(event);
    }

    /// Runs a step of a component, and applies its results.
    pub(super) fn step(&mut self, step: impl FnOnce(&mut Self) -> Effects) {
        let effects = step(self);
        self.apply(effects);
    }
}
