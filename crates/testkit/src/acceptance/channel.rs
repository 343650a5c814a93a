use std::fmt;

use bytes::Bytes;
use http::{Request, Response};
use tidegate_event::IssueEvent;

use super::{HttpMock, Mock};
use crate::conformance::Shown;
use crate::server::text;
use crate::shared::Shared;

// The words by which a reader recognises the messages of `tidegate-chat`.
const RESOLVED: &str = "Resolved";
const DUPLICATE: &str = "may be a duplicate";
const REPLACED: &str = "newer message has replaced";

type Respond = fn(&Channel, &Request<Bytes>) -> Response<Bytes>;

/// The mock of a chat or a mailbox, for sinks that send the messages of `tidegate-chat`. Clones share the messages.
///
/// The text of a message is all that a reader sees, including the status and the footer with the episode.
#[derive(Clone)]
pub struct Channel {
    respond: Respond,
    can_edit: bool,
    state: Shared<State>,
}

#[derive(Default)]
struct State {
    posts: Vec<Post>,
    violations: Vec<String>,
    is_revoked: bool,
}

struct Post {
    /// The text that notified people.
    first: String,
    /// The text after all edits; `None` after a deletion.
    current: Option<String>,
}

impl Channel {
    /// Creates an empty channel. `respond` checks a request, and calls [`post`](Self::post) or [`edit`](Self::edit).
    pub fn new(respond: fn(&Self, &Request<Bytes>) -> Response<Bytes>) -> Self {
        Self { respond, can_edit: true, state: Shared::default() }
    }

    /// Declares that each event is a new message. All messages of an episode then count as one copy.
    pub fn without_edits(mut self) -> Self {
        self.can_edit = false;
        self
    }

    /// Adds a message and returns its ID. IDs count from 0.
    pub fn post(&self, text: &str) -> usize {
        let mut state = self.state.lock();
        state.posts.push(Post { first: text.to_owned(), current: Some(text.to_owned()) });
        state.posts.len() - 1
    }

    /// Replaces the text of the message `id`. Returns whether the message exists.
    pub fn edit(&self, id: usize, text: &str) -> bool {
        let mut state = self.state.lock();
        let current = state.posts.get_mut(id).and_then(|post| post.current.as_mut());
        current.map(|current| text.clone_into(current)).is_some()
    }

    /// Deletes all messages, as a user would.
    pub fn delete_all(&self) {
        for post in &mut self.state.lock().posts {
            post.current = None;
        }
    }

    /// Returns the current texts of the messages, oldest first.
    pub fn messages(&self) -> Vec<String> {
        self.state.lock().posts.iter().filter_map(|post| post.current.clone()).collect()
    }

    /// Records the violation of `rule` unless it `holds`. A violation fails the tests.
    pub fn check(&self, holds: bool, rule: &str) {
        if !holds {
            self.state.lock().violations.push(rule.to_owned());
        }
    }

    /// Records a violation if `text` has more than `limit` units of UTF-16. Returns its length.
    pub fn check_length(&self, name: &str, text: &str, limit: usize) -> usize {
        let length = text.encode_utf16().count();
        self.check(length <= limit, &format!("{name} has {length} characters; the limit is {limit}"));
        length
    }

    /// Revokes or restores the secret.
    pub fn set_revoked(&self, is_revoked: bool) {
        self.state.lock().is_revoked = is_revoked;
    }

    /// Returns whether the service must refuse the secret.
    pub fn is_revoked(&self) -> bool {
        self.state.lock().is_revoked
    }
}

/// A channel for another protocol than HTTP.
impl Default for Channel {
    fn default() -> Self {
        Self::new(|_, _| text(404, "this channel has no HTTP API"))
    }
}

impl Mock for Channel {
    fn violations(&self) -> Vec<String> {
        self.state.lock().violations.clone()
    }

    fn view(&self, issue: &IssueEvent) -> Option<Shown> {
        let episode = issue.episode.to_string();
        let state = self.state.lock();
        let mut shown = Shown { open: false, copies: 0 };
        let mut originals = 0;
        for post in state.posts.iter().filter(|post| post.first.contains(&episode)) {
            let Some(current) = &post.current else { continue };
            // Only the messages after a replaced one count.
            if current.contains(REPLACED) {
                originals = 0;
                continue;
            }
            originals += usize::from(self.can_edit && !post.first.contains(DUPLICATE));
            shown = Shown { open: !current.contains(RESOLVED), copies: originals.max(1) };
        }
        Some(shown)
    }

    fn has_notified(&self, issue: &IssueEvent) -> Option<bool> {
        let episode = issue.episode.to_string();
        let severity = issue.severity.to_string();
        let is_about = |text: &str| text.contains(&episode) && text.to_lowercase().contains(&severity);
        Some(self.state.lock().posts.iter().any(|post| is_about(&post.first)))
    }

    fn unmarked_duplicates(&self) -> usize {
        let state = self.state.lock();
        let mut texts: Vec<&str> = state.posts.iter().map(|post| post.first.as_str()).collect();
        texts.retain(|text| !text.contains(DUPLICATE));
        texts.sort_unstable();
        texts.windows(2).filter(|pair| pair[0] == pair[1]).count()
    }
}

impl HttpMock for Channel {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        (self.respond)(self, request)
    }
}

impl fmt::Debug for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.messages()).finish()
    }
}
