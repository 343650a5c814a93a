use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Response, StatusCode};
use tidegate_sink::{Outcome, Reason, SinkError, SinkErrorKind};

use crate::{excerpt, retry_after};

/// The meaning of a response's status, for services that document no other rules.
///
/// | status | verdict |
/// |---|---|
/// | 2xx | accepted |
/// | 3xx, 404, 405, 407, 421 | [`Misconfigured`](SinkErrorKind::Misconfigured): wrong address or proxy |
/// | 401, 402, 403 | [`Unauthorized`](SinkErrorKind::Unauthorized) |
/// | 410 | [`Gone`](SinkErrorKind::Gone) |
/// | 425, 429 | [`Throttled`](SinkErrorKind::Throttled) |
/// | 408, 5xx, and statuses that HTTP does not define | [`Unavailable`](SinkErrorKind::Unavailable) |
/// | any other 4xx | rejected |
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Verdict {
    /// The service accepted the request.
    Accepted,
    /// The service will never accept this request.
    Rejected,
    /// The request failed and may succeed later.
    Failed(SinkErrorKind),
}

impl Verdict {
    /// Returns the verdict for `status`.
    pub fn of(status: StatusCode) -> Self {
        match status.as_u16() {
            200..=299 => Self::Accepted,
            300..=399 | 404 | 405 | 407 | 421 => Self::Failed(SinkErrorKind::Misconfigured),
            401..=403 => Self::Failed(SinkErrorKind::Unauthorized),
            410 => Self::Failed(SinkErrorKind::Gone),
            425 | 429 => Self::Failed(SinkErrorKind::Throttled),
            408 => Self::Failed(SinkErrorKind::Unavailable),
            400..=499 => Self::Rejected,
            _ => Self::Failed(SinkErrorKind::Unavailable),
        }
    }
}

/// Returns the outcome of a delivery from the status alone; `None` if the service accepted it.
///
/// `service` is the name shown in messages. `secrets` are masked in the excerpt of the body.
pub fn judge(service: &str, response: &Response<Bytes>, secrets: &[&str], now: DateTime<Utc>) -> Option<Outcome> {
    match Verdict::of(response.status()) {
        Verdict::Accepted => None,
        Verdict::Rejected => {
            let message = format!("{service} returned {}", response.status());
            Some(Outcome::Rejected(rejection(message, response, secrets)))
        }
        Verdict::Failed(kind) => Some(Outcome::Failed(failure(kind, service, response, secrets, now))),
    }
}

/// Creates the reason of a rejection, with an [`excerpt`] of the response.
pub fn rejection(message: impl Into<String>, response: &Response<Bytes>, secrets: &[&str]) -> Reason {
    let (reason, excerpt) = (Reason::new(message), excerpt(response, secrets));
    if excerpt.is_empty() { reason } else { reason.with_answer(excerpt) }
}

/// Creates an error of `kind` with the response's status, an [`excerpt`] and the [`retry_after`] time.
pub fn failure(
    kind: SinkErrorKind,
    service: &str,
    response: &Response<Bytes>,
    secrets: &[&str],
    now: DateTime<Utc>,
) -> SinkError {
    let body = match excerpt(response, secrets) {
        excerpt if excerpt.is_empty() => excerpt,
        excerpt => format!(" ({excerpt})"),
    };
    let redirect = if response.status().is_redirection() { "; the redirect was not followed" } else { "" };
    let message = format!("{service} returned {}{body}{redirect}", response.status());
    match retry_after(response, now) {
        Some(wait) => {
            SinkError::new(kind, format!("{message}; retry after {} s", wait.as_secs())).with_retry_after(wait)
        }
        None => SinkError::new(kind, message),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn now() -> DateTime<Utc> {
        DateTime::from_timestamp(1_795_489_200, 0).expect("a valid time")
    }

    fn response(status: u16, body: &'static str) -> Response<Bytes> {
        Response::builder().status(status).body(Bytes::from_static(body.as_bytes())).expect("a response")
    }

    #[test]
    fn verdicts_match_the_documented_table() {
        use SinkErrorKind::{Gone, Misconfigured, Throttled, Unauthorized, Unavailable};
        let table = [
            (vec![200, 201, 202, 204, 299], Verdict::Accepted),
            (vec![400, 406, 409, 411, 413, 422, 451, 499], Verdict::Rejected),
            (vec![300, 301, 302, 307, 308, 404, 405, 407, 421], Verdict::Failed(Misconfigured)),
            (vec![401, 402, 403], Verdict::Failed(Unauthorized)),
            (vec![410], Verdict::Failed(Gone)),
            (vec![425, 429], Verdict::Failed(Throttled)),
            (vec![100, 408, 500, 501, 502, 503, 504, 599, 600, 999], Verdict::Failed(Unavailable)),
        ];
        for (statuses, verdict) in table {
            for status in statuses {
                assert_eq!(Verdict::of(StatusCode::from_u16(status).expect("a status")), verdict, "{status}");
            }
        }
    }

    #[test]
    fn failures_name_the_status_body_and_wait_without_secrets() {
        let mut response = response(503, "no room for token abc123\n");
        response.headers_mut().insert("retry-after", "7".parse().expect("a header value"));
        let Some(Outcome::Failed(error)) = judge("desk", &response, &["abc123"], now()) else { panic!("not failed") };
        let error = error.with_advice("check the desk");
        assert_eq!((error.kind(), error.retry_after()), (SinkErrorKind::Unavailable, Some(Duration::from_secs(7))));
        assert_eq!(
            error.context(),
            "desk returned 503 Service Unavailable (no room for token ***); retry after 7 s; check the desk"
        );
    }

    #[test]
    fn rejections_quote_the_response() {
        let Some(Outcome::Rejected(reason)) = judge("desk", &response(422, "too long"), &[], now()) else {
            panic!("not rejected")
        };
        assert_eq!(reason, Reason::new("desk returned 422 Unprocessable Entity").with_answer("too long"));
        assert!(judge("desk", &response(200, "anything"), &[], now()).is_none());
    }
}
