//! Shortens the title of an issue without cutting off its problem, which usually follows the name of the node.

use crate::IssueKey;
use crate::kind::Kind;
use crate::node_name::{has_port, host, short_host};
use crate::text;

/// The fewest characters that remain of a node's name.
const SHORTEST_NAME: usize = 16;

impl IssueKey {
    /// Returns the `title` of a built-in issue with shorter node names, if it exceeds `limit` UTF-16 units.
    ///
    /// The result may still be too long, so pass it to [`text::line`].
    pub fn shorten_title(&self, title: &str, limit: usize) -> String {
        let excess = |title: &str| title.encode_utf16().count().saturating_sub(limit);
        if excess(title) == 0 || Kind::of(self).is_none() {
            return title.to_owned();
        }
        let own = self.resource().node.as_deref();
        let shorten = |word: &str| {
            let name = word.trim_end_matches([',', ';', ':']);
            let is_node = has_port(name) || Some(name) == own;
            if is_node { word.replacen(name, &without_domain(name), 1) } else { word.to_owned() }
        };
        let title = title.split(' ').map(shorten).collect::<Vec<_>>().join(" ");
        match own.map(without_domain).filter(|name| excess(&title) > 0 && !name.is_empty()) {
            Some(name) => {
                let room = name.encode_utf16().count().saturating_sub(excess(&title));
                title.replacen(&name, &text::line(&name, room.max(SHORTEST_NAME)), 1)
            }
            None => title,
        }
    }
}

fn without_domain(name: &str) -> String {
    let is_ipv6 = name.starts_with('[');
    if is_ipv6 { name.to_owned() } else { name.replacen(host(name), short_host(name), 1) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Resource;

    #[test]
    fn names_are_shortened_before_the_problem() {
        let long = "n".repeat(60);
        for (kind, node, limit, expected) in [
            (
                "cluster-consensus",
                "db-0.db.shop.svc:2113",
                80,
                "Node db-0.db.shop.svc:2113 is down; b.example.org:2113 leads",
            ),
            ("cluster-consensus", "db-0.db.shop.svc:2113", 50, "Node db-0:2113 is down; b:2113 leads"),
            ("cluster-consensus", "10.20.0.11:2113", 50, "Node 10.20.0.11:2113 is down; b:2113 leads"),
            ("cluster-consensus", "[::1]:2113", 40, "Node [::1]:2113 is down; b:2113 leads"),
            ("cluster-consensus", &long, 47, "Node nnnnnnnnnnnnnnnnnnn… is down; b:2113 leads"),
            ("own-rule", "a.b:1", 10, "Node a.b:1 is down; b.example.org:2113 leads"),
        ] {
            let key = IssueKey::new(kind, Resource::new().with_cluster("orders").with_node(node));
            let title = format!("Node {node} is down; b.example.org:2113 leads");
            assert_eq!(key.shorten_title(&title, limit), expected);
        }
    }
}
