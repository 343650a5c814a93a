//! Silences: the mutes that have only label matchers.

use axum::body::Body;
use axum::http::StatusCode;
use chrono::{DateTime, Utc};
use serde::Deserialize;
use serde_json::{Value, json};
use tidegate_base::Random;
use tidegate_event::{Labels, Name, time};
use tidegate_router::{Matcher, MatcherError, Matchers, Mute, MuteMatcher, Operator, Selector, Silence, Snapshot};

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

/// Returns the silences that have not ended, then the expired ones.
fn all(snapshot: &Snapshot, now: DateTime<Utc>) -> impl Iterator<Item = (Silence, &'static str)> {
    let current = snapshot.mutes.iter().filter_map(Silence::of).map(move |silence| {
        let state = if now < silence.start {
            "pending"
        } else if now < silence.end {
            "active"
        } else {
            "expired"
        };
        (silence, state)
    });
    current.chain(snapshot.expired_silences.iter().map(|silence| (Silence::clone(silence), "expired")))
}

/// Returns the silences that have all matchers of the query.
pub(super) async fn list(monitor: &Monitor, query: &Query) -> Result<Value, Refusal> {
    let snapshot = monitor.snapshot().await?;
    let is_selected = |silence: &Silence| query.filters.iter().flat_map(Matchers::as_slice).all(|one| silence.has(one));
    let selected = all(&snapshot, monitor.now()).filter(|(silence, _)| is_selected(silence));
    Ok(selected.map(|(silence, state)| describe(&silence, state)).collect())
}

pub(super) async fn show(monitor: &Monitor, id: &str) -> Result<Value, Refusal> {
    monitor.forget_snapshot().await;
    let snapshot = monitor.snapshot().await?;
    let found = all(&snapshot, monitor.now()).find(|(silence, _)| *silence.id == *id);
    found.map(|(silence, state)| describe(&silence, state)).ok_or_else(|| not_found(id))
}

/// Adds a silence, or replaces the one with the ID in the body. If that one has expired, the new one gets another ID.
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
    let before = match posted.id.filter(|id| !id.is_empty()) {
        Some(id) => find(monitor, &id).await?,
        None => None,
    };
    let id = before.as_ref().map_or_else(new_id, |before| before.id.clone());
    let earliest = before.as_ref().map_or(now, |before| before.start.min(now));
    // A mute from the command line still covers tidegate's own issues after amtool has extended it.
    let own_issues = before.is_some_and(|before| before.matcher.own_issues);
    let matcher = MuteMatcher::new().with_labels(Selector::new(matchers)).with_own_issues(own_issues);
    let mute = Mute::new(id.clone(), matcher, now, posted.ends_at).with_start(posted.starts_at.max(earliest));
    mute.validate(now).map_err(invalid)?;
    monitor.mute(mute.with_author(&posted.created_by).with_reason(&posted.comment)).await?;
    Ok(json!({ "silenceID": id }))
}

fn new_id() -> Name {
    uuid::Builder::from_random_bytes(Random::from_entropy().bytes()).into_uuid().to_string().into()
}

pub(super) async fn expire(monitor: &Monitor, id: &str) -> Result<(), Refusal> {
    if let Some(mute) = find(monitor, id).await? {
        monitor.unmute(&mute.id).await?;
    }
    Ok(())
}

/// Returns the mute of a silence, or `None` if it has expired.
async fn find(monitor: &Monitor, id: &str) -> Result<Option<Mute>, Refusal> {
    monitor.forget_snapshot().await;
    let snapshot = monitor.snapshot().await?;
    if snapshot.expired_silences.iter().any(|silence| *silence.id == *id) {
        return Ok(None);
    }
    let found = snapshot.mutes.iter().find(|mute| *mute.id == *id && mute.is_silence());
    found.cloned().map(Some).ok_or_else(|| not_found(id))
}

fn not_found(id: &str) -> Refusal {
    Refusal::new(StatusCode::NOT_FOUND, format!("there is no silence {}; it may have ended", quoted(id)))
}

fn describe(silence: &Silence, state: &str) -> Value {
    let matcher = |(name, operator, value): &(Name, Operator, Name)| json!({ "name": name, "value": value, "isRegex": operator.is_regex(), "isEqual": !operator.is_negated() });
    json!({
        "id": silence.id,
        "matchers": silence.matchers.iter().map(matcher).collect::<Value>(),
        "startsAt": time::format(silence.start),
        "endsAt": time::format(silence.end),
        "updatedAt": time::format(silence.updated_at),
        "createdBy": silence.author,
        "comment": silence.reason,
        "status": { "state": state },
    })
}
