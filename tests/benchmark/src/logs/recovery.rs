//! Log lines after lost responses, and after a kill.

use std::time::{Duration, Instant};

use super::file::LogFile;
use super::programs::{Buffer, Program};
use super::receiver::Receiver;
use super::{PATIENCE, lines};
use crate::report::{count, row, table};

const LOST_RESPONSES: usize = 20;
/// Few lines, so that the result is the time of the retries and not that of the rate.
const FEW_LINES: usize = 10_000;
/// The time without a request after which a restarted program counts as done.
const QUIET: Duration = Duration::from_secs(5);

/// With one worker, syslog-ng has one request open, as tidegate does.
const PROGRAMS: [Program; 2] = [Program::Tidegate, Program::SyslogNg { buffer: Buffer::Disk, workers: Some(1) }];

/// Runs `recovery`.
pub(crate) async fn compare() {
    let file = LogFile::write(FEW_LINES);
    let title = format!("{} lines, with the first {LOST_RESPONSES} responses lost:", count(file.lines));
    table(&title, &["program", "done after", "missing lines", "repeated lines"]);
    // Both wait most of the time.
    let rows = tokio::join!(lose_responses(PROGRAMS[0], &file), lose_responses(PROGRAMS[1], &file));
    for cells in <[_; 2]>::from(rows) {
        row(&cells.each_ref().map(String::as_str));
    }

    let file = LogFile::write(lines());
    let title = format!("{} lines, with a kill after half of them:", count(file.lines));
    table(&title, &["program", "missing lines", "repeated lines"]);
    for program in PROGRAMS {
        kill(program, &file).await;
    }
}

/// Returns a row of the table.
async fn lose_responses(program: Program, file: &LogFile) -> [String; 4] {
    let receiver = Receiver::start(file.lines);
    receiver.state().responses_to_lose = LOST_RESPONSES;
    let began = Instant::now();
    let mut process = program.start(file, receiver.address());
    receiver.wait_for(file.lines, PATIENCE, &mut process).await;
    let state = receiver.state();
    let missing = file.lines - state.arrived;
    let prefix = if missing > 0 { "more than " } else { "" };
    let time = format!("{prefix}{:.1} s", began.elapsed().as_secs_f64());
    [program.to_string(), time, count(missing), count(state.repeated)]
}

async fn kill(program: Program, file: &LogFile) {
    let receiver = Receiver::start(file.lines);
    let mut process = program.start(file, receiver.address());
    receiver.wait_for(file.lines / 2, PATIENCE, &mut process).await;
    process.kill();
    process.restart();
    receiver.wait_for(file.lines, PATIENCE, &mut process).await;
    // Repeated lines can come after the last new one.
    receiver.wait_for(usize::MAX, QUIET, &mut process).await;
    let state = receiver.state();
    row(&[&program.to_string(), &count(file.lines - state.arrived), &count(state.repeated)]);
}
