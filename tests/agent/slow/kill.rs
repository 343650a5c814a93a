//! Kills the program at random moments: Slack shows every acknowledged event exactly once, a webhook receiver gets the
//! events of each issue in order, and every issue that ended is closed in both. `TIDEGATE_KILLS` sets the number of kills
//! (default 100), `TIDEGATE_SEED` the random moments.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use tidegate::base::Random;
use tidegate_testkit::model::{SlackMessage, WebhookReceiver};
use tidegate_testkit::server::{Fault, Point, RetryAfter, Server};
use tokio::time::{Instant, sleep, timeout};

use crate::common::TIME_LIMIT;
use crate::common::services::SIGNING_SECRET;
use crate::common::slack::Slack;
use crate::feed::Feed;

/// The range of the time from start to kill, in seconds.
const SHORTEST_LIFE: f64 = 0.005;
const LONGEST_LIFE: f64 = 2.0;
/// The number of kills, unless `TIDEGATE_KILLS` is set.
const KILLS: u64 = 40;
/// The maximum for one state folder: a look-up in Slack finds messages among the last thousand.
const KILLS_PER_STATE: u64 = 100;
const LONGEST_PAUSE: Duration = Duration::from_millis(400);
const VOLUMES: usize = 6;
const NOTIFIERS: u64 = 4;

pub(crate) fn variable(name: &str, default: u64) -> u64 {
    tidegate_harness::extent::number(name).unwrap_or(default)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_events_are_delivered_once_despite_kills() {
    let (mut kills, mut seed) = (variable("TIDEGATE_KILLS", KILLS), variable("TIDEGATE_SEED", 5));
    while kills > 0 {
        kill_repeatedly(kills.min(KILLS_PER_STATE), seed).await;
        kills = kills.saturating_sub(KILLS_PER_STATE);
        seed += 1;
    }
}

async fn kill_repeatedly(kills: u64, seed: u64) {
    println!("TIDEGATE_KILLS={kills} TIDEGATE_SEED={seed}");
    let mut random = Random::seeded(seed);
    let is_faulty = Arc::new(AtomicBool::new(false));
    let mut slack = Slack::start().await;
    slack.server = slack.server.with_faults(faults(random.fork(), Arc::clone(&is_faulty)));
    let webhook = WebhookReceiver::new([SIGNING_SECRET]);
    let mock = webhook.clone();
    let hook = Server::start(move |request| mock.answer(request)).await;
    let hook = hook.with_faults(faults(random.fork(), Arc::clone(&is_faulty)));
    let integration = format!(
        "\n[[integration]]\nname = \"hook\"\nsink = \"webhook\"\nurl = \"{}\"\nsecret = \"{SIGNING_SECRET}\"\n\
         timeout = \"3s\"\nupdate_interval = \"1s\"\n",
        hook.url()
    );
    let (site, feed) =
        Feed::site(&(slack.integration("ops", "update_interval = \"1s\"\nnew_issues_per_minute = 0") + &integration));
    let is_over = Arc::new(AtomicBool::new(false));
    let volumes: Vec<_> = (0..VOLUMES)
        .map(|n| tokio::spawn(fill_and_free(feed.clone(), format!("/volume-{n}"), random.fork(), Arc::clone(&is_over))))
        .collect();
    let notifiers: Vec<_> =
        (0..NOTIFIERS).map(|n| tokio::spawn(notify(feed.clone(), n, random.fork(), Arc::clone(&is_over)))).collect();

    for _ in 0..kills {
        is_faulty.store(random.one_in(3), Ordering::SeqCst);
        let agent = site.start();
        sleep(life(&mut random)).await;
        let output = agent.kill();
        assert!(!output.contains("panicked") && !output.contains("ERROR"), "{output}");
    }

    slack.server.heal();
    hook.heal();
    is_faulty.store(false, Ordering::SeqCst);
    is_over.store(true, Ordering::SeqCst);
    let agent = site.start();
    let (mut histories, mut notifications) = (Vec::new(), Vec::new());
    for volume in volumes {
        histories.push(timeout(TIME_LIMIT, volume).await.expect("acknowledged").expect("no panic"));
    }
    for notifier in notifiers {
        notifications.extend(timeout(TIME_LIMIT, notifier).await.expect("acknowledged").expect("no panic"));
    }
    let errors =
        || [errors(&slack, &histories, &notifications), webhook_errors(&webhook, &histories, &notifications)].concat();
    let began = Instant::now();
    while !errors().is_empty() && began.elapsed() < TIME_LIMIT {
        sleep(Duration::from_millis(100)).await;
    }
    // A second copy of a message would arrive by then.
    sleep(Duration::from_secs(2)).await;
    assert_eq!(errors(), [""; 0], "seed {seed}");
    assert_eq!([slack.service.complaints(), webhook.complaints()].concat(), [""; 0]);
    let (received, repeated) = (webhook.messages().len(), webhook.repeated());
    println!("{kills} kills: the webhook received {received} events and {repeated} repetitions");
    assert_eq!(feed.wrong_cursors(), [""; 0]);
    let output = agent.stop().await;
    assert!(!output.contains("Not delivered"), "{output}");
    assert_eq!(site.succeed(&["dead", "list"]), "There are no dead letters.\n");
}

/// Returns a duration in the allowed range. Each order of magnitude is equally likely: many kills hit the start.
fn life(random: &mut Random) -> Duration {
    let exponent = random.duration(Duration::from_secs(1)).as_secs_f64();
    Duration::from_secs_f64(SHORTEST_LIFE * (LONGEST_LIFE / SHORTEST_LIFE).powf(exponent))
}

/// Delays a third of the responses, so that kills hit between a change and its response. While `is_faulty`, a quarter of the
/// requests fails.
fn faults(mut random: Random, is_faulty: Arc<AtomicBool>) -> impl FnMut(&Request<Bytes>) -> Fault + Send {
    move |_| {
        if is_faulty.load(Ordering::SeqCst) && random.one_in(4) {
            return match random.below(8) {
                0 => Fault::status(500),
                1 => Fault::status_after(500),
                2 => Fault::throttled(RetryAfter::Seconds(1)),
                3 => Fault::Close(Point::Request),
                4 => Fault::Close(Point::Applied),
                5 => Fault::Reset(Point::Applied),
                6 => Fault::Reset(Point::HalfBody),
                _ => Fault::Hang(Point::Applied),
            };
        }
        if random.one_in(3) { Fault::Delay(random.duration(Duration::from_millis(150))) } else { Fault::None }
    }
}

struct VolumeHistory {
    volume: String,
    /// How often the usage exceeded the limit.
    episodes: usize,
    is_full: bool,
}

/// Fills and frees a volume until `is_over`.
async fn fill_and_free(feed: Feed, volume: String, mut random: Random, is_over: Arc<AtomicBool>) -> VolumeHistory {
    let mut history = VolumeHistory { volume, episodes: 0, is_full: false };
    while !is_over.load(Ordering::SeqCst) {
        // A full volume may stay full and only change its severity.
        if !(history.is_full && random.one_in(3)) {
            history.is_full = !history.is_full;
            history.episodes += usize::from(history.is_full);
        }
        let percent = if history.is_full { 81 + random.below(19) } else { 10 + random.below(70) };
        feed.fill(&history.volume, percent as f64 / 100.0).await;
        sleep(random.duration(LONGEST_PAUSE)).await;
    }
    history
}

/// Sends notifications until `is_over`, and returns their IDs.
async fn notify(feed: Feed, notifier: u64, mut random: Random, is_over: Arc<AtomicBool>) -> Vec<String> {
    let mut ids = Vec::new();
    while !is_over.load(Ordering::SeqCst) {
        let id = format!("{notifier}-{}", ids.len());
        feed.notify(&id).await;
        ids.push(id);
        sleep(random.duration(LONGEST_PAUSE)).await;
    }
    ids
}

/// Compares the messages to the webhook with the events. Repetitions have the same ID, so the receiver has dropped them.
fn webhook_errors(webhook: &WebhookReceiver, histories: &[VolumeHistory], notifications: &[String]) -> Vec<String> {
    let messages = webhook.messages();
    let mut errors = Vec::new();
    for id in notifications {
        let count = messages.iter().filter(|message| message.data["id"] == **id).count();
        if count != 1 {
            errors.push(format!("webhook: {count} messages for notification {id}"));
        }
    }
    for VolumeHistory { volume, episodes, is_full } in histories {
        let of_volume = messages.iter().filter(|message| message.data["key"]["resource"]["part"] == **volume);
        let events: Vec<(&str, u64, &str)> = of_volume
            .map(|message| {
                let text = |key: &str| message.data[key].as_str().unwrap_or("none");
                (text("episode"), message.data["sequence"].as_u64().unwrap_or(0), text("state"))
            })
            .collect();
        let starts = events.windows(2).filter(|pair| pair[0].0 != pair[1].0).count() + usize::from(!events.is_empty());
        let is_ordered = events.windows(2).all(|pair| pair[0].0 != pair[1].0 || pair[0].1 < pair[1].1);
        let is_open = events.last().is_some_and(|(.., state)| *state != "closed");
        if starts != *episodes || !is_ordered || is_open != *is_full {
            errors.push(format!("webhook, {volume}: {episodes} episodes, full: {is_full}, but it received {events:?}"));
        }
    }
    errors
}

/// Compares the messages in Slack with the events.
fn errors(slack: &Slack, histories: &[VolumeHistory], notifications: &[String]) -> Vec<String> {
    let mut errors = Vec::new();
    let mut messages: BTreeMap<String, Vec<SlackMessage>> = BTreeMap::new();
    for message in slack.service.all() {
        messages.entry(message.id().unwrap_or("none").to_owned()).or_default().push(message);
    }
    for (id, copies) in messages.iter().filter(|(_, copies)| copies.len() > 1) {
        errors.push(format!("{} messages for {id}: {:?}", copies.len(), copies[0].text()));
    }
    for id in notifications {
        if messages.remove(id).is_none() {
            errors.push(format!("no message for notification {id}"));
        }
    }
    // The remaining messages show issues.
    for VolumeHistory { volume, episodes, is_full } in histories {
        let of_volume: Vec<_> = messages.values().flatten().filter(|message| message.mentions(volume)).collect();
        let open = of_volume.iter().filter(|message| message.is_open()).count();
        if of_volume.len() != *episodes || open != usize::from(*is_full) {
            let count = of_volume.len();
            errors.push(format!("{volume}: {count} messages, {open} open; episodes: {episodes}, full: {is_full}"));
        }
    }
    let (shown, expected) = (
        messages.values().map(Vec::len).sum::<usize>(),
        histories.iter().map(|history| history.episodes).sum::<usize>(),
    );
    if shown != expected {
        errors.push(format!("{shown} messages for {expected} episodes"));
    }
    errors
}
