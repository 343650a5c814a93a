//! The service rejects everything for two minutes, with a response that the sink does not know.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use tidegate_event::{EventKind, Signal};
use tidegate_router::{Handle, SINK_UNAVAILABLE};
use tidegate_sink::Sink;
use tokio::time::sleep;

use super::machine::{HIGH, Machine, Process};
use super::{Endpoint, Mock, Rig, SinkTests, assert_stored, rule};
use crate::{Crash, sample};

const MINUTE: Duration = Duration::from_mins(1);

impl<S: Sink + Debug + 'static, M: Mock, E: Endpoint> SinkTests<S, M, E> {
    pub(super) async fn check_rejections(&self) {
        let Rig { sink, mock, server } = self.rig().await;
        if !server.set_rejecting(true) {
            return;
        }
        println!("two minutes of rejections");
        let machine = Machine::default();
        let server = Arc::new(server);
        let endpoint = Arc::clone(&server);
        machine.run(sink, Crash::never(), async move |process| outage(process, &*endpoint).await).await;
        for issue in machine.issues.lock().values() {
            self.assert_shown(&mock, issue);
        }
        assert_stored(&mock, &machine.published.lock());
    }
}

async fn outage(process: Process, server: &impl Endpoint) {
    let handle = &process.handle;
    process.measure(HIGH).await;
    if process.profile.kinds().contains(EventKind::Notification) {
        handle.publish(vec![Signal::from(sample::notification("backup"))]).await.expect("the router runs");
    }
    // A sink that searches for invalid lines itself rejects a few, so it needs more.
    process.publish_bulk().await;
    process.publish_bulk().await;
    sleep(MINUTE).await;
    rule::OUTAGE.check(is_reported(handle).await, "no issue after a minute of rejections");
    sleep(MINUTE).await;
    server.set_rejecting(false);
    sleep(2 * MINUTE).await;
    rule::OUTAGE.check(!is_reported(handle).await, "the service accepts events, but the issue is still open");
    for status in handle.snapshot().await.expect("the router runs").integrations {
        let undelivered = (status.issues_waiting, status.batch_waiting, status.rejected);
        rule::OUTAGE.check(undelivered == (0, 0, 0), format_args!("events were not delivered: {status:?}"));
    }
}

async fn is_reported(handle: &Handle) -> bool {
    let snapshot = handle.snapshot().await.expect("the router runs");
    snapshot.issues.iter().any(|issue| **issue.key.kind() == *SINK_UNAVAILABLE)
}
