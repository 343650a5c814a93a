//! Compares alerts with `expected.toml`.

use std::ops::RangeInclusive;

use regex::{Regex, RegexBuilder};
use toml::de::{DeTable, DeValue};

use crate::alerts::Alert;
use crate::setup::Setup;

/// The right alerts of an incident.
pub(crate) struct Expected {
    pub(crate) name: String,
    pub(crate) recording: String,
    pub(crate) is_plain_user: bool,
    pub(crate) setup: Setup,
    alerts: Vec<ExpectedAlert>,
    may: Vec<Regex>,
    never: Vec<Never>,
    /// Periods, each with a pattern that all remedies match then.
    remedies: Vec<(RangeInclusive<i64>, Regex)>,
    /// Times, each with the most alerts that are open then.
    open_at: Vec<(i64, usize)>,
    /// The periods in which the verdict is "healthy", and those in which it is not.
    healthy: Vec<RangeInclusive<i64>>,
    unhealthy: Vec<RangeInclusive<i64>>,
}

struct ExpectedAlert {
    what: String,
    about: Regex,
    most: usize,
    says: Vec<Regex>,
    opens: RangeInclusive<i64>,
    closes: Option<RangeInclusive<i64>>,
}

struct Never {
    says: Regex,
    unless: Option<Regex>,
    during: Option<RangeInclusive<i64>>,
}

impl Expected {
    pub(crate) fn all() -> Vec<Self> {
        let table = DeTable::parse(include_str!("expected.toml")).expect("TOML").into_inner();
        let expected = |name: &str, value: &DeValue<'_>| Self {
            name: name.to_owned(),
            recording: field(value, "recording").and_then(DeValue::as_str).unwrap_or(name).to_owned(),
            is_plain_user: field(value, "plain_user").is_some(),
            healthy: list(value, "healthy").map(period).collect(),
            unhealthy: list(value, "unhealthy").map(period).collect(),
            setup: setup(value),
            alerts: list(value, "alert").map(ExpectedAlert::new).collect(),
            may: list(value, "may").map(pattern).collect(),
            never: list(value, "never").map(Never::new).collect(),
            remedies: list(value, "remedies")
                .map(|one| {
                    (period(field(one, "during").expect("a period")), pattern(field(one, "say").expect("a pattern")))
                })
                .collect(),
            open_at: list(value, "open_at").map(open_limit).collect(),
        };
        table.iter().map(|(name, value)| expected(name.get_ref(), value.get_ref())).collect()
    }

    pub(crate) fn wrong_remedies(&self, alerts: &[Alert]) -> Vec<String> {
        let mut errors = Vec::new();
        for (at, pattern) in
            self.remedies.iter().flat_map(|(period, pattern)| period.clone().map(move |at| (at, pattern)))
        {
            let open = alerts.iter().filter(|alert| alert.is_open_at(at));
            let current = open.filter_map(|alert| alert.remedies.iter().rfind(|(since, _)| *since <= at));
            errors.extend(
                current
                    .filter(|(_, text)| !text.is_empty() && !pattern.is_match(text))
                    .map(|(since, text)| format!("wrong remedy since {since} s: {text}")),
            );
        }
        errors.sort();
        errors.dedup();
        errors
    }

    /// Returns whether the verdict must be "healthy" at a time; `None` if that is not checked.
    pub(crate) fn is_healthy_at(&self, at: i64) -> Option<bool> {
        let is_in = |periods: &[RangeInclusive<i64>]| periods.iter().any(|period| period.contains(&at));
        (is_in(&self.healthy) || is_in(&self.unhealthy)).then(|| is_in(&self.healthy))
    }

    /// Returns a sentence for each alert that is missing or wrong.
    pub(crate) fn errors(&self, alerts: &[Alert]) -> Vec<String> {
        let mut errors = Vec::new();
        for expected in &self.alerts {
            let own: Vec<&Alert> = alerts.iter().filter(|alert| expected.selects(alert)).collect();
            errors.extend(expected.errors(&own).iter().map(|error| format!("{}: {error}", expected.what)));
        }
        let others = alerts.iter().filter(|alert| !self.alerts.iter().any(|expected| expected.selects(alert)));
        for (at, text) in others.map(|alert| &alert.texts[0]) {
            if !self.may.iter().any(|may| may.is_match(text)) {
                errors.push(format!("not expected, at {at} s: {text:.140}"));
            }
        }
        for never in &self.never {
            let wrong = alerts.iter().flat_map(|alert| &alert.texts).find(|(at, text)| never.forbids(*at, text));
            errors.extend(wrong.map(|(at, text)| format!("must not say, at {at} s: {text:.140}")));
        }
        for (at, most) in &self.open_at {
            let open: Vec<&Alert> = alerts.iter().filter(|alert| alert.is_open_at(*at)).collect();
            if open.len() > *most {
                errors.push(format!("{} alerts are open at {at} s, such as: {:.140}", open.len(), open[0].texts[0].1));
            }
        }
        errors
    }
}

impl ExpectedAlert {
    fn new(value: &DeValue<'_>) -> Self {
        Self {
            what: field(value, "what").and_then(DeValue::as_str).expect("`what`").to_owned(),
            about: field(value, "about").map(pattern).expect("`about`"),
            most: field(value, "most").map_or(1, number).try_into().expect("a count"),
            says: list(value, "says").map(pattern).collect(),
            opens: range(value, "opens").expect("`opens`"),
            closes: range(value, "closes"),
        }
    }

    fn selects(&self, alert: &Alert) -> bool {
        alert.texts.iter().any(|(_, text)| self.about.is_match(text))
    }

    fn errors(&self, alerts: &[&Alert]) -> Vec<String> {
        let texts = || alerts.iter().flat_map(|alert| &alert.texts);
        let Some(opened) = texts().map(|(at, _)| *at).min() else { return vec!["no alert".to_owned()] };
        if alerts.len() > self.most {
            return vec![format!("{} alerts", alerts.len())];
        }
        let mut errors = Vec::new();
        if opened < *self.opens.start() {
            errors.push(format!("opens at {opened} s, before its cause"));
        }
        let latest = self.opens.end();
        if !texts().any(|(at, text)| at <= latest && self.says.iter().all(|says| says.is_match(text))) {
            let says: Vec<&str> = self.says.iter().map(Regex::as_str).collect();
            errors.push(format!("opens at {opened} s; no text matches {says:?} by {latest} s"));
        }
        let Some(closes) = &self.closes else { return errors };
        for alert in alerts {
            match alert.closed {
                Some(at) if closes.contains(&at) => {}
                Some(at) => errors.push(format!("closes at {at} s, expected in {closes:?}")),
                None => errors.push(format!("stays open, expected to close in {closes:?}")),
            }
        }
        errors
    }
}

impl Never {
    fn new(value: &DeValue<'_>) -> Self {
        let says = field(value, "says").map(pattern).expect("`says`");
        Self { says, unless: field(value, "unless").map(pattern), during: range(value, "during") }
    }

    fn forbids(&self, at: i64, text: &str) -> bool {
        let text = self.unless.as_ref().map_or(text.into(), |unless| unless.replace_all(text, ""));
        self.during.as_ref().is_none_or(|during| during.contains(&at)) && self.says.is_match(&text)
    }
}

fn setup(incident: &DeValue<'_>) -> Setup {
    let source = |key| field(field(incident, "source")?, key);
    let bytes = |size: &DeValue<'_>| tidegate_base::parse_size(size.as_str()?).ok();
    let hosts =
        |hosts: &DeValue<'_>| hosts.as_array().expect("a list").iter().map(|host| number(host.get_ref())).collect();
    Setup {
        discover: source("discover").and_then(DeValue::as_bool).unwrap_or_default(),
        physical_memory: source("physical_memory").map(|size| bytes(size).expect("a size")),
        moves: list(incident, "moves").map(hosts).collect(),
        nodes: list(incident, "nodes").map(number).collect(),
        services: list(incident, "services").map(hosts).collect(),
    }
}

fn open_limit(value: &DeValue<'_>) -> (i64, usize) {
    let [at, most] = ["at", "most"].map(|name| field(value, name).map(number).expect(name));
    (at, most.try_into().expect("a count"))
}

fn field<'a>(table: &'a DeValue<'a>, name: &str) -> Option<&'a DeValue<'a>> {
    table.get(name).map(toml::Spanned::get_ref)
}

fn list<'a>(table: &'a DeValue<'a>, name: &str) -> impl Iterator<Item = &'a DeValue<'a>> {
    let list = field(table, name).map(|list| list.as_array().expect("a list"));
    list.into_iter().flatten().map(toml::Spanned::get_ref)
}

fn range(table: &DeValue<'_>, name: &str) -> Option<RangeInclusive<i64>> {
    field(table, name).map(period)
}

fn period(times: &DeValue<'_>) -> RangeInclusive<i64> {
    let times = times.as_array().expect("two times");
    number(times[0].get_ref())..=number(times[1].get_ref())
}

fn number(value: &DeValue<'_>) -> i64 {
    value.as_integer().and_then(|number| number.as_str().parse().ok()).expect("a number")
}

fn pattern(value: &DeValue<'_>) -> Regex {
    RegexBuilder::new(value.as_str().expect("a text"))
        .case_insensitive(true)
        .dot_matches_new_line(true)
        .build()
        .expect("a pattern")
}
