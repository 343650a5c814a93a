//! A chat, a mail server or a pager, which writes each call to the journal.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use async_trait::async_trait;
use tidegate_base::Secret;
use tidegate_event::{EpisodeId, IssueEvent};
use tidegate_sink::{Delivery, Keeps, Listener, Outcome, Probe, Profile, Reason, Receipt, Sink, SinkError};

use super::journal::{Answer, Call, Fact, Journal, issue_of, kind, name, needs_attention};
use super::schedule::{AlertIndex, Behaviour, Destination, MINUTE, PAGER_INTERVAL, ROUND, ServiceKind};
use crate::mock_listener::{self, Channel, Mode};
use crate::simulation::clock::RoundClock;

const NAMES: [&str; 4] = ["first", "second", "third", "fourth"];

/// Clones share their state.
#[derive(Clone)]
pub(super) struct Service {
    index: usize,
    key: u32,
    profile: Profile,
    /// The listener, through which people respond.
    pub(super) channel: Channel,
    journal: Journal,
    /// The clock that each call advances, if any.
    pub(super) latency: Option<RoundClock>,
    state: Arc<Mutex<State>>,
}

struct State {
    behaviour: Behaviour,
    accepted: u64,
    /// The episodes of the open alerts, by their names.
    open: BTreeMap<String, EpisodeId>,
    resolved_by_hand: BTreeSet<EpisodeId>,
}

impl Service {
    /// `name`: the index of the destination whose name it has.
    pub(super) fn new(index: usize, name: usize, destination: &Destination, journal: Journal) -> Self {
        let profile = Profile::new(NAMES[name]).with_concurrency(destination.concurrency);
        let profile = match destination.kind {
            ServiceKind::Chat => profile.with_update_interval(ROUND * MINUTE),
            ServiceKind::Email => profile.without_edits(),
            ServiceKind::Pager => profile.with_keeps(Keeps::Alerts).with_update_interval(ROUND * PAGER_INTERVAL),
        };
        let mut channel = Channel::new(NAMES[name], &mock_listener::Service::new(Mode::Works), "guest");
        channel.connection = NAMES[index];
        let state = State {
            behaviour: Behaviour::Accept,
            accepted: 0,
            open: BTreeMap::new(),
            resolved_by_hand: BTreeSet::new(),
        };
        let profile = profile.with_secret_address(&Secret::literal("0"));
        Self { index, key: 0, profile, channel, journal, latency: None, state: Arc::new(Mutex::new(state)) }
    }

    pub(super) fn integration_name(&self) -> &'static str {
        NAMES[self.index]
    }

    /// Changes the key. Earlier clones keep theirs.
    pub(super) fn renew_key(&mut self) {
        self.key += 1;
        self.profile = self.profile.clone().with_secret_address(&Secret::literal(self.key.to_string()));
    }

    pub(super) fn behave(&self, behaviour: Behaviour) {
        self.lock().behaviour = behaviour;
    }

    /// Returns the episode of one of the alerts that it shows as open.
    pub(super) fn open_alert(&self, index: AlertIndex) -> Option<EpisodeId> {
        self.lock().open.values().cycle().nth(index).copied()
    }

    pub(super) fn resolve_by_hand(&self, index: AlertIndex) {
        if self.profile.keeps() == Keeps::Alerts {
            let episode = self.open_alert(index);
            self.lock().resolved_by_hand.extend(episode);
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic")
    }
}

impl State {
    fn respond(&mut self, issue: &IssueEvent) -> (Answer, Outcome) {
        let is_rejected = match self.behaviour {
            Behaviour::Fail(kind) => return (Answer::Failed, Outcome::Failed(SinkError::new(kind, "the schedule"))),
            Behaviour::Accept => false,
            Behaviour::RejectAll => true,
            Behaviour::RejectKind(rejected) => kind(issue) == rejected,
            Behaviour::RejectAlerts => needs_attention(issue),
            Behaviour::RejectFormatting => !issue.is_plain(),
        };
        if is_rejected {
            return (Answer::Rejected, Outcome::Rejected(Reason::new("invalid")));
        }
        if issue.is_closed() {
            self.open.retain(|_, episode| *episode != issue.episode);
        } else {
            self.open.insert(name(issue), issue.episode);
        }
        let is_reopened = !issue.is_closed() && self.resolved_by_hand.remove(&issue.episode);
        self.accepted += 1;
        let receipt = Receipt::new(&self.accepted).expect("a number is JSON");
        (if is_reopened { Answer::Reopened } else { Answer::Accepted }, Outcome::Accepted(Some(receipt)))
    }
}

#[async_trait]
impl Sink for Service {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.latency.iter().for_each(RoundClock::nudge);
        let deliver = |delivery: &Delivery| {
            assert!(issue_of(delivery).facts.memo().responses.is_none(), "a sink sees the responses of tenants");
            let (answer, outcome) = self.lock().respond(issue_of(delivery));
            self.journal.add(Fact::Call(self.index, Call { delivery: delivery.clone(), key: self.key, answer }));
            outcome
        };
        Ok(batch.iter().map(deliver).collect())
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        let result = match self.lock().behaviour {
            Behaviour::Fail(kind) => Err(SinkError::new(kind, "the schedule")),
            _ => Ok(Probe::new()),
        };
        self.journal.add(Fact::Probe(self.index, result.is_ok()));
        result
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        self.channel.listener()
    }
}
