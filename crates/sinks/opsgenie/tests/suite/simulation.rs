//! Opsgenie as a part of the router's fault simulation.

mod rules;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use serde_json::json;
use tidegate_base::{Random, Secret};
use tidegate_event::{Event, EventKind};
use tidegate_http::HttpSink;
use tidegate_router::{Integration, Subscription};
use tidegate_sink::{Delivery, Outcome};
use tidegate_sink_opsgenie::{Flavor, Opsgenie, OpsgenieSink};
use tidegate_testkit::Crash;
use tidegate_testkit::model::OpsgenieService;
use tidegate_testkit::server;

use crate::common::KEY;
use crate::promises;
use tidegate_harness::simulation::altered::Altered;
use tidegate_harness::simulation::clock::SimulatedClock;
use tidegate_harness::simulation::faulty_transport::{FaultyTransport, NetworkFaults, Service};
use tidegate_harness::simulation::guest::Guest;
use tidegate_harness::simulation::retry_after::RetryAfterChecker;
use tidegate_harness::simulation::truth::Truth;

/// The name of the integration.
pub(crate) const NAME: &str = "opsgenie";

/// The mock, the network to it, and everything that fails.
pub(crate) struct SimulatedOpsgenie {
    flavor: Flavor,
    clock: SimulatedClock,
    service: OpsgenieService,
    faults: NetworkFaults,
    random: Random,
    is_key_valid: bool,
    /// Whether the integration is turned off instead of its key revoked.
    turns_off: bool,
    violations: Arc<Mutex<Vec<String>>>,
}

impl SimulatedOpsgenie {
    pub(crate) fn new(seed: u64, clock: SimulatedClock) -> Self {
        let mut random = Random::seeded(seed);
        let (flavor, service) = if random.one_in(4) {
            (Flavor::Jsm, OpsgenieService::jsm(KEY))
        } else {
            (Flavor::Opsgenie, OpsgenieService::new(KEY))
        };
        // The longest lag, in seconds, exceeds the polls of a delivery.
        let lag = [0, 4, 120][usize::try_from(random.below(3)).expect("below 3")];
        let service = service.with_clock(clock).with_lag(random.fork(), Duration::from_secs(lag));
        let faults = NetworkFaults::new(random.fork());
        // With the longest lag, Jira Service Management reports too late that it discarded an alert.
        let turns_off = lag < 120;
        Self { flavor, clock, service, faults, random, is_key_valid: true, turns_off, violations: Arc::default() }
    }

    fn set_key_valid(&mut self, valid: bool) {
        self.is_key_valid = valid;
        if self.turns_off {
            self.service.set_enabled(valid);
        } else {
            self.service.set_key_good(valid);
        }
    }

    /// Picks an open alert, mostly one of the latest, whose issue still changes.
    fn random_open_alert(&mut self) -> Option<String> {
        let alerts = self.service.alerts();
        let open: Vec<&String> = alerts.iter().rev().filter(|alert| alert.is_open()).map(|alert| &alert.id).collect();
        let count = open.len() as u64;
        let index = if self.random.one_in(4) { self.random.below(count) } else { self.random.below(count.min(4)) };
        open.get(usize::try_from(index).expect("a small number")).map(|id| (*id).clone())
    }
}

/// The dialect without a wait between updates, so that each one is delivered before the end.
pub(crate) fn dialect(flavor: Flavor) -> Opsgenie {
    let builder = OpsgenieSink::builder()
        .with_api_key(Secret::literal(KEY))
        .with_flavor(flavor)
        .with_update_interval(Duration::ZERO);
    builder.build_dialect().expect("a dialect")
}

impl Guest for SimulatedOpsgenie {
    fn integration(&mut self, crash: &Crash) -> Integration {
        let service = Arc::new(FailingService(self.service.clone()));
        let transport = FaultyTransport { service, faults: self.faults.clone(), crash: crash.clone() };
        let sink = HttpSink::new(dialect(self.flavor), transport).with_clock(self.clock);
        let sink = RetryAfterChecker::new(sink, Arc::clone(&self.violations));
        let (flavor, service, violations) = (self.flavor, self.service.clone(), Arc::clone(&self.violations));
        let sink = Altered::new(sink).with_before(rules::before).with_after(move |delivery, outcome| {
            if let Err(error) = check_outcome(flavor, &service, delivery, &outcome) {
                violations.lock().expect("no panic").push(error);
            }
            rules::after(outcome)
        });
        Integration::new(NAME, sink, Subscription::new([EventKind::Issue]))
    }

    fn step(&mut self) -> Option<String> {
        match self.random.below(20) {
            0 => {
                self.set_key_valid(!self.is_key_valid);
                Some(format!("Opsgenie's key is {}", if self.is_key_valid { "valid" } else { "revoked" }))
            }
            1 => {
                let is_down = self.faults.toggle_outage();
                Some(format!("Opsgenie is {}", if is_down { "unreachable" } else { "reachable" }))
            }
            2 => {
                let id = self.random_open_alert()?;
                self.service.delete(&id);
                Some(format!("a person deletes Opsgenie's alert {id}"))
            }
            3 => {
                let id = self.random_open_alert()?;
                self.service.close(&id);
                Some(format!("a person closes Opsgenie's alert {id}"))
            }
            _ => None,
        }
    }

    fn recover(&mut self) {
        self.faults.stop();
        self.set_key_valid(true);
    }

    fn check(&self, _: &[Arc<Event>], truth: &Truth) -> Result<(), String> {
        let broken = promises::check(self.flavor, &self.service, truth).err();
        let violations = self.violations.lock().expect("no panic").clone();
        let errors: Vec<String> = broken.into_iter().chain(violations).chain(self.service.complaints()).collect();
        if errors.is_empty() { Ok(()) } else { Err(format!("Opsgenie, {}: {}", self.flavor, errors.join("; "))) }
    }
}

/// The mock, with the error responses of the real service.
struct FailingService(OpsgenieService);

impl Service for FailingService {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        rules::response(request, self.0.answer(&rules::request(request)))
    }

    fn throttled(&self, retry_after: Option<u64>) -> Response<Bytes> {
        let mut response = server::json(429, &json!({ "message": "TooManyRequests", "requestId": "r" }));
        if let Some(seconds) = retry_after {
            // Proxies send `Retry-After`, Opsgenie the other one.
            let name = if seconds % 2 == 0 { "retry-after" } else { "x-ratelimit-period-in-sec" };
            response.headers_mut().insert(name, seconds.into());
        }
        response
    }

    fn internal_error(&self, _: &Request<Bytes>, random: &mut Random) -> Response<Bytes> {
        match random.below(5) {
            0 => server::text(200, "<html>Please log in.</html>"),
            1 => server::text(202, "{\"result\":\"Request will be proc"),
            other => {
                let status = [500, 503, 504][usize::try_from(other - 2).expect("below 3")];
                server::json(status, &json!({ "message": "Internal Server Error", "requestId": "r" }))
            }
        }
    }

    fn refusal(&self, _: &Request<Bytes>, _: &mut Random) -> Response<Bytes> {
        server::json(401, &json!({ "message": "Could not authenticate", "requestId": "r" }))
    }
}

/// Checks that the alert of an accepted delivery is up to date.
fn check_outcome(
    flavor: Flavor,
    service: &OpsgenieService,
    delivery: &Delivery,
    outcome: &Outcome,
) -> Result<(), String> {
    match (&*delivery.event, outcome, flavor) {
        (Event::Issue(issue), Outcome::Accepted(_), Flavor::Opsgenie) => promises::check_accepted(service, issue),
        _ => Ok(()),
    }
}
