//! The names of log streams.

use percent_encoding::percent_encode_byte;
use tidegate_event::Resource;

/// The longest name of a log stream, in bytes. *API Reference*, `CreateLogStream`.
const MAX_NAME: usize = 512;
/// Stands for a missing cluster or node.
const NONE: &str = "-";

/// Returns the name of the log stream for a resource: `<cluster>/<node>`, with `_` for `:` in the node.
///
/// Different nodes have different streams: characters that are not allowed, or have a meaning here, are
/// percent-encoded. A name that is too long ends with `%` and its SHA-256.
pub(crate) fn name(resource: &Resource) -> String {
    let mut name = String::with_capacity(64);
    part(&mut name, resource.cluster.as_deref(), false);
    name.push('/');
    part(&mut name, resource.node.as_deref(), true);
    if name.len() > MAX_NAME { tidegate_aws::shorten(&name, MAX_NAME, "%") } else { name }
}

fn part(name: &mut String, text: Option<&str>, is_node: bool) {
    match text {
        None | Some("") => name.push_str(NONE),
        Some(NONE) => name.push_str("%2D"),
        Some(text) => {
            for letter in text.chars() {
                match letter {
                    ':' if is_node => name.push('_'),
                    '_' if is_node => name.push_str("%5F"),
                    '/' | '%' | ':' | '*' => escape(name, letter),
                    letter if letter.is_control() => escape(name, letter),
                    letter => name.push(letter),
                }
            }
        }
    }
}

fn escape(name: &mut String, letter: char) {
    name.extend(letter.encode_utf8(&mut [0; 4]).bytes().map(percent_encode_byte));
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn at(cluster: &str, node: &str) -> String {
        name(&Resource::new().with_cluster(cluster).with_node(node))
    }

    #[test]
    fn names_are_readable() {
        assert_eq!(at("orders", "10.0.0.2:2113"), "orders/10.0.0.2_2113");
        assert_eq!(at("my_cluster", "db-1.example.com:2113"), "my_cluster/db-1.example.com_2113");
        assert_eq!(at("bestellungen-süd", "datenbank:1"), "bestellungen-süd/datenbank_1");
        assert_eq!(name(&Resource::new().with_cluster("orders")), "orders/-");
        assert_eq!(name(&Resource::new().with_node("a:1").with_part("/var")), "-/a_1");
        assert_eq!(name(&Resource::new()), "-/-");
    }

    #[test]
    fn names_are_valid_and_unique() {
        let odd = ["a", "a:1", "a_1", "a%3A1", "a*", "a/b", "-", "%2D", "ä\u{7}\n", "[::1]:2113", "a::", "a:_", "a_:"];
        let long: Vec<String> = (500..530).map(|length| "ü:".repeat(length)).collect();
        let texts: Vec<&str> = odd.into_iter().chain(long.iter().map(String::as_str)).collect();
        let mut names = BTreeSet::new();
        for cluster in &texts {
            for node in &texts {
                let name = at(cluster, node);
                let valid = |letter: char| !matches!(letter, ':' | '*') && !letter.is_control();
                assert!((1..=512).contains(&name.len()) && name.chars().all(valid), "{name:?}");
                assert!(names.insert(name), "{cluster:?} {node:?}");
            }
        }
    }

    #[test]
    fn escaped_names_never_change() {
        assert_eq!(at("a/%:*_ü\n\u{85}", "[::1]_*"), "a%2F%25%3A%2A_ü%0A%C2%85/[__1]%5F%2A");
    }
}
