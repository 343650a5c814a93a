//! Finds the labels that a template reads, so that equal values need to be rendered only once.

use std::collections::BTreeSet;

use tidegate_event::Name;

use crate::syntax::tags;

/// The variables that have the value of a label.
const ALIASES: [(&str, &str); 5] =
    [("kind", "alertname"), ("severity", "severity"), ("cluster", "cluster"), ("node", "instance"), ("part", "part")];
/// The variables that combine several labels.
const COMBINED: [&str; 5] = ["alerts", "firing_alerts", "resolved_alerts", "id", "guide"];

/// Returns the names of the labels that can change the result for a single issue; `None` if any label can.
pub(crate) fn labels(source: &str) -> Option<BTreeSet<Name>> {
    let mut names = BTreeSet::new();
    for tag in tags(source) {
        let words: Vec<&str> = tag.iter().map(|token| token.text).collect();
        for start in 0..words.len() {
            match &words[start..] {
                ["labels" | "firing_labels" | "group_labels", rest @ ..] => names.extend([accessed(rest)?.into()]),
                [word, ..] if COMBINED.contains(word) && !is_attribute(&words[..start]) => return None,
                [word, ..] => {
                    names.extend(ALIASES.iter().find(|(alias, _)| alias == word).map(|(_, name)| (*name).into()));
                }
                [] => {}
            }
        }
    }
    Some(names)
}

/// Returns the label that the words after a map select; `None` if they use the whole map, or compute the name.
fn accessed<'a>(words: &[&'a str]) -> Option<&'a str> {
    match words {
        [".", "get", "(", name, "," | ")", ..] | ["[", name, "]", ..] => {
            name.strip_prefix(['"', '\''])?.strip_suffix(['"', '\'']).filter(|name| !name.contains('\\'))
        }
        [".", _, "(", ..] => None,
        [".", name, ..] => Some(name),
        _ => None,
    }
}

fn is_attribute(words_before: &[&str]) -> bool {
    words_before.last() == Some(&".")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_way_to_read_a_label_is_found() {
        let found = |source| labels(source).map(|names| Vec::from_iter(names).join(" "));
        let named =
            "#{{ labels.team | lower }}{{ labels['a'] }}{% if firing_labels.get(\"b\", 1) %}{{ node }}{% endif %}";
        assert_eq!(found(named).as_deref(), Some("a b instance team"));
        assert_eq!(found("labels {{ annotations.id }}").as_deref(), Some(""));
        for whole in ["{{ labels | length }}", "{{ labels[kind] }}", "{{ labels.items() }}", "{{ alerts[0].summary }}"]
        {
            assert_eq!(found(whole), None, "{whole}");
        }
    }
}
