use std::collections::HashMap;

use tidegate_sink::DeliveryId;

/// The dead letters that are delivered again.
#[derive(Debug, Default)]
pub(crate) struct Again {
    /// The letters, by the ids of their new deliveries; `None` when that is settled, so that it is not started twice.
    letters: HashMap<DeliveryId, Option<DeliveryId>, foldhash::fast::FixedState>,
}

impl Again {
    /// Adds the new delivery of a letter. Returns `false` if it was added before.
    pub(crate) fn take_on(&mut self, id: DeliveryId, letter: DeliveryId) -> bool {
        let is_new = !self.letters.contains_key(&id);
        if is_new {
            self.letters.insert(id, Some(letter));
        }
        is_new
    }

    /// Returns whether a delivery is that of a letter.
    pub(crate) fn has(&self, id: DeliveryId) -> bool {
        self.letters.get(&id).is_some_and(Option::is_some)
    }

    /// Returns whether any delivery is not settled.
    pub(crate) fn is_waiting(&self) -> bool {
        self.letters.values().any(Option::is_some)
    }

    /// Returns the letter of a delivery that is settled now.
    pub(crate) fn settled(&mut self, id: DeliveryId) -> Option<DeliveryId> {
        self.letters.get_mut(&id)?.take()
    }
}
