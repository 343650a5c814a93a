use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::build::source_name;
use crate::read::text_of;
use crate::tree::{Node, Table, Value};

/// A section that differs between two configuration files.
///
/// `Display` prints a line such as `integration ops-slack changed`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChangedSection {
    /// The top-level key, such as `integration`, `detector` or `status`.
    pub key: String,
    /// The name of the source, detector, rule, check or integration; empty for other keys.
    pub name: String,
    /// How it differs.
    pub difference: Difference,
}

/// How a section differs from the earlier file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Difference {
    /// Only the later file has the section.
    Added,
    /// Both files have the section, with different values.
    Changed,
    /// Only the earlier file has the section.
    Removed,
}

impl fmt::Display for ChangedSection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, name, difference } = self;
        let space = if name.is_empty() { "" } else { " " };
        let verb = match difference {
            Difference::Added => "added",
            Difference::Changed => "changed",
            Difference::Removed => "removed",
        };
        write!(f, "{key}{space}{name} {verb}")
    }
}

/// Compares the values of two files. Comments, blanks and the order of keys and sections make no difference.
pub(crate) fn changes(before: &Table, after: &Table) -> Vec<ChangedSection> {
    let (before, after) = (sections(before), sections(after));
    let all: BTreeSet<_> = before.keys().chain(after.keys()).cloned().collect();
    let changed = all.into_iter().filter_map(|section| {
        let difference = match (before.get(&section), after.get(&section)) {
            (Some(before), Some(after)) if before == after => return None,
            (Some(_), Some(_)) => Difference::Changed,
            (None, _) => Difference::Added,
            (_, None) => Difference::Removed,
        };
        let (key, name) = section;
        Some(ChangedSection { key: key.to_owned(), name, difference })
    });
    changed.collect()
}

/// Returns the sections of a file by key and name.
fn sections(root: &Table) -> BTreeMap<(&str, String), &Node> {
    let mut sections = BTreeMap::new();
    for (key, node) in &root.entries {
        let key = key.name.as_str();
        match &node.value {
            // These have no name.
            Value::List(nodes) if !matches!(key, "mute" | "inhibit") => {
                for node in nodes {
                    let name = name(node, |name| sections.contains_key(&(key, name.to_owned())));
                    sections.insert((key, name), node);
                }
            }
            Value::Table(table) if key == "detector" => {
                sections.extend(table.entries.iter().map(|(kind, node)| ((key, kind.name.clone()), node)));
            }
            _ => {
                sections.insert((key, String::new()), node);
            }
        }
    }
    sections
}

/// Returns the name of a section in a list. Only a source has a default.
fn name(node: &Node, is_taken: impl Fn(&str) -> bool) -> String {
    let Value::Table(table) = &node.value else { return String::new() };
    let text = |key| Some(text_of(table.get(key)?).ok()??.to_string());
    let default = || text("type").map(|kind| source_name(&kind, table.get("cluster"), is_taken(&kind)));
    text("name").or_else(default).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use crate::Config;

    #[test]
    fn sources_without_a_name_are_compared_one_by_one() {
        let config = |[first, second]: [u8; 2]| {
            let source = |cluster, size| {
                format!("[[source]]\ntype = 'kurrentdb'\ncluster = '{cluster}'\nexpected_nodes = {size}\n")
            };
            Config::parse("tidegate.toml", source("orders", first) + &source("billing", second)).expect("valid TOML")
        };
        let changed = |sizes| config(sizes).changes_since(&config([3, 3])).remove(0).name;
        assert_eq!([[5, 3], [3, 5]].map(changed), ["kurrentdb", "kurrentdb-billing"]);
    }

    #[test]
    fn only_other_values_are_changes() {
        let config = |text: &str| Config::parse("tidegate.toml", text).expect("valid TOML");
        let before = config(
            "bulk_size = \"1GiB\"\n[[mute]]\nkind = \"a\"\n[[mute]]\nkind = \"b\"\n[[source]]\ntype = \"host\"\n[detector.disk-usage]\nopen = { above = 0.8, for = \"2m\" }\n\
             [[integration]]\nname = \"a\"\nsink = \"console\"\n[[integration]]\nname = \"b\"\nsink = \"console\"\n",
        );
        let same = config(
            "# Comment\nbulk_size = '1GiB'\n[[mute]]\nkind = \"a\"\n[[mute]]\nkind = \"b\"\n[[integration]]\nname = \"b\"\nsink = \"console\"\n\n[[integration]]\n\
             sink = \"console\"\nname = \"a\"\n[detector]\ndisk-usage.open = { for = \"2m\", above = 0.8 }\n\
             [[source]]\ntype = \"host\"\n",
        );
        assert_eq!(same.changes_since(&before), []);
        let after = config(
            "[status]\nlisten = \"127.0.0.1:1\"\n[[mute]]\nkind = \"c\"\n[[mute]]\nkind = \"b\"\n[[source]]\ntype = \"host\"\ninterval = \"5s\"\n\
             [detector.disk-usage]\nopen = { above = 0.9, for = \"2m\" }\n[[integration]]\nname = \"a\"\n\
             sink = \"console\"\n[[integration]]\nname = \"c\"\nsink = \"console\"\n",
        );
        let changes: Vec<_> = after.changes_since(&before).iter().map(ToString::to_string).collect();
        let expected = [
            "bulk_size removed",
            "detector disk-usage changed",
            "integration b removed",
            "integration c added",
            "mute changed",
            "source host changed",
            "status added",
        ];
        assert_eq!(changes, expected);
    }
}
