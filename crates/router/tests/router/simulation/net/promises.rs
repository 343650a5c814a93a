//! Promises that need no reference model.
//!
//! Where the router breaks one, the situation is a [`KnownFault`]. The test accepts the differences that this fault can cause,
//! so it can hide another one. Its example must still fail, so the change that fixes it must also delete it.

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
    violations: fn(&Schedule) -> Vec<Violation>,
    known_faults: &'static [KnownFault],
}

/// A situation in which the router breaks a promise.
struct KnownFault {
    situation: &'static str,
    example: fn() -> Schedule,
}

enum Violation {
    Known(&'static KnownFault),
    /// What was expected, and what has happened.
    New(String),
}

impl Promise {
    /// Panics if a random schedule breaks the promise in a new way, or if a known fault is fixed.
    fn check(&self) {
        for fault in self.known_faults {
            let is_fault = |found: &Violation| matches!(found, Violation::Known(it) if it.situation == fault.situation);
            let example = (fault.example)();
            if let Some(text) = self.new_violation(&example) {
                panic!("the example of a known fault fails in a new way\n{example}{text}");
            }
            let found = (self.violations)(&example);
            assert!(found.iter().any(is_fault), "this fault is fixed, so delete it: {}", fault.situation);
        }
        let schedule_of = |seed| (self.schedule)(&mut Random::seeded(seed));
        let passes = |schedule: &Schedule| self.new_violation(schedule).is_none();
        if let Some(seed) = first_failing_seed(seeds(3, 100), |seed| passes(&schedule_of(seed))) {
            let schedule = minimise(schedule_of(seed), passes);
            panic!("seed {seed}\n{schedule}{}", self.new_violation(&schedule).unwrap_or_default());
        }
    }

    fn new_violation(&self, schedule: &Schedule) -> Option<String> {
        (self.violations)(schedule).into_iter().find_map(|found| match found {
            Violation::Known(_) => None,
            Violation::New(text) => Some(text),
        })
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
