use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response, Uri};
use tidegate_http::{HttpTransport, Transport, TransportError};
use tidegate_sink_webhook::WebhookSink;
use tidegate_testkit::conformance::Suite;
use tidegate_testkit::model::WebhookReceiver;
use tidegate_testkit::sample;
use tidegate_testkit::server::Fault;

use crate::common::{SECRET, URL, clock, receiver, webhook};
use crate::mock::MockedSink;

/// The largest body accepted by the mock.
const LIMIT: usize = 1_000_000;

/// Sends all requests to the mock, so that every sink has the same destination.
struct Redirected {
    transport: HttpTransport,
    to: Uri,
}

#[async_trait]
impl Transport for Redirected {
    async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        *request.uri_mut() = self.to.clone();
        self.transport.send(request).await
    }
}

type Mocked = MockedSink<WebhookSink<Redirected>, WebhookReceiver>;

async fn mocked(fault: Fault) -> Mocked {
    Mocked::new(receiver().with_limit(LIMIT), fault, |url| {
        let to = format!("{url}/hook/s3cretPath").parse().expect("a URL");
        let transport = Redirected { transport: HttpTransport::new().expect("a transport"), to };
        WebhookSink::new(webhook(URL).build_dialect().expect("a webhook"), transport).with_clock(clock())
    })
    .await
}

/// The rule about revoked secrets does not apply: it requires a probe that checks the secret. See `network.rs`.
#[tokio::test]
async fn passes_the_conformance_suite() {
    let suite = Suite::new(async || mocked(Fault::None).await)
        .with_view(|sink: &Mocked, issue| sink.mock.shown(issue))
        .with_rejected(sample::log(&"x".repeat(LIMIT)))
        .with_secrets([SECRET, "s3cretPath"])
        .with_server_faults(mocked)
        .await;
    let report = suite.run().await;
    println!("{report}");
    report.assert_passed();
}
