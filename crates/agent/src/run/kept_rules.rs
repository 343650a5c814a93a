//! Keeps the state of unchanged rules through a reload, such as a pending `for`, rates and counted lines.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate::config::{ChangedSection, ConfiguredSource, Plan};
use tidegate::detect::{Detector, Finding, Inputs, RuleStatus};
use tidegate::event::{Resource, Signal};

/// The rules of the router that has stopped, by name. The next router is built earlier, so each of its rules takes its
/// predecessor at its first call.
#[derive(Clone, Default)]
pub(crate) struct KeptRules(Arc<Mutex<HashMap<String, Stopped>>>);

struct Stopped {
    detector: Box<dyn Detector>,
    sources: Arc<Sources>,
}

/// The properties of the sources that a rule depends on.
struct Sources {
    resources: BTreeSet<Resource>,
    /// The longest interval, which sets the default of `stale_after`.
    interval: Option<Duration>,
}

impl KeptRules {
    /// Makes the rules of `plan` continue those of the present router, unless they have `changed`.
    pub(crate) fn attach(&self, plan: Plan, changed: &[ChangedSection]) -> Plan {
        // Only removed rules are left.
        self.lock().clear();
        let sources = Arc::new(Sources {
            resources: plan.sources().iter().flat_map(ConfiguredSource::resources).cloned().collect(),
            interval: plan.sources().iter().filter_map(ConfiguredSource::measure_interval).max(),
        });
        let is_rule = |kind: &&str| plan.detector_table(kind) == "rule";
        let rules: BTreeSet<String> = plan.detectors().filter(is_rule).map(str::to_owned).collect();
        plan.map_detectors(|detector| {
            if !rules.contains(detector.kind()) {
                return detector;
            }
            let is_changed = changed.iter().any(|section| section.key == "rule" && section.name == detector.kind());
            let (kept, sources) = (self.clone(), Arc::clone(&sources));
            Box::new(Rule { detector: Some(detector), kept, sources, is_changed, state: State::New })
        })
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Stopped>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct Rule {
    /// `None` only while the rule is dropped.
    detector: Option<Box<dyn Detector>>,
    kept: KeptRules,
    sources: Arc<Sources>,
    is_changed: bool,
    state: State,
}

#[derive(PartialEq, Eq)]
enum State {
    New,
    /// A call has not returned. If the rule is dropped now, it has panicked.
    Busy,
    Idle,
}

impl Rule {
    fn call(&mut self, call: impl FnOnce(&mut dyn Detector)) {
        if std::mem::replace(&mut self.state, State::Busy) == State::New {
            self.take_over();
        }
        if let Some(detector) = &mut self.detector {
            call(&mut **detector);
        }
        self.state = State::Idle;
    }

    fn take_over(&mut self) {
        let stopped = self.kept.lock().remove(self.kind());
        let is_same = |stopped: &Stopped| !self.is_changed && stopped.sources.interval == self.sources.interval;
        let Some(Stopped { mut detector, sources }) = stopped.filter(is_same) else { return };
        // The series of a removed target must not become absent. The router closes their issues.
        for resource in sources.resources.difference(&self.sources.resources) {
            let signal = Signal::Retired { resource: resource.clone(), why: String::new() };
            detector.observe(&signal, &mut Vec::new());
        }
        self.detector = Some(detector);
    }
}

#[deny(clippy::missing_trait_methods)]
impl Detector for Rule {
    fn kind(&self) -> &str {
        self.detector.as_ref().map_or("", Detector::kind)
    }

    fn inputs(&self) -> Inputs {
        self.detector.as_ref().map_or_else(Inputs::none, Detector::inputs)
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        self.call(|detector| detector.observe(signal, findings));
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        self.call(|detector| detector.tick(now, findings));
    }

    fn metric_limit(&self) -> Option<(&str, f64)> {
        self.detector.as_ref()?.metric_limit()
    }

    fn status(&self) -> Option<RuleStatus> {
        self.detector.as_ref()?.status()
    }
}

impl Drop for Rule {
    fn drop(&mut self) {
        if let Some(detector) = self.detector.take().filter(|_| self.state == State::Idle) {
            let sources = Arc::clone(&self.sources);
            self.kept.lock().insert(detector.kind().to_owned(), Stopped { detector, sources });
        }
    }
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;
    use tidegate::config::{Config, Registry};
    use tidegate::event::Sample;

    use super::*;

    const FILE: &str = "[[source]]\ntype = \"prometheus\"\ncluster = \"shop\"\ntargets = [\"http://a:1\"]\n\
        [[integration]]\nname = \"terminal\"\nsink = \"console\"\n\
        [[rule]]\nname = \"gone\"\nmetric = \"m\"\nopen = { absent = \"60s\" }\n";

    fn config(text: &str) -> Config {
        Config::parse("tidegate.toml", text).expect("valid TOML")
    }

    fn plan(text: &str) -> Plan {
        config(text).build(&Registry::standard()).expect("valid")
    }

    /// Returns whether a series that vanishes before a reload to `text` is reported after it.
    fn is_reported(text: &str) -> bool {
        let kept = KeptRules::default();
        let rule = |text: &str| {
            let mut plan = kept.attach(plan(text), &config(text).changes_since(&config(FILE)));
            plan.take_detectors().into_iter().find(|one| one.kind() == "gone").expect("the rule")
        };
        let (start, mut findings) = (DateTime::UNIX_EPOCH, Vec::new());
        let node = Resource::new().with_cluster("shop").with_node("a:1");
        let mut before = rule(FILE);
        before.observe(&Sample::new("m", node, 1.0, "1", start).expect("finite").into(), &mut findings);
        drop(rule(text)); // a reload that fails
        let mut after = rule(text);
        drop(before);
        after.tick(start + TimeDelta::seconds(61), &mut findings);
        !findings.is_empty()
    }

    #[test]
    fn only_unchanged_rules_and_targets_continue() {
        assert!(is_reported(FILE));
        assert!(is_reported(&FILE.replace("a:1\"", "a:1\", \"http://b:1\"")));
        assert!(!is_reported(&FILE.replace("a:1", "b:1")));
        assert!(!is_reported(&FILE.replace("60s", "50s")));
    }

    #[test]
    fn a_time_shorter_than_two_intervals_is_a_warning() {
        let plan = plan(&FILE.replace("60s", "20s"));
        assert!(plan.warnings().iter().any(|warning| warning.to_string().contains("at least 30s")));
    }
}
