//! A custom sink: shows each issue as a card on a team's status board, through the board's HTTP API.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Method, Response};
use serde::Deserialize;
use serde_json::json;
use tidegate::base::setting::{SettingError, SettingErrorKind};
use tidegate::base::{Revealed, Secret};
use tidegate::config::Registry;
use tidegate::event::{Event, EventKind, text};
use tidegate::http::{Call, Dialect, HttpSink, HttpTransport, ProbeStep, Step, failure, judge, reveal};
use tidegate::sink::{Delivery, Outcome, Probe, Profile, Reason, Registration, Setup, Sink, SinkError, SinkErrorKind};

/// The settings of an integration with `sink = "board"`.
#[derive(Deserialize)]
struct BoardConfig {
    url: String,
    token: Secret,
}

/// The protocol of the board. `PUT /cards` creates a card or replaces the one with the same key.
struct Board {
    profile: Profile,
    config: BoardConfig,
}

impl Board {
    /// Reads the token for each request, so that a rotated token takes effect.
    fn token(&self) -> Result<Revealed, SinkError> {
        reveal(&self.config.token, "the board's `token`")
    }
}

impl Dialect for Board {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    /// Returns the next request of a delivery, or its outcome once the board has responded.
    fn step(&self, delivery: &Delivery, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<Step, SinkError> {
        let token = self.token()?;
        if let Some(response) = responses.first() {
            let error = judge("the board", response, &[&token], now);
            return Ok(Step::Done(error.unwrap_or(Outcome::Accepted(None))));
        }
        let Event::Issue(issue) = &*delivery.event else {
            return Ok(Step::Done(Outcome::Rejected(Reason::new("the board shows issues only"))));
        };
        let card = json!({
            "key": issue.episode,
            "open": !issue.is_closed(),
            "text": text::cut(&issue.cause, 2_000),
        });
        let call = Call::new(Method::PUT, &self.config.url, "/cards").with_bearer(&token).with_json(&card);
        Ok(Step::send(call.build()?))
    }

    /// Checks the address and the token without changing the board.
    fn probe(&self, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<ProbeStep, SinkError> {
        let token = self.token()?;
        match responses.first() {
            None => Ok(ProbeStep::send(Call::get(&self.config.url, "/me").with_bearer(&token).build()?)),
            Some(response) if response.status().is_success() => {
                Ok(ProbeStep::Done(Probe::new().with_proven("the token is valid")))
            }
            Some(response) => Err(failure(SinkErrorKind::Misconfigured, "the board", response, &[&token], now)),
        }
    }
}

/// Returns the standard registry with `sink = "board"` added.
pub fn registry() -> Registry {
    register(Registry::standard())
}

/// Adds `sink = "board"` to a registry.
pub fn register(registry: Registry) -> Registry {
    let setup = Setup::new("url = {destination}\ntoken = {secret}")
        .with_destination("URL of the board, such as https://board.example/api")
        .with_secret("Token of the board", "token", "sample");
    // The board notifies nobody, and must show every issue.
    registry.with_registration(Registration::new("board", build).without_storm_limit().with_setup(setup))
}

fn build(config: BoardConfig) -> Result<impl Sink, SettingError> {
    let invalid = |key, message| SettingError::new(SettingErrorKind::Invalid, key, message);
    let transport = HttpTransport::new().map_err(|error| invalid("sink", error.to_string()))?;
    transport.check(&config.url).map_err(|error| invalid("url", error.to_string()))?;
    let profile = Profile::new(format!("board {}", config.url))
        .with_kinds([EventKind::Issue].into())
        .with_concurrency(4)
        .with_deduplication();
    Ok(HttpSink::new(Board { profile, config }, transport))
}
