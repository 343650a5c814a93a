//! Faults of the active agent under load, next to a cluster of two Alertmanagers.

mod load;
mod pair;
mod receiver;

use std::time::{Duration, Instant};

use load::Load;
use pair::{Fault, Pair};
use receiver::Outcome;
use tidegate_harness::postgres::Postgres;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::report::{Values, count, row, table};
use crate::setting;

const SHARDS: usize = 10;
/// The kills in the comparison with Alertmanager.
const KILLS: usize = 3;
/// How long a killed program stays down in that comparison, and how long both run before the next kill.
const INTERVAL: Duration = Duration::from_secs(20);
/// How long both agents run between two faults.
const RECOVERY: Duration = Duration::from_secs(4);
/// The time between two renewals of the default lease.
const RENEWAL: Duration = Duration::from_secs(2);

/// The result of one pair.
struct Run {
    takeovers: Vec<(Fault, Duration)>,
    outcome: Outcome,
}

/// Runs `failover`.
pub(crate) async fn compare() {
    let database = Postgres::start();
    let url = database.url();
    let exact = [many_faults(&url).await, next_to_alertmanager(&url).await, large_state(&url).await];
    assert!(exact == [true; 3], "tidegate lost an acknowledged alert, or did not open and close each once");
}

/// Returns whether all shards kept their promises.
async fn many_faults(url: &str) -> bool {
    let faults = setting("BENCH_FAULTS").unwrap_or(100);
    let shards = SHARDS.min(faults);
    let mut tasks = JoinSet::new();
    for shard in 0..shards {
        let fault =
            |number: usize| if (number + number / shards).is_multiple_of(2) { Fault::Kill } else { Fault::Freeze };
        let own: Vec<Fault> = (shard..faults).step_by(shards).map(fault).chain([Fault::Stop]).collect();
        let url = url.to_owned();
        tasks.spawn(async move {
            let pair = Pair::agents(&url, &format!("faults-{shard}")).await;
            run(pair, &own, Duration::ZERO, RECOVERY).await
        });
    }
    let runs = tasks.join_all().await;
    let title = format!("{shards} shards of two agents, each with {} new alerts per second:", load::PER_SECOND);
    table(&title, &["fault", "count", "takeover in ms"]);
    for fault in [Fault::Kill, Fault::Freeze, Fault::Stop] {
        let all = runs.iter().flat_map(|run| &run.takeovers);
        let own: Vec<_> = all.filter(|(other, _)| *other == fault).copied().collect();
        if !own.is_empty() {
            row(&[fault.name(), &count(own.len()), &milliseconds(&own)]);
        }
    }
    let total = Outcome::sum(runs.into_iter().map(|run| run.outcome));
    let columns =
        ["alerts", "acknowledged", "of these, lost", "not closed", "opened again", "repeated", "with another ID"];
    table("Their alerts:", &columns);
    let Outcome { alerts, acknowledged, lost, not_closed, reopened, repeated, other_ids, .. } = total;
    let cells = [alerts, acknowledged, lost, not_closed, reopened, repeated, other_ids].map(count);
    row(&cells.each_ref().map(String::as_str));
    total.is_exact()
}

/// Returns whether tidegate kept its promises.
async fn next_to_alertmanager(url: &str) -> bool {
    let kills = vec![Fault::Kill; KILLS.min(setting("BENCH_FAULTS").unwrap_or(KILLS))];
    let (agents, alertmanagers) = tokio::join!(Pair::agents(url, "comparison"), Pair::alertmanagers());
    let (agents, alertmanagers) =
        tokio::join!(run(agents, &kills, INTERVAL, INTERVAL), run(alertmanagers, &kills, INTERVAL, INTERVAL));
    let title = format!("{} kills of the sending process, each with a restart after {INTERVAL:?}:", kills.len());
    let columns =
        ["program", "takeover in ms", "delay, p50 / p99 / longest", "alerts", "never sent", "not closed", "repeated"];
    table(&title, &columns);
    for (name, Run { takeovers, outcome }) in [("tidegate", &agents), ("Alertmanager", &alertmanagers)] {
        row(&[
            name,
            &milliseconds(takeovers),
            &outcome.delay_quantiles(),
            &count(outcome.alerts),
            &count(outcome.alerts - outcome.delays.len()),
            &count(outcome.not_closed),
            &count(outcome.repeated),
        ]);
    }
    agents.outcome.is_exact()
}

/// Returns whether tidegate kept its promises.
async fn large_state(url: &str) -> bool {
    let issues = setting("BENCH_ISSUES").unwrap_or(100_000);
    let pair = Pair::agents(url, "large").await;
    load::open_permanent(&pair, issues).await;
    let receiver = pair.receiver.clone();
    let Run { takeovers, outcome } = run(pair, &[Fault::Kill, Fault::Stop], Duration::ZERO, RECOVERY).await;
    table(&format!("A shard with {} open issues:", count(issues)), &["fault", "takeover in ms"]);
    for takeover in takeovers {
        row(&[takeover.0.name(), &milliseconds(&[takeover])]);
    }
    println!("\nFurther messages about these issues: {}.", count(receiver.permanent() - issues));
    outcome.is_exact()
}

/// Applies each fault to the process that sends. It returns after the takeover, but not before `down` has passed.
async fn run(mut pair: Pair, faults: &[Fault], down: Duration, recovery: Duration) -> Run {
    let load = Load::start(pair.addresses);
    let mut takeovers = Vec::new();
    for &fault in faults {
        // The takeover time depends on the time since the last renewal.
        sleep(recovery + RENEWAL.mul_f64(random_fraction())).await;
        let sender = pair.receiver.next_sender(None).await;
        let began = Instant::now();
        pair.apply(fault, sender);
        pair.receiver.next_sender(Some(1 - sender)).await;
        takeovers.push((fault, began.elapsed()));
        sleep(down.saturating_sub(began.elapsed())).await;
        pair.recover(fault, sender);
    }
    sleep(recovery).await;
    let posted = load.finish().await;
    let outcome = pair.receiver.outcome(&posted).await;
    pair.assert_running();
    Run { takeovers, outcome }
}

fn random_fraction() -> f64 {
    let byte: [u8; 1] = ring::rand::generate(&ring::rand::SystemRandom::new()).expect("random bytes").expose();
    f64::from(byte[0]) / 256.0
}

fn milliseconds(takeovers: &[(Fault, Duration)]) -> String {
    Values::of(takeovers, |(_, time)| time.as_secs_f64() * 1e3).with_range()
}
