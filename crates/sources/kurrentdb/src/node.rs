use http::Uri;
use tidegate_event::Name;
use tidegate_http::has_invalid_port;

use crate::address::Address;
use crate::{KurrentDbError, KurrentDbErrorKind};

/// A node and the base of its URLs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Node {
    /// `host:port`, the name of its resource.
    pub(crate) name: Name,
    /// `http://host:port` or `https://host:port`.
    base_url: String,
    /// The URL has the scheme `http`.
    pub(crate) is_plain: bool,
    pub(crate) address: Address,
}

/// The default port of KurrentDB.
const PORT: u16 = 2113;

impl Node {
    pub(crate) fn new(address: Address, is_plain: bool) -> Self {
        let scheme = if is_plain { "http" } else { "https" };
        Self { name: address.name(), base_url: format!("{scheme}://{address}"), is_plain, address }
    }

    /// Parses `http(s)://host:port`. The port is optional.
    pub(crate) fn parse(text: &str) -> Result<Self, KurrentDbError> {
        let expected = "expected an address such as `https://10.0.0.1:2113`";
        // The text before `@` may be a password, so the message must not quote it.
        if text.contains('@') {
            return Err(invalid(format!("a node's address contains a user; {expected}, and set `credentials`")));
        }
        // Other forms of a connection string have it in an option, such as `DefaultUserCredentials`.
        if text.contains(['=', ';']) {
            return Err(invalid(format!("a node's address has options; {expected}")));
        }
        let error = |problem: &str| invalid(format!("node `{}` {problem}; {expected}", text.escape_debug()));
        let uri: Uri = text.parse().map_err(|_| error("is not a valid address"))?;
        let is_plain = match uri.scheme_str() {
            Some("https") => false,
            Some("http") => true,
            _ => return Err(error("does not begin with https:// or http://")),
        };
        let host = uri.host().filter(|host| !host.is_empty()).ok_or_else(|| error("has no host"))?;
        if uri.path_and_query().is_some_and(|rest| rest.as_str() != "/") || text.contains('#') {
            return Err(error("has more than a host and a port"));
        }
        if uri.authority().is_some_and(has_invalid_port) {
            return Err(error("has an invalid port"));
        }
        Ok(Self::new(Address::new(host, uri.port_u16().unwrap_or(PORT)), is_plain))
    }

    pub(crate) fn url(&self, path: &str) -> String {
        format!("{}{path}", self.base_url)
    }
}

fn invalid(message: String) -> KurrentDbError {
    KurrentDbError::new(KurrentDbErrorKind::InvalidNode, "nodes", message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_addresses() {
        for (text, name, url) in [
            ("https://Node1.example.net:2113", "node1.example.net:2113", "https://node1.example.net:2113/gossip"),
            ("http://10.0.0.1:2114/", "10.0.0.1:2114", "http://10.0.0.1:2114/gossip"),
            ("HTTPS://node1", "node1:2113", "https://node1:2113/gossip"),
            ("https://[::1]:2113", "[::1]:2113", "https://[::1]:2113/gossip"),
            ("https://[::1]", "[::1]:2113", "https://[::1]:2113/gossip"),
        ] {
            let node = Node::parse(text).expect(text);
            assert_eq!((&*node.name, &*node.url("/gossip")), (name, url));
        }
    }

    #[test]
    fn rejects_invalid_addresses_without_showing_passwords() {
        for (text, expected) in [
            ("10.0.0.1:2113", "node `10.0.0.1:2113` does not begin with https:// or http://"),
            ("esdb://10.0.0.1:2113", "node `esdb://10.0.0.1:2113` does not begin with https:// or http://"),
            ("", "node `` is not a valid address"),
            ("https://", "node `https://` is not a valid address"),
            ("https://:2113", "node `https://:2113`"),
            ("https://node1:99999", "node `https://node1:99999`"),
            ("https://node1:0", "node `https://node1:0` has an invalid port"),
            ("https://node1:", "node `https://node1:`"),
            ("https://node1:2113/gossip", "node `https://node1:2113/gossip` has more than a host and a port"),
            ("https://node1:2113?json", "has more than a host and a port"),
            ("https://node1:2113?password=s3cret", "a node's address has options"),
            ("GossipSeeds=node1:2113; DefaultUserCredentials=ops:s3cret", "a node's address has options"),
            ("https://ops:s3cret@node1:2113", "a node's address contains a user"),
        ] {
            let message = Node::parse(text).expect_err(text).to_string();
            assert!(message.contains(expected) && message.contains("such as"), "{text}: {message}");
            assert!(!message.contains("s3cret"), "{message}");
        }
    }
}
