use std::fmt;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Uri};
use serde::Serialize;
use tidegate_sink::{Receipt, SinkError, SinkErrorKind};

use crate::{Harmless, OptionalBody, Progress};

/// The number of headers of a usual request, with those that the client adds.
const HEADERS: usize = 12;

/// Builds a request to a service. [`build`](Call::build) reports invalid parts, without showing secrets.
///
/// ```
/// use serde_json::json;
/// use tidegate_http::Call;
///
/// let request = Call::post("https://slack.com/api", "/chat.postMessage")
///     .with_bearer("xoxb-1234")
///     .with_json(&json!({ "channel": "C1", "text": "disk full" }))
///     .build()?;
/// assert_eq!(request.uri(), "https://slack.com/api/chat.postMessage");
/// assert_eq!(request.headers()["content-type"], "application/json; charset=utf-8");
/// assert!(request.headers()["authorization"].is_sensitive());
/// # Ok::<(), tidegate_sink::SinkError>(())
/// ```
pub struct Call {
    method: Method,
    address: String,
    headers: HeaderMap,
    body: Bytes,
    harmless: bool,
    has_optional_body: bool,
    progress: Option<Receipt>,
    fault: Option<String>,
}

impl Call {
    /// Creates a request to `path` below `endpoint`. Encode each value in `path` with
    /// [`url_encoded`](crate::url_encoded). It may have a query; if it is empty, the
    /// request goes to `endpoint` itself. Slashes between the two are optional.
    pub fn new(method: Method, endpoint: &str, path: &str) -> Self {
        let address = if path.is_empty() {
            endpoint.to_owned()
        } else {
            format!("{}/{}", endpoint.trim_end_matches('/'), path.trim_start_matches('/'))
        };
        Self {
            method,
            address,
            headers: HeaderMap::with_capacity(HEADERS),
            body: Bytes::new(),
            harmless: false,
            has_optional_body: false,
            progress: None,
            fault: None,
        }
    }

    /// Creates a `GET` request.
    pub fn get(endpoint: &str, path: &str) -> Self {
        Self::new(Method::GET, endpoint, path)
    }

    /// Creates a `POST` request.
    pub fn post(endpoint: &str, path: &str) -> Self {
        Self::new(Method::POST, endpoint, path)
    }

    /// Sets the header `name`.
    pub fn with_header(mut self, name: HeaderName, value: &str) -> Self {
        self.insert(name, value, false);
        self
    }

    /// Sets the header `name` to a secret value, which is marked as sensitive.
    pub fn with_secret_header(mut self, name: HeaderName, value: &str) -> Self {
        self.insert(name, value, true);
        self
    }

    /// Sets `Authorization: Bearer <token>`.
    pub fn with_bearer(self, token: &str) -> Self {
        self.with_authorization("Bearer", token)
    }

    /// Sets `Authorization: <scheme> <credentials>`.
    pub fn with_authorization(mut self, scheme: &str, credentials: &str) -> Self {
        self.insert(AUTHORIZATION, &format!("{scheme} {credentials}"), true);
        self
    }

    /// Sets the body to `body` as JSON, and the content type.
    pub fn with_json(mut self, body: &impl Serialize) -> Self {
        match serde_json::to_vec(body) {
            Ok(json) => self.body = json.into(),
            Err(error) => self.record_fault(format!("cannot write the body as JSON: {error}")),
        }
        self.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json; charset=utf-8"));
        self
    }

    /// Sets the body.
    pub fn with_body(mut self, body: impl Into<Bytes>) -> Self {
        self.body = body.into();
        self
    }

    /// Marks the request as [`Harmless`].
    pub fn harmless(mut self) -> Self {
        self.harmless = true;
        self
    }

    /// Accepts a 2xx response whose body is incomplete. See [`OptionalBody`].
    pub fn with_optional_body(mut self) -> Self {
        self.has_optional_body = true;
        self
    }

    /// Sets the [`Progress`] that the request stands for, if there is any.
    pub fn with_progress(mut self, receipt: Option<Receipt>) -> Self {
        self.progress = receipt;
        self
    }

    /// Returns the request.
    ///
    /// # Errors
    /// [`Misconfigured`](SinkErrorKind::Misconfigured) if the address is invalid, the value of a header has a control
    /// character (such as a line break in a token), or the body cannot be serialised.
    pub fn build(self) -> Result<Request<Bytes>, SinkError> {
        let misconfigured = |context: String| SinkError::new(SinkErrorKind::Misconfigured, context);
        if let Some(fault) = self.fault {
            return Err(misconfigured(fault));
        }
        let address: Uri = self.address.parse().ok().filter(|uri: &Uri| uri.host().is_some()).ok_or_else(|| {
            misconfigured(
                "the address of the service or the path is invalid; together they must look like https://example.org/path".to_owned(),
            )
        })?;
        let mut request = Request::new(self.body);
        *request.method_mut() = self.method;
        *request.uri_mut() = address;
        *request.headers_mut() = self.headers;
        if self.harmless {
            request.extensions_mut().insert(Harmless);
        }
        if self.has_optional_body {
            request.extensions_mut().insert(OptionalBody);
        }
        if let Some(receipt) = self.progress {
            request.extensions_mut().insert(Progress(receipt));
        }
        Ok(request)
    }

    fn insert(&mut self, name: HeaderName, value: &str, secret: bool) {
        match HeaderValue::from_str(value) {
            Ok(mut value) => {
                value.set_sensitive(secret);
                self.headers.insert(name, value);
            }
            Err(_) => self.record_fault(format!(
                "the value of the header {name} has a line break or another control character; check the secret or setting \
                 it comes from"
            )),
        }
    }

    /// Records a fault; `build` reports the first.
    fn record_fault(&mut self, fault: String) {
        self.fault.get_or_insert(fault);
    }
}

impl fmt::Debug for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Call({}, {} bytes)", self.method, self.body.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joins_endpoint_and_path_with_one_slash() {
        for (endpoint, path, expected) in [
            ("https://a.example/api", "/x?y=1", "https://a.example/api/x?y=1"),
            ("https://a.example/api/", "x", "https://a.example/api/x"),
            ("https://a.example", "/x", "https://a.example/x"),
            ("https://a.example/hook/T0/s3cret", "", "https://a.example/hook/T0/s3cret"),
        ] {
            assert_eq!(Call::get(endpoint, path).build().expect("a request").uri(), expected);
        }
    }

    #[test]
    fn errors_hide_secrets() {
        let invalid = [
            Call::get("not an address s3cret", ""),
            Call::get("/only/a/path/s3cret", ""),
            Call::get("https://a.example", "").with_bearer("s3cret\n"),
            Call::post("https://a.example", "").with_authorization("GenieKey", "s3cret\u{7f}"),
        ];
        for call in invalid {
            let shown = format!("{call:?}");
            let error = call.build().expect_err("an invalid request");
            assert_eq!(error.kind(), SinkErrorKind::Misconfigured);
            assert!(!format!("{error} {error:?} {shown}").contains("s3cret"), "{error:?}");
        }
    }

    #[test]
    fn marks_only_harmless_requests() {
        let marked = Call::post("https://a.example", "").harmless().build().expect("a request");
        let plain = Call::post("https://a.example", "").build().expect("a request");
        assert!(marked.extensions().get::<Harmless>().is_some() && plain.extensions().get::<Harmless>().is_none());
    }
}
