//! The deliveries of an issue as text for people.

use std::fmt;

use tidegate_event::figure;

use super::{Reach, ReachState, Stage, Standing};

impl Reach {
    /// Returns the standings with a stage.
    pub fn with_stage(&self, stage: Stage) -> impl Iterator<Item = &Standing> {
        self.standings.iter().filter(move |standing| standing.stage == stage)
    }

    /// Returns the verdict for the status page, which calls only a mute `muted`.
    pub fn word(&self) -> &'static str {
        let has_mute = self.standings.iter().any(|standing| standing.mute.is_some());
        if self.verdict == ReachState::Muted && !has_mute { "held" } else { self.verdict.label() }
    }

    /// Returns the stage of a standing in a few words.
    pub fn label(&self, standing: &Standing) -> &'static str {
        match standing.stage {
            Stage::Delivered => "delivered",
            Stage::Failing if self.is_closed => "failed",
            Stage::Failing => "failing",
            Stage::Waiting | Stage::Escalating => "waiting",
            Stage::Held if standing.mute.is_some() => "muted",
            Stage::Held => "held",
            Stage::Skipped | Stage::Excluded => "not sent",
            Stage::Unknown => "unknown",
        }
    }

    /// Returns a text such as `78 of 80`, unless a standing applies to all issues.
    pub fn share(&self, standing: &Standing) -> Option<String> {
        let count = standing.others + 1;
        (count < self.count).then(|| format!("{count} of {}", self.count))
    }

    fn name(&self, standing: &Standing) -> String {
        let name = &standing.integration;
        self.share(standing).map_or_else(|| name.to_string(), |share| format!("{name} ({share})"))
    }

    fn names<'a>(&self, standings: impl Iterator<Item = &'a Standing>) -> Option<String> {
        standings.map(|standing| self.name(standing)).reduce(|names, name| format!("{names}, {name}"))
    }

    /// Returns a sentence such as `Not sent to pager: muted until 2026-11-24 05:00:00 UTC.`
    fn sentence(&self, start: &str, standing: &Standing) -> String {
        let muted = if standing.mute.is_some() { "muted " } else { "" };
        let reason = standing.reason.as_ref().map(|reason| format!(": {muted}{}", reason.trim_end_matches('.')));
        format!("{start} {}{}.", self.name(standing), reason.unwrap_or_default())
    }
}

impl fmt::Display for Reach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let notified = self.names(self.with_stage(Stage::Delivered));
        let mut sentences = vec![match &notified {
            Some(names) => format!("Notified: {names}."),
            None if self.with_stage(Stage::Unknown).next().is_some() => "No delivery is recorded.".to_owned(),
            None if self.is_closed => "Nobody was notified.".to_owned(),
            None => "Nobody has been notified.".to_owned(),
        }];
        let former = self.with_stage(Stage::Delivered).filter(|one| one.is_deselected());
        sentences.extend(former.map(|one| self.sentence("No longer routed to", one)));
        sentences.extend(self.with_stage(Stage::Failing).map(|one| self.sentence("Failed for", one)));
        let (due, later): (Vec<_>, Vec<_>) = self.with_stage(Stage::Waiting).partition(|one| one.at.is_none());
        sentences.extend(self.names(due.into_iter()).map(|names| format!("Next: {names}.")));
        sentences.extend(later.into_iter().map(|one| self.sentence("Waiting for", one)));
        let next = self.with_stage(Stage::Escalating).filter_map(|one| Some((one.at?, one))).min_by_key(|(at, _)| *at);
        sentences.extend(next.map(|(at, one)| format!("Escalates to {} at {}.", self.name(one), figure::time(at))));
        if notified.is_none() {
            let unsent = self.with_stage(Stage::Held).chain(self.with_stage(Stage::Skipped));
            sentences.extend(unsent.map(|one| self.sentence("Not sent to", one)));
        }
        if !self.standings.is_empty() && self.standings.iter().all(|one| one.stage == Stage::Excluded) {
            sentences.push("No integration selects it.".to_owned());
        }
        f.write_str(&sentences.join(" "))
    }
}
