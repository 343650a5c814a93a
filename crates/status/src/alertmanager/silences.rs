//! Silences: the mutes that have only label matchers.

use axum::body::Body;
use axum::http::StatusCode;
use chrono::{DateTime, Utc};
use serde::Deserialize;
use serde_json::{Value, json};
use tidegate_base::Random;
use tidegate_event::{Labels, Name, time};
use tidegate_router::{Matcher, MatcherError, Matchers, Mute, MuteMatcher, Operator, Selector};

use super::{Query, invalid};
use crate::intake::{quoted, read_body};
use crate::monitor::Monitor;
use crate::response::Refusal;

/// The most matchers of a silence. A regular expression takes time and memory.
const MAX_MATCHERS: usize = 100;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a silence")]
struct Posted {
    id: Option<String>,
    matchers: Vec<PostedMatcher>,
    #[serde(with = "time")]
    starts_at: DateTime<Utc>,
    #[serde(with = "time")]
    ends_at: DateTime<Utc>,
    created_by: String,
    comment: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a matcher")]
struct PostedMatcher {
    name: String,
    value: String,
    is_regex: bool,
    is_equal: Option<bool>,
}

impl PostedMatcher {
    fn build(self) -> Result<Matcher, MatcherError> {
        let operator = match (self.is_regex, self.is_equal.unwrap_or(true)) {
            (false, true) => Operator::Equal,
            (false, false) => Operator::NotEqual,
            (true, true) => Operator::Matches,
            (true, false) => Operator::NotMatches,
        };
        Matcher::new(self.name, operator, self.value)
    }
}

pub(super) fn is_silence(mute: &Mute) -> bool {
    !mute.is_window && mute.matcher == by_labels(mute.matcher.labels.matchers.clone())
}

fn by_labels(matchers: Matchers) -> MuteMatcher {
    MuteMatcher::new().with_labels(Selector::new(matchers))
}

/// Returns the silences that have all matchers of the query.
pub(super) async fn list(monitor: &Monitor, query: &Query) -> Result<Value, Refusal> {
    let is_selected = |mute: &&Mute| {
        let mut wanted = query.filters.iter().flat_map(Matchers::as_slice);
        is_silence(mute) && wanted.all(|matcher| mute.matcher.labels.matchers.as_slice().contains(matcher))
    };
    Ok(monitor.snapshot().await?.mutes.iter().filter(is_selected).map(|mute| describe(mute, monitor.now())).collect())
}

pub(super) async fn show(monitor: &Monitor, id: &str) -> Result<Value, Refusal> {
    Ok(describe(&find(monitor, id).await?, monitor.now()))
}

/// Adds a silence, or replaces the one with the ID in the body.
pub(super) async fn save(monitor: &Monitor, body: Body) -> Result<Value, Refusal> {
    let posted: Posted = serde_json::from_slice(&read_body(body).await?)
        .map_err(|error| invalid(format!("the body is not a valid silence: {error}")))?;
    if posted.matchers.len() > MAX_MATCHERS {
        return Err(invalid(format!(
            "the silence has {} matchers; the maximum is {MAX_MATCHERS}",
            posted.matchers.len()
        )));
    }
    let matchers: Matchers =
        posted.matchers.into_iter().map(PostedMatcher::build).collect::<Result<_, _>>().map_err(invalid)?;
    if matchers.matches(&Labels::new()) && matchers.as_slice().iter().all(|matcher| !matcher.operator().is_negated()) {
        return Err(invalid("the silence could match all alerts; add a matcher that does not match an empty value"));
    }
    let now = monitor.now();
    let (id, earliest): (Name, _) = match posted.id.filter(|id| !id.is_empty()) {
        Some(id) => find(monitor, &id).await.map(|before| (before.id, before.start.min(now)))?,
        None => (uuid::Builder::from_random_bytes(Random::from_entropy().bytes()).into_uuid().to_string().into(), now),
    };
    let mute =
        Mute::new(id.clone(), by_labels(matchers), now, posted.ends_at).with_start(posted.starts_at.max(earliest));
    mute.validate(now).map_err(invalid)?;
    monitor.mute(mute.with_author(&posted.created_by).with_reason(&posted.comment)).await?;
    monitor.saved().await?;
    Ok(json!({ "silenceID": id }))
}

pub(super) async fn expire(monitor: &Monitor, id: &str) -> Result<(), Refusal> {
    monitor.unmute(&find(monitor, id).await?.id).await?;
    monitor.saved().await
}

async fn find(monitor: &Monitor, id: &str) -> Result<Mute, Refusal> {
    monitor.forget_snapshot().await;
    let found = monitor.snapshot().await?.mutes.iter().find(|mute| *mute.id == *id && is_silence(mute)).cloned();
    found.ok_or_else(|| {
        Refusal::new(StatusCode::NOT_FOUND, format!("there is no silence {}; it may have ended", quoted(id)))
    })
}

fn describe(mute: &Mute, now: DateTime<Utc>) -> Value {
    let matcher = |matcher: &Matcher| {
        let (is_regex, is_equal) = (matcher.operator().is_regex(), !matcher.operator().is_negated());
        json!({ "name": matcher.name(), "value": matcher.value(), "isRegex": is_regex, "isEqual": is_equal })
    };
    let state = if now < mute.start {
        "pending"
    } else if now < mute.end {
        "active"
    } else {
        "expired"
    };
    json!({
        "id": mute.id,
        "matchers": mute.matcher.labels.matchers.as_slice().iter().map(matcher).collect::<Value>(),
        "startsAt": time::format(mute.start),
        "endsAt": time::format(mute.end),
        "updatedAt": time::format(mute.created_at),
        "createdBy": mute.author,
        "comment": mute.reason,
        "status": { "state": state },
    })
}
