//! Test helpers for sinks that use the AWS SDK.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use aws_smithy_runtime_api::client::http::{
    HttpClient, HttpConnector, HttpConnectorFuture, HttpConnectorSettings, SharedHttpConnector,
};
use aws_smithy_runtime_api::client::orchestrator::HttpRequest;
use aws_smithy_runtime_api::client::result::ConnectorError;
use aws_smithy_runtime_api::client::runtime_components::RuntimeComponents;
use aws_smithy_types::body::SdkBody;
use bytes::Bytes;
use http::{Request, Response};
use serde_json::Value;
use tidegate_aws::{AwsBuilder, AwsConnection};
use tidegate_base::{Clock, Secret};
use tidegate_sink::{Outcome, SinkErrorKind};
use tidegate_testkit::ManualClock;
pub use tidegate_testkit::acceptance::deliver;

pub const KEY: &str = "AKIDEXAMPLE";
pub const SECRET: &str = "s3cret/wJalrXUtnFEMI";

pub fn connection(clock: impl Clock + 'static) -> AwsBuilder {
    let (id, secret) = (Secret::literal(KEY), Secret::literal(SECRET));
    AwsConnection::builder().with_region("eu-west-1").with_keys(id, secret).with_clock(clock)
}

/// A connection over an HTTP client, at the time of the samples.
pub fn over(client: impl HttpClient + 'static) -> AwsConnection {
    connection(ManualClock::new()).with_http_client(client).build().expect("a connection")
}

/// A connection to a server.
pub fn to(url: &str) -> AwsConnection {
    connection(ManualClock::new()).with_endpoint(url).build().expect("a connection")
}

type Respond = dyn Fn(&Request<Bytes>) -> Option<Response<Bytes>> + Send + Sync;

/// An HTTP client without a network: a function responds to the requests. If it returns `None`, the response is lost.
#[derive(Clone)]
pub struct MockClient {
    respond: Arc<Respond>,
    delay: Duration,
    requests: Arc<Mutex<Vec<Request<Bytes>>>>,
    running: Arc<Mutex<Running>>,
}

#[derive(Default)]
struct Running {
    streams: Vec<Option<String>>,
    most: usize,
}

impl MockClient {
    pub fn new(respond: impl Fn(&Request<Bytes>) -> Option<Response<Bytes>> + Send + Sync + 'static) -> Self {
        let respond = Arc::new(respond);
        Self { respond, delay: Duration::ZERO, requests: Arc::default(), running: Arc::default() }
    }

    /// Returns `responses` in order, and then the last one again and again.
    pub fn scripted(responses: impl IntoIterator<Item = Response<Bytes>>) -> Self {
        let responses = Mutex::new(responses.into_iter().collect::<VecDeque<_>>());
        Self::new(move |_| {
            let mut responses = responses.lock().expect("no panic");
            if responses.len() > 1 { responses.pop_front() } else { responses.front().cloned() }
        })
    }

    /// Delays each response.
    pub fn with_delay(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }

    pub fn requests(&self) -> Vec<Request<Bytes>> {
        self.requests.lock().expect("no panic").clone()
    }

    /// Returns the highest number of parallel requests.
    pub fn most_parallel(&self) -> usize {
        self.running.lock().expect("no panic").most
    }
}

/// Returns the log stream of a request to CloudWatch Logs; it is empty if the request has none.
fn stream(request: &Request<Bytes>) -> Option<String> {
    let body: Value = serde_json::from_slice(request.body()).ok()?;
    Some(body["logStreamName"].as_str().unwrap_or_default().to_owned())
}

impl HttpConnector for MockClient {
    /// # Panics
    /// If another request for the same log stream is running.
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let request = request.try_into_http1x().expect("a request");
        let request = request.map(|body| Bytes::copy_from_slice(body.bytes().expect("in memory")));
        let this = self.clone();
        HttpConnectorFuture::new(async move {
            let stream = stream(&request);
            {
                let mut running = this.running.lock().expect("no panic");
                assert!(stream.is_none() || !running.streams.contains(&stream), "parallel requests for {stream:?}");
                running.streams.push(stream.clone());
                running.most = running.most.max(running.streams.len());
            }
            if !this.delay.is_zero() {
                tokio::time::sleep(this.delay).await;
            }
            let response = (this.respond)(&request);
            this.requests.lock().expect("no panic").push(request);
            this.running.lock().expect("no panic").streams.retain(|other| *other != stream);
            match response {
                Some(response) => Ok(response.map(SdkBody::from).try_into().expect("a response")),
                None => Err(ConnectorError::io("the connection was reset".into())),
            }
        })
    }
}

impl HttpClient for MockClient {
    fn http_connector(&self, _: &HttpConnectorSettings, _: &RuntimeComponents) -> SharedHttpConnector {
        SharedHttpConnector::new(self.clone())
    }
}

impl fmt::Debug for MockClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MockClient")
    }
}

/// Returns the kind of error of a failed item.
pub fn kind(outcome: &Outcome) -> Option<SinkErrorKind> {
    match outcome {
        Outcome::Failed(error) => Some(error.kind()),
        _ => None,
    }
}

pub fn is_accepted(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Accepted(_))
}

/// Returns the positions of rejected items.
pub fn rejected(outcomes: &[Outcome]) -> Vec<usize> {
    let rejected = outcomes.iter().enumerate().filter(|(_, outcome)| matches!(outcome, Outcome::Rejected(_)));
    rejected.map(|(index, _)| index).collect()
}
