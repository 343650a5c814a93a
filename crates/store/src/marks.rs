use std::collections::BTreeMap;

use tidegate_event::Name;

use crate::Mark;

/// The current mark of each source.
#[derive(Debug, Default)]
pub(crate) struct Marks(BTreeMap<Name, Mark>);

impl Marks {
    /// Adds marks. For each source, the one with the highest number stays.
    pub(crate) fn merge(&mut self, marks: Vec<Mark>) {
        for mark in marks {
            if self.0.get(&mark.name).is_none_or(|known| known.number < mark.number) {
                self.0.insert(mark.name.clone(), mark);
            }
        }
    }

    #[cfg(feature = "disk")]
    pub(crate) fn get(&self, name: &str) -> Option<&Mark> {
        self.0.get(name)
    }

    pub(crate) fn to_vec(&self) -> Vec<Mark> {
        self.0.values().cloned().collect()
    }
}
