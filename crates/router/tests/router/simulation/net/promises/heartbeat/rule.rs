//! Whether a service can deliver, computed only from the calls that it has seen.
//!
//! A service that rejects an alert works again once it has accepted another one. A close, a recovery or an acknowledgement does not
//! count. It must accept another alert again after it rejects a new page, and after its key has changed.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::internal::full;
use tidegate_event::{EpisodeId, IssueEvent, Severity};

use crate::simulation::net::journal::{Answer, Call, firing, needs_attention};

#[derive(Default)]
pub(super) struct Rule {
    last_answer: Option<Answer>,
    /// The severity of the last accepted event of each episode.
    accepted: BTreeMap<EpisodeId, Severity>,
    /// The episodes whose last call was rejected.
    rejected: BTreeMap<EpisodeId, Rejection>,
    /// Those that no accepted alert has followed.
    unproven: BTreeSet<EpisodeId>,
}

struct Rejection {
    key: u32,
    is_acknowledged: bool,
    /// The firing issues, if the event should have notified people.
    page: BTreeMap<String, Severity>,
}

impl Rule {
    pub(super) fn can_deliver(&self) -> bool {
        self.last_answer != Some(Answer::Failed) && self.unproven.is_empty()
    }

    pub(super) fn call(&mut self, call: &Call) {
        let issue = call.issue();
        self.last_answer = Some(call.answer);
        match call.answer {
            Answer::Accepted | Answer::Reopened => {
                self.accepted.insert(issue.episode, issue.severity);
                self.rejected.remove(&issue.episode);
                self.unproven.retain(|episode| !needs_attention(issue) && *episode != issue.episode);
            }
            Answer::Rejected => {
                let is_higher = self.accepted.get(&issue.episode).is_none_or(|shown| *shown < issue.severity);
                let was_acknowledged = self.rejected.get(&issue.episode).is_some_and(|former| former.is_acknowledged);
                let is_page = needs_attention(issue) && (is_higher || was_acknowledged || issue.notice().is_some());
                let rejection = Rejection {
                    key: call.key,
                    is_acknowledged: issue.acknowledgement().is_some(),
                    page: if is_page { severities(issue) } else { BTreeMap::new() },
                };
                if self.rejected.get(&issue.episode).is_none_or(|former| rejection.is_new_since(former)) {
                    self.unproven.insert(issue.episode);
                }
                self.rejected.insert(issue.episode, rejection);
            }
            Answer::Failed => {}
        }
    }

    /// The router probes a failing service once nothing waits for it.
    pub(super) fn probe(&mut self, is_ok: bool) {
        self.last_answer = (!is_ok).then_some(Answer::Failed);
        self.rejected.retain(|episode, _| !self.unproven.remove(episode));
    }
}

impl Rejection {
    fn is_new_since(&self, former: &Self) -> bool {
        let is_news = |(issue, severity)| former.page.get(issue).is_none_or(|former| former < severity);
        self.key != former.key || self.page.iter().any(is_news)
    }
}

fn severities(issue: &IssueEvent) -> BTreeMap<String, Severity> {
    firing(full(issue)).into_iter().map(|(node, severity, _)| (node.to_owned(), severity)).collect()
}
