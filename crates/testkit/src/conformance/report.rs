use std::any::Any;
use std::fmt;

use super::Breach;

/// The results of a [`Suite`](super::Suite). Displayed as a list.
///
/// ```text
/// passed   an_empty_batch_has_no_outcome
/// BROKEN   a_second_close_does_no_harm: one item of kind issue was not accepted: Rejected(…)
///          expected: a repeated close is accepted
///          hint: accept the service's `already closed`
/// skipped  nothing_tells_a_secret: add the secrets of the sink with `with_secrets`
/// 1 passed, 1 broken, 1 skipped
/// ```
#[derive(Debug, Clone, Default)]
#[must_use = "a test passes until `assert_passed` is called"]
pub struct Report {
    rules: Vec<(Rule, Verdict)>,
}

/// A rule with the texts for the author of a sink.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rule {
    pub(crate) name: &'static str,
    /// The rule that it builds on; may be empty.
    pub(crate) after: &'static str,
    pub(crate) expectation: &'static str,
    pub(crate) hint: &'static str,
}

/// The result of a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// The sink follows the rule.
    Passed,
    /// The sink breaks the rule, as described.
    Broken(String),
    /// The rule was not checked, for this reason: it does not apply to the sink, or the suite needs more information.
    Skipped(&'static str),
}

impl Verdict {
    pub(crate) fn new(result: Result<Result<(), Breach>, Box<dyn Any + Send>>) -> Self {
        match result {
            Ok(Ok(())) => Self::Passed,
            Ok(Err(Breach::Broken(result))) => Self::Broken(result),
            Ok(Err(Breach::Skipped(reason))) => Self::Skipped(reason),
            Err(panic) => Self::Broken(format!("the sink panicked: {}", tidegate_base::error::panic_text(&*panic))),
        }
    }
}

impl Report {
    pub(crate) fn add(&mut self, rule: Rule, verdict: Verdict) {
        self.rules.push((rule, verdict));
    }

    /// Returns the most basic broken rule that `rule` builds on.
    fn cause(&self, rule: &Rule) -> Option<&'static str> {
        let (basic, verdict) = self.rules.iter().find(|(basic, _)| basic.name == rule.after)?;
        self.cause(basic).or_else(|| matches!(verdict, Verdict::Broken(_)).then_some(basic.name))
    }

    /// Returns the name and result of each rule.
    pub fn rules(&self) -> impl Iterator<Item = (&'static str, &Verdict)> {
        self.rules.iter().map(|(rule, verdict)| (rule.name, verdict))
    }

    /// Returns the names of the broken rules, including those that are displayed as not checked.
    pub fn broken(&self) -> Vec<&'static str> {
        self.rules().filter(|(_, verdict)| matches!(verdict, Verdict::Broken(_))).map(|(rule, _)| rule).collect()
    }

    /// Returns the names of the skipped rules.
    pub fn skipped(&self) -> Vec<&'static str> {
        self.rules().filter(|(_, verdict)| matches!(verdict, Verdict::Skipped(_))).map(|(rule, _)| rule).collect()
    }

    /// Asserts that no rule is broken.
    ///
    /// # Panics
    /// If a rule is broken. The message is the report.
    #[track_caller]
    pub fn assert_passed(&self) {
        assert!(self.broken().is_empty(), "the sink breaks rules:\n{self}");
    }
}

/// One line for each rule, with the expectation and a hint below a broken one, and a last line with the totals.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut not_checked = 0;
        for (rule @ Rule { name, expectation, hint, .. }, verdict) in &self.rules {
            // Its error would only repeat that of the basic rule.
            if let (Verdict::Broken(_), Some(cause)) = (verdict, self.cause(rule)) {
                not_checked += 1;
                writeln!(f, "skipped  {name}: not checked; fix {cause} first")?;
                continue;
            }
            match verdict {
                Verdict::Passed => writeln!(f, "passed   {name}")?,
                Verdict::Broken(result) => {
                    writeln!(f, "BROKEN   {name}: {result}")?;
                    writeln!(f, "         expected: {expectation}\n         hint: {hint}")?;
                }
                Verdict::Skipped(reason) => writeln!(f, "skipped  {name}: {reason}")?,
            }
        }
        let (broken, skipped) = (self.broken().len() - not_checked, self.skipped().len() + not_checked);
        writeln!(f, "{} passed, {broken} broken, {skipped} skipped", self.rules.len() - broken - skipped)
    }
}
