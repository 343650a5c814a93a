//! Kills the program around clicks and the times of escalation: no confirmed acknowledgement is lost, and each issue
//! without one is escalated once. `TIDEGATE_KILLS` sets the number of kills (default 25), `TIDEGATE_SEED` the random moments.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::Request;
use serde_json::Value;
use tidegate::base::{Clock as _, Random, SystemClock};
use tidegate::event::EpisodeId;
use tidegate_testkit::model::{SlackMessage, SlackSocketMode, WebhookMessage, WebhookReceiver};
use tidegate_testkit::server::{Fault, Server};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use crate::common::http::{get, send};
use crate::common::services::SIGNING_SECRET;
use crate::common::site::Site;
use crate::common::slack::{APP_TOKEN, Slack};
use crate::common::{TIME_LIMIT, wait_until};
use crate::feed::{Feed, usage};
use crate::kill::variable;

const KILLS: u64 = 25;
const ESCALATE_AFTER: Duration = Duration::from_secs(1);
/// The longest time from a click or a due time to the kill.
const LONGEST_LEAD: Duration = Duration::from_millis(200);

/// What the person on call does about an issue. Each process opens one issue for each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reaction {
    Nothing,
    ClickAtOnce,
    ClickBeforeKill,
    PostBeforeKill,
}

const REACTIONS: [Reaction; 4] =
    [Reaction::Nothing, Reaction::ClickAtOnce, Reaction::ClickBeforeKill, Reaction::PostBeforeKill];

#[derive(Debug)]
struct Case {
    reaction: Reaction,
    episode: EpisodeId,
    confirmed_at: Option<DateTime<Utc>>,
}

impl Case {
    fn due_at(&self) -> DateTime<Utc> {
        self.episode.opened_at().expect("a time") + ESCALATE_AFTER
    }
}

/// The services, which outlive the program.
struct World {
    site: Site,
    feed: Feed,
    slack: Slack,
    socket: SlackSocketMode,
    pager: WebhookReceiver,
    _server: Server,
}

impl World {
    async fn new(mut random: Random) -> Self {
        let slack = Slack::start().await;
        let socket = slack.service.start_socket_mode(APP_TOKEN).await;
        let pager = WebhookReceiver::new([SIGNING_SECRET]);
        let mock = pager.clone();
        let server = Server::start(move |request| mock.answer(request)).await;
        // Late responses let kills hit between an escalation and its receipt.
        let server = server.with_faults(move |_: &Request<Bytes>| Fault::Delay(random.duration(LONGEST_LEAD / 4)));
        let (site, feed) = Feed::site(&format!(
            "[status]\nlisten = \"127.0.0.1:0\"\n{}\n\
             [[integration]]\nname = \"pager\"\nsink = \"webhook\"\nurl = \"{}\"\nsecret = \"{SIGNING_SECRET}\"\n\
             escalate_after = \"{}s\"\n",
            slack.integration("ops", &format!("app_token = \"{APP_TOKEN}\"\nnew_issues_per_minute = 0")),
            server.url(),
            ESCALATE_AFTER.as_secs(),
        ));
        Self { site, feed, slack, socket, pager, _server: server }
    }

    /// Starts the program, opens issues, reacts to them, and kills it.
    async fn live(&self, number: u64, random: &mut Random) -> Vec<Case> {
        let connections = self.socket.connections();
        let agent = self.site.start();
        agent.wait_until_started().await;
        wait_until("connected to Slack", || self.socket.connections() > connections).await;
        let mut cases = self.open_issues(number).await;
        let first = self.click(&cases[1]);

        // Half of the kills follow the due time closely. For the others, it falls into the restart or the next life.
        let until_due = (cases[0].due_at() - now()).to_std().unwrap_or_default();
        sleep(if random.one_in(2) { until_due } else { random.duration(until_due) }).await;
        let responses = [first, self.click(&cases[2]), post(agent.address(), &cases[3])];
        sleep(lead(random)).await;
        let output = agent.kill();
        assert!(!output.contains("panicked") && !output.contains("ERROR"), "{output}");

        // A confirmation may still be on its way.
        let deadline = Instant::now() + Duration::from_millis(30);
        for (case, mut response) in cases[1..].iter_mut().zip(responses) {
            let result = tokio::time::timeout_at(deadline, &mut response).await;
            case.confirmed_at = result.ok().and_then(|result| result.expect("no panic"));
            response.abort();
        }
        cases
    }

    async fn open_issues(&self, number: u64) -> Vec<Case> {
        let volumes = REACTIONS.map(|reaction| format!("/{number}-{reaction:?}"));
        self.feed.send(volumes.iter().flat_map(|volume| usage("", volume, 0.85)).collect()).await;
        let mut cases = Vec::new();
        for (reaction, volume) in REACTIONS.into_iter().zip(volumes) {
            let find = || self.slack.service.all().into_iter().rfind(|message| message.text().contains(&volume));
            wait_until("a message in Slack", || find().is_some()).await;
            let episode = serde_json::from_value(find().expect("a message").id().into()).expect("an episode");
            cases.push(Case { reaction, episode, confirmed_at: None });
        }
        cases
    }

    /// Clicks on *Acknowledge*. The task returns the time of the confirmation.
    fn click(&self, case: &Case) -> JoinHandle<Option<DateTime<Utc>>> {
        let click = self.socket.click(&self.message(case), "Acknowledge", "U0ANNA", "anna").expect("a button");
        tokio::spawn(async move {
            while !click.is_answered() {
                sleep(Duration::from_millis(1)).await;
            }
            Some(now())
        })
    }

    fn message(&self, case: &Case) -> SlackMessage {
        let [message] = self.slack.service.about(&case.episode.to_string()).try_into().expect("one message");
        message
    }

    /// Returns the messages of the pager about a case. The receiver has dropped repetitions with the same ID.
    fn pages(&self, case: &Case) -> Vec<WebhookMessage> {
        let mut messages = self.pager.messages();
        messages.retain(|message| message.data["episode"] == case.episode.to_string());
        messages
    }

    fn error(&self, case: &Case, is_acknowledged: bool) -> Option<&'static str> {
        let pages = self.pages(case);
        let is_page = |message: &&WebhookMessage| message.data["key"]["acknowledgement"].is_null();
        let escalations = pages.iter().filter(is_page).count();
        let requests = self.pager.requests();
        let first_request = pages.first().and_then(|page| requests.iter().find(|request| request.id == page.id));
        let checks = [
            (case.confirmed_at.is_some() && !is_acknowledged, "the acknowledgement is lost"),
            (!is_acknowledged && escalations == 0, "the escalation is missing"),
            (escalations > 1 || pages.len() > 2, "escalated twice with different IDs"),
            (first_request.is_some_and(|request| request.at < case.due_at()), "escalated early"),
            (case.confirmed_at.is_some_and(|at| at < case.due_at()) && !pages.is_empty(), "escalated after the click"),
            (self.message(case).mentions("Acknowledged by") != is_acknowledged, "Slack shows another state"),
            (pages.last().is_some_and(|last| is_page(&last) == is_acknowledged), "the pager shows another state"),
        ];
        checks.into_iter().find(|(has_failed, _)| *has_failed).map(|(_, error)| error)
    }
}

/// Acknowledges with the API. The task returns the time of the confirmation.
fn post(address: String, case: &Case) -> JoinHandle<Option<DateTime<Utc>>> {
    let line = format!("POST /api/v1/issues/{}/ack", case.episode);
    tokio::spawn(async move {
        let response = send(&address, &line, r#"{"author": "ben"}"#).await?;
        assert_eq!(response.status / 100, 2, "{response:?}");
        Some(now())
    })
}

async fn is_acknowledged(address: &str, case: &Case) -> bool {
    let response = get(address, &format!("/api/v1/issues/{}", case.episode)).await;
    assert_eq!(response.status, 200, "{response:?}");
    let issue: Value = serde_json::from_str(&response.body).expect("JSON");
    issue["key"]["acknowledgement"].is_object()
}

/// Returns a time from 1 ms to the longest lead. Each order of magnitude is equally likely: many kills hit the save.
fn lead(random: &mut Random) -> Duration {
    let exponent = random.duration(Duration::from_secs(1)).as_secs_f64();
    Duration::from_secs_f64((LONGEST_LEAD.as_secs_f64() * 1e3).powf(exponent) / 1e3)
}

fn now() -> DateTime<Utc> {
    SystemClock::new().now()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledgements_and_escalations_survive_kills() {
    let kills = variable("TIDEGATE_KILLS", KILLS);
    let seed = variable("TIDEGATE_SEED", 5);
    let mut random = Random::seeded(seed);
    let world = World::new(random.fork()).await;
    let mut cases = Vec::new();
    for number in 0..kills {
        cases.extend(world.live(number, &mut random).await);
    }

    let agent = world.site.start();
    agent.wait_until_started().await;
    let mut results = Vec::new();
    for case in &cases {
        results.push((case, is_acknowledged(&agent.address(), case).await));
    }
    let describe = |(case, state): &(&Case, bool)| world.error(case, *state).map(|error| format!("{error}: {case:?}"));
    let errors = || results.iter().filter_map(describe).collect::<Vec<_>>();
    let settle = async {
        while !errors().is_empty() {
            sleep(Duration::from_millis(200)).await;
        }
    };
    // The assertion below shows the errors.
    let _ = timeout(TIME_LIMIT / 3, settle).await;
    // A wrong escalation would arrive by then.
    sleep(2 * ESCALATE_AFTER).await;
    assert_eq!(errors(), [""; 0], "seed {seed}");
    assert_eq!([world.slack.service.complaints(), world.pager.complaints()].concat(), [""; 0]);
    agent.stop().await;

    let mut counts = BTreeMap::<_, usize>::new();
    for (case, is_acknowledged) in results {
        let is_escalated = !world.pages(case).is_empty();
        *counts.entry((case.reaction, case.confirmed_at.is_some(), is_acknowledged, is_escalated)).or_default() += 1;
    }
    println!("{kills} kills, {} repetitions with the same ID", world.pager.repeated());
    println!("| reaction | confirmed | saved | escalated | issues |\n|---|---|---|---|---|");
    for ((reaction, is_confirmed, is_saved, is_escalated), count) in counts {
        println!("| {reaction:?} | {is_confirmed} | {is_saved} | {is_escalated} | {count} |");
    }
    assert!(cases.iter().any(|case| case.confirmed_at.is_some()), "no click was confirmed");
}
