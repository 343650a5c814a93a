//! Cloud Logging and Google's token service, on one server.

use std::sync::{Arc, LazyLock, Mutex, MutexGuard};

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use bytes::Bytes;
use http::{Request, Response};
use ring::signature::{RSA_PKCS1_2048_8192_SHA256, RsaKeyPair, UnparsedPublicKey};
use serde_json::{Map, Value, json};
use tidegate_event::{Event, IssueEvent};
use tidegate_testkit::acceptance::{HttpMock, Mock};
use tidegate_testkit::conformance::Shown;
use tidegate_testkit::server;

pub(crate) const TOKEN: &str = "ya29.s3cret-token";
pub(crate) const EMAIL: &str = "tidegate@my-project.example";
/// The start of each JWT: `{"alg":"RS256"`.
pub(crate) const ASSERTION_START: &str = "eyJhbGciOiJSUzI1Ni";
/// The message of an entry that the mock rejects.
pub(crate) const INVALID: &str = "an invalid entry";
/// An RSA key that only these tests use.
const KEY: &[u8] = include_bytes!("test-key.der");
const MAX_ENTRY: usize = 256 * 1024;

static PAIR: LazyLock<RsaKeyPair> = LazyLock::new(|| RsaKeyPair::from_pkcs8(KEY).expect("a key"));

pub(crate) fn private_key() -> String {
    format!("-----BEGIN PRIVATE KEY-----\n{}\n-----END PRIVATE KEY-----\n", STANDARD.encode(KEY))
}

pub(crate) fn key_file(url: &str) -> Value {
    let token_uri = format!("{url}/token");
    json!({ "type": "service_account", "client_email": EMAIL, "private_key": private_key(), "token_uri": token_uri })
}

#[derive(Clone, Default)]
pub(crate) struct Google(Arc<Mutex<State>>);

#[derive(Default)]
pub(crate) struct State {
    pub(crate) is_revoked: bool,
    pub(crate) tokens: usize,
    pub(crate) entries: Vec<Value>,
    violations: Vec<String>,
}

impl Google {
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no panic")
    }
}

impl State {
    fn check(&mut self, holds: bool, rule: &str) {
        self.violations.extend((!holds).then(|| rule.to_owned()));
    }

    fn token(&mut self, request: &Request<Bytes>) -> Response<Bytes> {
        let form = std::str::from_utf8(request.body()).expect("UTF-8");
        let prefix = "grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion=";
        let (signed, signature) = form.strip_prefix(prefix).and_then(|jwt| jwt.rsplit_once('.')).expect("a JWT");
        let decode = |part: &str| URL_SAFE_NO_PAD.decode(part).expect("Base64");
        let public = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, PAIR.public());
        self.check(public.verify(signed.as_bytes(), &decode(signature)).is_ok(), "the signature is valid");
        self.check(signed.starts_with(ASSERTION_START), "the algorithm is RS256");
        let claims: Value = serde_json::from_slice(&decode(signed.split_once('.').expect("claims").1)).expect("JSON");
        let expected = json!({
            "iss": EMAIL,
            "scope": "https://www.googleapis.com/auth/logging.write",
            "aud": format!("http://{}/token", request.headers()["host"].to_str().expect("a host")),
            "iat": claims["iat"],
            "exp": claims["iat"].as_i64().expect("a time") + 3_600,
        });
        self.check(claims == expected, "the claims are valid");
        if self.is_revoked {
            return server::json(400, &json!({ "error": "invalid_grant" }));
        }
        self.tokens += 1;
        server::json(200, &json!({ "access_token": TOKEN, "expires_in": 3_599, "token_type": "Bearer" }))
    }

    fn write(&mut self, request: &Request<Bytes>) -> Response<Bytes> {
        if self.is_revoked || request.headers()["authorization"] != format!("Bearer {TOKEN}") {
            return server::json(401, &json!({ "error": { "code": 401, "message": "Invalid credentials" } }));
        }
        let body: Value = serde_json::from_slice(request.body()).expect("JSON");
        self.check(body["logName"] == "projects/my-project/logs/db%2Forders", "the ID of the log is encoded");
        self.check(body["resource"]["type"].is_string(), "the request has a resource");
        self.check(body["partialSuccess"] == true, "an invalid entry does not fail the others");
        let mut errors = Map::new();
        for (index, entry) in body["entries"].as_array().expect("entries").iter().enumerate() {
            if entry["jsonPayload"]["message"] == INVALID || size(entry) > MAX_ENTRY {
                errors.insert(index.to_string(), json!({ "code": 3, "message": "Invalid entry" }));
            } else if body["dryRun"] != true {
                self.entries.push(entry.clone());
            }
        }
        if errors.is_empty() { server::json(200, &json!({})) } else { partial_errors(400, &errors.into()) }
    }
}

/// Returns the bytes of all texts in `value`.
fn size(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len(),
        Value::Object(members) => members.iter().map(|(name, member)| name.len() + size(member)).sum(),
        _ => 8,
    }
}

pub(crate) fn partial_errors(status: u16, errors: &Value) -> Response<Bytes> {
    let kind = "type.googleapis.com/google.logging.v2.WriteLogEntriesPartialErrors";
    let details = [json!({ "@type": kind, "logEntryErrors": errors })];
    server::json(status, &json!({ "error": { "code": status, "message": "An entry failed", "details": details } }))
}

impl HttpMock for Google {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        match request.uri().path() {
            "/token" => self.state().token(request),
            "/v2/entries:write" => self.state().write(request),
            _ => server::text(404, "not found"),
        }
    }
}

impl Mock for Google {
    fn violations(&self) -> Vec<String> {
        self.state().violations.clone()
    }

    fn view(&self, issue: &IssueEvent) -> Option<Shown> {
        let episode = issue.episode.to_string();
        let state = self.state();
        let mut entries: Vec<_> = state.entries.iter().filter(|one| one["jsonPayload"]["episode"] == episode).collect();
        let open = entries.last().is_some_and(|entry| entry["jsonPayload"]["state"] == "open");
        // A query shows entries with the same ID and time once.
        entries.dedup_by_key(|entry| [&entry["insertId"], &entry["timestamp"]]);
        let copies = entries.chunk_by(|one, next| one["jsonPayload"] == next["jsonPayload"]).map(<[_]>::len).max();
        Some(Shown { open, copies: copies.unwrap_or(0) })
    }

    fn has_stored(&self, event: &Event) -> Option<bool> {
        let Event::Log(record) = event else { return None };
        Some(self.state().entries.iter().any(|entry| entry["jsonPayload"]["message"] == record.message))
    }
}
