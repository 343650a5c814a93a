//! The reports in which a source states whether it has the data that a detector needs.

use std::sync::{Arc, LazyLock};

use chrono::{DateTime, Utc};

use crate::kind::{Kind, Need};
use crate::{Name, Resource, Sample, Signal, text};

/// The metric of the samples that carry a [`Supply`]. They are samples so that node agents forward them; no sink receives them.
pub const SUPPLY: &str = "tidegate.supply";
/// The longest reason or fix, in characters.
const LONGEST_TEXT: usize = 700;

/// The name of each need in a sample.
static NEEDS: LazyLock<Vec<(Need, Name)>> =
    LazyLock::new(|| Kind::all_needs().iter().map(|need| (*need, need.to_string().into())).collect());
const STATES: [(Shortage, &str); 5] = [
    (Shortage::Partial, "partial"),
    (Shortage::Interrupted, "interrupted"),
    (Shortage::Missing, "missing"),
    (Shortage::Off, "off"),
    (Shortage::NotApplicable, "not-applicable"),
];

/// Whether a source has the data for a [`Need`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Supply {
    /// It has the data.
    Available,
    /// It lacks some or all of it.
    Lacking(Arc<Lack>),
}

/// The reason why a source lacks data.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Lack {
    /// The effect on the coverage.
    pub shortage: Shortage,
    /// The reason, without a capital letter and a full stop.
    pub reason: Name,
    /// The fix, in the same form; empty if there is none.
    pub fix: Name,
    /// Whether the source has seen that the data [has ended](Supply::ended).
    pub has_ended: bool,
    /// Whether its machine has [no container log](Supply::absent).
    pub is_absent: bool,
}

/// The ways to lack data. If a kind lacks several needs, the last of these counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Shortage {
    /// Some subjects never have the data. It opens no issue, because nothing could close that.
    Partial,
    /// The data has not arrived yet, or a failure with an issue of its own keeps it back.
    Interrupted,
    /// The data is missing. That opens an issue if the kind was watched, and if the source keeps reporting it.
    Missing,
    /// The configuration leaves the data out.
    Off,
    /// There is nothing to watch, such as in a cluster without projections.
    NotApplicable,
}

impl Shortage {
    /// Returns the supply with this shortage.
    pub fn because(self, reason: &str, fix: &str) -> Supply {
        Supply::Lacking(Arc::new(Lack::new(self, reason, fix)))
    }
}

impl Lack {
    fn new(shortage: Shortage, reason: &str, fix: &str) -> Self {
        let [reason, fix] = [reason, fix].map(|words| text::line(words, LONGEST_TEXT).into());
        Self { shortage, reason, fix, has_ended: false, is_absent: false }
    }
}

impl Supply {
    /// Returns the supply of [missing](Shortage::Missing) data that opens an issue even if it ended before the first start.
    pub fn ended(reason: &str, fix: &str) -> Self {
        Self::Lacking(Arc::new(Lack { has_ended: true, ..Lack::new(Shortage::Missing, reason, fix) }))
    }

    /// Returns the supply of a machine without a container log. That log is [missing](Shortage::Missing) only if the cluster has
    /// too few.
    pub fn absent(reason: &str, fix: &str) -> Self {
        Self::Lacking(Arc::new(Lack { is_absent: true, ..Lack::new(Shortage::Missing, reason, fix) }))
    }

    /// Returns whether it is [absent](Self::absent).
    pub fn is_absent(&self) -> bool {
        self.lack().is_some_and(|lack| lack.is_absent)
    }

    /// Returns why data is lacking.
    pub fn lack(&self) -> Option<&Lack> {
        match self {
            Self::Available => None,
            Self::Lacking(lack) => Some(lack),
        }
    }

    /// Returns how data is lacking.
    pub fn shortage(&self) -> Option<Shortage> {
        self.lack().map(|lack| lack.shortage)
    }

    /// Returns the signal that reports it for `resource`; `None` if no kind has that need.
    pub fn report(&self, need: Need, resource: &Resource, at: DateTime<Utc>) -> Option<Signal> {
        let (_, name) = NEEDS.iter().find(|(known, _)| *known == need)?;
        let mut labels = vec![("need", name.clone())];
        if let Some(lack) = self.lack() {
            let (_, state) = STATES.into_iter().find(|(known, _)| *known == lack.shortage)?;
            labels.extend([("state", state.into()), ("reason", lack.reason.clone()), ("fix", lack.fix.clone())]);
            // An older central agent ignores an unknown label, but would drop an unknown state.
            labels.extend(lack.has_ended.then(|| ("ended", "true".into())));
            labels.extend(lack.is_absent.then(|| ("absent", "true".into())));
        }
        let sample = Sample::new(SUPPLY, resource.clone(), 1.0, "1", at).ok()?;
        Some(sample.with_labels(labels.into_iter().collect()).into())
    }

    /// Reads a sample of [`SUPPLY`]. Returns `None` for an unknown need or state, which a newer node agent may send.
    pub fn read(sample: &Sample) -> Option<(Need, Self)> {
        let label = |name| sample.labels.value(name).map_or("", |value| &**value);
        let (need, _) = NEEDS.iter().find(|(_, name)| **name == *label("need"))?;
        if label("state").is_empty() {
            return Some((*need, Self::Available));
        }
        let (shortage, _) = STATES.into_iter().find(|(_, name)| *name == label("state"))?;
        let (has_ended, is_absent) = (label("ended") == "true", label("absent") == "true");
        let lack = Lack { has_ended, is_absent, ..Lack::new(shortage, label("reason"), label("fix")) };
        Some((*need, Self::Lacking(Arc::new(lack))))
    }
}
