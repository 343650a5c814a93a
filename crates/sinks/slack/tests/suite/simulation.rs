//! The Slack mock in the router's fault simulation: requests fail in every way, people delete messages, the token is
//! revoked, and the router crashes at any await. At the end, every open issue has one open message with the latest texts,
//! and every resolved one is green. If the sink cannot search, each lost response may add a duplicate.

mod flood;
mod posts;
mod promises;
mod rules;
mod service;

use std::sync::{Arc, Mutex};

use tidegate_base::{Random, Secret};
use tidegate_event::{Event, EventKind};
use tidegate_http::HttpSink;
use tidegate_router::{Integration, Subscription};
use tidegate_sink_slack::{Paced, Slack, SlackSink};
use tidegate_testkit::Crash;
use tidegate_testkit::model::SlackService;

use self::posts::Posts;
use self::rules::{after, before};
use self::service::{ObservedService, ObservedTransport};
use tidegate_harness::simulation::altered::Altered;
use tidegate_harness::simulation::clock::SimulatedClock;
use tidegate_harness::simulation::faulty_transport::{FaultyTransport, NetworkFaults};
use tidegate_harness::simulation::guest::Guest;
use tidegate_harness::simulation::retry_after::RetryAfterChecker;
use tidegate_harness::simulation::truth::Truth;

const NAME: &str = "slack";
const CHANNEL: &str = "C0TIDE00001";
const TOKEN: &str = "xoxb-1";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    Bot,
    /// A bot token of an app that may search once a minute.
    OneSearch,
    /// A bot token that cannot search the channel.
    NoSearch,
    /// A bot token that can search, but not read the metadata of messages.
    NoMetadata,
    Webhook,
}

pub(crate) struct SlackGuest {
    mode: Mode,
    clock: SimulatedClock,
    slack: SlackService,
    faults: NetworkFaults,
    posts: Posts,
    random: Random,
    token_good: bool,
    violations: Arc<Mutex<Vec<String>>>,
}

impl SlackGuest {
    pub(crate) fn new(seed: u64, clock: SimulatedClock) -> Self {
        // Separate random numbers, so that the rest of the schedule is the same as the router's own.
        let mut random = Random::seeded(seed ^ 0x51ac);
        let mode = match random.below(7) {
            0..3 => Mode::Bot,
            3 => Mode::OneSearch,
            4 => Mode::NoSearch,
            5 => Mode::NoMetadata,
            _ => Mode::Webhook,
        };
        Self::with_mode(mode, random.below(u64::MAX), clock)
    }

    fn with_mode(mode: Mode, seed: u64, clock: SimulatedClock) -> Self {
        let mut random = Random::seeded(seed);
        let slack = SlackService::new(CHANNEL, TOKEN).with_clock(clock).with_rates().with_page(20);
        match mode {
            Mode::Bot | Mode::Webhook => {}
            Mode::OneSearch => drop(slack.clone().with_distributed_app()),
            Mode::NoSearch => slack.set_scopes(["chat:write"]),
            Mode::NoMetadata => slack.set_scopes(["chat:write", "channels:history"]),
        }
        let faults = NetworkFaults::new(random.fork());
        let posts = Posts::default();
        Self { mode, clock, slack, faults, posts, random, token_good: true, violations: Arc::default() }
    }

    fn set_token_good(&mut self, good: bool) {
        self.token_good = good;
        self.slack.set_token_good(good);
    }
}

fn dialect(mode: Mode) -> Slack {
    let builder = match mode {
        Mode::Bot | Mode::OneSearch | Mode::NoSearch | Mode::NoMetadata => {
            SlackSink::builder().with_channel(CHANNEL).with_token(Secret::literal(TOKEN))
        }
        Mode::Webhook => {
            SlackSink::builder().with_webhook_url(Secret::literal("https://hooks.slack.com/services/T000/B000/s3cret"))
        }
    };
    builder.build_dialect().expect("a dialect")
}

impl Guest for SlackGuest {
    fn integration(&mut self, crash: &Crash) -> Integration {
        self.posts.start_process();
        let service = Arc::new(ObservedService { slack: self.slack.clone(), posts: self.posts.clone() });
        let transport = FaultyTransport { service, faults: self.faults.clone(), crash: crash.clone() };
        let transport = Paced::new(ObservedTransport { transport, posts: self.posts.clone() });
        let sink = HttpSink::new(dialect(self.mode), transport).with_clock(self.clock);
        let sink = RetryAfterChecker::new(sink, Arc::clone(&self.violations));
        let dialect = dialect(self.mode);
        let posts = self.posts.clone();
        let sink = Altered::new(sink).with_after(after).with_before(move |delivery| {
            let message = promises::first_message(&dialect, &delivery.event);
            posts.record_delivery(delivery, &message);
            before(delivery);
        });
        Integration::new(NAME, sink, Subscription::new([EventKind::Issue, EventKind::Notification]))
    }

    fn step(&mut self) -> Option<String> {
        match self.random.below(20) {
            0 => {
                self.set_token_good(!self.token_good);
                Some(format!("Slack's token is {}", if self.token_good { "valid" } else { "revoked" }))
            }
            1 => Some(if self.faults.toggle_outage() { "Slack is down" } else { "Slack is up" }.to_owned()),
            2 | 3 => {
                let messages = self.slack.messages();
                let count = messages.len() as u64;
                // Mostly a recent message, which is more likely to be edited again.
                let index =
                    if self.random.one_in(4) { self.random.below(count) } else { self.random.below(count.min(4)) };
                let message = messages.iter().rev().nth(usize::try_from(index).expect("a small number"))?;
                self.slack.delete(&message.ts);
                Some(format!("a user deletes Slack message {}: {}", message.ts, message.text()))
            }
            _ => None,
        }
    }

    fn recover(&mut self) {
        self.faults.stop();
        self.set_token_good(true);
    }

    fn check(&self, saved: &[Arc<Event>], truth: &Truth) -> Result<(), String> {
        let mut violations = self.violations.lock().expect("a lock").clone();
        violations.extend(self.slack.complaints());
        if !violations.is_empty() {
            return Err(format!("violations of Slack's rules: {}", violations.join("; ")));
        }
        let checked = self.posts.check(&self.slack.all());
        let checked = checked.and_then(|()| promises::check(self.mode, &self.slack, saved, truth));
        checked.map_err(|error| format!("Slack, {:?}: {error}", self.mode))
    }
}
