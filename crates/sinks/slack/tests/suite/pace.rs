//! Slack's rate limits, for deliveries that need several requests of a method.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{self, StreamExt};
use http::{Request, Response};
use serde_json::Value;
use tidegate_http::{HttpSink, Transport, TransportError};
use tidegate_sink::{Delivery, Outcome, Sink};
use tidegate_sink_slack::{Paced, Slack};
use tidegate_testkit::model::{SlackMessage, SlackService};
use tidegate_testkit::sample::{self, Episode};
use tokio::time::Instant;

use crate::common::{CHANNEL, TOKEN, bot, error};
use tidegate_harness::simulation::clock::SimulatedClock;

/// Passes requests to the mock. Responses take 100 ms. With `rejects_blocks`, messages must be plain text.
struct Direct {
    slack: SlackService,
    rejects_blocks: bool,
}

#[async_trait]
impl Transport for Direct {
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        let response = self.slack.answer(&request);
        tokio::time::sleep(Duration::from_millis(100)).await;
        let body: Value = serde_json::from_slice(request.body()).unwrap_or_default();
        let has_blocks = body["blocks"].as_array().is_some_and(|blocks| !blocks.is_empty());
        Ok(if self.rejects_blocks && has_blocks { error("invalid_blocks") } else { response })
    }
}

fn slack(page: usize) -> SlackService {
    SlackService::new(CHANNEL, TOKEN).with_clock(SimulatedClock::new()).with_rates().with_page(page)
}

fn sink(slack: &SlackService, rejects_blocks: bool) -> HttpSink<Slack, Paced<Direct>> {
    let transport = Paced::new(Direct { slack: slack.clone(), rejects_blocks });
    HttpSink::new(bot(), transport).with_clock(SimulatedClock::new())
}

/// Delivers at the lane's highest rate: four at a time, three at once and then one every 4/3 s.
async fn deliver(sink: &HttpSink<Slack, Paced<Direct>>, deliveries: Vec<Delivery>) {
    let (start, interval) = (Instant::now(), Duration::from_secs(4) / 3);
    let numbered = deliveries.into_iter().zip(0_u32..);
    let outcomes = stream::iter(numbered).map(|(delivery, number)| async move {
        tokio::time::sleep_until(start + interval * number.saturating_sub(2)).await;
        sink.deliver(&[delivery]).await.expect("outcomes").remove(0)
    });
    let outcomes: Vec<Outcome> = outcomes.buffered(4).collect().await;
    assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Accepted(_))), "{outcomes:?}");
}

fn assert_not_limited(slack: &SlackService) {
    let requests = slack.requests().into_iter();
    let limited = requests.filter(|request| request.error.as_deref() == Some("ratelimited"));
    assert_eq!(limited.map(|request| request.method).collect::<Vec<_>>(), [""; 0]);
}

fn first(number: u32) -> Delivery {
    sample::delivery(Episode::numbered("disk-usage", number).open())
}

fn repeated(number: u32) -> Delivery {
    first(number).with_maybe_applied()
}

#[tokio::test(start_paused = true)]
async fn searches_of_many_pages_stay_within_the_limit() {
    let slack = slack(10);
    let sink = sink(&slack, false);
    for number in 100..140 {
        deliver(&sink, vec![first(number)]).await;
        tokio::time::advance(Duration::from_secs(2)).await;
    }
    deliver(&sink, (0..60).map(repeated).collect()).await;
    assert_not_limited(&slack);
    let searches = slack.requests().iter().filter(|request| request.method == "conversations.history").count();
    assert!(searches > 4 * 60, "{searches}");
}

#[tokio::test(start_paused = true)]
async fn each_further_page_of_a_search_waits() {
    let slack = slack(2);
    let sink = sink(&slack, false);
    deliver(&sink, (0..6).map(first).collect()).await;
    let start = Instant::now();
    deliver(&sink, vec![repeated(0)]).await;
    assert_eq!(slack.messages().iter().map(SlackMessage::edits).collect::<Vec<_>>(), [1, 0, 0, 0, 0, 0]);
    let duration = start.elapsed().as_secs_f64();
    assert!((2.6..3.0).contains(&duration), "two further pages, 4/3 s each, and four responses: {duration}");
}

#[tokio::test(start_paused = true)]
async fn repeated_posts_after_a_rejected_layout_stay_within_the_limit() {
    let slack = slack(usize::MAX);
    deliver(&sink(&slack, true), (0..100).map(first).collect()).await;
    assert_not_limited(&slack);
    assert_eq!(slack.requests().len(), 200);
}

#[tokio::test(start_paused = true)]
async fn first_requests_do_not_wait() {
    let slack = slack(usize::MAX);
    let sink = sink(&slack, false);
    let start = Instant::now();
    for number in 0..20 {
        sink.deliver(&[first(number)]).await.expect("outcomes");
    }
    assert_eq!(start.elapsed(), Duration::from_secs(2), "20 responses");
    let start = Instant::now();
    sink.probe().await.expect("a probe");
    assert_eq!(start.elapsed(), Duration::from_millis(100));
}
