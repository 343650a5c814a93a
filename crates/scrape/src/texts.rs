use std::sync::Arc;

use foldhash::{HashMap, HashSet};
use tidegate_event::{Labels, Name};
use tidegate_exposition::Labels as ServerLabels;

/// The estimated bytes of an entry without its text.
const ENTRY_BYTES: usize = 64;

/// A cache of the names and labels of samples. They are nearly the same in all responses, so most samples need no
/// allocation.
#[derive(Debug)]
pub struct Texts {
    names: HashSet<Name>,
    /// By their text in the response, and whether they were used since the last search for unused ones.
    labels: HashMap<Box<str>, (Labels, bool)>,
    bytes: usize,
    max_bytes: usize,
    keeps: fn(&str, &str) -> bool,
    reserved: &'static [&'static str],
    added: Labels,
}

impl Texts {
    /// Creates a cache that starts again at `max_bytes`. `keeps` selects labels by name and value.
    pub fn new(max_bytes: usize, keeps: fn(&str, &str) -> bool) -> Self {
        Self {
            names: HashSet::default(),
            labels: HashMap::default(),
            bytes: 0,
            max_bytes,
            keeps,
            reserved: &[],
            added: Labels::new(),
        }
    }

    /// Sets the names of labels that get the prefix `exported_`, as in Prometheus. Default: none.
    #[must_use]
    pub fn with_reserved(self, reserved: &'static [&'static str]) -> Self {
        Self { reserved, ..self }
    }

    /// Sets labels that are added to all others. Their names are [reserved](Self::with_reserved). Default: none.
    #[must_use]
    pub fn with_added(self, added: Labels) -> Self {
        Self { added, ..self }
    }

    /// Returns the shared copy of `text`.
    pub fn name(&mut self, text: &str) -> Name {
        if let Some(name) = self.names.get(text) {
            return name.clone();
        }
        let name = Name::from(text);
        self.make_room(text.len());
        self.names.insert(name.clone());
        name
    }

    /// Returns the shared copy of the labels with this text in a response, if there is one. Use it with
    /// [`Samples::next_with`](tidegate_exposition::Samples::next_with).
    pub fn find_labels(&mut self, text: &str) -> Option<Labels> {
        let (known, is_used) = self.labels.get_mut(text)?;
        *is_used = true;
        Some(known.clone())
    }

    /// Returns the shared copy of `labels`.
    pub fn labels(&mut self, labels: ServerLabels<'_>) -> Labels {
        let (text, keeps) = (labels.as_str(), self.keeps);
        if let Some(known) = self.find_labels(text) {
            return known;
        }
        let pairs = labels.iter().filter(|(name, value)| keeps(name, value));
        let mut pairs: Vec<_> =
            pairs.map(|(name, value)| (self.label_name(name, &labels), self.name(&value))).collect();
        pairs.extend(self.added.iter().map(|(name, value)| (name.clone(), value.clone())));
        let converted = Labels::from_iter(pairs);
        self.make_room(size(text, &converted));
        self.labels.insert(text.into(), (converted.clone(), true));
        converted
    }

    fn label_name(&mut self, name: &str, labels: &ServerLabels<'_>) -> Name {
        if !self.reserved.contains(&name) && self.added.value(name).is_none() {
            return self.name(name);
        }
        let mut name = format!("exported_{name}");
        while labels.iter().any(|(other, _)| other == name) || self.added.value(&name).is_some() {
            name.insert_str(0, "exported_");
        }
        self.name(&name)
    }

    /// Removes the labels that were not used since the last call, and the names that nothing refers to.
    pub fn remove_unused(&mut self) {
        self.labels.retain(|_, (_, is_used)| std::mem::take(is_used));
        self.names.retain(|name| Arc::strong_count(name) > 1);
        let labels = self.labels.iter().map(|(text, (labels, _))| size(text, labels));
        self.bytes = labels.chain(self.names.iter().map(|name| name.len())).map(|bytes| ENTRY_BYTES + bytes).sum();
    }

    fn make_room(&mut self, bytes: usize) {
        if self.bytes >= self.max_bytes {
            (self.names, self.labels, self.bytes) = Default::default();
        }
        self.bytes += ENTRY_BYTES + bytes;
    }
}

fn size(text: &str, labels: &Labels) -> usize {
    text.len() + labels.iter().count() * size_of::<(Name, Name)>()
}

#[cfg(test)]
mod tests {
    use tidegate_exposition::{Format, Samples};

    use super::*;

    const MAX_BYTES: usize = 2 << 20;

    #[test]
    fn removes_only_unused_labels() {
        let mut texts = Texts::new(MAX_BYTES, |_, _| true);
        for body in ["x{a=\"1\"} 1\nx{a=\"2\"} 1\n", "x{a=\"2\"} 1\n"] {
            for sample in Samples::new(body.as_bytes(), Format::Text) {
                texts.labels(sample.expect("a sample").labels);
            }
            texts.remove_unused();
        }
        assert_eq!(texts.labels.keys().map(|text| &**text).collect::<Vec<_>>(), ["a=\"2\""]);
        assert_eq!(texts.names.len(), 2);
    }

    #[test]
    fn labels_stay_correct_and_bounded_when_they_never_repeat() {
        let mut texts = Texts::new(MAX_BYTES, |name, _| name == "stream");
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
