//! Searches `$all`. A filter costs the node about 10 s for each GiB, so consumers share scans, and old parts have a time budget.

use std::mem::discriminant;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use tokio::time::Instant;

use super::LagSettings;
use super::consumer::ALL;
use super::failure::Failure;
use super::search::{End, Job};
use super::session::Session;
use crate::grpc::{CONCURRENCY, Connection, Filter, Item, Position, Read, ReadError, Record};

/// The share of the time for old parts of the log.
const SHARE: f64 = 0.1;
/// The bytes before the end that do not count as old, except in the first round.
const RECENT_BYTES: u64 = 1 << 20;
/// The time after which a scan is interrupted.
const SLICE: Duration = Duration::from_secs(3);
/// The number of a consumer's events that a shared scan transfers unnecessarily before it excludes that consumer.
const SURPLUS_EVENTS: u32 = 50;

#[derive(Default)]
pub(super) struct Scanner {
    /// The end of the log in the last round.
    last_end: Option<u64>,
    /// The seconds that are left for old parts. A scan that overruns them reduces those of the next rounds.
    budget: f64,
    turns: u64,
}

struct Member<'a> {
    job: Job<'a>,
    /// The events that have passed its filter in this round, although it did not need them.
    surplus: u32,
    filter: Filter,
    /// Whether the server may refuse a scan with its filter.
    is_alone: bool,
}

/// The values that all scans of a round have in common.
struct Log<'a> {
    settings: &'a LagSettings,
    connection: &'a Connection,
    end: Position,
}

impl Scanner {
    pub(super) async fn search(
        &mut self,
        mut jobs: Vec<Job<'_>>,
        settings: &LagSettings,
        session: &Session<'_>,
        interval: Duration,
    ) {
        if jobs.is_empty() {
            return;
        }
        let end = match find_end(&mut jobs, session).await {
            Ok(end) => end,
            Err(error) => {
                for job in jobs {
                    *job.result = Err(Failure::read(ALL, error.clone()));
                }
                return;
            }
        };
        let log = Log { settings, connection: &session.main, end };
        let boundary = self
            .last_end
            .replace(end.commit)
            .map_or(u64::MAX, |last| last.min(end.commit.saturating_sub(RECENT_BYTES)));
        let members = jobs.into_iter().map(Member::new).filter(|member| member.is_open(end));
        let (recent, old): (Vec<_>, Vec<_>) = members.partition(|member| member.start().commit >= boundary);
        log.scan_recent(recent).await;
        self.budget = self.budget.min(0.0) + interval.as_secs_f64() * SHARE;
        self.scan_old(old, &log).await;
    }

    /// Scans for one consumer after the other. Those that start later in the log join in.
    async fn scan_old(&mut self, mut waiting: Vec<Member<'_>>, log: &Log<'_>) {
        while self.budget > 0.0 && !waiting.is_empty() {
            waiting.sort_by_key(|member| (*member.job.turn, member.start()));
            let first = waiting.remove(0);
            let joins =
                |other: &mut Member<'_>| !other.is_noisy() && other.fits(&first) && other.start() >= first.start();
            let mut group: Vec<_> = waiting.extract_if(.., joins).collect();
            group.insert(0, first);
            let began = Instant::now();
            log.scan(&mut group, began + SLICE.min(Duration::from_secs_f64(self.budget))).await;
            self.budget -= began.elapsed().as_secs_f64();
            self.turns += 1;
            let reached = group[0].start();
            for member in group {
                if member.start() <= reached || !member.is_open(log.end) {
                    *member.job.turn = self.turns;
                }
                waiting.extend(member.is_open(log.end).then_some(member));
            }
        }
    }
}

/// Reads the end of the log, and restarts the searches that a restore has made invalid.
async fn find_end(jobs: &mut [Job<'_>], session: &Session<'_>) -> Result<Position, ReadError> {
    let call = session.main.read(&Read::LastOfAll).await?;
    let date = call.date;
    let end = position(call.single().await?);
    let mut confirmed = end.commit.max(session.written);
    let exceeds = |job: &Job<'_>, end| job.search.scanned > Some(Position::at(end));
    if jobs.iter().any(|job| exceeds(job, confirmed)) {
        confirmed =
            confirmed.max(position(session.leader().await.read(&Read::LastOfAll).await?.single().await?).commit);
    }
    for job in jobs {
        if exceeds(job, confirmed) {
            job.search.restart();
        }
        *job.result = Ok(End { position: Some(end.commit), date, is_exceeded: exceeds(job, confirmed) });
    }
    Ok(end)
}

fn position(event: Option<Record>) -> Position {
    event.map(|event| event.position).unwrap_or_default()
}

impl<'a> Member<'a> {
    fn new(job: Job<'a>) -> Self {
        let selection = &job.consumer.selection;
        Self { surplus: 0, filter: selection.filter(), is_alone: selection.needs_index(), job }
    }

    fn start(&self) -> Position {
        self.job.search.scanned.unwrap_or_default()
    }

    fn is_open(&self, end: Position) -> bool {
        self.job.result.is_ok() && self.job.search.needs(end)
    }

    /// Returns whether it should scan alone. Half the limit excludes all busy consumers at the same interruption.
    fn is_noisy(&self) -> bool {
        self.surplus > SURPLUS_EVENTS / 2
    }

    /// Returns whether the server can combine their filters.
    fn fits(&self, other: &Member<'_>) -> bool {
        !self.is_alone && !other.is_alone && discriminant(&self.filter) == discriminant(&other.filter)
    }
}

impl Log<'_> {
    /// Scans the new part of the log, once for each kind of filter. Busy consumers are near the end, and scan alone.
    async fn scan_recent(&self, members: Vec<Member<'_>>) {
        let mut groups: Vec<Vec<Member<'_>>> = Vec::new();
        for member in members {
            match groups.iter_mut().find(|group| group[0].fits(&member)) {
                Some(group) => group.push(member),
                None => groups.push(vec![member]),
            }
        }
        let scans: Vec<_> = groups.into_iter().map(|group| self.complete(group)).collect();
        let noisy = stream::iter(scans).buffer_unordered(CONCURRENCY).concat().await;
        let scans: Vec<_> = noisy.into_iter().map(|member| self.complete(vec![member])).collect();
        stream::iter(scans).buffer_unordered(CONCURRENCY).count().await;
    }

    /// Scans until the members are done. Returns those that must continue alone.
    async fn complete<'a>(&self, mut group: Vec<Member<'a>>) -> Vec<Member<'a>> {
        let until = Instant::now() + SLICE;
        let mut noisy = Vec::new();
        while !group.is_empty() && Instant::now() < until {
            group.sort_by_key(Member::start);
            self.scan(&mut group, until).await;
            group.retain(|member| member.is_open(self.end));
            if group.len() > 1 {
                noisy.extend(group.extract_if(.., |member| member.is_noisy() || member.is_alone));
            }
        }
        noisy
    }

    /// Runs one subscription from the position of the first member.
    async fn scan(&self, group: &mut [Member<'_>], until: Instant) {
        let start = group[0].start();
        let Err(error) = self.subscribe(group, start, until).await else { return };
        let is_shared_refusal = group.len() > 1 && matches!(error, ReadError::Refused(_) | ReadError::Denied);
        for Member { job, is_alone, .. } in group.iter_mut().filter(|member| member.start() == start) {
            if is_shared_refusal {
                *is_alone = true;
            } else if error == ReadError::InvalidPosition && job.search.has_advanced() {
                // The log was replaced since the last scan.
                job.search.restart();
                *job.result = Err(Failure::read(ALL, ReadError::node("the log has changed, so the scan starts again")));
            } else {
                *job.result = Err(Failure::read(ALL, error.clone()));
            }
        }
    }

    async fn subscribe(&self, group: &mut [Member<'_>], start: Position, until: Instant) -> Result<(), ReadError> {
        let mut call = self.connection.read(&Read::Scan(start, &combined_filter(group))).await?;
        let mut has_surplus = false;
        loop {
            let reached =
                match call.next().await?.ok_or_else(|| ReadError::node("the node has ended the subscription"))? {
                    Item::Event { event: Some(event), .. } if event.position <= self.end => {
                        has_surplus |= self.offer(group, &event);
                        event.position
                    }
                    Item::Checkpoint(position) => position.min(self.end),
                    Item::Event { event: Some(_), .. } | Item::CaughtUp => self.end,
                    _ => continue,
                };
            for member in &mut *group {
                member.job.search.pass(reached);
            }
            // A short gap to the next member costs less than another subscription.
            let nearby = reached.commit.saturating_add(RECENT_BYTES);
            let is_needed = group.iter().any(|member| member.is_open(self.end) && member.start().commit <= nearby);
            // Without any progress, the next scan would only repeat this one.
            if reached > start && (!is_needed || has_surplus || Instant::now() >= until) || reached == self.end {
                return Ok(());
            }
        }
    }

    /// Passes an event to the members that select it. Returns whether one of them causes too many needless transfers.
    fn offer(&self, group: &mut [Member<'_>], event: &Record) -> bool {
        let selects = |job: &Job<'_>| self.settings.is_work(job.consumer, event);
        let mut members: Vec<_> = group.iter_mut().filter(|member| selects(&member.job)).collect();
        let is_needed = members.iter().any(|member| member.job.search.needs(event.position));
        for Member { job, surplus, .. } in &mut members {
            *surplus += u32::from(!is_needed);
            job.search.add(job.consumer, event.position, event, None);
        }
        !is_needed && members.iter().any(|member| member.surplus > SURPLUS_EVENTS)
    }
}

fn combined_filter(group: &[Member<'_>]) -> Filter {
    let mut filter = group[0].filter.clone();
    if let Filter::StreamPrefixes(all) | Filter::TypePrefixes(all) = &mut filter {
        for member in group {
            if let Filter::StreamPrefixes(own) | Filter::TypePrefixes(own) = &member.filter {
                all.extend_from_slice(own);
            }
        }
        all.sort_unstable();
        all.dedup();
    }
    filter
}
