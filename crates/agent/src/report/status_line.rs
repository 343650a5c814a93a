//! The status line of `tidegate run --config` and `tidegate simulate`: open issues, and the state of the integrations.

use std::fmt::Write as _;
use std::time::Duration;

use tidegate::base::{Clock, SystemClock};
use tidegate::router::{Handle, Health, IntegrationStatus, Snapshot};
use tidegate::sinks::console::{Screen, escape};

use crate::report::counter;

/// Updates the status line every second, without end. `progress` comes after the time.
pub(crate) async fn show(handle: &Handle, screen: &Screen, progress: impl Fn() -> Option<String>) -> &'static str {
    let clock = SystemClock::new();
    let mut interval = tokio::time::interval(Duration::from_secs(1));
    while screen.shows_status() {
        interval.tick().await;
        if let Ok(snapshot) = handle.snapshot().await {
            let time = clock.system_time().format("%H:%M:%S UTC").to_string();
            let parts = [time].into_iter().chain(progress()).chain(parts(&snapshot));
            screen.set_status(Some(parts.collect::<Vec<_>>().join(" │ ")));
        }
    }
    std::future::pending().await
}

/// Describes the state, problems first: a narrow terminal cuts the end.
fn parts(snapshot: &Snapshot) -> Vec<String> {
    let mut parts = vec![match snapshot.issues.len() {
        0 => "no open issues".to_owned(),
        1 => "1 open issue".to_owned(),
        open => format!("{open} open issues"),
    }];
    parts.extend(snapshot.store_failing.is_some().then(|| "storage failing".to_owned()));
    let unavailable = snapshot.sources.iter().filter(|source| source.away.is_some());
    parts.extend(unavailable.map(|source| format!("source {} unavailable", escape(&source.name))));
    let integrations = snapshot.integrations.iter().filter(|integration| !counter::is_counter(&integration.name));
    let (working, others): (Vec<_>, Vec<_>) = integrations.partition(|one| one.health == Health::Working);
    parts.extend(others.into_iter().chain(working).map(integration));
    parts
}

/// Describes an integration: `ops paused: 3 sent, 2 waiting`.
fn integration(integration: &IntegrationStatus) -> String {
    let mut text = escape(&integration.name).into_owned();
    text.push_str(match integration.health {
        Health::Working => "",
        Health::Failing { .. } => " failing",
        Health::Paused { .. } => " paused",
        Health::Stopped { .. } => " stopped",
    });
    // Writing to a String cannot fail.
    let _ = write!(text, ": {} sent", integration.delivered);
    let waiting = integration.issues_waiting + integration.batch_waiting;
    for (count, state) in [(waiting as u64, "waiting"), (integration.rejected, "rejected"), (integration.lost, "lost")]
    {
        if count > 0 {
            let _ = write!(text, ", {count} {state}");
        }
    }
    text
}
