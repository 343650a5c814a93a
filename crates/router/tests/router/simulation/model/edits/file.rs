//! A random configuration, and its edits.

use tidegate_base::Random;
use tidegate_event::internal::Addressee;
use tidegate_event::{IssueEvent, Labels, Resource, Severity};
use tidegate_router::routing::{AddressInputs, Catalog, Place, PossibleKind, Routing, Table};
use tidegate_router::{Integration, Policy, Route, RouteSettings, Selector};

use super::service::{Service, TeamSink};
use crate::alerts::matchers;
use crate::simulation::clock::Round;
use crate::simulation::model::schedule::ROUND;
use crate::simulation::search::pick;
use crate::world::issues_and_notifications;

pub(super) const CLUSTERS: [&str; 3] = ["orders", "billing", "staging"];
pub(super) const NODES: [&str; 4] = ["orders-1", "orders-2", "billing-1", "staging-1"];
const SCOPES: [&[&str]; 5] = [&[], &[], &["orders"], &["orders", "billing"], &["billing", "staging"]];
const ROUTES: [&[&str]; 6] = [&[], &[], &["team=a"], &["team=b"], &["team=a", "team=b"], &["cluster!=staging"]];
const CHANNELS: [Channel; 4] = [Channel::Fixed(""), Channel::Fixed("ops"), Channel::OfTeam, Channel::OfTeam];
const GROUPS: [Option<&str>; 4] = [None, Some("alertname"), Some("team"), Some("cluster")];

#[derive(Debug, Clone)]
pub(super) struct File {
    /// The label `team` of each cluster.
    pub(super) owners: [&'static str; 3],
    /// The cluster whose override makes all its issues warnings.
    pub(super) tolerant: &'static str,
    pub(super) teams: [Team; 2],
}

/// The settings of an integration.
#[derive(Debug, Clone, Copy)]
pub(super) struct Team {
    pub(super) is_pager: bool,
    pub(super) account: u8,
    pub(super) key: u8,
    pub(super) clusters: &'static [&'static str],
    pub(super) channel: Channel,
    pub(super) escalate_after: Round,
    routes: &'static [&'static str],
    min_severity: Severity,
    group_by: Option<&'static str>,
    has_group_interval: bool,
    has_digest: bool,
}

/// The channel or the responders.
#[derive(Debug, Clone, Copy)]
pub(super) enum Channel {
    Fixed(&'static str),
    OfTeam,
}

/// A change of the cluster or the integration with this index.
#[derive(Debug, Clone, Copy)]
pub(super) enum Edit {
    Label(usize, &'static str),
    Override(usize),
    Routes(usize, &'static [&'static str]),
    Scope(usize, &'static [&'static str]),
    Channel(usize, Channel),
    MinSeverity(usize, Severity),
    GroupBy(usize, Option<&'static str>),
    Key(usize),
    /// Another account with other clusters gets the name, if the integration lists its clusters.
    Owner(usize),
}

impl Edit {
    pub(super) fn random(random: &mut Random) -> Self {
        let (team, cluster) = (pick(random, &[0, 1]), pick(random, &[0, 0, 1, 2]));
        match random.below(14) {
            0..3 => Self::Label(cluster, pick(random, &["a", "b", "b"])),
            3 => Self::Override(cluster),
            4..6 => Self::Routes(team, pick(random, &ROUTES)),
            6..8 => Self::Scope(team, pick(random, &SCOPES)),
            8..10 => Self::Channel(team, pick(random, &CHANNELS)),
            10 => Self::MinSeverity(team, pick(random, &[Severity::Info, Severity::Critical])),
            11 => Self::GroupBy(team, pick(random, &GROUPS)),
            12 => Self::Key(team),
            _ => Self::Owner(team),
        }
    }
}

impl File {
    pub(super) fn random(random: &mut Random) -> Self {
        let teams = [0, pick(random, &[0, 2])].map(|escalate_after| Team {
            is_pager: random.one_in(2),
            account: 0,
            key: 0,
            clusters: pick(random, &SCOPES),
            channel: pick(random, &CHANNELS),
            escalate_after,
            routes: pick(random, &ROUTES),
            min_severity: pick(random, &[Severity::Info, Severity::Info, Severity::Critical]),
            group_by: pick(random, &GROUPS),
            has_group_interval: random.one_in(2),
            has_digest: random.one_in(3),
        });
        Self { owners: ["a", "a", "b"], tolerant: "none", teams }
    }

    pub(super) fn apply(&mut self, edit: Edit) {
        match edit {
            Edit::Label(cluster, owner) => self.owners[cluster] = owner,
            Edit::Override(cluster) => self.tolerant = CLUSTERS[cluster],
            Edit::Routes(team, routes) => self.teams[team].routes = routes,
            Edit::Scope(team, clusters) => self.teams[team].clusters = clusters,
            Edit::Channel(team, channel) => self.teams[team].channel = channel,
            Edit::MinSeverity(team, severity) => self.teams[team].min_severity = severity,
            Edit::GroupBy(team, label) => self.teams[team].group_by = label,
            Edit::Key(team) => self.teams[team].key += 1,
            Edit::Owner(team) if self.teams[team].clusters.is_empty() => {}
            Edit::Owner(team) => {
                let team = &mut self.teams[team];
                team.clusters = if team.clusters.contains(&"orders") { &["staging"] } else { &["orders"] };
                team.account += 1;
                team.key += 1;
            }
        }
    }

    pub(super) fn labels(&self) -> impl Iterator<Item = (Resource, Labels)> {
        let labels = |(cluster, owner)| (Resource::new().with_cluster(cluster), Labels::from_iter([("team", owner)]));
        CLUSTERS.into_iter().zip(self.owners).map(labels)
    }

    /// Returns the table that `tidegate check` would print.
    pub(super) fn table(&self) -> Table {
        let tolerant = Selector::new(matchers(&format!("cluster={}", self.tolerant)));
        let kind = PossibleKind {
            name: "level".into(),
            severities: [Severity::Warning, Severity::Critical].into(),
            overrides: vec![(tolerant, [Severity::Warning].into())],
            ..PossibleKind::default()
        };
        let place = |node| Place { resource: resource(node), kinds: vec![0], ..Place::default() };
        let mut catalog = Catalog { kinds: vec![kind], places: NODES.map(place).into(), ..Catalog::default() };
        for (cluster, labels) in self.labels() {
            catalog.labels.set(cluster, labels);
        }
        Routing::new(&catalog, &self.integrations(&Service::default()), &[]).table()
    }

    pub(super) fn integrations(&self, service: &Service) -> Vec<Integration> {
        self.teams.iter().enumerate().map(|(index, team)| team.integration(index, service)).collect()
    }
}

impl Team {
    fn integration(self, index: usize, service: &Service) -> Integration {
        let mut settings = RouteSettings::new().with_own_issues(true).with_repeat_interval(ROUND * 4);
        settings = settings.with_escalate_after(ROUND * self.escalate_after);
        if let Some(label) = self.group_by {
            settings = settings.with_group_by([label]);
        }
        if self.has_group_interval {
            settings = settings.with_group_interval(ROUND);
        }
        let mut scope = issues_and_notifications().with_clusters(self.clusters.iter().copied());
        scope = scope.with_min_severity(self.min_severity).with_route_defaults(settings);
        for route in self.routes {
            scope = scope.with_route(Route::new(Selector::new(matchers(route))));
        }
        let policy = Policy::new().with_backoff(ROUND / 2, ROUND / 2);
        let policy = if self.has_digest { policy.with_new_issues_per_minute(1) } else { policy };
        let channel = move |issue: &IssueEvent| self.channel.of(issue);
        let integration = Integration::new(format!("team-{index}"), TeamSink::new(index, self, service), scope);
        let integration = integration.with_policy(policy).with_addresses(channel);
        match self.channel {
            Channel::Fixed(_) => integration,
            Channel::OfTeam => {
                integration.with_audiences(channel).with_address_inputs(AddressInputs::Labels(["team".into()].into()))
            }
        }
    }
}

impl Channel {
    /// Returns the value for an issue, a group or a digest, as a template would.
    pub(super) fn of(self, issue: &IssueEvent) -> String {
        let labels = Addressee::of(issue).as_ref().unwrap_or(issue).label_view();
        match (issue.key.annotations().value(Integration::AUDIENCE), self) {
            (Some(audience), _) => audience.to_string(),
            (None, Self::Fixed(name)) => name.to_owned(),
            (None, Self::OfTeam) => labels.value("team").map(ToString::to_string).unwrap_or_default(),
        }
    }
}

pub(super) fn cluster_of(node: &str) -> &str {
    node.split_once('-').expect("a number after the cluster").0
}

pub(super) fn resource(node: &str) -> Resource {
    Resource::new().with_cluster(cluster_of(node)).with_node(node)
}
