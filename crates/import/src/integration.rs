//! Writes an integration with its routes and mutes.

use crate::duration;
use crate::error::Result;
use crate::flatten::FlatRoute;
use crate::interval::Intervals;
use crate::matcher::join;
use crate::note::{NoteKind, Notes};
use crate::route::Options;
use crate::sink::Sink;
use crate::toml::Toml;

pub(crate) struct Integration<'a> {
    pub(crate) name: String,
    pub(crate) sink: &'a Sink,
    pub(crate) routes: &'a [&'a FlatRoute<'a>],
}

impl Integration<'_> {
    pub(crate) fn to_toml(&self, intervals: &Intervals<'_>, notes: &mut Notes) -> Result<Toml> {
        let is_webhook = self.sink.kind == "webhook";
        let mut toml = Toml::default();
        toml.table("[[integration]]", &format!("From {}", self.sink.path))?;
        toml.string("name", &self.name);
        toml.string("sink", self.sink.kind);
        toml.string("source", "issues");
        toml.append(&self.sink.keys)?;
        toml.string("group_wait", &self.shortest("group_wait", |options| options.group_wait, notes));
        toml.string("update_interval", &self.shortest("group_interval", |options| options.group_interval, notes));
        for flat in self.routes {
            toml.table("[[integration.route]]", &format!("From {}", flat.route.field.path))?;
            write_selection(flat, &mut toml);
            // A group is only text, but a program needs the labels of each alert.
            if !is_webhook && let Some(labels) = &flat.route.options.group_by {
                let mut labels = labels.to_vec();
                if !labels.contains(&"alertname") {
                    labels.push("alertname");
                    let message =
                        "`group_by` now includes alertname, so that an open group does not hide other alerts.";
                    notes.add(NoteKind::Difference, &flat.route.field.path, message);
                }
                toml.list("group_by", &labels);
                let message = "An alert that joins an open group edits the message, \
                    and notifies again only if the severity rises.";
                notes.add(NoteKind::Difference, "route", message);
            }
        }
        for flat in self.routes {
            for (zone, week) in intervals.muted(flat.route, notes)? {
                for window in week.windows() {
                    toml.table("[[mute]]", &format!("From the time intervals of {}", flat.route.field.path))?;
                    toml.string("integration", &self.name);
                    write_selection(flat, &mut toml);
                    toml.list("days", &window.days);
                    toml.string("start", &window.start);
                    toml.string("end", &window.end);
                    toml.string("time_zone", zone);
                }
            }
        }
        Ok(if self.sink.is_complete { toml } else { toml.commented_out() })
    }

    /// Returns the shortest duration of all routes, so that no alert arrives later than before.
    fn shortest(&self, key: &str, get: fn(&Options<'_>) -> u64, notes: &mut Notes) -> String {
        let shortest = self.routes.iter().map(|flat| get(&flat.route.options)).min().unwrap_or_default();
        let text = duration::format(shortest);
        for flat in self.routes.iter().filter(|flat| get(&flat.route.options) != shortest) {
            let message = format!("All routes of `{}` now use their shortest `{key}`, {text}.", self.name);
            notes.add(NoteKind::Difference, &flat.route.field.path, &message);
        }
        text
    }
}

fn write_selection(flat: &FlatRoute<'_>, toml: &mut Toml) {
    if !flat.matchers.is_empty() {
        toml.string("match", &join(&flat.matchers));
    }
    if !flat.except.is_empty() {
        toml.list("except", &flat.except.iter().map(|entry| join(entry)).collect::<Vec<_>>());
    }
}
