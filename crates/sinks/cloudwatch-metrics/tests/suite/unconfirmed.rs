use std::sync::{Arc, Mutex};

use tidegate_sink::SinkErrorKind::{Throttled, Unavailable, Unconfirmed};
use tidegate_sink::{Delivery, Outcome, Sink};
use tidegate_sink_cloudwatch_metrics::{CloudWatchMetrics, OnUnconfirmed};
use tidegate_testkit::model::CloudWatchService;
use tidegate_testkit::sample;
use tidegate_testkit::server::{Fault, Point};

use crate::common::{MockClient, cloudwatch, is_accepted, is_rejected, kind, over, sink_for, whole};
use tidegate_aws_harness::client::to;
use tidegate_aws_harness::service::{Reply, serve};

const GAUGE: &str = "kurrentdb_sys_cpu";
const COUNTER: &str = "kurrentdb_io_bytes_total";

/// A sink and its mock, which replies to all requests in the same way until that is changed.
struct Rig {
    sink: CloudWatchMetrics,
    mock: CloudWatchService,
    reply: Arc<Mutex<Reply>>,
}

impl Rig {
    fn new(on_unconfirmed: OnUnconfirmed) -> Self {
        let (mock, reply) = (cloudwatch(), Arc::new(Mutex::new(Reply::Lost)));
        let (service, current) = (mock.clone(), Arc::clone(&reply));
        let client = MockClient::new(move |request| current.lock().expect("no panic").respond(&service, request));
        let builder = CloudWatchMetrics::builder(over(client)).with_on_unconfirmed(on_unconfirmed);
        Self { sink: builder.build().expect("a sink"), mock, reply }
    }

    async fn deliver(&self, reply: Reply, batch: &[Delivery]) -> Vec<Outcome> {
        *self.reply.lock().expect("no panic") = reply;
        self.sink.deliver(batch).await.expect("outcomes")
    }
}

fn batch() -> Vec<Delivery> {
    [GAUGE, COUNTER].map(|name| sample::delivery(sample::metric(name, 1.0))).into()
}

/// Returns how often the samples with these names were stored.
fn counts(mock: &CloudWatchService, names: [&str; 2]) -> [usize; 2] {
    let series = mock.series();
    names.map(|name| series.iter().find(|series| series.name == name).map_or(0, |series| whole(series.sample_count())))
}

#[tokio::test]
async fn repeats_gauges_and_rejects_counters_once_the_service_responds() {
    let (rig, batch) = (Rig::new(OnUnconfirmed::Auto), batch());
    for (reply, expected) in
        [(Reply::Lost, Unconfirmed), (Reply::Unavailable, Unavailable), (Reply::Throttled(None), Throttled)]
    {
        let outcomes = rig.deliver(reply, &batch).await;
        assert!(outcomes.iter().all(|outcome| kind(outcome) == Some(expected)), "{outcomes:?}");
    }
    let outcomes = rig.deliver(Reply::Normal, &batch).await;
    assert!(is_accepted(&outcomes[0]) && is_rejected(&outcomes[1]), "{outcomes:?}");
    assert_eq!(counts(&rig.mock, [GAUGE, COUNTER]), [2, 1], "the counter must not be repeated");
    let retried = rig.deliver(Reply::Normal, &batch).await;
    assert!(retried.iter().all(is_accepted), "a dead letter can be retried: {retried:?}");
}

#[tokio::test]
async fn repeats_samples_that_were_not_applied() {
    let rig = Rig::new(OnUnconfirmed::Auto);
    let outcomes = rig.deliver(Reply::Throttled(None), &batch()).await;
    assert!(outcomes.iter().all(|outcome| kind(outcome) == Some(Throttled)));
    assert!(rig.deliver(Reply::Normal, &batch()).await.iter().all(is_accepted));
    assert_eq!(counts(&rig.mock, [GAUGE, COUNTER]), [1, 1]);
}

#[tokio::test]
async fn checks_the_service_before_it_rejects_counters() {
    let (rig, batch) = (Rig::new(OnUnconfirmed::Auto), batch());
    assert_eq!(kind(&rig.deliver(Reply::Lost, &batch[1..]).await[0]), Some(Unconfirmed));
    assert!(kind(&rig.deliver(Reply::Lost, &batch[1..]).await[0]).is_some());
    assert!(is_rejected(&rig.deliver(Reply::Normal, &batch[1..]).await[0]));
}

#[tokio::test]
async fn repeats_or_drops_all_samples_if_configured() {
    for (setting, expected) in [(OnUnconfirmed::Repeat, [2, 2]), (OnUnconfirmed::Drop, [1, 1])] {
        let (rig, batch) = (Rig::new(setting), batch());
        rig.deliver(Reply::Lost, &batch).await;
        let outcomes = rig.deliver(Reply::Normal, &batch).await;
        assert_eq!(outcomes.iter().all(is_accepted), setting == OnUnconfirmed::Repeat, "{outcomes:?}");
        assert_eq!(counts(&rig.mock, [GAUGE, COUNTER]), expected);
        let issue = sample::delivery(sample::issue());
        assert_eq!(kind(&rig.deliver(Reply::Lost, std::slice::from_ref(&issue)).await[0]), Some(Unconfirmed));
        assert!(
            is_accepted(&rig.deliver(Reply::Normal, &[issue.with_maybe_applied()]).await[0]),
            "issues are repeated"
        );
    }
}

#[tokio::test]
async fn does_not_repeat_counters_of_a_cancelled_delivery() {
    // Two namespaces take two requests, of which the second hangs.
    for (name, faults, expected) in [
        (GAUGE, vec![Fault::Hang(Point::Applied)], [2, 1]),
        ("system.network.bytes_total", vec![Fault::None, Fault::Hang(Point::Applied)], [1, 1]),
    ] {
        let mock = cloudwatch();
        let server = serve(&mock).await;
        let sink = sink_for(to(&server.url()));
        let names = [name, COUNTER];
        let batch = names.map(|name| sample::delivery(sample::metric(name, 1.0)));
        let requests = faults.len();
        server.script(faults);
        tokio::select! {
            outcomes = sink.deliver(&batch) => panic!("{outcomes:?}"),
            () = server.wait_for(requests) => {}
        }
        let outcomes = sink.deliver(&batch).await.expect("outcomes");
        assert!(is_accepted(&outcomes[0]) == (name == GAUGE) && is_rejected(&outcomes[1]), "{outcomes:?}");
        assert_eq!(counts(&mock, names), expected);
    }
}
