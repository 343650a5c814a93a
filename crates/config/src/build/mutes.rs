//! `[[mute]]`: maintenance windows, in which issues are muted.

use std::borrow::Cow;

use chrono::{DateTime, NaiveTime, Utc, Weekday};
use serde::Deserialize;
use tidegate_base::TimeZone;
use tidegate_event::{Resource, time};
use tidegate_router::{MuteDates, MuteMatcher, MuteSchedule, MuteWindow};

use super::Builder;
use super::alerts::selector;
use crate::read::text_of;
use crate::report::Problem;
use crate::suggestion::suggestion;
use crate::tree::{Node, Value};
use crate::{ConfigErrorKind, Refused, Section};

#[derive(Deserialize)]
struct MuteKeys {
    kind: Option<String>,
    cluster: Option<String>,
    node: Option<String>,
    integration: Option<String>,
    r#match: Option<String>,
    except: Option<Vec<String>>,
    own_issues: Option<bool>,
    reason: Option<String>,
    from: Option<String>,
    until: Option<String>,
    days: Option<Vec<Day>>,
    days_of_month: Option<Vec<String>>,
    months: Option<Vec<String>>,
    years: Option<Vec<String>>,
    start: Option<String>,
    end: Option<String>,
    time_zone: Option<String>,
}

#[derive(Deserialize, Clone, Copy)]
#[serde(rename_all = "lowercase")]
enum Day {
    Mon,
    Tue,
    Wed,
    Thu,
    Fri,
    Sat,
    Sun,
}

const EVERY_DAY: [Day; 7] = [Day::Mon, Day::Tue, Day::Wed, Day::Thu, Day::Fri, Day::Sat, Day::Sun];

impl From<Day> for Weekday {
    fn from(day: Day) -> Self {
        match day {
            Day::Mon => Self::Mon,
            Day::Tue => Self::Tue,
            Day::Wed => Self::Wed,
            Day::Thu => Self::Thu,
            Day::Fri => Self::Fri,
            Day::Sat => Self::Sat,
            Day::Sun => Self::Sun,
        }
    }
}

impl Builder<'_> {
    pub(super) fn mutes(&self) -> Vec<MuteWindow> {
        let nodes = (1..).zip(self.tables("mute"));
        nodes.filter_map(|(number, node)| self.mute(&format!("window-{number}"), node).ok()).collect()
    }

    fn mute(&self, id: &str, node: &Node) -> Result<MuteWindow, Refused> {
        let section = Section::new(self.report, node, &[], "this mute");
        let keys: MuteKeys = section.parse()?;
        // Report the errors of both.
        let (matcher, schedule) = (self.matcher(&section, &keys), schedule(&section, &keys));
        let window = MuteWindow::new(id, matcher?, schedule?).with_author(&self.report.document.name);
        Ok(window.with_reason(keys.reason.as_deref().unwrap_or_default()))
    }

    fn matcher(&self, section: &Section<'_>, keys: &MuteKeys) -> Result<MuteMatcher, Refused> {
        let mut matcher = MuteMatcher::new();
        let mut resource = Resource::new();
        if let Some(kind) = &keys.kind {
            let kinds = self.issue_kinds();
            let kinds: Vec<&str> = kinds.iter().map(String::as_str).collect();
            check_name(section, "kind", "kind of issue", kind, &kinds)?;
            matcher = matcher.with_kind(kind.as_str());
        }
        if let Some(integration) = &keys.integration {
            let names = self.names_of("integration");
            let names: Vec<&str> = names.iter().map(AsRef::as_ref).collect();
            check_name(section, "integration", "integration", integration, &names)?;
            matcher = matcher.with_integration(integration.as_str());
        }
        if let Some(cluster) = &keys.cluster {
            resource = resource.with_cluster(cluster.as_str());
        }
        if let Some(node) = &keys.node {
            resource = resource.with_node(node.as_str());
        }
        matcher = matcher.with_resource(resource).with_labels(selector(
            section,
            keys.r#match.as_deref(),
            keys.except.as_deref(),
        ));
        if keys.own_issues.is_some() && keys.r#match.is_none() && keys.except.is_none() {
            let message =
                "`own_issues` needs `match` or `except`; the other keys always apply to tidegate's own issues";
            return Err(section.refuse_at("own_issues", message));
        }
        matcher = matcher.with_own_issues(keys.own_issues.unwrap_or(false));
        if matcher.is_empty() && keys.r#match.is_none() {
            return Err(missing(section, "`kind`, `cluster`, `node`, `match` or `integration`"));
        }
        Ok(matcher)
    }

    /// Returns the names of all `[[key]]` tables, also of those with errors.
    pub(super) fn names_of(&self, key: &str) -> Vec<Cow<'_, str>> {
        let Some(Node { value: Value::List(nodes), .. }) = self.root.get(key) else { return Vec::new() };
        let names = nodes.iter().filter_map(|node| {
            let Value::Table(table) = &node.value else { return None };
            text_of(table.get("name")?).ok()?
        });
        names.collect()
    }
}

fn missing(section: &Section<'_>, keys: &str) -> Refused {
    let message = format!("{} needs {keys}", section.label);
    section.report.record(Problem::new(ConfigErrorKind::Missing, &section.header, message))
}

fn check_name(section: &Section<'_>, key: &str, what: &str, found: &str, valid: &[&str]) -> Result<(), Refused> {
    if valid.contains(&found) {
        return Ok(());
    }
    let suggestion = suggestion(found, valid.iter().copied());
    Err(section.refuse_at(key, format!("unknown {what} `{}`{suggestion}", found.escape_debug())))
}

fn schedule(section: &Section<'_>, keys: &MuteKeys) -> Result<MuteSchedule, Refused> {
    let weekly = ["days", "days_of_month", "months", "years", "start", "end"].into_iter().find(|key| section.has(key));
    match (&keys.from, &keys.until, &keys.start, &keys.end) {
        (Some(from), Some(until), None, None) if weekly.is_none() => {
            let zone = time_zone(section, keys)?;
            let from = time(section, "from", from, zone)?;
            let until = time(section, "until", until, zone)?;
            if until <= from {
                return Err(section.refuse_at("until", "`until` must be after `from`"));
            }
            Ok(MuteSchedule::once(from, until))
        }
        (None, None, Some(start), Some(end)) => {
            let days = keys.days.as_deref().unwrap_or(&EVERY_DAY);
            if days.is_empty() {
                return Err(section.refuse_at("days", "`days` is empty; without it, the mute applies every day"));
            }
            let (start, end) = (time_of_day(section, "start", start)?, time_of_day(section, "end", end)?);
            let schedule = MuteSchedule::weekly(days.iter().copied().map(Weekday::from), start, end);
            let schedule = schedule.with_dates(dates(section, keys)?);
            let zone = time_zone(section, keys)?.to_string();
            schedule.with_time_zone(&zone).map_err(|error| section.refuse_at("time_zone", error))
        }
        _ => Err(missing(section, "either `from` and `until`, or `start` and `end` with optional `days`")),
    }
}

fn dates(section: &Section<'_>, keys: &MuteKeys) -> Result<MuteDates, Refused> {
    type Restrict = fn(MuteDates, &[String]) -> Result<MuteDates, String>;
    let lists: [(_, _, Restrict); 3] = [
        ("days_of_month", &keys.days_of_month, |dates, entries| dates.with_days_of_month(entries)),
        ("months", &keys.months, |dates, entries| dates.with_months(entries)),
        ("years", &keys.years, |dates, entries| dates.with_years(entries)),
    ];
    let mut dates = MuteDates::new();
    for (key, entries, restrict) in lists {
        let Some(entries) = entries else { continue };
        if entries.is_empty() {
            return Err(section.refuse_at(key, format!("`{key}` is empty; leave it out to select all")));
        }
        dates = restrict(dates, entries).map_err(|error| section.refuse_at(key, format!("`{key}`: {error}")))?;
    }
    Ok(dates)
}

fn time_zone(section: &Section<'_>, keys: &MuteKeys) -> Result<TimeZone, Refused> {
    let name = keys.time_zone.as_deref().unwrap_or("UTC");
    TimeZone::named(name).ok_or_else(|| {
        let message = format!("unknown time zone `{}`; use a name such as \"Europe/Berlin\"", name.escape_debug());
        section.refuse_at("time_zone", message)
    })
}

fn time(section: &Section<'_>, key: &str, text: &str, zone: TimeZone) -> Result<DateTime<Utc>, Refused> {
    let time = time::parse_in(text, |local| zone.to_utc(local));
    time.map_err(|error| section.refuse_at(key, format!("`{key}`: {error}")))
}

fn time_of_day(section: &Section<'_>, key: &str, text: &str) -> Result<NaiveTime, Refused> {
    // An end that is not after the start is on the next day.
    let text = if key == "end" && text.trim() == "24:00" { "00:00" } else { text.trim() };
    let time = NaiveTime::parse_from_str(text, "%H:%M").or_else(|_| NaiveTime::parse_from_str(text, "%H:%M:00"));
    time.map_err(|_| section.refuse_at(key, format!("`{key}` is not a time from \"00:00\" to \"23:59\"")))
}
