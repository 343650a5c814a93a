use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tidegate_base::Random;
use tidegate_event::{EventKind, Severity};
use tidegate_router::{Integration, Policy, Subscription};
use tidegate_sink::{Delivery, Keeps, Profile, SinkErrorKind};
use tidegate_testkit::Crash;
use tidegate_testkit::faults::{Fault, Faults, RandomFaults, Rates};
use tidegate_testkit::model::{AlertService, BatchService, MessageService};

use super::check::BLIND_WINDOW;

/// The events that an integration receives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Filter {
    Everything,
    Critical,
    Muted,
    /// None of the issues.
    OtherCluster,
}

impl Filter {
    pub fn random(random: &mut Random) -> Self {
        match random.below(5) {
            0 => Self::Critical,
            1 => Self::Muted,
            2 => Self::OtherCluster,
            _ => Self::Everything,
        }
    }

    fn subscription(self) -> Subscription {
        let all = Subscription::new([EventKind::Issue, EventKind::Notification]);
        match self {
            Self::Everything => all,
            Self::Critical => all.with_min_severity(Severity::Critical),
            Self::Muted => all.with_mute(true),
            Self::OtherCluster => all.with_clusters(["other"]),
        }
    }
}

/// The configuration of an integration whose filter and destination change.
pub struct ChangingIntegration<S> {
    /// All its destinations, the current one last.
    pub destinations: Vec<Destination<S>>,
    pub filter: Filter,
}

pub struct Destination<S> {
    pub service: S,
    /// The number of events that were saved before the integration got this destination.
    pub since: usize,
}

impl<S> ChangingIntegration<S> {
    fn new(service: S) -> Self {
        Self { destinations: vec![Destination { service, since: 0 }], filter: Filter::Everything }
    }

    pub fn destination(&self) -> &Destination<S> {
        self.destinations.last().expect("there is always one")
    }
}

/// The simulated services, and the faults between them and the router.
pub struct Services {
    /// Has alerts with keys.
    pub pager: ChangingIntegration<AlertService>,
    /// Has messages, which can be searched.
    pub chat: ChangingIntegration<MessageService>,
    /// Has messages, which cannot be searched.
    pub blind: MessageService,
    /// Has messages, and never fails. If an event is late here, another integration has delayed it.
    pub calm: MessageService,
    /// Receives logs.
    pub archive: BatchService,
    pub faults: RandomFaults,
    /// All requests fail while this is on.
    pub outage: RandomFaults,
    /// The destinations of `pager` and `chat` are deleted.
    pub gone: Arc<AtomicBool>,
}

impl Services {
    pub fn new(random: &mut Random) -> Self {
        let rejected = if random.one_in(3) { 200 } else { 20 };
        let rates = Rates { rejected, ..Rates::ROUGH };
        let faults = RandomFaults::new(random.fork(), rates);
        let outage = RandomFaults::new(random.fork(), Rates { unreachable: 600, after: 100, hang: 300, ..Rates::NONE });
        outage.stop();
        Self {
            pager: ChangingIntegration::new(pager(1, random)),
            chat: ChangingIntegration::new(chat(1, random)),
            blind: MessageService::new("blind").with_lookup(false).with_profile(profile("blind", 30, 1)),
            calm: MessageService::new("calm").with_profile(profile("calm", 300, 4)),
            archive: BatchService::new("archive").with_profile(
                Profile::new("archive").with_kinds([EventKind::Log].into()).with_batch(3).with_concurrency(2),
            ),
            faults,
            outage,
            gone: Arc::default(),
        }
    }

    pub fn move_pager(&mut self, since: usize, random: &mut Random) {
        let service = pager(self.pager.destinations.len() + 1, random);
        self.pager.destinations.push(Destination { service, since });
    }

    pub fn move_chat(&mut self, since: usize, random: &mut Random) {
        let service = chat(self.chat.destinations.len() + 1, random);
        self.chat.destinations.push(Destination { service, since });
    }

    pub fn pager_integration(&self, crash: &Crash) -> Integration {
        let service =
            self.pager.destination().service.clone().with_faults(self.all_faults(true)).with_crash(crash.clone());
        Integration::new("pager", service, self.pager.filter.subscription())
    }

    pub fn chat_integration(&self, crash: &Crash) -> Integration {
        let service =
            self.chat.destination().service.clone().with_faults(self.all_faults(true)).with_crash(crash.clone());
        Integration::new("chat", service, self.chat.filter.subscription())
    }

    pub fn integrations(&self, crash: &Crash) -> Vec<Integration> {
        let everything = Filter::Everything.subscription();
        let blind = self.blind.clone().with_faults(self.all_faults(false)).with_crash(crash.clone());
        let archive = self.archive.clone().with_faults(self.all_faults(false)).with_crash(crash.clone());
        vec![
            self.pager_integration(crash),
            self.chat_integration(crash),
            Integration::new("blind", blind, everything.clone())
                .with_policy(Policy::new().with_window_bytes(BLIND_WINDOW)),
            Integration::new("calm", self.calm.clone().with_crash(crash.clone()), everything),
            Integration::new("archive", archive, Subscription::new([EventKind::Log])),
        ]
    }

    /// Returns the faults of an integration: a deleted destination, an outage, or the usual faults.
    fn all_faults(&self, can_be_deleted: bool) -> impl Faults + use<> {
        let (mut outage, mut usual) = (self.outage.clone(), self.faults.clone());
        let gone = Arc::clone(&self.gone);
        move |batch: &[Delivery]| {
            if can_be_deleted && gone.load(Ordering::Relaxed) {
                return Fault::fail(SinkErrorKind::Gone);
            }
            match outage.next(batch) {
                Fault::None => usual.next(batch),
                fault => fault,
            }
        }
    }

    /// Returns the requests that the profiles of the services do not allow.
    pub fn breaches(&self) -> Vec<String> {
        let pagers = self.pager.destinations.iter().flat_map(|destination| destination.service.breaches());
        let chats = self.chat.destinations.iter().flat_map(|destination| destination.service.breaches());
        let others = [self.blind.breaches(), self.calm.breaches(), self.archive.breaches()];
        pagers.chain(chats).chain(others.into_iter().flatten()).collect()
    }
}

fn pager(number: usize, random: &mut Random) -> AlertService {
    let destination = format!("pager-{number}");
    let profile = profile(&destination, 60, 1 + random.below(4)).with_deduplication().with_keeps(Keeps::Alerts);
    AlertService::new(&destination).with_profile(profile)
}

fn chat(number: usize, random: &mut Random) -> MessageService {
    let destination = format!("chat-{number}");
    MessageService::new(&destination).with_profile(profile(&destination, 60, 1 + random.below(4)))
}

fn profile(destination: &str, update_seconds: u64, concurrency: u64) -> Profile {
    Profile::new(destination)
        .with_kinds([EventKind::Issue, EventKind::Notification].into())
        .with_concurrency(usize::try_from(concurrency).expect("a small number"))
        .with_batch(if concurrency == 3 { 2 } else { 1 })
        .with_update_interval(Duration::from_secs(update_seconds))
}
