use std::collections::BTreeMap;

use bytes::Bytes;
use redb::{Database, Error};

use super::format::{records, set_run, table};
use super::queue::Loaded;
use super::record::encode;
use crate::{Change, Space};

/// The changes that are in the log, but not in the state file: the last one of each record.
#[derive(Default)]
pub(super) struct Pending {
    /// `None` deletes the record.
    values: BTreeMap<(Space, String), Option<Bytes>>,
    /// The size of the changes that were added.
    bytes: usize,
}

impl Pending {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn add(&mut self, changes: Vec<Change>) {
        for Change { space, key, value } in changes {
            self.bytes += key.len() + value.as_ref().map_or(0, Bytes::len);
            self.values.insert((space, key), value);
        }
    }

    /// Adds changes that could not be written. Those that are here already are newer.
    pub(super) fn add_earlier(&mut self, mut earlier: Self) {
        earlier.values.append(&mut self.values);
        (self.values, self.bytes) = (earlier.values, self.bytes + earlier.bytes);
    }

    /// Applies the changes to the records with a prefix.
    pub(super) fn apply(&self, records: Loaded, space: Space, prefix: &str) -> Loaded {
        let mut changes = self.with_prefix(space, prefix).peekable();
        if changes.peek().is_none() {
            return records;
        }
        let mut records: BTreeMap<String, Bytes> = records.into_iter().collect();
        for (key, value) in changes {
            match value {
                Some(value) => records.insert(key.to_owned(), value.clone()),
                None => records.remove(key),
            };
        }
        records.into_iter().collect()
    }

    /// Writes the changes in one transaction, which is durable afterwards. `run`: the next run of the log, if it starts again.
    pub(super) fn write(&self, database: &Database, run: Option<u64>) -> Result<(), Error> {
        let transaction = database.begin_write()?;
        if let Some(run) = run {
            set_run(&transaction, run)?;
        }
        for space in Space::ALL {
            let mut records = transaction.open_table(records(space))?;
            for (key, value) in self.with_prefix(space, "") {
                let key = key.as_bytes();
                match value {
                    Some(value) => records.insert(key, &*encode(table(space), key, value))?,
                    None => records.remove(key)?,
                };
            }
        }
        Ok(transaction.commit()?)
    }

    fn with_prefix(&self, space: Space, prefix: &str) -> impl Iterator<Item = (&str, Option<&Bytes>)> {
        let values = self.values.range((space, prefix.to_owned())..);
        values
            .take_while(move |((found, key), _)| *found == space && key.starts_with(prefix))
            .map(|((_, key), value)| (key.as_str(), value.as_ref()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_changes_do_not_replace_later_ones() {
        let put = |key: &str, value: &'static str| Change::put(Space::Key, key, value);
        let (mut earlier, mut later) = (Pending::default(), Pending::default());
        earlier.add(vec![put("a", "old"), put("b", "old"), put("c", "old"), Change::delete(Space::Key, "d")]);
        later.add(vec![put("b", "new"), Change::delete(Space::Key, "c"), put("d", "new")]);
        later.add_earlier(earlier);
        let expected = [("a", "old"), ("b", "new"), ("d", "new")].map(|(key, value)| (key.to_owned(), value.into()));
        assert_eq!(later.apply(Vec::new(), Space::Key, ""), expected);
    }
}
