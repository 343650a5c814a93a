//! Promises that need no reference model.

mod heartbeat;
mod reloads;
mod remarks;
mod tenants;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde_json::Value;
use tidegate_base::Random;
use tidegate_harness::extent::seeds;

use super::journal::{Entry, Fact, name};
use super::schedule::{Schedule, Step};
use crate::simulation::search::{first_failing_seed, minimise};

struct Promise {
    schedule: fn(&mut Random) -> Schedule,
    /// Returns what was expected, and what has happened.
    violation: fn(&Schedule) -> Option<String>,
}

impl Promise {
    /// Panics if a random schedule breaks the promise.
    fn check(&self) {
        let schedule_of = |seed| (self.schedule)(&mut Random::seeded(seed));
        let passes = |schedule: &Schedule| (self.violation)(schedule).is_none();
        if let Some(seed) = first_failing_seed(seeds(3, 100), |seed| passes(&schedule_of(seed))) {
            let schedule = minimise(schedule_of(seed), passes);
            panic!("seed {seed}\n{schedule}{}", (self.violation)(&schedule).unwrap_or_default());
        }
    }
}

/// Returns the paths at which two JSON values differ, such as `/key/acknowledgement/at`, each with both values.
fn differences(one: &Value, other: &Value) -> BTreeMap<String, String> {
    let (Value::Object(fields), Value::Object(other_fields)) = (one, other) else {
        return (one != other).then(|| (String::new(), format!("{one} | {other}"))).into_iter().collect();
    };
    let within = |name: &String| {
        let inner = differences(&one[name], &other[name]);
        inner.into_iter().map(|(path, values)| (format!("/{name}{path}"), values)).collect::<Vec<_>>()
    };
    fields.keys().chain(other_fields.keys()).flat_map(within).collect()
}

/// Describes a run with a short line for each entry.
fn outline(entries: &[Entry]) -> String {
    let mut text = String::new();
    for Entry { round, fact } in entries {
        let _ = match fact {
            Fact::Step(Step::Wait(_)) | Fact::Reply(..) => continue,
            Fact::Call(to, call) => {
                let issue = call.issue();
                let (state, severity, notice) = (issue.state.as_str(), issue.severity, issue.notice());
                let acknowledged = if issue.acknowledgement().is_some() { ", acknowledged" } else { "" };
                let plain = if issue.is_plain() { ", plain" } else { "" };
                let (answer, name) = (call.answer, name(issue));
                writeln!(
                    text,
                    "{round:3} to {to}: {answer:?} {name}, {state}, {severity}, {notice:?}{acknowledged}{plain}"
                )
            }
            other => writeln!(text, "{round:3} {other:?}"),
        };
    }
    text
}
