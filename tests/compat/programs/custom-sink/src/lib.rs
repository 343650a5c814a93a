//! A custom sink: shows each issue as a card on a team's status board, through the board's HTTP API.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod registry;

use serde::Deserialize;
use serde_json::json;
use tidegate_http::{Call, HttpTransport, Method, Transport, judge, reveal};
use tidegate_sink::base::setting::{SettingError, SettingErrorKind};
use tidegate_sink::base::{Clock, Secret, SystemClock};
use tidegate_sink::event::{Event, EventKind, text};
use tidegate_sink::{
    Delivery, Outcome, Probe, Profile, Reason, Registration, Setup, Sink, SinkError, SinkErrorKind, async_trait,
};

pub use self::registry::{register, registry};

/// The settings of an integration with `sink = "board"`.
#[derive(Debug, Deserialize)]
pub struct BoardConfig {
    url: String,
    token: Secret,
}

struct Board {
    profile: Profile,
    config: BoardConfig,
    transport: HttpTransport,
}

impl Board {
    /// Creates the card of an episode, or replaces it. A repeated request does no harm.
    async fn put_card(&self, delivery: &Delivery) -> Result<Outcome, SinkError> {
        let Event::Issue(issue) = &*delivery.event else {
            return Ok(Outcome::Rejected(Reason::new("the board shows issues only")));
        };
        let card = json!({
            "key": issue.episode,
            "open": !issue.is_closed(),
            "text": text::cut(&issue.cause, 2_000),
        });
        self.send(Call::new(Method::PUT, &self.config.url, "/cards").with_json(&card)).await
    }

    /// Reads the token for each request, so that a rotated token takes effect.
    async fn send(&self, call: Call) -> Result<Outcome, SinkError> {
        let token = reveal(&self.config.token, "the board's `token`")?;
        let response = self.transport.send(call.with_bearer(&token).build()?).await?;
        Ok(judge("the board", &response, &[&token], SystemClock::new().now()).unwrap_or(Outcome::Accepted(None)))
    }
}

#[async_trait]
impl Sink for Board {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let mut outcomes = Vec::new();
        for delivery in batch {
            outcomes.push(self.put_card(delivery).await.unwrap_or_else(Outcome::Failed));
        }
        Ok(outcomes)
    }

    /// Checks the address and the token without changing the board.
    async fn probe(&self) -> Result<Probe, SinkError> {
        match self.send(Call::get(&self.config.url, "/me")).await? {
            Outcome::Accepted(_) => Ok(Probe::new().with_proven("the token is valid")),
            Outcome::Failed(error) => Err(error),
            _ => Err(SinkError::new(SinkErrorKind::Misconfigured, "the board rejects `GET /me`; check `url`")),
        }
    }
}

/// Returns `sink = "board"` for `Registry::with_registration`.
pub fn registration() -> Registration<BoardConfig> {
    let setup = Setup::new("url = {destination}\ntoken = {secret}")
        .with_destination("URL of the board, such as https://board.example/api")
        .with_secret("Token of the board", "token", "sample");
    // The board notifies nobody, and must show every issue.
    Registration::new("board", build).without_storm_limit().with_setup(setup)
}

fn build(config: BoardConfig) -> Result<impl Sink, SettingError> {
    let invalid = |key, message| SettingError::new(SettingErrorKind::Invalid, key, message);
    let transport = HttpTransport::new().map_err(|error| invalid("sink", error.to_string()))?;
    transport.check(&config.url).map_err(|error| invalid("url", error.to_string()))?;
    let profile = Profile::new(format!("board {}", config.url))
        .with_kinds([EventKind::Issue].into())
        .with_concurrency(4)
        .with_deduplication();
    Ok(Board { profile, config, transport })
}
