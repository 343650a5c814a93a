use axum::extract::{FromRequestParts, Path};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER, X_CONTENT_TYPE_OPTIONS};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

/// The body of every response: a JSON object on one line.
#[derive(Debug, Default, Serialize)]
pub(crate) struct ResponseBody {
    status: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    count: Option<usize>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reasons: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
}

impl ResponseBody {
    pub(crate) fn new(status: &'static str, reasons: Vec<String>) -> Self {
        Self { status, reasons, ..Self::default() }
    }

    /// Creates the body for an accepted notification.
    pub(crate) fn taken(id: String, revision: u32) -> Self {
        Self { status: "taken", id: Some(id), revision: Some(revision), ..Self::default() }
    }

    /// Creates the body for an accepted list.
    pub(crate) fn all_taken(count: usize) -> Self {
        Self { status: "taken", count: Some(count), ..Self::default() }
    }

    pub(crate) fn with_notes(self, notes: &[String]) -> Self {
        Self { notes: notes.to_vec(), ..self }
    }

    pub(crate) fn respond(&self, code: StatusCode) -> Response {
        // Serializing strings and numbers cannot fail.
        json(code, serde_json::to_string(self).unwrap_or_default() + "\n")
    }
}

/// Creates a response with a JSON text.
pub(crate) fn json(code: StatusCode, text: String) -> Response {
    let headers = [
        (CONTENT_TYPE, HeaderValue::from_static("application/json")),
        (CACHE_CONTROL, HeaderValue::from_static("no-store")),
        (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    ];
    (code, headers, text).into_response()
}

/// An error response: the status code and the reasons.
#[derive(Debug, Clone)]
pub(crate) struct Refusal {
    pub(crate) code: StatusCode,
    header: Option<(HeaderName, HeaderValue)>,
    pub(crate) reasons: Vec<String>,
    /// The errors of single fields, for the integrations API.
    pub(crate) fields: Box<[(String, String)]>,
}

impl Refusal {
    pub(crate) fn new(code: StatusCode, reason: impl Into<String>) -> Self {
        Self::with_reasons(code, vec![reason.into()])
    }

    /// Creates the response to a request that the client should repeat.
    pub(crate) fn temporary(reason: String) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, reason).with_header(RETRY_AFTER, "5")
    }

    pub(crate) fn with_reasons(code: StatusCode, reasons: Vec<String>) -> Self {
        Self { code, header: None, reasons, fields: Box::default() }
    }

    pub(crate) fn with_fields(self, fields: impl IntoIterator<Item = (String, String)>) -> Self {
        Self { fields: fields.into_iter().collect(), ..self }
    }

    pub(crate) fn with_header(self, name: HeaderName, value: &'static str) -> Self {
        Self { header: Some((name, HeaderValue::from_static(value))), ..self }
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let mut response = ResponseBody::new("refused", self.reasons.clone()).respond(self.code);
        response.headers_mut().extend(self.header.clone());
        // The status page shows it as HTML.
        response.extensions_mut().insert(self);
        response
    }
}

/// The variable part of a path, such as the ID of a mute.
pub(crate) struct Id(pub(crate) String);

impl<S: Send + Sync> FromRequestParts<S> for Id {
    type Rejection = Refusal;

    async fn from_request_parts(head: &mut Parts, state: &S) -> Result<Self, Refusal> {
        let Path(id) = Path::from_request_parts(head, state).await.map_err(|_| {
            Refusal::new(StatusCode::NOT_FOUND, "the path is not valid UTF-8, so nothing has this name")
        })?;
        Ok(Self(id))
    }
}

/// Creates the response for an unknown path. `paths` lists the valid ones.
pub(crate) fn not_found(paths: &[&str]) -> Response {
    let paths = match paths {
        [paths @ .., last] => format!("{} and {last}", paths.join(", ")),
        [] => "none".to_owned(),
    };
    let reason = format!("unknown path; the valid paths are {paths}");
    ResponseBody::new("not found", vec![reason]).respond(StatusCode::NOT_FOUND)
}
