use chrono::{DateTime, Utc};
use tidegate_event::{Sample, figure};
pub(super) use tidegate_health::internal::value;
use tidegate_router::Mute;

use super::visit;
use crate::access::visitor;
use crate::monitor::Monitor;

/// The common part of all pages.
#[expect(clippy::struct_excessive_bools, reason = "templates test each of them on its own")]
pub(super) struct Layout {
    pub(super) title: &'static str,
    pub(super) banner: Option<&'static str>,
    /// Whether the browser can log out.
    pub(super) has_session: bool,
    /// The path under which a proxy serves the page, without a final slash.
    pub(super) root: String,
    /// The path of the list of issues.
    pub(super) home: String,
    /// Whether the page has checked the access of its visitor.
    pub(super) has_visitor: bool,
    /// Whether the visitor may change anything.
    pub(super) can_change: bool,
    /// The authenticated name of the visitor. Without it, forms have a field for the name.
    pub(super) user: Option<String>,
    /// Whether live updates leave the page as it is, as for a preview or a refusal.
    pub(super) is_still: bool,
    /// The pages that are not in the menu.
    hidden: [Option<&'static str>; 4],
    now: DateTime<Utc>,
}

impl Layout {
    const PAGES: [(&'static str, &'static str); 9] = [
        ("Issues", "/"),
        ("Clusters", "/clusters"),
        ("Mutes", "/mutes"),
        ("Rules", "/rules"),
        ("Integrations", "/integrations"),
        ("Notifications", "/notifications"),
        ("Agents", "/agents"),
        ("Guide", "/guide"),
        ("Manual", "/docs/"),
    ];

    pub(super) fn new(monitor: &Monitor, title: &'static str) -> Self {
        Self {
            title,
            banner: monitor.banner,
            has_session: monitor.has_token() || visitor::has_token(),
            root: visit::root(),
            home: visit::link("/"),
            has_visitor: visitor::exists(),
            can_change: !visitor::is_read_only(),
            user: visitor::name(),
            is_still: false,
            hidden: [
                monitor.handle.rule_names().is_empty().then_some("Rules"),
                (!monitor.handle.has_notifications()).then_some("Notifications"),
                monitor.peers.is_none().then_some("Agents"),
                monitor.manual.is_none().then_some("Manual"),
            ],
            now: monitor.now(),
        }
    }

    /// Turns the live updates off. They would load the address by GET, so a response to a POST request needs this.
    pub(super) fn still(self) -> Self {
        Self { is_still: true, ..self }
    }

    /// Returns the pages in the menu, with their paths.
    pub(super) fn pages(&self) -> Vec<(&'static str, &'static str)> {
        Self::PAGES.into_iter().filter(|(name, _)| !self.hidden.contains(&Some(name))).collect()
    }

    /// Returns whether a mute has not begun yet.
    pub(super) fn is_planned(&self, mute: &Mute) -> bool {
        mute.start > self.now
    }

    /// Formats the time from `at` to now: `2 h 5 min`.
    pub(super) fn age(&self, at: &DateTime<Utc>) -> String {
        figure::span(self.now - at)
    }

    /// Formats a time: `2026-11-24 03:02:05 UTC`. The script converts this form to the zone of the browser.
    #[expect(clippy::unused_self, reason = "templates call it like `age`")]
    pub(super) fn time(&self, at: &DateTime<Utc>) -> String {
        figure::time(*at)
    }
}

/// Returns the short name of a metric with readings.
pub(super) fn label(sample: &Sample) -> String {
    let name = tidegate_detect::kinds::charts::title(&sample.name);
    sample.resource.part.as_ref().map_or_else(|| name.clone(), |part| format!("{name} {part}"))
}
