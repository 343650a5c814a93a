//! A webhook receiver for both programs, which compares their messages with the posted alerts.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use serde_json::Value;
use tokio::time::sleep;

use super::load::Posted;
use crate::http::{Message, Server, empty_response};

/// The time for the last messages. It exceeds Alertmanager's `group_interval` and its wait for a peer.
const LAST_MESSAGES: Duration = Duration::from_secs(40);

/// A message about an alert. Alertmanager sends no IDs and episodes.
struct Arrival {
    at: Instant,
    is_close: bool,
    id: Option<String>,
    episode: Option<String>,
}

#[derive(Default)]
struct State {
    arrivals: HashMap<usize, Vec<Arrival>>,
    /// The number of messages about permanent alerts.
    permanent: usize,
    /// When each process last sent a message.
    last_sent: [Option<Instant>; 2],
}

impl State {
    fn record(&mut self, request: &Message) -> Option<()> {
        let at = Instant::now();
        let body: Value = serde_json::from_slice(&request.body).ok()?;
        let labels = body.get("commonLabels").unwrap_or(&body["data"]["key"]["labels"]);
        match labels["alertname"].as_str()? {
            "Permanent" => self.permanent += 1,
            "Load" => {
                let id = request.head.lines().find_map(|line| line.strip_prefix("webhook-id: "));
                let arrival = Arrival {
                    at,
                    is_close: body["type"] == "issue.closed" || body["status"] == "resolved",
                    id: id.map(str::to_owned),
                    episode: body["data"]["episode"].as_str().map(str::to_owned),
                };
                self.arrivals.entry(labels["instance"].as_str()?.parse().ok()?).or_default().push(arrival);
                self.last_sent[usize::from(request.head.starts_with("post /?from=1"))] = Some(at);
            }
            _ => {}
        }
        Some(())
    }
}

#[derive(Clone)]
pub(super) struct Receiver {
    server: Arc<Server>,
    state: Arc<Mutex<State>>,
}

impl Receiver {
    pub(super) fn start() -> Self {
        let state = Arc::<Mutex<State>>::default();
        let shared = Arc::clone(&state);
        let server = Server::start(move |request| {
            shared.lock().expect("no panic").record(request);
            Some(empty_response(200))
        });
        Self { server: Arc::new(server), state }
    }

    /// Returns the URL for one process. Both URLs are the same destination, because only the query differs.
    pub(super) fn url(&self, index: usize) -> String {
        format!("http://{}/?from={index}", self.server.address)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic")
    }

    pub(super) fn permanent(&self) -> usize {
        self.state().permanent
    }

    /// Waits for the next message of one process, or of either. Returns the index of its sender.
    pub(super) async fn next_sender(&self, only: Option<usize>) -> usize {
        let began = Instant::now();
        loop {
            let last_sent = self.state().last_sent;
            let has_sent = |index: &usize| last_sent[*index] > Some(began) && only.is_none_or(|only| only == *index);
            if let Some(index) = (0..2).find(has_sent) {
                return index;
            }
            assert!(began.elapsed() < Duration::from_mins(3), "no message arrives");
            sleep(Duration::from_millis(5)).await;
        }
    }

    /// Waits for the last messages, and compares all messages with the posted alerts.
    pub(super) async fn outcome(&self, posted: &[Posted]) -> Outcome {
        let began = Instant::now();
        loop {
            sleep(Duration::from_secs(2)).await;
            let state = self.state();
            let messages = |number: usize| state.arrivals.get(&number).map_or(&[][..], Vec::as_slice);
            let each = posted.iter().enumerate().map(|(number, alert)| Outcome::of(alert, messages(number)));
            let outcome = Outcome::sum(each);
            if outcome.lost + outcome.not_closed == 0 || began.elapsed() > LAST_MESSAGES {
                return outcome;
            }
        }
    }
}

/// Counts of alerts, except for `repeated` and `other_ids`, which count messages.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) alerts: usize,
    pub(super) acknowledged: usize,
    /// Acknowledged, but without a message.
    pub(super) lost: usize,
    /// The last message is not a close.
    pub(super) not_closed: usize,
    /// With a second episode, or open again after the close.
    pub(super) reopened: usize,
    pub(super) repeated: usize,
    /// Repeated with another ID.
    pub(super) other_ids: usize,
    /// The time until the first message, for each alert that has one.
    pub(super) delays: Vec<Duration>,
}

impl Outcome {
    fn of(alert: &Posted, messages: &[Arrival]) -> Self {
        let states: HashSet<_> = messages.iter().map(|message| message.is_close).collect();
        let ids: HashSet<_> = messages.iter().map(|message| (message.is_close, &message.id)).collect();
        let episodes: HashSet<_> = messages.iter().map(|message| &message.episode).collect();
        Self {
            alerts: 1,
            acknowledged: alert.acknowledged.into(),
            lost: (alert.acknowledged && messages.is_empty()).into(),
            not_closed: messages.last().is_some_and(|last| !last.is_close).into(),
            reopened: (episodes.len() > 1 || !messages.is_sorted_by_key(|message| message.is_close)).into(),
            repeated: messages.len() - states.len(),
            other_ids: ids.len() - states.len(),
            delays: messages.first().map(|first| first.at - alert.at).into_iter().collect(),
        }
    }

    pub(super) fn sum(parts: impl Iterator<Item = Self>) -> Self {
        let mut sum = Self::default();
        for part in parts {
            sum.alerts += part.alerts;
            sum.acknowledged += part.acknowledged;
            sum.lost += part.lost;
            sum.not_closed += part.not_closed;
            sum.reopened += part.reopened;
            sum.repeated += part.repeated;
            sum.other_ids += part.other_ids;
            sum.delays.extend(part.delays);
        }
        sum.delays.sort();
        sum
    }

    /// Returns whether each acknowledged alert arrived, and each episode opened and closed once.
    pub(super) fn is_exact(&self) -> bool {
        self.lost + self.not_closed + self.reopened + self.other_ids == 0
    }

    pub(super) fn delay_quantiles(&self) -> String {
        let seconds = |percent: usize| self.delays[(self.delays.len() - 1) * percent / 100].as_secs_f64();
        format!("{:.3} / {:.1} / {:.1} s", seconds(50), seconds(99), seconds(100))
    }
}
