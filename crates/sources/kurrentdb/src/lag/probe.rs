//! Describes the consumers for `tidegate check --probe`.

use std::collections::BTreeSet;

use tidegate_detect::Lag;
use tidegate_event::internal::Shortage;
use tidegate_event::text;
use tidegate_source::Inspection;

use super::Consumer;
use super::failure::{Failure, StoreFailure, grant};
use super::lookup::Lookup;
use super::search::address;
use super::watched::Watched;
use crate::projections::links::projection_of;
use crate::source::Inner;

/// Describes the consumers that cannot be read. All denied streams share one command.
pub(super) fn failures<'a>(all: impl Iterator<Item = (&'a Consumer, &'a Watched)>, inner: &Inner) -> Vec<String> {
    let (credentials, cluster) = (inner.client.credentials.as_ref(), &inner.cluster);
    let (mut failures, mut denied) = (Vec::new(), BTreeSet::new());
    for (consumer, watched) in all {
        let stream = watched.result.as_ref().err().and_then(|failure: &Failure| failure.denied_stream(credentials));
        denied.extend(stream);
        let supply = match &watched.stale {
            Some(failure) if *failure != StoreFailure::Unset => Some(failure.supply(&consumer.name)),
            _ => Some(watched.supply(consumer, inner))
                .filter(|one| stream.is_none() && one.shortage() == Some(Shortage::Missing)),
        };
        let line =
            supply.and_then(|supply| supply.lack().map(|lack| format!("{}; {} ({cluster})", lack.reason, lack.fix)));
        failures.extend(line.filter(|line| !failures.contains(line)));
    }
    let denied = Vec::from_iter(denied);
    if let [first, others @ ..] = &*denied {
        let others = if others.is_empty() { "" } else { ", and for the other streams" };
        let (streams, grant) = (denied.join(", "), grant(first, credentials));
        failures.insert(0, format!("cannot read {streams}: access is denied; {grant}{others} ({cluster})"));
    }
    failures
}

/// Adds the checkpoint and the lag of a consumer, and the settings that do not fit them.
pub(super) async fn describe(
    consumer: &Consumer,
    watched: &Watched,
    lookup: &mut Lookup<'_>,
    inspection: &mut Inspection,
) {
    let Consumer { name, stream, selection, .. } = consumer;
    let impossible = |checkpoint, problem| {
        format!(
            "consumer {name} has the checkpoint {checkpoint}, but {stream} {problem}, which opens an error; check that `stream` \
             and `checkpoint` belong together"
        )
    };
    match watched.lag {
        Lag::Ahead { checkpoint, end } => {
            return inspection.warnings.push(impossible(checkpoint, format!("ends at {end}")));
        }
        Lag::Lost { checkpoint } => {
            return inspection.warnings.push(impossible(checkpoint, "has no event there".to_owned()));
        }
        Lag::Unreadable | Lag::Outage => return,
        _ => {}
    }
    let next = match &watched.search.found {
        Some(event) => format!("next event {} ({})", event.address, event.event_type),
        None => "no waiting event found".to_owned(),
    };
    // The probe may not have read the status of the projections.
    let reading = match (watched.reading(consumer), projection_of(stream)) {
        (reading, Some(projection)) if reading.note.is_none() => {
            format!("{reading}, provided that {projection} is running")
        }
        (reading, _) => reading.to_string(),
    };
    let Some(checkpoint) = watched.valid_checkpoint() else {
        let checkpoint = if watched.stale.is_some() { "no checkpoint" } else { "checkpoint at the start" };
        return inspection.found.push(format!("consumer {name}: {checkpoint}; {next}; {reading}"));
    };
    let last = lookup.at(consumer, checkpoint).await.unwrap_or_default();
    let event =
        last.first().map(|(_, event)| format!(" at {} ({})", address(event), text::line(&event.event_type, 200)));
    let known = if watched.stale.is_some() { "last known " } else { "" };
    inspection.found.push(format!(
        "consumer {name}: {known}checkpoint {checkpoint}{}; {next}; {reading}",
        event.unwrap_or_default()
    ));

    let mut events: Vec<_> = last.iter().map(|(_, event)| (&*event.stream, &*event.event_type)).collect();
    events.extend(
        watched.search.found.as_ref().and_then(|event| Some((event.address.split_once('@')?.1, &*event.event_type))),
    );
    if selection.unmatched(&events).is_empty() {
        return;
    }
    let earlier = lookup.before(consumer, checkpoint).await.unwrap_or_default();
    events.extend(earlier.iter().map(|(_, event)| (&*event.stream, &*event.event_type)));
    let unmatched = selection.unmatched(&events).join("`, `");
    if !unmatched.is_empty() {
        inspection.warnings.push(format!(
            "consumer {name} has prefixes that match no event near its checkpoint: `{unmatched}`; unless such events are rare, \
             check their spelling and letter case"
        ));
    }
}
