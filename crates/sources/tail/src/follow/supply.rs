//! Reports which lines of KurrentDB's log the source can read, for the coverage.

use std::collections::BTreeSet;
use std::path::Path;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Kind, Need, Shortage, Supply};
use tidegate_event::{LogLevel, Resource, Signal};

use super::follower::Follower;

impl Follower {
    pub(crate) fn supplies(&mut self, at: DateTime<Utc>) -> Vec<Signal> {
        let logs = self.logs();
        // Containers come and go.
        if !self.settings.has_container_logs {
            self.reported.folders = self.reported.folders.max(logs.len());
        }
        let mut signals = Vec::new();
        for need in Kind::all_needs() {
            if let Need::Log(level) = need {
                let supply = self.supply(*level, logs.len());
                signals.extend(logs.iter().filter_map(|log| supply.report(*need, log, at)));
            }
        }
        signals
    }

    fn supply(&self, level: LogLevel, logs: usize) -> Supply {
        if level < self.settings.lowest_level {
            let reason = format!("the source {} skips log lines of the level {level:?}", self.settings.name);
            return Shortage::Off.because(&reason, "lower its `min_level`, or add `log` to its `series`");
        }
        let fix = "check `path` of the source, and the agent's permissions";
        if logs < self.reported.folders && self.is_reading() {
            return Shortage::Missing
                .because(&format!("only {logs} of {} folders still have a log", self.reported.folders), fix);
        }
        if self.is_reading() {
            return Supply::Available;
        }
        let reason = self.reported.last_problem.as_deref().unwrap_or("the log cannot be read");
        Shortage::Missing.because(reason, fix)
    }

    /// Returns whether the latest file of each log can be read.
    fn is_reading(&self) -> bool {
        let groups = self.files.chunk_by(|a, b| a.position.group() == b.position.group());
        let mut latest = groups.filter_map(<[_]>::last);
        !self.reported.search
            && !self.files.is_empty()
            && latest.all(|file| !self.reported.paths.contains(&file.position.path))
    }

    /// Returns the configured node, or else a numbered resource for each node that seems to write the files.
    fn logs(&self) -> Vec<Resource> {
        let resource = &self.settings.resource;
        if resource.node.is_some() || resource.cluster.is_none() {
            return vec![resource.clone()];
        }
        // Each node has its own folder, or else its own container.
        let paths = self.files.iter().map(|file| Path::new(&file.position.path));
        let logs: BTreeSet<_> =
            paths.map(|path| (path.parent(), container(path).filter(|_| self.settings.has_container_logs))).collect();
        (0..logs.len().max(1))
            .map(|number| resource.clone().with_part(format!("{} {number}", self.settings.name)))
            .collect()
    }
}

/// Returns the name of a container's file without the ID, which changes with each restart.
fn container(path: &Path) -> Option<&str> {
    Some(path.file_name()?.to_str()?.rsplit_once('-')?.0)
}
