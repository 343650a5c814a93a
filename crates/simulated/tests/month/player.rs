//! Moves the cluster and the agent through the stretches of a month.

use std::ops::Range;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::{Clock as _, ManualClock, Random};
use tidegate_event::IssueEvent;
use tidegate_mock_kurrentdb::{Cluster, Nodes, State};
use tidegate_source_tail::Clef;
use tidegate_testkit::TokioClock;
use tokio::time::{Instant, sleep_until};

use crate::agent::Agent;
use crate::plan::{GAP, MINUTE, Stretch};
use crate::service::own_network;
use crate::{day, read_models};

/// Midnight on 1 March 2027.
pub(crate) const START: DateTime<Utc> = DateTime::from_timestamp(1_803_859_200, 0).expect("a valid time");
const SECOND: Duration = Duration::from_secs(1);
/// Paused time jumps to the next timer at each wait for a socket, so these steps limit the latency.
const STEPS_PER_SECOND: u32 = 4;
/// The time that the agent observes before a stretch.
const LEAD: u32 = 2 * MINUTE;

/// The course of a month. Times are seconds since its start.
#[derive(Default)]
pub(crate) struct Record {
    pub(crate) events: Vec<IssueEvent>,
    /// The times in which a node was neither leader nor follower.
    pub(crate) outages: Vec<Range<u32>>,
    /// The times at which a group has skipped messages.
    pub(crate) skips: Vec<(u32, &'static str)>,
    pub(crate) observed: u32,
}

pub(crate) struct Player {
    cluster: Cluster,
    _listening: Nodes,
    agent: Agent,
    clock: TokioClock,
    started: Instant,
    random: Random,
    observes_every_second: bool,
    second: u32,
    record: Record,
}

impl Player {
    pub(crate) async fn new(seed: u32, mut random: Random, observes_every_second: bool) -> Self {
        let cluster = Cluster::builder().insecure().with_write_rate(0.0).with_random(random.fork());
        let cluster = cluster.with_clock(ManualClock::starting_at(START)).build();
        cluster.workload(day::add_groups);
        cluster.start_connector(day::CONNECTOR);
        cluster.keep_monitored_metrics();
        day::set_load(&cluster, 0, &mut random);
        let addresses = [11, 12, 13].map(|host| format!("{}{host}:2113", own_network()).parse().expect("an address"));
        let (clock, started) = (TokioClock::starting_at(START), Instant::now());
        Self {
            _listening: cluster.serve_at(&addresses).await.expect("free addresses"),
            agent: Agent::new(seed, &cluster, clock).await,
            cluster,
            clock,
            started,
            random,
            observes_every_second,
            second: 0,
            record: Record::default(),
        }
    }

    pub(crate) async fn play(&mut self, stretch: &Stretch) {
        self.pass_until(stretch.start - GAP / 2).await;
        // The scenarios require that node 3 follows.
        if stretch.fault.is_some() && self.cluster.leaders() == [3] {
            self.cluster.elect();
        }
        self.pass_until(stretch.start - LEAD).await;
        self.agent.consumers = read_models::consumers(stretch);
        if !self.agent.consumers.is_empty() {
            self.agent.stop().await;
        }
        self.observe_until(stretch.start).await;
        let leader = self.cluster.leaders()[0];
        let restart = stretch.restart.as_ref();
        for second in 0..stretch.length {
            for (_, step) in stretch.script.steps.iter().filter(|(at, _)| *at == second) {
                step(&self.cluster, leader);
            }
            if let Some(fault) = stretch.fault {
                let signals = fault.inject(second, &self.cluster, |node| self.agent.resource(&self.cluster, node));
                self.agent.unread.extend(signals);
            }
            if restart.is_some_and(|restart| restart.start == second) {
                self.agent.stop().await;
            }
            self.tick(restart.is_none_or(|restart| !restart.contains(&second))).await;
            self.cluster.workload(|workload| {
                for group in workload.groups.iter_mut().filter(|group| group.skipped > 0) {
                    group.skipped = 0;
                    self.record.skips.push((self.second, group.name));
                }
            });
        }
    }

    pub(crate) async fn finish(mut self, end: u32) -> Record {
        self.pass_until(end).await;
        self.agent.stop().await;
        Record { events: self.agent.events.lock().expect("no panic").clone(), ..self.record }
    }

    /// Plays uneventful time.
    async fn pass_until(&mut self, end: u32) {
        if self.observes_every_second {
            return self.observe_until(end).await;
        }
        self.agent.stop().await;
        while self.second < end {
            let seconds = MINUTE.min(end - self.second);
            self.second += seconds;
            day::set_load(&self.cluster, self.second, &mut self.random);
            self.cluster.skip(SECOND * seconds);
        }
        sleep_until(self.started + SECOND * self.second).await;
    }

    async fn observe_until(&mut self, end: u32) {
        while self.second < end {
            self.tick(true).await;
        }
    }

    /// Plays one second.
    async fn tick(&mut self, is_observed: bool) {
        if is_observed {
            self.record.observed += 1;
            self.agent.run().await;
        }
        let start = self.started + SECOND * self.second;
        for step in 1..=STEPS_PER_SECOND {
            sleep_until(start + SECOND * step / STEPS_PER_SECOND).await;
        }
        self.cluster.advance(SECOND);
        self.second += 1;
        self.read_logs();
        self.note_outage();
        if self.second.is_multiple_of(MINUTE) {
            day::set_load(&self.cluster, self.second, &mut self.random);
        }
    }

    fn read_logs(&mut self) {
        for node in 1..=3 {
            for line in self.cluster.take_log(node) {
                let resource = self.agent.resource(&self.cluster, node);
                self.agent.unread.push(Clef::new(resource).read(line.as_bytes(), self.clock.now()).into());
            }
        }
    }

    fn note_outage(&mut self) {
        if (1..=3).all(|node| matches!(self.cluster.state(node), Some(State::Leader | State::Follower))) {
            return;
        }
        match self.record.outages.last_mut() {
            Some(outage) if outage.end == self.second => outage.end += 1,
            _ => self.record.outages.push(self.second..self.second + 1),
        }
    }
}
