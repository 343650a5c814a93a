//! The requests to the service, which the sink and its listener share.

use tidegate_http::{Bytes, Call, HttpTransport, Transport, judge, reveal};
use tidegate_sink::base::setting::{SettingError, SettingErrorKind};
use tidegate_sink::base::{Clock, Secret, SystemClock};
use tidegate_sink::{Outcome, SinkError, SinkErrorKind};

use crate::PagerConfig;

#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) url: String,
    pub(crate) token: Secret,
    transport: HttpTransport,
}

impl Client {
    pub(crate) fn new(PagerConfig { url, token }: PagerConfig) -> Result<Self, SettingError> {
        let invalid = |key, message| SettingError::new(SettingErrorKind::Invalid, key, message);
        let transport = HttpTransport::new().map_err(|error| invalid("sink", error.to_string()))?;
        transport.check(&url).map_err(|error| invalid("url", error.to_string()))?;
        Ok(Self { url, token, transport })
    }

    /// Returns the body of a successful response. It reads the token for each request, so that a rotated one takes effect.
    pub(crate) async fn send(&self, call: Call) -> Result<Bytes, Outcome> {
        let token = reveal(&self.token, "the pager's `token`")?;
        let response = self.transport.send(call.with_bearer(&token).build()?).await.map_err(SinkError::from)?;
        judge("the pager", &response, &[&token], SystemClock::new().now()).map_or(Ok(response.into_body()), Err)
    }

    /// Like [`send`](Self::send), for a request without an event, which the service has no reason to reject.
    pub(crate) async fn request(&self, call: Call) -> Result<Bytes, SinkError> {
        self.send(call).await.map_err(|outcome| match outcome {
            Outcome::Failed(error) => error,
            _ => SinkError::new(SinkErrorKind::Misconfigured, "the pager rejects a request; check `url`"),
        })
    }
}
