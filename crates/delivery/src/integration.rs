pub(crate) mod view;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, OnceLock};

use tidegate_event::internal::Owner;
use tidegate_event::{Event, EventKind, IssueEvent, Name, Origin};
use tidegate_sink::{EventKinds, Keeps, Profile, Sink, SinkError};

use self::view::owner_of;
use crate::pipeline::route_ids;
use crate::{Policy, RouterError, RouterErrorKind, Subscription, integration_of_group};

type Audiences = dyn Fn(&IssueEvent) -> String + Send + Sync;

/// The values of an issue that select its channel or responders.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[doc(hidden)]
pub enum AddressInputs {
    /// Only its route, because there is no template.
    #[default]
    Route,
    /// A template reads these labels, and possibly values that are no labels.
    Labels(BTreeSet<Name>),
    /// A template may read any label.
    AllLabels,
}

/// Selects the integrations that count as recipients of an alert. Only these can change when people are paged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(hidden)]
pub enum RecipientFilter {
    /// Only chats and pagers.
    People,
    /// All integrations, as in a trial with only the console.
    All,
}

impl RecipientFilter {
    /// Returns the filter for a router with these integrations.
    pub fn of<'a>(integrations: impl IntoIterator<Item = &'a Integration>) -> Self {
        if integrations.into_iter().any(Integration::alerts_people) { Self::People } else { Self::All }
    }

    /// Returns the filter for the steps of escalations. If no chat or pager has a delay, log services can only affect each other.
    pub(crate) fn of_steps<'a>(integrations: impl IntoIterator<Item = &'a Integration>) -> Self {
        Self::of(integrations.into_iter().filter(|integration| integration.subscription.has_escalation()))
    }

    /// Returns whether an alert has a recipient if this integration selects it.
    pub fn includes(self, integration: &Integration) -> bool {
        self == Self::All || integration.alerts_people()
    }
}

/// A sink with its name, subscription and policy.
#[derive(Clone)]
pub struct Integration {
    name: Name,
    sink: Arc<dyn Sink>,
    /// The sink's profile with the saved destination, if its own is unknown.
    saved_profile: Option<Box<Profile>>,
    /// The error that it has before its first delivery.
    failure: Option<Arc<SinkError>>,
    subscription: Subscription,
    /// It follows from the subscription.
    owner: Owner,
    policy: Policy,
    /// The node that stands for its shard in the keys of issues.
    pub(crate) shard: Option<Name>,
    /// Returns the audience of an issue, if that differs between issues.
    pub(crate) audiences: Option<Arc<Audiences>>,
    pub(crate) addresses: Option<Arc<Audiences>>,
    pub(crate) address_inputs: AddressInputs,
    /// The routes for which responders are configured, as in [`Selection::route`](crate::Selection::route).
    pub(crate) routes_with_responders: BTreeSet<Option<usize>>,
    pub(crate) urgency: Option<Arc<Audiences>>,
    /// The part of the keys of groups for each route, computed on first use.
    route_ids: OnceLock<Arc<[Name]>>,
}

impl Integration {
    /// The annotation of a digest with its [audience](Self::with_audiences).
    #[doc(hidden)]
    pub const AUDIENCE: &str = "__audience__";

    /// Creates an integration with the default policy. Its delivery state is stored under `name`, so keep the name when
    /// you change other settings.
    pub fn new(name: impl Into<Name>, sink: impl Sink + 'static, subscription: Subscription) -> Self {
        Self {
            name: name.into(),
            sink: Arc::new(sink),
            saved_profile: None,
            failure: None,
            owner: owner_of(&subscription),
            subscription,
            policy: Policy::new(),
            shard: None,
            audiences: None,
            urgency: None,
            addresses: None,
            address_inputs: AddressInputs::Route,
            routes_with_responders: BTreeSet::new(),
            route_ids: OnceLock::new(),
        }
    }

    /// Sets the policy.
    pub fn with_policy(mut self, policy: Policy) -> Self {
        self.policy = policy;
        self
    }

    /// Sets the subscription.
    pub fn with_subscription(mut self, subscription: Subscription) -> Self {
        self.owner = owner_of(&subscription);
        self.subscription = subscription;
        self.route_ids = OnceLock::new();
        self
    }

    /// Sets a function that describes who is notified of an issue. Only issues with the same audience share a digest.
    #[doc(hidden)]
    pub fn with_audiences(mut self, audience: impl Fn(&IssueEvent) -> String + Send + Sync + 'static) -> Self {
        self.audiences = Some(Arc::new(audience));
        self
    }

    /// Sets the node that stands for the shard of its router, so that the keys of its groups differ from those of other shards.
    #[doc(hidden)]
    pub fn in_shard(self, shard: Option<Name>) -> Self {
        Self { shard, route_ids: OnceLock::new(), ..self }
    }

    /// Lets it start as a failing integration, because a setting is unusable.
    #[doc(hidden)]
    pub fn with_failure(self, error: SinkError) -> Self {
        Self { failure: Some(Arc::new(error)), ..self }
    }

    /// Returns the error that it [starts with](Self::with_failure).
    #[doc(hidden)]
    pub fn failure(&self) -> Option<&SinkError> {
        self.failure.as_deref()
    }

    /// Sets a function that names the channel or the responders of an issue. An open alert moves when they change.
    #[doc(hidden)]
    pub fn with_addresses(mut self, address: impl Fn(&IssueEvent) -> String + Send + Sync + 'static) -> Self {
        self.addresses = Some(Arc::new(address));
        self
    }

    /// Sets the inputs of that function. With a template, only issues with the same address share a group.
    #[doc(hidden)]
    pub fn with_address_inputs(self, address_inputs: AddressInputs) -> Self {
        Self { address_inputs, ..self }
    }

    /// Sets the routes for which responders are configured, so that an empty address is a mistake. `None`: without routes.
    #[doc(hidden)]
    pub fn with_responders_in(self, routes: impl IntoIterator<Item = Option<usize>>) -> Self {
        Self { routes_with_responders: routes.into_iter().collect(), ..self }
    }

    pub(crate) fn has_address_template(&self) -> bool {
        self.address_inputs != AddressInputs::Route
    }

    /// Sets a function that describes how urgently the service treats an issue, such as its priority.
    #[doc(hidden)]
    pub fn with_urgency(mut self, urgency: impl Fn(&IssueEvent) -> String + Send + Sync + 'static) -> Self {
        self.urgency = Some(Arc::new(urgency));
        self
    }

    /// Continues the `former` destination if that of the sink is unknown.
    #[doc(hidden)]
    pub fn or_destination(self, former: Name) -> Self {
        if self.sink.profile().is_destination_known() {
            return self;
        }
        let profile = self.sink.profile().clone().with_destination(former);
        Self { saved_profile: Some(Box::new(profile)), route_ids: OnceLock::new(), ..self }
    }

    /// Returns the sink's profile, with the destination that its deliveries are saved under.
    #[doc(hidden)]
    pub fn profile(&self) -> &Profile {
        self.saved_profile.as_deref().unwrap_or_else(|| self.sink.profile())
    }

    /// Returns whether a person must learn that it is unavailable: it sends alerts to people, or it lacks a setting.
    #[doc(hidden)]
    pub fn needs_failure_report(&self) -> bool {
        self.alerts_people() || self.failure.is_some()
    }

    /// Returns whether it sends alerts to people.
    #[doc(hidden)]
    pub fn alerts_people(&self) -> bool {
        !self.profile().is_log_service()
            && !self.subscription.is_muted()
            && self.event_kinds().contains(EventKind::Issue)
    }

    /// Returns whether it opens incidents that page people. A service for metrics also keeps alerts, but pages nobody.
    #[doc(hidden)]
    pub fn is_pager(&self) -> bool {
        self.has_incidents() && !self.subscription.is_muted()
    }

    /// Returns whether it is a pager, even if it is muted.
    #[doc(hidden)]
    pub fn has_incidents(&self) -> bool {
        let profile = self.profile();
        profile.keeps() == Keeps::Alerts && !profile.is_log_service() && self.event_kinds().contains(EventKind::Issue)
    }

    /// Returns whether its router shares its state with other machines.
    #[doc(hidden)]
    pub fn is_in_shard(&self) -> bool {
        self.shard.is_some()
    }

    /// Returns the name.
    pub fn name(&self) -> &Name {
        &self.name
    }

    /// Returns the subscription.
    pub fn subscription(&self) -> &Subscription {
        &self.subscription
    }

    /// Returns the policy.
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// Returns the sink.
    pub fn sink(&self) -> &Arc<dyn Sink> {
        &self.sink
    }

    /// Returns the rule that excludes `event`, or `None` if the integration would receive it as a new event.
    pub fn excludes(&self, event: &Event) -> Option<&'static str> {
        if let Event::Issue(issue) = event
            && issue.key.origin() == Origin::Group
            && !self.has_route_of(&issue.key)
            && integration_of_group(&issue.key) != Some(&self.name)
        {
            return Some("it is a group of another integration");
        }
        let is_supported = self.sink.profile().kinds().contains(event.kind());
        let excluded = self.subscription.explain(&self.name, event);
        excluded.or_else(|| (!is_supported).then_some("its sink does not accept such events"))
    }

    pub(crate) fn route_ids(&self) -> &[Name] {
        self.route_ids.get_or_init(|| {
            let destination = self.profile().destination();
            let scope =
                self.shard.as_ref().map_or_else(|| destination.to_string(), |shard| format!("{destination}\n{shard}"));
            route_ids(&scope, &self.subscription).into()
        })
    }

    /// Returns the selected kinds that the sink supports.
    pub(crate) fn event_kinds(&self) -> EventKinds {
        self.subscription.kinds().intersection(self.sink.profile().kinds())
    }

    #[doc(hidden)]
    pub fn has_batch_lane(&self) -> bool {
        let kinds = self.event_kinds();
        [EventKind::Log, EventKind::Metric].into_iter().any(|kind| kinds.contains(kind))
    }

    /// Fails if the sink accepts none of the selected kinds, and logs a warning if it accepts only some.
    #[doc(hidden)]
    pub fn validate(&self) -> Result<(), RouterError> {
        validate_name("integration", &self.name)?;
        if self.subscription.lacks_tenant() {
            let context =
                format!("the integration `{}` is isolated, but has no tenant; call `with_tenant_scope`", self.name);
            return Err(RouterError::new(RouterErrorKind::InvalidSubscription, context));
        }
        let (selected, accepted) = (self.subscription.kinds(), self.sink.profile().kinds());
        let names = |kinds: EventKinds| match kinds.iter().map(|kind| kind.to_string()).collect::<Vec<_>>() {
            names if names.is_empty() => "nothing".to_owned(),
            names => names.join(", "),
        };
        let mismatch = || {
            format!(
                "the integration `{}` subscribes to {}, but its sink accepts {}",
                self.name,
                names(selected),
                names(accepted)
            )
        };
        if self.event_kinds().is_empty() {
            return Err(RouterError::new(RouterErrorKind::InvalidSubscription, mismatch()));
        }
        if selected != EventKinds::ALL && selected != self.event_kinds() {
            tracing::warn!("{}; it will not receive the other events", mismatch());
        }
        Ok(())
    }
}

impl fmt::Debug for Integration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Integration")
            .field("name", &self.name)
            .field("destination", self.sink.profile().destination())
            .field("subscription", &self.subscription)
            .field("policy", &self.policy)
            .finish_non_exhaustive()
    }
}

/// Checks a name. Keys, paths and queries contain it.
///
/// # Errors
/// When it is invalid.
pub fn validate_name(what: &str, name: &str) -> Result<(), RouterError> {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    if name.is_empty() || name.len() > 128 || !name.chars().all(plain) || name.starts_with('.') {
        let context = format!(
            "the {what} name `{}` must be 1 to 128 of the characters A-Z a-z 0-9 . _ - and not begin with a dot",
            name.escape_debug()
        );
        return Err(RouterError::new(RouterErrorKind::InvalidName, context));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
