//! Replays recorded incidents of real clusters to the KurrentDB source, the detectors and the router, and compares the
//! alerts with `expected.toml`. `thin.py` writes the files in `data`.
//!
//! ```text
//! INCIDENT=leader-disk-hangs OFFSETS=1 SHOW=1 cargo test -p tidegate-simulated --test incidents -- --nocapture
//! ```
//!
//! | variable | meaning |
//! |---|---|
//! | `INCIDENT` | an incident, or `all`. The polls start at each of 30 offsets. Default: all, at two offsets |
//! | `OFFSETS` | the number of offsets, evenly spread |
//! | `SHOW` | prints the events and the alerts |
//! | `INCIDENTS_DIR` | a folder with plain `*.jsonl` files, in place of `data` |

#[path = "../shared/agreeing.rs"]
mod agreeing;
mod alerts;
#[path = "../shared/console.rs"]
mod console;
mod evidence;
mod expected;
mod incident;
mod ok_to_stop;
mod rolling_restart;
#[path = "../shared/service.rs"]
mod service;
mod setup;

use std::env;
use std::fmt::Write as _;
use std::sync::Mutex;
use std::thread;

use alerts::Alert;
use expected::Expected;
use incident::Incident;

/// The seconds between two rounds of gossip.
const OFFSETS: usize = 30;

/// Held while an incident listens on its recorded addresses.
static NETWORK: Mutex<()> = Mutex::new(());

#[test]
fn each_incident_causes_the_expected_alerts() {
    let selected = env::var("INCIDENT").ok();
    let is_selected = |name: &str| selected.as_ref().is_none_or(|selected| selected == name || selected == "all");
    let mut incidents: Vec<Expected> =
        Expected::all().into_iter().filter(|expected| is_selected(&expected.name)).collect();
    // Only Linux has all of 127.0.0.0/8.
    incidents.retain(|expected| cfg!(target_os = "linux") || !expected.setup.discover);
    assert!(!incidents.is_empty(), "INCIDENT is {selected:?}; expected `all` or a name in expected.toml");
    let default = if selected.is_some() { OFFSETS } else { 2 };
    let count = env::var("OFFSETS").map_or(default, |count| count.parse().expect("OFFSETS is a number"));
    assert!((1..=OFFSETS).contains(&count), "OFFSETS is {count}; expected 1 to {OFFSETS}");

    let (queue, wrong) = (Mutex::new(incidents.iter()), Mutex::new(Vec::new()));
    let next = || queue.lock().expect("no panic").next();
    let work = || {
        while let Some(expected) = next() {
            if !check(expected, count) {
                wrong.lock().expect("no panic").push(&expected.name);
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let wrong = wrong.into_inner().expect("no panic");
    assert!(wrong.is_empty(), "{} of {} incidents have wrong alerts: {wrong:?}", wrong.len(), incidents.len());
}

/// Replays an incident at `count` offsets, and prints the result. Returns whether all alerts are right.
fn check(expected: &Expected, count: usize) -> bool {
    let mut incident = Incident::read(&expected.recording);
    if expected.is_plain_user {
        incident.remove_options();
    }
    let _network = expected.setup.discover.then(|| NETWORK.lock());
    let (mut right, mut report) = (0, String::new());
    for offset in (0..count).map(|index| index * OFFSETS / count) {
        let (alerts, mut errors) = alerts::replay(&incident, expected, offset as f64);
        errors.extend(expected.errors(&alerts));
        errors.extend(expected.wrong_remedies(&alerts));
        right += usize::from(errors.is_empty());
        for error in errors {
            let _ = writeln!(report, "  offset {offset}: {error}");
        }
        if env::var_os("SHOW").is_some() {
            let _ = writeln!(report, "  offset {offset}:\n{}", timeline(&incident, &alerts));
        }
    }
    let verdict = if right == count { "right" } else { "WRONG" };
    print!("{verdict}  {}: {right} of {count} offsets\n{report}", expected.name);
    right == count
}

fn timeline(incident: &Incident, alerts: &[Alert]) -> String {
    let mut rows: Vec<(i64, String)> = incident.events().map(|(at, event)| (at, format!("== {event}"))).collect();
    for alert in alerts {
        let events = alert.texts.iter().zip(&alert.remedies);
        rows.extend(events.map(|((at, text), (_, remedy))| (*at, format!("{text}\n{:13}remedy {remedy}", ""))));
        let severity = |text: &str| text.split(' ').next().map(str::to_owned);
        let changes = alert.texts.windows(2).filter(|pair| severity(&pair[0].1) != severity(&pair[1].1));
        let pages = alert.texts.iter().take(1).chain(changes.map(|pair| &pair[1]));
        rows.extend(pages.map(|(at, text)| (*at, format!("new severity: {text:.80}"))));
        rows.extend(alert.closed.map(|at| (at, format!("closed: {:.80}", alert.texts[0].1))));
    }
    rows.sort();
    rows.iter().map(|(at, text)| format!("    {at:5} s  {text}")).collect::<Vec<_>>().join("\n")
}
