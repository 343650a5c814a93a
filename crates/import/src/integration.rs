//! Writes an integration with its routes and mutes.

use crate::duration::{self, SECOND};
use crate::error::Result;
use crate::flatten::FlatRoute;
use crate::interval::Intervals;
use crate::matcher::join;
use crate::note::Notes;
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
        let mut toml = Toml::default();
        toml.table("[[integration]]", &format!("From {}", self.sink.path))?;
        toml.string("name", &self.name);
        toml.string("sink", self.sink.kind);
        toml.string("source", "issues");
        toml.append(&self.sink.keys)?;
        // The end of one alert of a group is an edit, and Alertmanager reports it after `group_interval`.
        if let Some(shortest) = self.routes.iter().map(|flat| flat.route.options.group_interval).min() {
            toml.string("update_interval", &duration::format(shortest));
        }
        for flat in self.routes {
            toml.table("[[integration.route]]", &format!("From {}", flat.route.field.path))?;
            write_selection(flat, &mut toml);
            write_settings(&flat.route.options, &mut toml);
        }
        for flat in self.routes {
            for ((zone, dates), week) in intervals.muted(flat.route, notes)? {
                for window in week.windows() {
                    toml.table("[[mute]]", &format!("From the time intervals of {}", flat.route.field.path))?;
                    toml.string("integration", &self.name);
                    write_selection(flat, &mut toml);
                    toml.list("days", &window.days);
                    dates.write(&mut toml);
                    toml.string("start", &window.start);
                    toml.string("end", &window.end);
                    toml.string("time_zone", zone);
                }
            }
        }
        Ok(if self.sink.is_complete { toml } else { toml.commented_out() })
    }
}

fn write_settings(options: &Options<'_>, toml: &mut Toml) {
    toml.list("group_by", options.group_by.as_deref().unwrap_or(&["..."]));
    toml.string("group_wait", &duration::format(options.group_wait));
    toml.string("group_interval", &duration::format(options.group_interval));
    toml.string("repeat_interval", &duration::format(options.repeat_interval.max(SECOND)));
}

fn write_selection(flat: &FlatRoute<'_>, toml: &mut Toml) {
    if !flat.matchers.is_empty() {
        toml.string("match", &join(&flat.matchers));
    }
    if !flat.except.is_empty() {
        toml.list("except", &flat.except.iter().map(|entry| join(entry)).collect::<Vec<_>>());
    }
}
