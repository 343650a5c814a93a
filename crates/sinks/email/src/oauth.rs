//! Access tokens from the client credentials grant of OAuth 2.0.

use chrono::{DateTime, TimeDelta, Utc};
use http::header::CONTENT_TYPE;
use serde_json::Value;
use tidegate_base::{Clock, Secret};
use tidegate_http::{Call, HttpTransport, Transport as _, Verdict, failure, reveal, url_encoded};
use tidegate_sink::{SinkError, SinkErrorKind};
use tokio::sync::Mutex;

/// A token is replaced this long before it expires.
const MARGIN: TimeDelta = TimeDelta::minutes(1);
const SERVICE: &str = "the OAuth server";

pub(crate) struct OAuth {
    pub(crate) url: String,
    pub(crate) client_id: String,
    pub(crate) client_secret: Secret,
    pub(crate) scope: String,
    pub(crate) transport: HttpTransport,
    pub(crate) token: Mutex<Option<Token>>,
}

pub(crate) struct Token {
    text: String,
    renew_at: DateTime<Utc>,
}

impl OAuth {
    /// Returns the saved token, or requests a new one.
    pub(crate) async fn token(&self, clock: &dyn Clock) -> Result<String, SinkError> {
        let mut saved = self.token.lock().await;
        let token = match saved.take() {
            Some(token) if clock.steady_time() < token.renew_at => token,
            _ => self.request(clock).await?,
        };
        Ok(saved.insert(token).text.clone())
    }

    pub(crate) async fn has_token(&self) -> bool {
        self.token.lock().await.is_some()
    }

    pub(crate) async fn discard_token(&self) {
        *self.token.lock().await = None;
    }

    async fn request(&self, clock: &dyn Clock) -> Result<Token, SinkError> {
        let requested_at = clock.steady_time();
        let secret = reveal(&self.client_secret, "`oauth_client_secret`")?;
        let form = format!(
            "grant_type=client_credentials&client_id={}&client_secret={}&scope={}",
            url_encoded(&self.client_id),
            url_encoded(&secret),
            url_encoded(&self.scope)
        );
        let call = Call::post(&self.url, "").with_header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let response = self.transport.send(call.with_body(form).build()?).await.map_err(|error| {
            // No message was sent, even if the request was.
            let kind = Some(error.kind().sink_kind()).filter(|kind| !kind.may_have_applied());
            SinkError::new(kind.unwrap_or(SinkErrorKind::Unreachable), "cannot get an access token").with_source(error)
        })?;
        let failed = |kind| failure(kind, SERVICE, &response, &[&secret], clock.system_time());
        match Verdict::of(response.status()) {
            Verdict::Accepted => {}
            Verdict::Failed(kind @ (SinkErrorKind::Throttled | SinkErrorKind::Unavailable)) => {
                return Err(failed(kind));
            }
            _ => {
                let advice = "check `oauth_token_url`, `oauth_client_id` and `oauth_client_secret`";
                return Err(failed(SinkErrorKind::Unauthorized).with_advice(advice));
            }
        }
        let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let text = body["access_token"].as_str().ok_or_else(|| {
            let context = format!("{SERVICE} returned no access token; check `oauth_token_url`");
            SinkError::new(SinkErrorKind::Misconfigured, context)
        })?;
        let lifetime = TimeDelta::seconds(body["expires_in"].as_i64().unwrap_or_default().clamp(0, 86_400));
        Ok(Token { text: text.to_owned(), renew_at: requested_at + lifetime - MARGIN })
    }
}
