//! The commands in remedies.

use tidegate_event::Resource;

/// Quotes a text as one word of a POSIX shell, unless it needs no quotes.
pub(crate) fn shell_word(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-./:".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Returns the node of a resource for a sentence: `node 10.0.0.1:2113`, or `the node` if it has no name.
pub(crate) fn the_node(resource: &Resource) -> String {
    resource.node.as_ref().map_or_else(|| "the node".to_owned(), |node| format!("node {node}"))
}

/// Returns the command that starts a scavenge, or only the request if the name of the node is not an address with a port.
pub(crate) fn scavenge(resource: &Resource) -> String {
    let has_port = |node: &&str| node.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    match resource.node.as_deref().filter(has_port) {
        Some(node) => format!("curl -u admin -d '{{}}' {}", shell_word(&format!("https://{node}/admin/scavenge"))),
        None => "POST /admin/scavenge".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_util::node;

    #[test]
    fn quotes_words_for_the_shell() {
        let words = ["/var/lib", "/my data", "$(reboot)", "it's", ""].map(shell_word);
        assert_eq!(words, ["/var/lib", "'/my data'", "'$(reboot)'", r"'it'\''s'", "''"]);
    }

    #[test]
    fn scavenge_needs_an_address() {
        assert_eq!(scavenge(&node("db1:2113")), "curl -u admin -d '{}' https://db1:2113/admin/scavenge");
        assert_eq!(scavenge(&node("[::1]:2113")), "curl -u admin -d '{}' 'https://[::1]:2113/admin/scavenge'");
        assert_eq!(scavenge(&node("db1")), "POST /admin/scavenge");
    }
}
