//! The search for a message after a lost response.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use tidegate_base::Secret;
use tidegate_http::{HttpSink, Transport, TransportError, TransportErrorKind};
use tidegate_sink::{Delivery, Outcome};
use tidegate_sink_slack::{Slack, SlackSink};
use tidegate_testkit::model::{SlackMessage, SlackService};
use tidegate_testkit::sample::{self, Episode};

use crate::common::{CHANNEL, TOKEN, bot, deliver, deliver_episode, deliver_until_accepted, error, next};
use tidegate_harness::simulation::clock::SimulatedClock;

const NAME: &str = "#on-call";

/// Passes requests to the mock, and loses single responses.
#[derive(Clone)]
struct Network {
    slack: SlackService,
    /// The method whose response is lost, and how many of its responses arrive before that.
    lost: Arc<Mutex<Option<(&'static str, usize)>>>,
}

impl Network {
    fn lose(&self, method: &'static str, after: usize) {
        *self.lost.lock().expect("a lock") = Some((method, after));
    }
}

#[async_trait]
impl Transport for Network {
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        // Only this method accepts the name of a channel.
        let is_post = request.uri().path().ends_with("chat.postMessage");
        let resolve = |body: Bytes| String::from_utf8_lossy(&body).replace(NAME, CHANNEL).into();
        let request = if is_post { request.map(resolve) } else { request };
        let response = self.slack.answer(&request);
        let mut lost = self.lost.lock().expect("a lock");
        match &mut *lost {
            Some((method, after)) if request.uri().path().ends_with(*method) => {
                if let Some(left) = after.checked_sub(1) {
                    *after = left;
                    return Ok(response);
                }
                *lost = None;
                Err(TransportError::new(TransportErrorKind::Interrupted, "lost for the test"))
            }
            _ => Ok(response),
        }
    }
}

/// A channel with a message whose response was lost, and `newer` messages after it.
struct Channel {
    network: Network,
    sink: HttpSink<Slack, Network>,
    lost: Episode,
}

impl Channel {
    async fn new(slack: SlackService, newer: u32) -> Self {
        let network = Network { slack: slack.with_clock(SimulatedClock::new()), lost: Arc::default() };
        let sink = HttpSink::new(bot(), network.clone()).with_clock(SimulatedClock::new());
        let channel = Self { network, sink, lost: Episode::new("disk-usage") };
        channel.network.lose("chat.postMessage", 0);
        let outcome = deliver(&channel.sink, &sample::delivery(channel.lost.open())).await;
        assert!(matches!(outcome, Outcome::Failed(_)), "{outcome:?}");
        for number in 100..100 + newer {
            channel.post(number).await;
        }
        channel
    }

    /// Posts a message about another issue.
    async fn post(&self, number: u32) {
        let outcome = deliver(&self.sink, &sample::delivery(Episode::numbered("core-load", number).open())).await;
        assert!(matches!(outcome, Outcome::Accepted(_)), "{outcome:?}");
    }

    /// Repeats the delivery whose response was lost.
    async fn repeat(&self) -> Outcome {
        deliver(&self.sink, &sample::delivery(self.lost.open()).with_maybe_applied()).await
    }

    /// Repeats it every ten seconds until it is accepted. Returns the note for the delivery history.
    async fn repeat_until_accepted(&self) -> Option<String> {
        for _ in 0..60 {
            if let Outcome::Accepted(receipt) = self.repeat().await {
                return receipt.expect("a receipt").note().map(str::to_owned);
            }
            tokio::time::advance(Duration::from_secs(10)).await;
        }
        panic!("never accepted");
    }

    /// Returns the messages about the issue whose response was lost.
    fn copies(&self) -> Vec<SlackMessage> {
        self.network.slack.about(&self.lost.open().episode.to_string())
    }

    /// Returns the number of searches that Slack answered, and of those that it throttled.
    fn searches(&self) -> (usize, usize) {
        let requests = self.network.slack.requests().into_iter();
        let searches: Vec<_> = requests.filter(|request| request.method == "conversations.history").collect();
        let throttled = searches.iter().filter(|request| request.error.is_some()).count();
        (searches.len() - throttled, throttled)
    }
}

fn slack() -> SlackService {
    SlackService::new(CHANNEL, TOKEN)
}

#[tokio::test(start_paused = true)]
async fn continues_at_the_throttled_page() {
    let channel = Channel::new(slack().with_distributed_app(), 20).await;
    let Outcome::Failed(error) = channel.repeat().await else { panic!("found too early") };
    assert!(error.is_of_item() && error.retry_after().is_none(), "other messages must not wait: {error:?}");
    channel.post(200).await;
    tokio::time::advance(Duration::from_secs(61)).await;
    assert!(matches!(channel.repeat().await, Outcome::Accepted(_)));
    assert_eq!(channel.searches(), (2, 1));
    let copies = channel.copies();
    assert_eq!((copies.len(), copies[0].edits()), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn sends_no_search_while_slack_accepts_none() {
    let channel = Channel::new(slack().with_distributed_app(), 40).await;
    for seconds in 0..60 {
        let Outcome::Failed(error) = channel.repeat().await else { panic!("found too early") };
        let expected = format!("it continues in {} s", 61 - seconds);
        assert!(error.context().ends_with(&expected), "{error}");
        tokio::time::advance(Duration::from_secs(1)).await;
    }
    assert_eq!(channel.searches(), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn posts_once_if_the_search_takes_too_long() {
    let channel = Channel::new(slack().with_distributed_app(), 100).await;
    let start = tokio::time::Instant::now();
    let note = channel.repeat_until_accepted().await.expect("a note");
    assert_eq!(note, "posted as a possible duplicate: Slack delayed the search for an earlier copy for over 2 min");
    let minutes = start.elapsed().as_secs_f64() / 60.0;
    assert!((1.0..2.0).contains(&minutes), "{minutes}");
    let copies = channel.copies();
    assert_eq!((copies.len(), copies[0].mentions("a duplicate"), copies[1].mentions("a duplicate")), (2, false, true));
}

#[tokio::test(start_paused = true)]
async fn searches_again_if_the_response_to_the_second_post_is_lost() {
    let channel = Channel::new(slack().with_distributed_app(), 100).await;
    channel.network.lose("chat.postMessage", 0);
    assert_eq!(channel.repeat_until_accepted().await, None, "the first page shows the second post");
    assert_eq!(channel.copies().iter().map(SlackMessage::edits).collect::<Vec<_>>(), [0, 1]);
}

#[tokio::test(start_paused = true)]
async fn continues_at_the_page_whose_response_was_lost() {
    let channel = Channel::new(slack().with_page(5), 22).await;
    channel.network.lose("conversations.history", 2);
    assert!(matches!(channel.repeat().await, Outcome::Failed(_)));
    assert!(matches!(channel.repeat().await, Outcome::Accepted(_)));
    assert_eq!(channel.searches(), (6, 0), "five pages, one of them twice");
    assert_eq!(channel.copies().len(), 1);
}

#[test]
fn starts_again_once_if_the_cursor_has_expired() {
    let delivery: Delivery = sample::delivery(sample::issue()).with_maybe_applied();
    let expired = [error("invalid_cursor"), error("invalid_cursor")];
    let (method, body) = next(&bot(), &delivery, &expired[..1]);
    assert_eq!((method.as_str(), body.get("cursor")), ("conversations.history", None));
    assert_eq!(next(&bot(), &delivery, &expired).0, "chat.postMessage");
}

/// Starts a sink that has only the name of the channel.
fn by_name(network: &Network) -> HttpSink<Slack, Network> {
    let builder = SlackSink::builder().with_channel(NAME).with_token(Secret::literal(TOKEN));
    HttpSink::new(builder.build_dialect().expect("a dialect"), network.clone()).with_clock(SimulatedClock::new())
}

#[tokio::test(start_paused = true)]
async fn messages_in_a_named_channel_are_edited_and_found_by_its_id() {
    let slack = SlackService::new(CHANNEL, TOKEN).with_clock(SimulatedClock::new());
    let network = Network { slack: slack.clone(), lost: Arc::default() };
    let green = |episode: &Episode| -> Vec<bool> {
        slack.about(&episode.open().episode.to_string()).iter().map(SlackMessage::is_green).collect()
    };
    let [first, second, third] = [1, 2, 3].map(|number| Episode::numbered("disk-usage", number));

    // Without any response, there is no ID for a search.
    let sink = by_name(&network);
    network.lose("chat.postMessage", 0);
    let receipt = deliver_until_accepted(&sink, first.open(), None).await.expect("a receipt");
    assert!(receipt.note().is_some_and(|note| note.contains("`channel_id` is a name")), "{receipt:?}");

    network.lose("chat.postMessage", 0);
    deliver_episode(&sink, &second).await;
    assert_eq!(green(&second), [true]);

    // After a restart, the ID comes from a receipt.
    let sink = by_name(&network);
    deliver_until_accepted(&sink, first.close(), Some(receipt)).await;
    assert_eq!(green(&first), [false, true]);
    network.lose("chat.postMessage", 0);
    deliver_episode(&sink, &third).await;
    assert_eq!(green(&third), [true]);
}
