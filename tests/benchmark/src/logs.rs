//! Log lines from a file to a signed webhook.

pub(crate) mod file;
pub(crate) mod fleet;
pub(crate) mod floor;
mod programs;
mod receiver;
pub(crate) mod recovery;
mod rules;

use std::time::{Duration, Instant};

use file::{LINE_BYTES, LogFile};
use programs::{Batch, Buffer, Program};
use receiver::Receiver;

use crate::report::{Values, count, megabytes, rounded, row, table};
use crate::{process, setting, turns};

/// The numbers of workers that syslog-ng is tried with.
const WORKERS: [usize; 3] = [1, 2, 4];
/// A run fails after this time without a request.
const PATIENCE: Duration = Duration::from_secs(30);

fn lines() -> usize {
    setting("BENCH_LINES").unwrap_or(1_000_000)
}

/// The result of one run. The CPU times are in microseconds per line.
struct Run {
    per_second: f64,
    cpu: f64,
    receiver_cpu: f64,
    peak_memory: f64,
    lines_per_request: f64,
}

/// Sends the file with a new process, and checks that each line arrives once.
async fn measure(program: Program, file: &LogFile) -> Run {
    let receiver = Receiver::start(file.lines);
    let receiver_before = process::cpu_time(std::process::id());
    let began = Instant::now();
    let mut process = program.start(file, receiver.address());
    // The last batch waits a second for more lines. That is a delay, and no part of the rate.
    let timed = file.lines - file.lines / 100;
    receiver.wait_for(timed, PATIENCE, &mut process).await;
    let per_second = receiver.state().arrived as f64 / began.elapsed().as_secs_f64();
    receiver.wait_for(file.lines, PATIENCE, &mut process).await;

    let state = receiver.state();
    assert_eq!(state.arrived, file.lines, "{program} lost lines");
    assert_eq!(state.repeated, 0, "{program} repeated lines");
    assert!(!state.has_unparsed, "{program} could not parse the lines");
    if !matches!(program, Program::SyslogNg { .. }) {
        assert_eq!(state.signed, state.requests, "{program} sent requests without a signature");
    }
    if matches!(program, Program::TidegateWithRules) {
        rules::assert_opened(&process.log());
    }
    let per_line = |time: Duration| time.as_secs_f64() * 1e6 / file.lines as f64;
    let usage = process.usage();
    let run = Run {
        per_second,
        cpu: per_line(usage.cpu),
        receiver_cpu: per_line(process::cpu_time(std::process::id()).saturating_sub(receiver_before)),
        peak_memory: usage.peak_memory,
        lines_per_request: file.lines as f64 / state.requests as f64,
    };
    eprintln!("{program}: {} lines/s, {:.2} µs, {}", rounded(per_second), run.cpu, megabytes(run.peak_memory));
    run
}

/// Returns syslog-ng with the number of workers that is fastest on this machine, unless a variable sets it.
async fn fastest(buffer: Buffer) -> Program {
    if setting("BENCH_UNTUNED").is_some() {
        assert!(
            setting("BENCH_BATCH").is_none(),
            "unset BENCH_BATCH: syslog-ng's default window fills no larger batch"
        );
        return Program::SyslogNg { buffer, workers: None };
    }
    if let workers @ Some(_) = setting("BENCH_WORKERS") {
        return Program::SyslogNg { buffer, workers };
    }
    let file = LogFile::write(lines().div_ceil(5));
    let mut trials = Vec::new();
    for workers in WORKERS {
        let program = Program::SyslogNg { buffer, workers: Some(workers) };
        trials.push((program, measure(program, &file).await.per_second));
    }
    trials.into_iter().max_by(|one, other| one.1.total_cmp(&other.1)).expect("trials").0
}

/// Runs `logs`.
pub(crate) async fn compare() {
    let programs = [Program::Tidegate, fastest(Buffer::Disk).await, fastest(Buffer::Memory).await, Program::Floor];
    compare_programs(&programs).await;
}

/// Runs the second half of `rules`.
pub(crate) async fn with_rules() {
    compare_programs(&[Program::TidegateWithRules, Program::Tidegate]).await;
}

/// Measures the programs in turns, and prints the ratios of the first one to each.
async fn compare_programs(programs: &[Program]) {
    let file = LogFile::write(lines());
    let mut results: Vec<_> = programs.iter().map(|program| (*program, Vec::new())).collect();
    for _ in 0..turns() {
        for (program, runs) in &mut results {
            runs.push(measure(*program, &file).await);
        }
    }
    let title = format!("{}, median of {} turns:", describe(&file), turns());
    table(&title, &["program", "lines/s", "CPU per line", "peak memory", "rate ratio", "CPU ratio"]);
    let agent = &results[0].1;
    for (program, runs) in &results {
        let ratio = |figure: fn(&Run) -> f64| format!("{:.2}", median(agent, figure) / median(runs, figure));
        row(&[
            &program.to_string(),
            &Values::of(runs, |run| run.per_second).with_range(),
            &format!("{:.2} µs", median(runs, |run| run.cpu)),
            &megabytes(median(runs, |run| run.peak_memory)),
            &ratio(|run| run.per_second),
            &ratio(|run| run.cpu),
        ]);
    }
    println!(
        "\nWith tidegate, a request has {:.0} lines, and the receiver is busy for {:.0} % of the time.",
        median(agent, |run| run.lines_per_request),
        median(agent, |run| run.receiver_cpu * run.per_second / 1e4),
    );
}

/// Runs `long`.
pub(crate) async fn long() {
    let file = LogFile::write(10 * lines());
    let run = measure(Program::Tidegate, &file).await;
    table(&format!("{}:", describe(&file)), &["program", "lines/s", "CPU per line", "peak memory"]);
    row(&["tidegate", &rounded(run.per_second), &format!("{:.2} µs", run.cpu), &megabytes(run.peak_memory)]);
}

fn median(runs: &[Run], figure: fn(&Run) -> f64) -> f64 {
    Values::of(runs, figure).median()
}

fn describe(file: &LogFile) -> String {
    let batch = Batch::get();
    let limits = format!("{} lines and {} bytes", count(batch.lines), count(batch.bytes));
    format!("{} lines of {LINE_BYTES} bytes, in requests of at most {limits}", count(file.lines))
}
