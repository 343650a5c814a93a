//! The rules on log lines of the part `rules`.

use std::fmt::Write as _;

pub(super) const COUNT: usize = KEYS.len() + MATCHING.len();

/// Rules that match no line, like most rules at most times.
const KEYS: [&str; 18] = [
    r"log = 'payment \d+ failed'",
    r"log = '(?i)out of memory'",
    r"log = 'Could not (open|read|write) chunk'",
    r"log = 'VERY SLOW QUEUE MSG'",
    r"log = 'certificate .* has expired'",
    r"log = '(?i)access denied for user \w+'",
    r"log = '^Projection \S+ (faulted|stopped)'",
    r"log = 'Too many open files'",
    r"log = 'HEARTBEAT TIMEOUT at msgNum \d+'",
    r"log = 'Subscription \S+ was dropped'",
    r"log = 'Client \S+ closed the connection after \d{4,} s'",
    r"log = '(?i)deadline exceeded|timed out'",
    r"log = 'Index merge .* failed'",
    r"log = 'No space left on device'",
    r"log = 'Looks like node \[[\d.:]+\] is DEAD'",
    r"log = 'message \S+ was parked'",
    "log = 'connection'\nlevel = 'error'",
    "log = 'Exception'\nlevel = 'warning'",
];
/// Rules that each match one line in 1,000.
const MATCHING: [&str; 2] =
    [r"log = 'SLOW QUEUE MSG .* - 996ms'", "log = 'Client \"?shop-999\"? closed'\nlevel = 'warning'"];

pub(super) fn config() -> String {
    let mut config = String::new();
    for (number, keys) in KEYS.iter().chain(&MATCHING).enumerate() {
        let _ = writeln!(config, "[[rule]]\nname = 'log-{number}'\n{keys}\nopen = {{ count = 3, within = '5m' }}");
    }
    config
}

/// Checks in the agent's log that exactly the matching rules have opened issues. They need 3,000 lines.
pub(super) fn assert_opened(log: &str) {
    let opened = (0..COUNT).filter(|number| log.contains(&format!("issue opened: Rule log-{number} ")));
    assert!(opened.eq(KEYS.len()..COUNT), "other rules than expected have opened issues:\n{log}");
}
