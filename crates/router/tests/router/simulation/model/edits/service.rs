//! The alerts as people see them. An alert keeps the channel with which it was created, until its severity rises.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use async_trait::async_trait;
use tidegate_base::Secret;
use tidegate_event::{EpisodeId, Event, IssueEvent, Notice, Severity};
use tidegate_router::{ISSUE_DIGEST, SINK_UNAVAILABLE, is_group};
use tidegate_sink::{Delivery, Keeps, Outcome, Probe, Profile, Receipt, Sink, SinkError, SinkErrorKind};

use super::file::{NODES, Team, cluster_of};
use crate::simulation::clock::Round;

/// An issue at one recipient.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Alert {
    pub(super) team: usize,
    pub(super) channel: String,
    pub(super) node: &'static str,
}

/// A request that has notified people.
#[derive(Debug, Clone)]
pub(super) struct Page {
    pub(super) round: Round,
    pub(super) is_reminder: bool,
    message: Message,
}

#[derive(Debug, Clone)]
struct Message {
    team: usize,
    channel: String,
    severity: Severity,
    nodes: BTreeMap<&'static str, Severity>,
}

#[derive(Default)]
pub(super) struct Accounts {
    pub(super) round: Round,
    pub(super) is_down: bool,
    pub(super) pages: Vec<Page>,
    /// The requests that break a promise on their own.
    pub(super) faults: Vec<String>,
    pub(super) log: Vec<String>,
    /// The episodes whose problem exists.
    pub(super) firing: BTreeMap<&'static str, EpisodeId>,
    /// By team and ID.
    open: BTreeMap<(usize, String), Message>,
    /// The present account of each team.
    owners: [u8; 2],
    /// The nodes that were ever in the scope of a team's account and key.
    scopes: BTreeSet<(usize, u8, u8, &'static str)>,
}

#[derive(Clone, Default)]
pub(super) struct Service(Arc<Mutex<Accounts>>);

pub(super) struct TeamSink {
    index: usize,
    team: Team,
    profile: Profile,
    service: Service,
}

impl Message {
    fn alerts(&self) -> impl Iterator<Item = (Alert, Severity)> {
        self.nodes
            .iter()
            .map(|(node, severity)| (Alert { team: self.team, channel: self.channel.clone(), node }, *severity))
    }
}

impl Page {
    pub(super) fn alerts(&self) -> impl Iterator<Item = Alert> {
        self.message.alerts().map(|(alert, _)| alert)
    }
}

impl Service {
    pub(super) fn lock(&self) -> MutexGuard<'_, Accounts> {
        self.0.lock().expect("no test panics here")
    }
}

impl Accounts {
    pub(super) fn shown(&self) -> BTreeMap<Alert, Severity> {
        self.open.values().flat_map(Message::alerts).collect()
    }

    /// An account must not receive the ID of an issue outside its scope, and a key must not receive its text.
    fn check_scope(&mut self, index: usize, team: Team, issue: &IssueEvent) {
        let text = format!("{} {} {:?}", issue.summary, issue.cause, issue.key.group());
        for node in NODES {
            let has_had = |key| self.scopes.contains(&(index, team.account, key, node));
            if (text.contains(node) && !has_had(team.key))
                || (issue.key.id().contains(node) && !(0..=team.key).any(has_had))
            {
                self.faults.push(format!("team {index} receives {node} in round {}", self.round));
            }
        }
    }

    fn receive(&mut self, index: usize, team: Team, issue: &IssueEvent) {
        self.check_scope(index, team, issue);
        let round = self.round;
        let id = (index, if team.is_pager { issue.key.pager_id() } else { issue.episode.to_string() });
        let before = self.open.remove(&id);
        if issue.is_closed() {
            self.log.push(format!("{round}: closes {before:?}: {}, moved: {}", issue.summary, issue.is_moved()));
            if !issue.is_moved() && self.firing.values().any(|episode| *episode == issue.episode) {
                self.faults.push(format!("{} is not resolved in round {round}", issue.key));
            }
            return;
        }
        let kept =
            before.filter(|before| before.severity >= issue.severity && issue.notice() != Some(Notice::HigherSeverity));
        let notifies = kept.is_none() || issue.notice().is_some();
        let channel = kept.map_or_else(|| team.channel.of(issue), |kept| kept.channel);
        let message = Message { team: index, channel, severity: issue.severity, nodes: listed(issue) };
        self.log.push(format!("{round}: {} {message:?}, notifies: {notifies} {:?}", issue.key.kind(), issue.notice()));
        let is_reminder = issue.notice() == Some(Notice::Reminder);
        // `sink-unavailable` is due to the outage and not to an edit, also in a digest.
        let is_about_outage = message.nodes.is_empty() && issue.cause.to_lowercase().contains("integration team-");
        self.pages.extend((notifies && !is_about_outage).then(|| Page {
            round,
            is_reminder,
            message: message.clone(),
        }));
        self.open.insert(id, message);
    }
}

/// Returns the nodes that an open event lists as firing.
fn listed(issue: &IssueEvent) -> BTreeMap<&'static str, Severity> {
    let node = |text: &str| NODES.into_iter().find(|node| text.contains(node));
    if **issue.key.kind() == *ISSUE_DIGEST {
        let member = |line: &str| Some((node(line)?, line.strip_prefix("- ")?.split_once(':')?.0.parse().ok()?));
        return issue.cause.lines().filter_map(member).collect();
    }
    if !is_group(&issue.key) {
        return node(&issue.summary).map(|node| (node, issue.severity)).into_iter().collect();
    }
    let members = issue.key.group().into_iter().flat_map(|group| &group.alerts).filter(|one| one.ends_at.is_none());
    members.filter_map(|member| Some((node(&member.summary)?, member.severity))).collect()
}

impl TeamSink {
    pub(super) fn new(index: usize, team: Team, service: &Service) -> Self {
        let mut accounts = service.lock();
        if std::mem::replace(&mut accounts.owners[index], team.account) != team.account {
            // Nobody has a key for them any more.
            accounts.open.retain(|(owner, _), _| *owner != index);
        }
        let nodes =
            NODES.into_iter().filter(|node| team.clusters.is_empty() || team.clusters.contains(&cluster_of(node)));
        accounts.scopes.extend(nodes.map(|node| (index, team.account, team.key, node)));
        let profile =
            Profile::new(format!("service-{index}")).with_secret_address(&Secret::literal(team.key.to_string()));
        let profile = if team.is_pager { profile.with_keeps(Keeps::Alerts) } else { profile };
        Self { index, team, profile, service: service.clone() }
    }
}

#[async_trait]
impl Sink for TeamSink {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let mut accounts = self.service.lock();
        if accounts.is_down {
            return Err(SinkError::new(SinkErrorKind::Unreachable, "the schedule"));
        }
        let Event::Issue(issue) = &*batch[0].event else { panic!("{batch:?}") };
        if **issue.key.kind() != *SINK_UNAVAILABLE {
            accounts.receive(self.index, self.team, issue);
        }
        Ok(vec![Outcome::Accepted(Receipt::new(&0).ok())])
    }
}
