use std::error::Error;
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};

use aws_credential_types::provider::{ProvideCredentials, future};
use aws_smithy_runtime_api::client::http::HttpConnector as _;
use aws_smithy_runtime_api::client::orchestrator::HttpRequest;
use aws_smithy_runtime_api::client::result::ConnectorError;
use aws_smithy_types::body::SdkBody;
use aws_smithy_types::error::metadata::ErrorMetadata;
use tidegate_aws_harness::no_hosts;
use tidegate_base::{Clock, Secret};
use tidegate_sink::SinkErrorKind::{Throttled, Unavailable};
use tidegate_testkit::ManualClock;

use super::*;
use crate::{AwsConnection, Service};

const SECRET: &str = "s3cret/wJalrXUtnFEMI";

static SERVICE: Service =
    Service { name: "Some Service", corrections: &[("LimitExceededException", Meaning::Failed(Misconfigured))] };
static PUT: Operation = Operation { service: &SERVICE, name: "PutThings", action: "some:PutThings", harmless: false };
static LIST: Operation = Operation { service: &SERVICE, name: "ListThings", action: "some:ListThings", harmless: true };

/// An error of an operation, as in the SDK.
#[derive(Debug)]
struct ServiceError(ErrorMetadata);

impl fmt::Display for ServiceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl Error for ServiceError {}

impl ProvideErrorMetadata for ServiceError {
    fn meta(&self) -> &ErrorMetadata {
        &self.0
    }
}

type Failed = SdkError<ServiceError, HttpResponse>;

fn connection() -> AwsConnection {
    let keys = (Secret::literal("AKIDEXAMPLE"), Secret::literal(SECRET));
    let builder = AwsConnection::builder().with_region("eu-west-1").with_keys(keys.0, keys.1);
    builder.with_clock(ManualClock::new()).build().expect("a connection")
}

fn response(status: u16, headers: &[(&'static str, &'static str)], body: &'static str) -> HttpResponse {
    let mut response = HttpResponse::new(status.try_into().expect("a status"), SdkBody::from(body));
    for (name, value) in headers {
        response.headers_mut().insert(*name, *value);
    }
    response
}

fn with_code(status: u16, code: &str, message: &str, headers: &[(&'static str, &'static str)]) -> Failed {
    let metadata = ErrorMetadata::builder().code(code).message(message).build();
    SdkError::service_error(ServiceError(metadata), response(status, headers, ""))
}

fn without_code(status: u16, body: &'static str) -> Failed {
    SdkError::service_error(ServiceError(ErrorMetadata::builder().build()), response(status, &[], body))
}

/// Runs an operation that always fails with `error`. Returns the failure and the number of requests.
async fn fail(operation: &Operation, error: impl Fn() -> Failed) -> (AwsFailure, usize) {
    let requests = AtomicUsize::new(0);
    let send = || {
        requests.fetch_add(1, Ordering::Relaxed);
        std::future::ready(Err::<(), _>(error()))
    };
    let failure = connection().call(operation, send).await.expect_err("a failure");
    (failure, requests.into_inner())
}

async fn kind(status: u16, code: &str) -> SinkErrorKind {
    fail(&PUT, || with_code(status, code, "", &[])).await.0.error().kind()
}

#[tokio::test]
async fn error_codes_precede_the_status() {
    let throttled =
        ["Throttling", "ThrottlingException", "RequestLimitExceeded", "SlowDown", "TooManyRequestsException"];
    for code in throttled {
        for status in [400, 403, 429, 503] {
            assert_eq!(kind(status, code).await, Throttled, "{status} {code}");
        }
    }
    for (code, expected) in [
        ("InternalServiceError", Unavailable),
        ("ServiceUnavailableException", Unavailable),
        ("RequestTimeout", Unavailable),
        ("UnrecognizedClientException", Unauthorized),
        ("InvalidClientTokenId", Unauthorized),
        ("AccessDenied", Unauthorized),
        ("OptInRequired", Unauthorized),
        ("ExpiredTokenException", Unauthorized),
        ("SignatureDoesNotMatch", Unauthorized),
        ("UnknownOperationException", Misconfigured),
        // A correction of the service.
        ("LimitExceededException", Misconfigured),
    ] {
        assert_eq!(kind(400, code).await, expected, "{code}");
    }
    for code in ["InvalidParameterValue", "SomethingNew"] {
        let (failure, _) = fail(&PUT, || with_code(400, code, "Too long.", &[])).await;
        assert!(failure.is_refused(), "{code}");
        assert_eq!((failure.code(), failure.message(), failure.status()), (Some(code), "Too long.", Some(400)));
        assert_eq!(failure.reason().answer.as_deref(), Some("Too long."));
        assert_eq!(kind(500, code).await, Unavailable);
    }
}

#[tokio::test]
async fn responses_without_a_code_are_classified_by_status() {
    for (status, expected) in [
        (200, Unconfirmed),
        (302, Misconfigured),
        (400, Misconfigured),
        (401, Unauthorized),
        (403, Unauthorized),
        (404, Misconfigured),
        (407, Misconfigured),
        (408, Unavailable),
        (429, Throttled),
        (500, Unavailable),
        (502, Unavailable),
        (599, Unavailable),
    ] {
        let (failure, requests) = fail(&PUT, || without_code(status, "<html>Please\nlog in.</html>")).await;
        assert_eq!((failure.error().kind(), requests), (expected, 1), "{status}");
        assert!(!failure.is_refused(), "{status}: events must be kept");
        assert!(failure.error().context().contains("(<html>Please log in.</html>)"), "{}", failure.error());
    }
    assert!(fail(&PUT, || without_code(413, "")).await.0.is_refused());
    assert_eq!(fail(&LIST, || without_code(200, "")).await.0.error().kind(), Unreachable, "a harmless operation");
}

#[tokio::test]
async fn reads_all_forms_of_retry_after() {
    const DATE: (&str, &str) = ("date", "Tue, 24 Nov 2026 03:00:00 GMT");
    for (headers, expected) in [
        (vec![], None),
        (vec![("x-amz-retry-after", "1500")], Some(1_500)),
        (vec![("retry-after", "7")], Some(7_000)),
        (vec![("retry-after", "0.2")], Some(200)),
        (vec![("x-amz-retry-after", "10"), ("retry-after", "7")], Some(10)),
        (vec![DATE, ("retry-after", "Tue, 24 Nov 2026 03:01:00 GMT")], Some(60_000)),
        (vec![DATE, ("retry-after", "Tue, 24 Nov 2026 02:01:00 GMT")], Some(0)),
        (vec![("x-amz-retry-after", "soon"), ("retry-after", "soon")], None),
        (vec![("retry-after", "-1")], None),
        (vec![("retry-after", "1e300")], Some(MAX_RETRY_AFTER)),
    ] {
        let (failure, _) = fail(&PUT, || with_code(400, "Throttling", "Rate exceeded", &headers)).await;
        assert_eq!(failure.error().retry_after(), expected.map(Duration::from_millis), "{headers:?}");
    }
}

#[tokio::test]
async fn repeats_requests_with_expired_credentials_or_invalid_signatures_once() {
    for (code, requests) in [
        ("ExpiredTokenException", 2),
        ("ExpiredToken", 2),
        ("InvalidSignatureException", 2),
        ("RequestTimeTooSkewed", 2),
        ("AccessDeniedException", 1),
        ("UnrecognizedClientException", 1),
        ("ThrottlingException", 1),
        ("InternalFailure", 1),
    ] {
        assert_eq!(fail(&PUT, || with_code(400, code, "", &[])).await.1, requests, "{code}");
    }
    let mut responses = vec![Ok("done"), Err(with_code(403, "SignatureDoesNotMatch", "", &[]))];
    let output = connection().call(&PUT, || std::future::ready(responses.pop().expect("two requests"))).await;
    assert_eq!(output.expect("the second response"), "done");
}

/// Provides a new key each time.
#[derive(Debug, Default)]
struct Numbered(AtomicUsize);

impl ProvideCredentials for Numbered {
    fn provide_credentials<'a>(&'a self) -> future::ProvideCredentials<'a>
    where
        Self: 'a,
    {
        let number = self.0.fetch_add(1, Ordering::Relaxed);
        future::ProvideCredentials::ready(Ok(Credentials::new(format!("key-{number}"), "secret", None, None, "test")))
    }
}

#[tokio::test]
async fn replaces_credentials_only_if_they_are_rejected() {
    let builder = AwsConnection::builder().with_region("eu-west-1").with_credentials(Numbered::default());
    let connection = builder.build().expect("a connection");
    let provider = connection.config().await.expect("a configuration").credentials_provider().expect("a provider");
    let send = |code: &'static str, old: &'static str| {
        let provider = provider.clone();
        move || {
            let provider = provider.clone();
            async move {
                let key = provider.provide_credentials().await.expect("credentials").access_key_id().to_owned();
                if key == old { Err(with_code(400, code, "", &[])) } else { Ok(key) }
            }
        }
    };
    connection.call(&PUT, send("ThrottlingException", "key-0")).await.expect_err("throttled");
    for (code, old, new) in [
        ("ExpiredTokenException", "key-0", "key-1"),
        ("ExpiredTokenException", "key-0", "key-1"),
        ("UnrecognizedClientException", "key-1", "key-2"),
        ("AccessDeniedException", "key-2", "key-3"),
    ] {
        assert_eq!(connection.call(&PUT, send(code, old)).await.expect(code), new);
    }
}

#[tokio::test]
async fn distinguishes_a_wrong_clock_from_a_wrong_secret() {
    let late = [("date", "Tue, 24 Nov 2026 04:00:00 GMT")];
    let on_time = [("date", "Tue, 24 Nov 2026 03:00:03 GMT")];
    for code in ["RequestInTheFuture", "RequestExpired", "RequestTimeTooSkewed"] {
        let (failure, _) = fail(&PUT, || with_code(403, code, "Signature expired", &late)).await;
        assert_eq!(failure.error().kind(), Misconfigured);
        let advice = "this machine's clock is off by 1 h: it shows 03:00:00, AWS's shows 04:00:00 (UTC); synchronise it \
                      with NTP";
        assert!(failure.error().context().ends_with(advice), "{}", failure.error());
        let (failure, _) = fail(&PUT, || with_code(403, code, "Signature", &on_time)).await;
        assert_eq!(failure.error().kind(), Unauthorized);
        assert!(failure.error().context().contains("especially the secret"), "{}", failure.error());
    }
    // The second request was signed with the service's time.
    for code in ["SignatureDoesNotMatch", "InvalidSignatureException"] {
        let (failure, requests) = fail(&PUT, || with_code(403, code, "Signature", &late)).await;
        assert_eq!((failure.error().kind(), requests), (Unauthorized, 2));
        assert!(failure.error().context().contains("especially the secret"), "{}", failure.error());
    }
    // Some services report an old signature as a missing permission.
    for (date, expected) in [(late, 2), (on_time, 1)] {
        let (failure, requests) = fail(&PUT, || with_code(400, "AccessDeniedException", "expired", &date)).await;
        assert_eq!((failure.meaning(), requests), (Meaning::Denied, expected));
        let advice = "; allow some:PutThings in the IAM policy of these credentials";
        assert!(failure.error().context().ends_with(advice), "{}", failure.error());
    }
}

#[tokio::test]
async fn messages_name_the_missing_permission_and_no_secret() {
    let denied =
        || with_code(400, "AccessDeniedException", "User: u is not authorized to perform: some:PutThings", &[]);
    assert_eq!(
        fail(&PUT, denied).await.0.error().words(),
        "Some Service returned AccessDeniedException for PutThings (User: u is not authorized to perform: \
         some:PutThings); allow some:PutThings in the IAM policy of these credentials (unauthorized)"
    );
    // The form of AWS's errors about signatures: the request follows on further lines.
    let message =
        format!("The signature does not match {SECRET}.\nThe Canonical String:\nx-amz-security-token:t0ken\n");
    let (failure, _) = fail(&PUT, || with_code(403, "SignatureDoesNotMatch", &message, &[])).await;
    let shown = format!("{failure:?} {} {:?}", failure.error().words(), failure.reason());
    assert!(!shown.contains("s3cret") && !shown.contains("t0ken"), "{shown}");
    assert_eq!(failure.message(), "The signature does not match ***.");
}

#[tokio::test]
async fn lost_responses_are_unconfirmed_unless_the_operation_is_harmless() {
    let reset = || SdkError::dispatch_failure(ConnectorError::io("connection reset by peer".into()));
    let slow = || SdkError::timeout_error("too slow");
    assert_eq!(fail(&LIST, reset).await.0.error().kind(), Unreachable);
    assert_eq!(fail(&PUT, slow).await.0.error().kind(), Unconfirmed);
    let words = fail(&PUT, reset).await.0.error().words();
    assert_eq!(words, "no complete response from Some Service: connection reset by peer (unconfirmed)");
    let unsent = || SdkError::construction_failure("no endpoint");
    assert_eq!(fail(&PUT, unsent).await.0.error().kind(), Misconfigured);
}

#[tokio::test]
async fn signs_with_the_system_time_of_the_given_clock() {
    let clock = ManualClock::new();
    clock.advance(Duration::from_hours(3));
    clock.set_system_back(Duration::from_hours(2));
    let connection = AwsConnection::builder().with_region("eu-west-1").with_clock(clock).build().expect("a connection");
    let an_hour_later = ManualClock::new().now() + TimeDelta::hours(1);
    let signing = connection.config().await.expect("a configuration").time_source().expect("a clock").now();
    assert_eq!((DateTime::<Utc>::from(signing), connection.now()), (an_hour_later, an_hour_later));
    assert!(connection.skew().is_none());
}

#[tokio::test]
async fn unknown_host_points_to_region_and_endpoint() {
    let request = HttpRequest::get("http://things.xx-nowhere-1.example").expect("a request");
    let error = no_hosts::connector().call(request).await.expect_err("no such host");
    let mut error = Some(SdkError::dispatch_failure(error));
    let send = || std::future::ready(Err::<(), Failed>(error.take().expect("one request")));
    let failure = connection().call(&PUT, send).await.expect_err("a failure");
    assert_eq!(failure.error().kind(), Unreachable);
    assert_eq!(
        failure.error().context(),
        "cannot connect to Some Service: no such host; check `region` and `endpoint`"
    );
}
