//! Applies the settings of an integration to its sink: the limits, and the templates of the fields.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use tidegate_event::internal::{Addressee, full};
use tidegate_event::{EpisodeId, Event, Facts, IssueEvent, IssueKey, IssueState, Name, Notification, Origin, Severity};
use tidegate_router::routing::AddressInputs;
use tidegate_router::{Integration, Route};
use tidegate_sink::{Delivery, Field, FieldValues, Listener, Outcome, Probe, Profile, Rate, Shape, Sink, SinkError};
use tidegate_template::{FieldTemplate, MentionTemplate};

use crate::audience;

/// The fields that an integration or a route sets, by key.
pub(crate) type FieldTemplates = BTreeMap<&'static str, Value>;

pub(crate) type TemplateTable = BTreeMap<String, FieldTemplate>;

/// The templates of one field.
#[derive(Clone)]
pub(crate) enum Value {
    Text(FieldTemplate),
    List(Vec<FieldTemplate>),
    Map(TemplateTable),
    Tables {
        tables: Vec<TemplateTable>,
        is_valid: fn(&BTreeMap<String, String>) -> bool,
    },
    /// Each template with the lowest severity that it applies to, the highest first.
    Mentions(Vec<(Severity, MentionTemplate)>),
}

/// A sink with the limits of its integration, and the values of its fields for each event.
pub(crate) struct ConfiguredSink {
    sink: Box<dyn Sink>,
    profile: Profile,
    fields: Arc<Fields>,
}

/// The fields of a sink, with their templates.
pub(crate) struct Fields {
    declared: Vec<Field>,
    defaults: FieldTemplates,
    routes: Vec<(Route, FieldTemplates)>,
    text_mentions: Vec<MentionTemplate>,
}

impl ConfiguredSink {
    pub(crate) fn new(sink: Box<dyn Sink>, fields: Arc<Fields>) -> Self {
        Self { profile: sink.profile().clone(), sink, fields }
    }

    /// Replaces the limits in the profile. The router enforces them.
    pub(crate) fn with_limits(mut self, rate: Option<Rate>, concurrency: Option<usize>) -> Self {
        self.profile = rate.into_iter().fold(self.profile, Profile::with_rate);
        let set =
            if self.profile.has_strict_order() { Profile::with_issue_concurrency } else { Profile::with_concurrency };
        self.profile = concurrency.into_iter().fold(self.profile, set);
        self
    }
}

impl Fields {
    pub(crate) fn new(
        declared: &[Field],
        defaults: FieldTemplates,
        routes: &[(Route, FieldTemplates)],
        text_mentions: Vec<MentionTemplate>,
    ) -> Self {
        Self { declared: declared.to_vec(), defaults, routes: routes.to_vec(), text_mentions }
    }

    /// Returns whether issues can have different recipients.
    pub(crate) fn has_audiences(&self) -> bool {
        self.declared.iter().filter(|field| field.selects_recipients).any(|field| {
            let is_in_route = self.routes.iter().any(|(_, templates)| templates.contains_key(field.key));
            is_in_route || self.defaults.get(field.key).is_some_and(Value::has_tags)
        })
    }

    /// Returns the values that select the recipients of an issue, as text.
    pub(crate) fn audience(&self, issue: &IssueEvent) -> String {
        audience::encode(&self.declared, &self.render(&issue.clone().into()))
    }

    /// Returns whether the sink has channels or responders.
    pub(crate) fn has_addresses(&self) -> bool {
        self.declared.iter().any(audience::is_address)
    }

    /// Returns the channel or the responders of an issue, as text. It is empty for those of the `destination` itself.
    pub(crate) fn address(&self, issue: &IssueEvent, destination: &str) -> String {
        audience::address(&self.declared, &self.render_only(&issue.clone().into(), audience::is_address), destination)
    }

    /// Returns the values of an issue on which its [address](Self::address) depends.
    pub(crate) fn address_inputs(&self) -> AddressInputs {
        let sets = || self.routes.iter().map(|(_, templates)| templates).chain([&self.defaults]);
        let fields = self.declared.iter().filter(|field| audience::is_address(field));
        let values = fields.flat_map(|field| sets().filter_map(|templates| templates.get(field.key)));
        let templates: Vec<_> = values.flat_map(Value::templates).filter(|one| one.literal().is_none()).collect();
        if templates.is_empty() {
            return AddressInputs::Route;
        }
        let labels: Option<Vec<_>> = templates.into_iter().map(FieldTemplate::labels).collect();
        labels.map_or(AddressInputs::AllLabels, |sets| {
            AddressInputs::Labels(sets.into_iter().flatten().cloned().collect())
        })
    }

    /// Returns the indices of the routes that have responders, their own or those of the integration; `None` for no route.
    pub(crate) fn routes_with_responders(&self) -> impl Iterator<Item = Option<usize>> {
        let routes = self.routes.iter().enumerate().map(|(index, (_, templates))| (Some(index), templates));
        let has_responders = |templates: &FieldTemplates| {
            let fields = self.declared.iter().filter(|field| audience::is_address(field));
            let mut values = fields.filter_map(|field| templates.get(field.key).or(self.defaults.get(field.key)));
            values.any(|value| matches!(value, Value::Tables { tables, .. } if !tables.is_empty()))
        };
        routes
            .chain([(None, &self.defaults)])
            .filter(move |(_, templates)| has_responders(templates))
            .map(|(route, _)| route)
    }

    /// Returns the values of the fields with a fixed form, such as the priority.
    pub(crate) fn urgency(&self, issue: &IssueEvent) -> String {
        let values = self.render(&issue.clone().into());
        self.declared
            .iter()
            .filter(|field| !field.expected.is_empty())
            .filter_map(|field| values.text(field.key))
            .collect()
    }

    fn render(&self, event: &Event) -> FieldValues {
        self.render_only(event, |_| true)
    }

    fn render_only(&self, event: &Event, is_needed: fn(&Field) -> bool) -> FieldValues {
        let issue = match event {
            Event::Issue(issue) => Cow::Borrowed(full(issue)),
            Event::Notification(notification) => Cow::Owned(as_issue(notification)),
            Event::Log(_) | Event::Metric(_) => return FieldValues::new(),
        };
        let route = self.route(&issue);
        let addressee_route = Addressee::of(&issue).map_or(route, |member| self.route(&member));
        // A digest has the recipients of its members.
        let audience = issue
            .key
            .annotations()
            .value(Integration::AUDIENCE)
            .filter(|_| issue.key.origin() == Origin::Own && issue.key.is_digest());
        let mut fields = audience.map(|text| audience::decode(&self.declared, text)).unwrap_or_default();
        // A plain alert keeps its recipients and the fields with a fixed form, such as the priority.
        let is_plain = matches!(event, Event::Issue(issue) if issue.is_plain());
        let is_rendered = |field: &&Field| {
            if field.selects_recipients { audience.is_none() } else { !is_plain || !field.expected.is_empty() }
        };
        for field @ Field { key, shape, .. } in
            self.declared.iter().filter(|field| is_needed(field)).filter(is_rendered)
        {
            let route = if audience::is_address(field) { addressee_route } else { route };
            let mut values = route.into_iter().chain([&self.defaults]).filter_map(|templates| templates.get(key));
            fields = values.find_map(|value| value.render(key, &issue, fields.clone())).unwrap_or(fields);
            if matches!((shape, event), (Shape::Mentions { .. }, Event::Issue(_))) {
                let in_texts = self.text_mentions.iter().filter_map(|template| template.render(&issue)).flatten();
                let all: Vec<String> = fields.list(key).iter().cloned().chain(in_texts.map(str::to_owned)).collect();
                fields = fields.with_list(key, all);
            }
        }
        fields
    }

    /// Returns the templates of the first route that matches.
    fn route(&self, issue: &IssueEvent) -> Option<&FieldTemplates> {
        // A group may lack the labels that its route matches, but each of its alerts has them.
        let member = issue.key.group().and_then(|group| group.alerts.first());
        let labels = member
            .map_or_else(|| issue.key.routing_labels(Some(issue.severity)), |member| member.routing_labels().clone());
        let severity = member.map_or(issue.severity, |member| member.severity);
        self.routes.iter().find(|(route, _)| route.matches(&labels, severity)).map(|(_, templates)| templates)
    }
}

impl Value {
    /// Returns whether a template has tags. A table of mentions by severity needs none.
    fn has_tags(&self) -> bool {
        match self {
            Self::Mentions(templates) => templates.iter().any(|(_, template)| !template.is_literal()),
            _ => self.templates().iter().any(|template| template.literal().is_none()),
        }
    }

    /// Returns its templates, except those of mentions.
    fn templates(&self) -> Vec<&FieldTemplate> {
        match self {
            Self::Text(template) => vec![template],
            Self::List(templates) => templates.iter().collect(),
            Self::Map(table) => table.values().collect(),
            Self::Tables { tables, .. } => tables.iter().flat_map(BTreeMap::values).collect(),
            Self::Mentions(_) => Vec::new(),
        }
    }

    /// Adds the value to `fields`. Returns `None` if it has no usable result, so that the default applies.
    fn render(&self, key: &'static str, issue: &IssueEvent, fields: FieldValues) -> Option<FieldValues> {
        let render_table = |table: &TemplateTable| -> BTreeMap<String, String> {
            table.iter().filter_map(|(name, template)| Some((name.clone(), template.render(issue)?))).collect()
        };
        match self {
            Self::Text(template) => Some(fields.with_text(key, template.render(issue)?)),
            Self::List(templates) => {
                let texts: Vec<_> = templates.iter().filter_map(|template| template.render(issue)).collect();
                (templates.is_empty() || !texts.is_empty()).then(|| fields.with_list(key, texts))
            }
            Self::Map(table) => {
                let map = render_table(table);
                (table.is_empty() || !map.is_empty()).then(|| fields.with_map(key, map))
            }
            Self::Tables { tables, is_valid } => {
                let valid: Vec<_> = tables.iter().map(render_table).filter(is_valid).collect();
                (tables.is_empty() || !valid.is_empty()).then(|| fields.with_tables(key, valid))
            }
            Self::Mentions(_) if issue.is_closed() => None,
            Self::Mentions(templates) => match templates.iter().find(|(lowest, _)| *lowest <= issue.severity) {
                Some((_, template)) => Some(fields.with_list(key, template.render(issue)?)),
                None => Some(fields),
            },
        }
    }
}

/// Converts a notification, so that templates have the same variables as for an open issue.
fn as_issue(notification: &Notification) -> IssueEvent {
    IssueEvent {
        key: IssueKey::new(notification.kind.clone(), notification.resource.clone()),
        episode: EpisodeId::new(notification.at, [0; 10]),
        sequence: 1,
        state: IssueState::Open,
        severity: notification.severity,
        summary: notification.message.clone(),
        cause: String::new(),
        remedy: Name::default(),
        evidence: Vec::new(),
        stale: false,
        opened_at: notification.at,
        at: notification.at,
        facts: Facts::default(),
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl Sink for ConfiguredSink {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        if self.fields.declared.is_empty() {
            return self.sink.deliver(batch).await;
        }
        let fields: Vec<FieldValues> = batch.iter().map(|delivery| self.fields.render(&delivery.event)).collect();
        self.sink.deliver_with_fields(batch, &fields).await
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        if self.fields.declared.is_empty() {
            return self.sink.deliver_with_fields(batch, fields).await;
        }
        // The configured values replace those of the caller.
        self.deliver(batch).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.sink.probe().await
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        self.sink.listener()
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        if self.fields.declared.is_empty() {
            return self.sink.preview(delivery);
        }
        self.sink.preview_with_fields(delivery, &self.fields.render(&delivery.event))
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        if self.fields.declared.is_empty() {
            return self.sink.preview_with_fields(delivery, fields);
        }
        self.preview(delivery)
    }
}
