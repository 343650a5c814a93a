//! The request of `tidegate explain --markdown`.

use std::collections::BTreeMap;

use tidegate::base::{Clock, SystemClock};
use tidegate::health::PostMortem;
use tidegate::router::is_group;
use tidegate::sinks::console::escape;

use crate::failure::chain;
use crate::run::requests::reach::Deliveries;
use crate::run::requests::{Tools, selection};

pub(super) async fn answer(tools: &Tools, query: &str) -> Result<String, String> {
    let (records, filter) = (tools.state.records(), selection::filter(query)?);
    let episodes =
        records.issues(&tools.state.journal(), |issue| filter.matches(issue)).await.map_err(|error| chain(&error))?;
    // The episodes are sorted by time, so the latest one of each issue stays.
    let mut latest: BTreeMap<_, _> =
        episodes.into_values().filter_map(|mut events| events.pop()).map(|last| (last.key.id(), last)).collect();
    if latest.values().any(|last| !is_group(&last.key)) {
        latest.retain(|_, last| !is_group(&last.key));
    }
    if latest.len() > 1 {
        let choices: Vec<_> =
            latest.iter().take(10).map(|(id, last)| format!("{} ({})", last.episode, escape(id))).collect();
        return Err(format!(
            "{} issues match {query:?}; select one episode, such as {}",
            latest.len(),
            choices.join(", ")
        ));
    }
    let (_, last) = latest.pop_first().ok_or_else(|| super::no_match(query))?;
    let deliveries = Deliveries::read(tools, &[&last]).await?;
    let last = deliveries.open_issues().find(|open| open.episode == last.episode).cloned().unwrap_or(last);
    let history = records.history_of([last.episode]).await.map_err(|error| chain(&error))?;
    let attempts = history.attempts.iter().map(|(name, attempts)| (&**name, attempts.iter().collect())).collect();
    let reach = deliveries.recipients(tools).of(&last, deliveries.recaps.get(&last.episode), &attempts);
    let report = PostMortem::read(records, last, deliveries.holds.mutes(), SystemClock::new().now()).await;
    report.map(|report| report.with_recipients(reach.to_string()).to_string()).map_err(|error| chain(&error))
}
