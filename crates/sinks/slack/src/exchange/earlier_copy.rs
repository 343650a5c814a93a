//! The search for a message that an earlier attempt may have posted.

use bytes::Bytes;
use http::Response;
use tidegate_sink::{SinkError, SinkErrorKind};

use super::{Action, Exchange, MessageId, is_temporary};
use crate::response::{HistoryMessage, Method, Reply, has_invalid_cursor, refuses_token, shows_metadata};

/// The most pages searched by a delivery. A message older than 1,000 others is posted again.
const MAX_PAGES: usize = 20;
/// The number of messages that cannot be edited after which a new one is posted without another search.
const MAX_NOT_EDITABLE: usize = 3;

impl Exchange<'_> {
    /// Ends the search, because the delivery has ended.
    pub(crate) fn end_search(&self) {
        self.bot.searches.end(&self.tag.id);
    }

    /// Replaces a message that cannot be edited: by one posted since then if there may be any, or by a new one.
    pub(super) fn replace(&mut self, ts: String) -> Result<(), SinkError> {
        self.not_editable.push(ts);
        self.pages = 0;
        if self.delivery.maybe_applied && self.not_editable.len() < MAX_NOT_EDITABLE {
            return self.search();
        }
        self.action = Action::Post;
        Ok(())
    }

    /// Searches for a message that may exist. Continues the search of the last delivery, or ends it if it takes too long.
    pub(super) fn search(&mut self) -> Result<(), SinkError> {
        let step = self.called.len();
        match self.bot.searches.resume(&self.tag.id, step, step < self.responses, self.now)? {
            Some(cursor) => self.action = Action::Search(cursor),
            None => self.post_again("Slack delayed the search for an earlier copy for over 2 min"),
        }
        Ok(())
    }

    fn post_again(&mut self, reason: impl Into<String>) {
        self.maybe_duplicate = Some(reason.into());
        self.action = Action::Post;
    }

    pub(super) fn handle_search(&mut self, reply: Reply, response: &Response<Bytes>) -> Result<(), SinkError> {
        let body = match reply {
            Reply::Ok(body) => body,
            Reply::Failed(error) if error.kind() == SinkErrorKind::Throttled => {
                if self.called.len() == self.responses {
                    self.bot.searches.throttled(error.retry_after(), self.now);
                }
                return self.search();
            }
            Reply::Failed(error) if is_temporary(&error) => return Err(error),
            // If the token became valid again before the post, the post would be a duplicate.
            Reply::Failed(error) if refuses_token(response) => return Err(error),
            // The cursor of an earlier delivery has expired.
            _ if has_invalid_cursor(response) && self.called.iter().nth_back(1) != Some(&Method::History) => {
                self.action = Action::Search(String::new());
                return Ok(());
            }
            _ if !self.channel().has_id() => {
                self.post_again("the search for an earlier copy needs the channel's ID, but `channel_id` is a name");
                return Ok(());
            }
            // The token has no permission to search.
            Reply::Failed(error) => {
                self.post_again(format!("the search for an earlier copy failed: {}", error.context()));
                return Ok(());
            }
            Reply::NotEditable(reason) | Reply::InvalidLayout(reason) | Reply::Rejected(reason) => {
                self.post_again(format!("the search for an earlier copy failed: {reason}"));
                return Ok(());
            }
        };
        self.pages += 1;
        let matches = |message: &&HistoryMessage| {
            message.metadata["event_type"] == self.tag.event_type
                && message.metadata["event_payload"]["id"] == self.tag.id.as_str()
                && !message.ts.is_empty()
                && !self.not_editable.contains(&message.ts)
        };
        let found = body.messages.iter().filter(matches).max_by(|one, other| one.ts.cmp(&other.ts));
        let cursor = body.response_metadata.map(|metadata| metadata.next_cursor).filter(|cursor| !cursor.is_empty());
        match (found, cursor) {
            (Some(found), _) => {
                self.action = Action::Edit(MessageId::new(self.channel().id_or_name(), found.ts.clone(), None));
            }
            (None, Some(cursor)) if self.pages < MAX_PAGES => self.action = Action::Search(cursor),
            (None, Some(_)) => self.post_again("the last 1,000 messages have no earlier copy, but older ones may"),
            (None, None) if !shows_metadata(response) => {
                self.post_again("the token lacks the scope metadata.message:read to find an earlier copy");
            }
            (None, None) => self.action = Action::Post,
        }
        Ok(())
    }
}
