//! The changes of a group's members that people must be notified of.
//!
//! A digest corrects its count with edits, which notify nobody. The members that such an edit lists stay new until their
//! announcement.

use chrono::{DateTime, Utc};
use tidegate_event::{IssueEvent, Severity};

use super::Group;
use crate::lane::Outbox;
use crate::pipeline::decide::{News, needs_attention};

impl Group {
    /// Returns how the firing members differ from those that the destination has announced.
    pub(super) fn news(&self, outbox: &Outbox, deadline: Option<DateTime<Utc>>) -> Option<News> {
        let received = self.received_sequence(outbox);
        if self.listings.has_rise(&self.members, received) {
            return Some(News::Rise);
        }
        let mut unlisted = self.listings.new_members(&self.members, received).peekable();
        let is_miscounted = unlisted.peek().is_some() && self.form.has_count && self.key.is_digest();
        let mut new = unlisted.chain(self.unannounced(outbox)).peekable();
        new.peek()?;
        let is_critical = new.any(|member| member.severity == Severity::Critical);
        Some(News::Member { is_critical, deadline, is_miscounted })
    }

    /// Returns whether a member has joined or risen since the last event.
    pub(super) fn has_unlisted_news(&self) -> bool {
        let latest = self.last.as_ref().map_or(0, |last| last.sequence);
        self.listings.new_members(&self.members, latest).next().is_some()
            || self.listings.has_rise(&self.members, latest)
    }

    /// Returns the last event whose members were announced, if an edit has listed further ones.
    pub(super) fn announced(&self, outbox: &Outbox) -> Option<u32> {
        self.progress(outbox)?.delivered().announced
    }

    /// Keeps the members that the next edit lists new.
    pub(super) fn postpone_announcement(&self, outbox: &mut Outbox) {
        if let Some(last) = &self.last
            && self.announced(outbox).is_none()
        {
            outbox.set_announced(last, Some(self.received_sequence(outbox)));
        }
    }

    /// Drops the announcement if its members have ended, or if someone has responded to them.
    pub(super) fn end_needless_announcement(&self, outbox: &mut Outbox) {
        if let Some(last) = &self.last
            && self.announced(outbox).is_some()
            && self.unannounced(outbox).next().is_none()
        {
            outbox.set_announced(last, None);
        }
    }

    /// Returns the members that need attention, and that only edits can have listed.
    fn unannounced(&self, outbox: &Outbox) -> impl Iterator<Item = &IssueEvent> {
        let new = self.announced(outbox).map(|announced| self.listings.new_members(&self.members, announced));
        new.into_iter().flatten().filter(|member| needs_attention(member))
    }
}
