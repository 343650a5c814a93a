//! Clients that disconnect during a request.

use axum::body::Body;
use axum::http::Request;
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use tidegate_base::Secret;
use tidegate_event::{Event, EventKind, IssueState};
use tidegate_router::{Integration, Router, Subscription};
use tidegate_sink::sink_fn;
use tidegate_status::{Status, StatusPage};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::timeout;

use crate::client::TIMEOUT;

#[tokio::test]
async fn test_issue_is_closed_after_the_client_has_disconnected() {
    static PERMITS: Semaphore = Semaphore::const_new(0);
    let (sender, mut received) = mpsc::unbounded_channel();
    let sink = sink_fn("service", move |event| {
        if let Event::Issue(issue) = &*event {
            sender.send(issue.state).expect("the test runs");
        }
        async {
            let _permit = PERMITS.acquire().await.expect("never closed");
            Ok(())
        }
    });
    let integration = Integration::new("ops", sink, Subscription::new([EventKind::Issue]));
    let router = Router::builder().with_integration(integration).build().expect("a valid router");
    let service =
        Status::new(router.handle()).with_page(StatusPage::new().with_token(Secret::literal("s3cret"))).into_service();
    tokio::spawn(router.run());

    let request = Request::post("/api/v1/integrations/ops/test").header("authorization", "Bearer s3cret");
    let response = TowerToHyperService::new(service).call(request.body(Body::empty()).expect("a request"));
    // The server drops the response when the client disconnects.
    let opened = tokio::select! {
        response = response => panic!("the test has ended: {response:?}"),
        state = received.recv() => state,
    };
    assert_eq!(opened, Some(IssueState::Open));
    PERMITS.add_permits(1);
    let closed = timeout(TIMEOUT, received.recv()).await.expect("the issue is closed");
    assert_eq!(closed, Some(IssueState::Closed));
}
