//! Server-sent events for the status page: one for each change.

use std::convert::Infallible;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures::{StreamExt, stream};
use tidegate_router::Snapshot;
use tokio::time::{Instant, sleep};

use crate::connections::Stop;
use crate::monitor::Monitor;
use crate::response::Refusal;

/// How often the state is compared.
const INTERVAL: Duration = Duration::from_secs(1);
/// The time from a change to the next event, which is for its deliveries.
const DELIVERY: Duration = Duration::from_secs(3);
/// The time without a change to the next event, which is for the readings and durations.
const MAX_AGE: Duration = Duration::from_secs(30);
/// The length of a stream in another program's server, whose graceful shutdown waits for each response.
const EMBEDDED_STREAM: Duration = Duration::from_secs(5);

/// Sends a `change` event when issues, sources, integrations or mutes have changed, 3 s later again, and every 30 s. Ends when the
/// router or the server stops. Without `stop`, the routes are part of another server.
pub(crate) async fn stream(monitor: Arc<Monitor>, stop: Option<Stop>) -> Result<Response, Refusal> {
    let first = hash(&monitor).await?;
    let changes = stream::unfold((monitor, first, MAX_AGE), |(monitor, before, max_age)| async move {
        let start = Instant::now();
        loop {
            sleep(INTERVAL).await;
            let now = hash(&monitor).await.ok()?;
            let has_changed = now != before;
            if has_changed || start.elapsed() >= max_age {
                let max_age = if has_changed { DELIVERY } else { MAX_AGE };
                return Some((change("now"), (monitor, now, max_age)));
            }
        }
    });
    // It is a `change`, so that a client also reloads what changes between two streams.
    let last = stop.is_none().then(|| change("reconnect"));
    let changes = changes.take_until(async {
        match stop {
            Some(stop) => stop.wait().await,
            None => sleep(EMBEDDED_STREAM).await,
        }
    });
    let changes = changes.chain(stream::iter(last)).map(Ok::<_, Infallible>);
    // Without this header, nginx holds the events back until its buffer is full.
    let unbuffered = [("x-accel-buffering", "no")];
    Ok((unbuffered, Sse::new(changes).keep_alive(KeepAlive::default())).into_response())
}

fn change(data: &str) -> Event {
    Event::default().event("change").data(data)
}

/// Returns the hash of the state. All open pages share it.
async fn hash(monitor: &Monitor) -> Result<u64, Refusal> {
    let cached = monitor.cached().await?;
    Ok(*cached.hash.get_or_init(|| hash_of(&cached.snapshot)))
}

fn hash_of(snapshot: &Snapshot) -> u64 {
    let mut hasher = DefaultHasher::new();
    for issue in &snapshot.issues {
        (issue.episode.as_uuid(), issue.sequence, issue.acknowledgement().map(|given| given.at)).hash(&mut hasher);
    }
    for source in &snapshot.sources {
        (source.away.is_some(), source.resting, source.ended).hash(&mut hasher);
    }
    for one in &snapshot.integrations {
        (&one.name, std::mem::discriminant(&one.health), one.rejected).hash(&mut hasher);
    }
    for mute in &snapshot.mutes {
        (&mute.id, mute.end).hash(&mut hasher);
    }
    snapshot.store_failing.hash(&mut hasher);
    hasher.finish()
}
