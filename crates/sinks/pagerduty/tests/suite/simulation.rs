//! The PagerDuty mock in the router's fault simulation: requests fail in every way, people resolve and acknowledge alerts,
//! the routing key is revoked, and the router crashes at any await. At the end, every open issue has one open alert with the
//! latest data, every closed one has none, and no trigger arrived after a newer resolve.

mod flood;
mod order;
mod promises;
mod rules;
mod service;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tidegate_base::{Random, Secret};
use tidegate_event::{Event, EventKind};
use tidegate_http::HttpSink;
use tidegate_router::{Integration, Subscription};
use tidegate_sink_pagerduty::{PagerDuty, PagerDutySink};
use tidegate_testkit::Crash;
use tidegate_testkit::model::PagerDutyService;

use self::rules::altered_sink;
use self::service::{Accepted, ObservedService, TaggedDialect};
use crate::common::KEY;
use tidegate_harness::simulation::clock::SimulatedClock;
use tidegate_harness::simulation::faulty_transport::{FaultyTransport, NetworkFaults};
use tidegate_harness::simulation::guest::Guest;
use tidegate_harness::simulation::retry_after::RetryAfterChecker;
use tidegate_harness::simulation::truth::Truth;

const NAME: &str = "pagerduty";

pub(crate) struct PagerDutyGuest {
    clock: SimulatedClock,
    service: ObservedService,
    faults: NetworkFaults,
    random: Random,
    key_good: bool,
    violations: Arc<Mutex<Vec<String>>>,
}

impl PagerDutyGuest {
    pub(crate) fn new(seed: u64, clock: SimulatedClock) -> Self {
        let mut random = Random::seeded(seed);
        let mock = PagerDutyService::new(KEY).with_clock(clock).with_rates();
        let service = ObservedService { mock, accepted: Arc::default() };
        let faults = NetworkFaults::new(random.fork());
        Self { clock, service, faults, random, key_good: true, violations: Arc::default() }
    }

    /// Returns the events that PagerDuty accepted, in order.
    fn accepted(&self) -> Vec<Accepted> {
        self.service.accepted.lock().expect("a lock").clone()
    }

    fn mock(&self) -> &PagerDutyService {
        &self.service.mock
    }

    fn set_key_good(&mut self, good: bool) {
        self.key_good = good;
        self.mock().set_key_good(good);
    }

    /// Returns the key of an open alert, mostly of a recent one, which is more likely to change again.
    fn pick_open_alert(&mut self) -> Option<String> {
        let alerts = self.mock().alerts();
        let open: Vec<String> =
            alerts.iter().rev().filter(|alert| alert.is_open()).map(|alert| alert.dedup_key.clone()).collect();
        let count = open.len() as u64;
        let index = if self.random.one_in(4) { self.random.below(count) } else { self.random.below(count.min(4)) };
        open.get(usize::try_from(index).expect("a small number")).cloned()
    }
}

fn dialect() -> PagerDuty {
    // Shorter than the default, so that all updates are sent before the end of a schedule.
    let builder =
        PagerDutySink::builder().with_routing_key(Secret::literal(KEY)).with_update_interval(Duration::from_mins(5));
    builder.build_dialect().expect("a dialect")
}

impl Guest for PagerDutyGuest {
    fn integration(&mut self, crash: &Crash) -> Integration {
        let service = Arc::new(self.service.clone());
        let transport = FaultyTransport { service, faults: self.faults.clone(), crash: crash.clone() };
        let sink = HttpSink::new(TaggedDialect(dialect()), transport).with_clock(self.clock);
        let sink = altered_sink(RetryAfterChecker::new(sink, Arc::clone(&self.violations)));
        Integration::new(NAME, sink, Subscription::new([EventKind::Issue, EventKind::Notification]))
    }

    fn step(&mut self) -> Option<String> {
        match self.random.below(20) {
            0 => {
                self.set_key_good(!self.key_good);
                Some(format!("PagerDuty's routing key is {}", if self.key_good { "valid" } else { "revoked" }))
            }
            1 => Some(if self.faults.toggle_outage() { "PagerDuty is down" } else { "PagerDuty is up" }.to_owned()),
            2 => {
                let key = self.pick_open_alert()?;
                self.mock().resolve_by_hand(&key);
                Some(format!("a user resolves PagerDuty alert {key}"))
            }
            3 => {
                let key = self.pick_open_alert()?;
                self.mock().acknowledge_by_hand(&key);
                Some(format!("a user acknowledges PagerDuty alert {key}"))
            }
            _ => None,
        }
    }

    fn recover(&mut self) {
        self.faults.stop();
        self.set_key_good(true);
    }

    fn check(&self, _: &[Arc<Event>], truth: &Truth) -> Result<(), String> {
        promises::check(self.mock(), &self.accepted(), truth).map_err(|error| format!("PagerDuty: {error}"))?;
        let mut violations = self.violations.lock().expect("a lock").clone();
        violations.extend(self.mock().complaints());
        if violations.is_empty() {
            Ok(())
        } else {
            Err(format!("violations of PagerDuty's rules: {}", violations.join("; ")))
        }
    }
}
