//! Searches a stream other than `$all`.

use super::LagSettings;
use super::failure::Failure;
use super::search::{End, Job};
use super::session::Session;
use crate::grpc::{Connection, Item, Position, Read, Record};

/// The most reads for a consumer in one round.
const PAGES: u32 = 8;
/// The events in the first read if only some types count. The server cannot filter a stream.
const FILTERED_PAGE: u64 = 30;
const LARGEST_PAGE: u64 = 3_000;

pub(super) async fn search(mut job: Job<'_>, settings: &LagSettings, session: &Session<'_>) {
    // The event may have expired, so each round reads it again.
    job.search.forget_found();
    let mut result = read(&mut job, settings, &session.main).await;
    if is_before_range(&job, &result) || matches!(result, Err(Failure::NoStream(_))) {
        result = read(&mut job, settings, session.leader().await).await;
    }
    if is_before_range(&job, &result) {
        job.search.restart();
        result = result.map(|end| End { is_exceeded: job.search.checkpoint > end.position, ..end });
    }
    *job.result = result;
}

/// Returns whether the stream ends before the searched range does.
fn is_before_range(job: &Job<'_>, result: &Result<End, Failure>) -> bool {
    matches!(result, Ok(End { position: Some(end), .. }) if Some(Position::at(*end)) < job.search.scanned)
}

async fn read(job: &mut Job<'_>, settings: &LagSettings, connection: &Connection) -> Result<End, Failure> {
    let first = if job.consumer.selection.types.is_some() { FILTERED_PAGE } else { 1 };
    let mut page = 0;
    loop {
        // Usually the first event is the result. Larger pages pass long runs of deleted events.
        let count = u64::from(job.consumer.checkpoint_every - job.search.events)
            .max((first * 3_u64.pow(page)).min(LARGEST_PAGE));
        let end = read_page(job, settings, connection, count).await?;
        page += 1;
        if page == PAGES || !job.search.needs(Position::at(end.position.unwrap_or(u64::MAX))) {
            return Ok(end);
        }
    }
}

async fn read_page(
    job: &mut Job<'_>,
    settings: &LagSettings,
    connection: &Connection,
    count: u64,
) -> Result<End, Failure> {
    let stream = &*job.consumer.stream;
    let failed = |error| Failure::read(stream, error);
    let mut next = job.search.scanned.map_or(0, |scanned| scanned.commit.saturating_add(1));
    let mut call = connection.read(&Read::Forwards { stream, from: next, count }).await.map_err(failed)?;
    let mut end = End { position: None, date: call.date, is_exceeded: false };
    let mut received = 0;
    while let Some(item) = call.next().await.map_err(failed)? {
        match item {
            Item::StreamNotFound => return Err(Failure::NoStream(stream.to_owned())),
            Item::FirstRevision(first) => next = next.max(first),
            Item::LastRevision(last) => end.position = Some(last),
            Item::Event { event, link } => {
                // The link of a large event is cut off.
                let entry = link.iter().chain(&event).find(|record| record.stream == stream);
                let position = Position::at(entry.map_or(next, |entry| entry.revision));
                match event.as_ref().filter(|event| settings.is_work(job.consumer, event)) {
                    Some(event) => job.search.add(job.consumer, position, event, link.as_ref()),
                    None => job.search.pass(position),
                }
                if event.as_ref().is_some_and(Record::is_cut) {
                    return Ok(end);
                }
                next = position.commit.saturating_add(1);
                received += 1;
            }
            _ => {}
        }
    }
    // The remaining revisions have expired.
    if let Some(last) = end.position.filter(|_| received < count) {
        job.search.pass(Position::at(last));
    }
    Ok(end)
}
