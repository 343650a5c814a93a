//! The sink over a network with faults.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::{Clock, Random, Secret};
use tidegate_event::Event;
use tidegate_harness::extent::seeds;
use tidegate_sink::SinkErrorKind::Unauthorized;
use tidegate_sink::{Outcome, Sink, SinkErrorKind};
use tidegate_sink_slack::SlackSink;
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::{Fault, Point, RandomServerFaults};

use crate::common::{CHANNEL, TOKEN, deliver, deliver_until_accepted, kind, service};
use tidegate_testkit::acceptance::serve;

fn sink(url: &str) -> SlackSink {
    sink_with(url, Secret::literal(TOKEN))
}

/// A clock that runs a second with each reading, for deliveries that are repeated without a wait.
#[derive(Default)]
pub(crate) struct FastClock(AtomicU32);

impl Clock for FastClock {
    fn now(&self) -> DateTime<Utc> {
        sample::at() + TimeDelta::seconds(self.0.fetch_add(1, Ordering::Relaxed).into())
    }
}

pub(crate) fn fast_sink(url: &str) -> SlackSink {
    sink(url).with_clock(FastClock::default())
}

fn sink_with(url: &str, token: Secret) -> SlackSink {
    let builder = SlackSink::builder().with_channel(CHANNEL).with_token(token).with_endpoint(url);
    builder.with_timeout(Duration::from_secs(5)).build().expect("a sink")
}

#[tokio::test]
async fn finds_a_message_after_a_lost_response() {
    for fault in [Fault::Reset(Point::Applied), Fault::status_after(500), Fault::Close(Point::HalfHead)] {
        let slack = service();
        let server = serve(&slack).await;
        let sink = sink(&server.url());
        server.script([fault.clone()]);
        let disk = Episode::new("disk-usage");
        let first = sample::delivery(disk.open());
        assert!(kind(&deliver(&sink, &first).await).is_some_and(SinkErrorKind::may_have_applied), "{fault:?}");
        // Newer messages, so that the search needs several pages.
        for number in 2..7 {
            deliver_until_accepted(&sink, Episode::numbered("core-load", number).open(), None).await;
        }
        let Outcome::Accepted(receipt) = deliver(&sink, &first.with_maybe_applied()).await else {
            panic!("not accepted")
        };
        let closed = disk.close();
        deliver_until_accepted(&sink, closed.clone(), receipt).await;
        let shown = slack.shown(&closed);
        assert_eq!((shown.open, shown.copies), (false, 1), "{fault:?}");
    }
}

#[tokio::test]
async fn marks_each_duplicate_if_the_token_cannot_search() {
    for seed in seeds(10, 30) {
        let slack = service().without_history();
        let server = serve(&slack).await.with_faults(RandomServerFaults::new(Random::seeded(seed), 3));
        let sink = fast_sink(&server.url());
        let disk = Episode::new("disk-usage");
        let receipt = deliver_until_accepted(&sink, disk.open(), None).await;
        let closed = disk.close();
        deliver_until_accepted(&sink, closed.clone(), receipt).await;
        assert!(!slack.shown(&closed).open, "seed {seed}");
        let received = server.received().into_iter();
        let posts: Vec<_> = received.filter(|one| one.request.uri().path() == "/chat.postMessage").collect();
        let first = posts.iter().position(|one| one.applied).expect("a post");
        for duplicate in posts.iter().skip(first + 1) {
            let body = String::from_utf8_lossy(duplicate.request.body()).into_owned();
            assert!(body.contains("This may be a duplicate"), "seed {seed}: {body}");
        }
    }
}

#[tokio::test]
async fn reports_an_invalid_token_without_showing_it() {
    let server = serve(&service()).await;
    let sink = sink_with(&server.url(), Secret::literal("xoxb-another-s3cret"));
    let Outcome::Failed(error) = deliver(&sink, &sample::delivery(sample::issue())).await else { panic!("accepted") };
    assert_eq!(error.kind(), Unauthorized);
    let probe = sink.probe().await.expect_err("an invalid token");
    assert_eq!((probe.kind(), probe.to_string()), (error.kind(), error.to_string()));
    assert!(!format!("{error:?} {probe:?} {sink:?}").contains("s3cret"));
    let missing = sink_with(&server.url(), Secret::from_env("TIDEGATE_NOT_SET"));
    let error = missing.probe().await.expect_err("no token");
    assert_eq!(error.to_string(), "cannot read Slack's `token`: unauthorized");
}

#[tokio::test]
async fn rejects_logs_without_a_request() {
    let server = serve(&service()).await;
    let log: Event = sample::log("a line").into();
    assert!(matches!(deliver(&sink(&server.url()), &sample::delivery(log)).await, Outcome::Rejected(_)));
    assert_eq!(server.received().len(), 0);
}
