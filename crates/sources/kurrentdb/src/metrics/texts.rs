//! Shares the names and labels of samples. They are nearly the same in all responses of all nodes, so most samples
//! need no allocation.

use std::cell::RefCell;

use foldhash::{HashMap, HashSet};
use tidegate_event::{Labels, Name};
use tidegate_exposition::Labels as ServerLabels;

/// The size at which the cache starts again, in bytes. A usual node needs about 30 kB.
const MAX_BYTES: usize = 2 << 20;
/// The estimated bytes of an entry without its text.
const ENTRY_BYTES: usize = 64;

thread_local! {
    static TEXTS: RefCell<Texts> = RefCell::default();
}

#[derive(Default)]
pub(super) struct Texts {
    names: HashSet<Name>,
    /// By their text in the response.
    labels: HashMap<Box<str>, Labels>,
    bytes: usize,
}

impl Texts {
    /// Calls `work` with the cache of this thread. Calls must not be nested.
    pub(super) fn with<T>(work: impl FnOnce(&mut Self) -> T) -> T {
        TEXTS.with_borrow_mut(work)
    }

    pub(super) fn name(&mut self, text: &str) -> Name {
        if let Some(name) = self.names.get(text) {
            return name.clone();
        }
        let name = Name::from(text);
        self.make_room(text.len());
        self.names.insert(name.clone());
        name
    }

    pub(super) fn labels(&mut self, labels: ServerLabels<'_>) -> Labels {
        let text = labels.as_str();
        if let Some(known) = self.labels.get(text) {
            return known.clone();
        }
        // The scope of OpenTelemetry is the same for all samples of a name.
        let pairs = labels.iter().filter(|(name, _)| !name.starts_with("otel_scope_"));
        let converted: Labels = pairs.map(|(name, value)| (self.name(name), self.name(&value))).collect();
        self.make_room(text.len() + converted.iter().count() * size_of::<(Name, Name)>());
        self.labels.insert(text.into(), converted.clone());
        converted
    }

    fn make_room(&mut self, bytes: usize) {
        if self.bytes >= MAX_BYTES {
            *self = Self::default();
        }
        self.bytes += ENTRY_BYTES + bytes;
    }
}

#[cfg(test)]
mod tests {
    use tidegate_exposition::{Format, Samples};

    use super::*;

    #[test]
    fn labels_stay_correct_and_bounded_when_they_never_repeat() {
        let mut texts = Texts::default();
        for number in 0..3_000 {
            let value = format!("{number:01000}");
            let line = format!("x{{otel_scope_name=\"s\",stream=\"{value}\"}} 1\n");
            let sample = Samples::new(line.as_bytes(), Format::Text).next().expect("a line").expect("a sample");
            let expected: Labels = [("stream", value)].into_iter().collect();
            assert_eq!([texts.labels(sample.labels), texts.labels(sample.labels)], [expected.clone(), expected]);
            assert!(texts.names.len() + texts.labels.len() <= MAX_BYTES / 1_000);
        }
    }
}
