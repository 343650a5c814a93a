use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;
use http::{Response, StatusCode};
use serde::Serialize;
use serde_json::{Value, json};
use tidegate_base::{Clock, Secret};
use tidegate_http::{Call, HttpTransport, Transport as _, reveal};
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError, SinkErrorKind};

use crate::entry::Entry;
use crate::response::outcomes;
use crate::token::Token;

pub(crate) const PATH: &str = "/v2/entries:write";

/// A [`Sink`] that writes to Google Cloud Logging. [`GcpLoggingConfig::build_sink`](crate::GcpLoggingConfig::build_sink)
/// creates it.
pub struct GcpLoggingSink {
    pub(crate) profile: Profile,
    pub(crate) endpoint: String,
    pub(crate) log_name: String,
    pub(crate) key: Secret,
    pub(crate) token: Mutex<Option<Arc<Token>>>,
    pub(crate) transport: HttpTransport,
    pub(crate) clock: Arc<dyn Clock>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Write<'a, E> {
    log_name: &'a str,
    resource: Value,
    /// Without it, one invalid entry fails the whole request.
    partial_success: bool,
    dry_run: bool,
    entries: &'a [E],
}

impl GcpLoggingSink {
    /// Sets the clock for signatures and the expiry of tokens.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Arc::new(clock);
        self
    }

    async fn write<E: Serialize + Sync>(&self, entries: &[E], dry_run: bool) -> Result<Vec<Outcome>, SinkError> {
        let resource = json!({ "type": "global" });
        let body = Write { log_name: &self.log_name, resource, partial_success: true, dry_run, entries };
        let key = reveal(&self.key, "`service_account_key`")?;
        let cached = self.cached_token().clone().filter(|token| token.is_current(&key, self.clock.steady_time()));
        if let Some(token) = cached {
            let response = self.post(&body, &token).await?;
            // A token can be revoked before it expires.
            if response.status() != StatusCode::UNAUTHORIZED {
                return Ok(outcomes(&response, entries.len(), &token, self.clock.system_time()));
            }
        }
        let token = Arc::new(Token::request(key, &self.transport, &*self.clock).await?);
        *self.cached_token() = Some(token.clone());
        let response = self.post(&body, &token).await?;
        Ok(outcomes(&response, entries.len(), &token, self.clock.system_time()))
    }

    async fn post(&self, body: &(impl Serialize + Sync), token: &Token) -> Result<Response<Bytes>, SinkError> {
        let call = Call::post(&self.endpoint, PATH).with_bearer(&token.value).with_json(body);
        let request = call.with_optional_body().build()?;
        Ok(self.transport.send(request).await?)
    }

    fn cached_token(&self) -> MutexGuard<'_, Option<Arc<Token>>> {
        self.token.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[async_trait]
impl Sink for GcpLoggingSink {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        if batch.is_empty() {
            return Ok(Vec::new());
        }
        let entries: Vec<Entry<'_>> = batch.iter().map(Entry::new).collect();
        self.write(&entries, false).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        match self.write(&[json!({ "textPayload": "tidegate probe" })], true).await?.pop() {
            Some(Outcome::Failed(error)) => Err(error),
            Some(Outcome::Rejected(reason)) => {
                Err(SinkError::new(SinkErrorKind::Misconfigured, format!("{reason}; check `project_id` and `log_id`")))
            }
            _ => Ok(Probe::new().with_proven(format!("Cloud Logging accepts a dry run for {}", self.log_name))),
        }
    }
}

impl fmt::Debug for GcpLoggingSink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GcpLoggingSink").field("log_name", &self.log_name).finish_non_exhaustive()
    }
}
