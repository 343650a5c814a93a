//! The names and positions of the sources that have no name of their own.
//!
//! Such a name follows from the order of the sources. If that changes, each position moves to the new name of its source. One save
//! has all moves, with higher numbers than the positions in the bulk log.

use tidegate_event::{Cursor, Name};
use tidegate_source::unnamed::{assign, second_name};

use super::position::{ahead_name, is_of_router};
use super::{SourceState, Sources};

impl SourceState {
    /// Returns its name if it has none of its own, and another source has the default one.
    fn second_name(&self) -> Option<Name> {
        Some(second_name(self.source.name(), self.source.unnamed()?.cluster_name()?).into())
    }

    /// Takes its second name if the `first` source with its name monitors another cluster.
    pub(crate) fn yield_name_to(&mut self, first: Option<&Self>) {
        if let (Some(first), Some(name)) = (first, self.second_name())
            && first.second_name().as_ref() != Some(&name)
        {
            self.name = name;
        }
    }
}

impl Sources {
    /// Names a source that is added to a running router.
    pub(in crate::engine) fn name_added(&self, source: &mut SourceState) {
        self.name_successor(source);
        source.yield_name_to(self.find(&source.name).and_then(|number| self.all.get(&number)));
    }

    /// Gives a source the name of the one that it replaces.
    pub(in crate::engine) fn name_successor(&self, source: &mut SourceState) {
        if let Some(name) = source.second_name().filter(|name| self.numbers.contains_key(name)) {
            source.name = name;
        }
    }

    /// Moves the saved positions to the unnamed sources that do not run yet. Returns whether one has moved.
    pub(in crate::engine) fn move_positions(&mut self) -> bool {
        let waiting = self.all.values().filter(|source| source.task.is_none());
        let sources: Vec<_> = waiting.filter_map(|one| Some((&*one.name, one.source.unnamed()?))).collect();
        if sources.is_empty() {
            return false;
        }
        let is_free = |name: &Name| {
            let owner = self.find(name).and_then(|number| self.all.get(&number));
            !is_of_router(name) && owner.is_none_or(|owner| owner.task.is_none() && owner.source.unnamed().is_some())
        };
        let free = self.positions.iter().filter(|(name, _)| is_free(name));
        let cursors: Vec<(&str, &Cursor)> = free.filter_map(|(name, one)| Some((&**name, one.current()?))).collect();
        let assigned = sources.iter().zip(assign(&sources, &cursors));
        let moves = assigned.map(|((name, _), index)| (index.map(|index| cursors[index].0), *name));
        let moves = moves.filter(|(from, to)| *from != Some(to)).map(|(from, to)| (from.map(Name::from), to.into()));
        let moves: Vec<(Option<Name>, Name)> = moves.collect();

        let taken: Vec<_> = moves.iter().map(|(from, _)| from.as_ref().map(|from| self.take_position(from))).collect();
        let mut has_moved = false;
        for ((_, to), position) in moves.iter().zip(taken) {
            // The source of this position may only be left out for a while.
            let displaced = self.take_position(to);
            if displaced[0].is_some() {
                let is_unused = |name: &String| self.positions.get(&**name).is_none_or(|it| it.current().is_none());
                let aside = (1..=u32::MAX).map(|number| format!("{to}/former/{number}")).find(is_unused);
                self.put_position(&aside.unwrap_or_default().into(), displaced);
                has_moved = true;
            }
            if let Some(position) = position {
                self.put_position(to, position);
                has_moved = true;
            }
        }
        has_moved
    }

    /// Removes the position of a source, and that of its detectors.
    fn take_position(&mut self, name: &Name) -> [Option<Cursor>; 2] {
        [name, &ahead_name(name)].map(|name| {
            let position = self.positions.get_mut(name)?;
            position.resume_at().inspect(|_| position.remove(name))
        })
    }

    fn put_position(&mut self, name: &Name, cursors: [Option<Cursor>; 2]) {
        for (name, cursor) in [name.clone(), ahead_name(name)].into_iter().zip(cursors) {
            let Some(cursor) = cursor else { continue };
            let position = self.positions.entry(name.clone()).or_default();
            position.advance(cursor.clone());
            position.save(&name, position.number, cursor);
        }
    }
}
