//! `[[check]]`: checks of websites, ports, certificates and scheduled jobs.

use super::Builder;
use super::named::NamedDetectors;
use crate::{ConfiguredSource, Section, unreadable};

/// The keys that checks share with rules.
const CHECK: &[&str] = &["name", "severity", "summary", "remedy", "labels"];

impl Builder<'_> {
    pub(super) fn checks(&self, sources: &mut Vec<ConfiguredSource>, named: &mut NamedDetectors) {
        for node in self.tables("check").into_iter().take_while(|_| !self.report.is_full()) {
            let mut section = self.named_section("check", node, CHECK, named);
            unreadable::skip_ca_file(&mut section);
            if section.has("heartbeat") && self.root.get("status").is_none() {
                let problem = "`heartbeat` needs an address; add `[status]` with `listen`, such as \"127.0.0.1:2115\"";
                section.refuse_at("heartbeat", problem);
            }
            let Some(source) = check(&section, named) else { continue };
            let name = source.source().name();
            if sources.iter().any(|other| other.source().name() == name && other.resources() != source.resources()) {
                section.refuse_at("name", format!("a source is named `{name}` too; give this check another `name`"));
            }
            sources.push(source);
        }
    }
}

#[cfg(feature = "source-checks")]
fn check(section: &Section<'_>, named: &mut NamedDetectors) -> Option<ConfiguredSource> {
    let alert = super::rules::alert::read(section, tidegate_event::Severity::Error);
    let check = tidegate_source_checks::Check::new(alert, &section.parse().ok()?);
    let check = check.map_err(|error| crate::service::refuse_setting(section, &error)).ok()?;
    section.set_rule(check.rule());
    let mut source = ConfiguredSource::new(check.clone()).without_logs().with_resources([check.resource().clone()]);
    named.add(section, Box::new(check.detector()), Some(source.source().name().to_owned()));
    source.kind.clone_from(&section.kind);
    source.check = Some(check.clone());
    if check.reporter().is_some() {
        return Some(source);
    }
    Some(source.with_inspection(move || {
        let check = check.clone();
        async move { check.inspect().await }
    }))
}

#[cfg(not(feature = "source-checks"))]
fn check(section: &Section<'_>, _: &mut NamedDetectors) -> Option<ConfiguredSource> {
    section.refuse("this program does not support [[check]]; build it with the feature `source-checks`");
    None
}
