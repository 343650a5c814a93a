//! The values that the router adds to an issue event.
//!
//! | part | writer | saved | compared by `==` |
//! |---|---|---|---|
//! | [`Published`] | the ledger; for a group the pipeline; for the worst state the history | in the JSON form | yes |
//! | [`Memo`] | the ledger | next to the event, in the record of its episode | no |
//! | [`Presentation`] | the lane and the links, for each delivery | no | no |
//! | [`SteadyTimes`] | the ledger, once the machine's clock has been set | no | no |

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use serde::{Deserialize, Serialize};

use crate::addressee::Addressee;
use crate::at_destination::AtDestination;
use crate::circumstances::{Circumstances, Precaution};
use crate::issue_json::is_default;
use crate::onset::Onset;
use crate::problem::WorstState;
use crate::remarks::{PagerText, Remark};
use crate::responses::{GivenFor, Responses};
use crate::steady::SteadyTimes;
use crate::trouble::Trouble;
use crate::{Acknowledgement, Escalation, Guide, IssueEvent, Name, Notice, Stability};

static NO_PARTS: LazyLock<Parts> = LazyLock::new(Parts::default);

/// The values that the router adds to an [`IssueEvent`], such as its acknowledgement. Cheap to clone.
///
/// The methods of the event read and set them. Two are equal if their events have the same JSON form.
#[derive(Debug, Clone, Default)]
pub struct Facts(Option<Arc<Parts>>);

#[derive(Debug, Clone, Default)]
struct Parts {
    published: Published,
    memo: Memo,
    presentation: Presentation,
    steady: Option<SteadyTimes>,
}

/// The facts in the JSON form.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Published {
    /// From the ledger, and for a group from the pipeline.
    pub(crate) composed: Composed,
    pub(crate) acknowledgement: Option<Arc<Acknowledgement>>,
    /// From the history.
    pub(crate) problem: Option<Arc<WorstState>>,
    /// From the pipeline.
    pub(crate) addressee: Option<Arc<Addressee>>,
    pub(crate) moved: bool,
}

/// The facts that describe the texts of an event.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Composed {
    /// Whether the problem comes and goes.
    pub stability: Stability,
    /// The sentences that the ledger has added at the end of the cause, each with a leading space.
    pub notes: Option<Name>,
    /// The state of its cluster, as far as its message depends on that.
    pub circumstances: Circumstances,
    /// Whether its part is a volume of a machine that a pod has mounted below `/host`. Its texts lack that prefix.
    pub is_on_host: bool,
}

/// The facts that the ledger needs after a restart. They are in the record of an episode, and not in the JSON form of its event.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Memo {
    /// `None` if no text differs, or if an earlier version has saved the event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reported: Option<Arc<Reported>>,
    /// `None` if the problem is new since it began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub onset: Option<Onset>,
    /// The last remark of the detector.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remark: Option<Arc<Remark>>,
    /// The last trouble that the detector has stated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trouble: Option<Arc<Trouble>>,
    /// The precautions that its plan had at the upgrade from a version without plans. Its circumstances omit them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub inherited: BTreeSet<Precaution>,
    /// `None` if a pager reads the texts of the event, and they are new.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pager: Option<Arc<PagerText>>,
    /// The milliseconds since the last update, in an event that does not count as one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since_update_ms: Option<i64>,
    /// The subject of the operator's acknowledgement.
    #[serde(skip_serializing_if = "is_default")]
    pub given_for: GivenFor,
    /// `None` if no tenant has responded, and in each event that a sink receives.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub responses: Option<Arc<Responses>>,
}

impl Memo {
    /// The start of each field in a record.
    const FIELDS: [&str; 9] = [
        r#""reported":"#,
        r#""onset":"#,
        r#""remark":"#,
        r#""trouble":"#,
        r#""inherited":"#,
        r#""pager":"#,
        r#""since_update_ms":"#,
        r#""given_for":"#,
        r#""responses":"#,
    ];

    /// Returns whether a record may have a memo.
    pub fn may_be_in(json: &str) -> bool {
        Self::FIELDS.iter().any(|field| json.contains(field))
    }

    /// Returns the part that is needed after the close, for a delivery.
    pub fn of_close(&self) -> Self {
        let Self {
            pager,
            responses,
            reported: _,
            onset: _,
            remark: _,
            trouble: _,
            inherited: _,
            since_update_ms: _,
            given_for: _,
        } = self;
        Self { pager: pager.clone(), responses: responses.clone(), ..Self::default() }
    }
}

/// The facts that are never saved. The lane and the links set them for each delivery.
#[derive(Debug, Clone, Default)]
pub(crate) struct Presentation {
    pub(crate) guide: Option<Guide>,
    pub(crate) notice: Option<Notice>,
    pub(crate) at_destination: Option<AtDestination>,
    /// The address of the page of the episode.
    pub(crate) url: Option<Name>,
    pub(crate) escalation: Option<Arc<Escalation>>,
    /// The event that a plain one stands for.
    pub(crate) full: Option<Arc<IssueEvent>>,
    /// The number of events in a row, up to this one, that have changed nothing for the reader.
    pub(crate) silent_events: u32,
}

/// The texts that a detector has reported, where they differ from those of the event.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reported {
    /// The summary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The remedy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Name>,
}

impl Facts {
    pub(crate) fn new(published: Published) -> Self {
        let is_needed = published != NO_PARTS.published;
        Self(is_needed.then(|| Arc::new(Parts { published, ..Parts::default() })))
    }

    fn parts(&self) -> &Parts {
        self.0.as_deref().unwrap_or(&NO_PARTS)
    }

    /// Copies the parts if they are shared.
    fn parts_mut(&mut self) -> &mut Parts {
        Arc::make_mut(self.0.get_or_insert_default())
    }

    pub(crate) fn published(&self) -> &Published {
        &self.parts().published
    }

    pub(crate) fn published_mut(&mut self) -> &mut Published {
        &mut self.parts_mut().published
    }

    pub(crate) fn presentation(&self) -> &Presentation {
        &self.parts().presentation
    }

    pub(crate) fn presentation_mut(&mut self) -> &mut Presentation {
        &mut self.parts_mut().presentation
    }

    pub(crate) fn steady(&self) -> Option<SteadyTimes> {
        self.parts().steady
    }

    pub(crate) fn set_steady(&mut self, times: SteadyTimes) {
        self.parts_mut().steady = Some(times);
    }
}

/// For the other crates of tidegate. A setter allocates only for a change.
#[doc(hidden)]
impl Facts {
    pub fn composed(&self) -> &Composed {
        &self.published().composed
    }

    pub fn set_composed(&mut self, composed: Composed) {
        if *self.composed() != composed {
            self.published_mut().composed = composed;
        }
    }

    pub fn circumstances(&self) -> &Circumstances {
        &self.composed().circumstances
    }

    pub fn set_problem(&mut self, problem: Option<WorstState>) {
        if self.published().problem.as_deref() != problem.as_ref() {
            self.published_mut().problem = problem.map(Arc::new);
        }
    }

    /// Returns the member whose channel or responders a group has, if a template selects them.
    pub fn addressee(&self) -> Option<&Arc<Addressee>> {
        self.published().addressee.as_ref()
    }

    /// Creates the facts of a group.
    pub fn of_group(addressee: Option<Arc<Addressee>>, circumstances: Circumstances) -> Self {
        let composed = Composed { circumstances, ..Composed::default() };
        Self::new(Published { composed, addressee, ..Published::default() })
    }

    pub fn memo(&self) -> &Memo {
        &self.parts().memo
    }

    pub fn set_memo(&mut self, memo: Memo) {
        if *self.memo() != memo {
            *self.memo_mut() = memo;
        }
    }

    /// Copies the facts if they are shared.
    pub fn memo_mut(&mut self) -> &mut Memo {
        &mut self.parts_mut().memo
    }
}

impl PartialEq for Facts {
    fn eq(&self, other: &Self) -> bool {
        self.published() == other.published()
    }
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;
    use crate::remarks::Comeback;
    use crate::{EpisodeId, IssueKey, Resource, Severity};

    #[test]
    fn search_for_a_memo_has_each_field() {
        let at = DateTime::UNIX_EPOCH;
        let issue =
            IssueEvent::new(IssueKey::new("a", Resource::new()), EpisodeId::new(at, [0; 10]), Severity::Info, "", at);
        let full = Memo {
            reported: Some(Arc::default()),
            onset: Some(Onset::BeforeFirstMeasurement),
            remark: Some(Arc::new(Remark { comeback: Comeback::IsBack, sentence: String::new(), remedy: None })),
            trouble: Some(Arc::default()),
            inherited: [Precaution::SafeOrder].into(),
            pager: Some(Arc::new(PagerText::of(&issue))),
            since_update_ms: Some(0),
            given_for: GivenFor::Issue,
            responses: Some(Arc::default()),
        };
        for name in serde_json::json!(full).as_object().expect("an object").keys() {
            assert!(Memo::may_be_in(&format!(r#""{name}":"#)), "{name}");
        }
    }
}
