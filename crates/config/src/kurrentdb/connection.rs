//! Connection strings of KurrentDB's clients: `kurrentdb://ops:s3cret@node1,node2:2113?tls=true`.

use std::collections::BTreeMap;
use std::fmt;

use percent_encoding::percent_decode_str;
use serde::de::{Deserialize, Deserializer, Error, SeqAccess, Visitor};
use tidegate_base::Secret;
use tidegate_event::address::Address;

/// Each one also exists with the suffix `+discover`.
const SCHEMES: [&str; 4] = ["kurrentdb", "esdb", "kurrent", "kdb"];

use crate::config_types::TEXT_OR_OTHER;

/// The value of `nodes`: an address, a connection string, or a list of them.
#[derive(Debug, Default)]
pub(super) struct Addresses(pub(super) Vec<String>);

/// The parts of a connection string that tidegate uses. The others configure database clients.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Connection {
    /// The addresses with `https://` or `http://`.
    pub(super) nodes: Vec<String>,
    /// The user and the password.
    pub(super) credentials: Option<(String, Secret)>,
    /// Whether the clients find further nodes by gossip.
    pub(super) discover: bool,
    /// The options after `?`, with names in lower case.
    options: BTreeMap<String, String>,
}

impl Connection {
    /// Parses a connection string; returns `None` for any other text.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let Address { scheme, rest } = Address::split(text.trim())?;
        let scheme = scheme.to_ascii_lowercase();
        let database = scheme.strip_suffix("+discover");
        let discover = database.is_some();
        if !SCHEMES.contains(&database.unwrap_or(&scheme)) {
            return None;
        }
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        // A password may contain any character; a host has no `@`.
        let (user, rest) = rest.rsplit_once('@').map_or((None, rest), |(user, rest)| (Some(user), rest));
        let credentials = user.map(|user| {
            let (name, password) = user.split_once(':').unwrap_or((user, ""));
            (decode(name), Secret::literal(decode(password)))
        });
        let (hosts, query) = rest.split_once('?').unwrap_or((rest, ""));
        let option =
            |option: &str| option.split_once('=').map(|(name, value)| (name.to_ascii_lowercase(), decode(value)));
        let mut connection =
            Self { nodes: Vec::new(), credentials, discover, options: query.split('&').filter_map(option).collect() };
        let scheme = if connection.is_off("tls") { "http" } else { "https" };
        let hosts = hosts.trim_end_matches('/').split(',').map(str::trim).filter(|host| !host.is_empty());
        connection.nodes = hosts.map(|host| format!("{scheme}://{host}")).collect();
        Some(connection)
    }

    /// Returns an option, such as `tlsCaFile`.
    pub(super) fn option(&self, name: &str) -> Option<&str> {
        self.options.get(&name.to_ascii_lowercase()).map(String::as_str)
    }

    /// Returns whether an option is `false`.
    fn is_off(&self, name: &str) -> bool {
        self.option(name).is_some_and(|value| value.eq_ignore_ascii_case("false"))
    }

    /// Returns whether requests would cross the network without TLS.
    pub(super) fn is_plain_to_other_machine(&self) -> bool {
        self.nodes.iter().any(|node| tidegate_source_kurrentdb::exposes_credentials(node))
    }

    /// Returns whether the nodes have certificates that clients do not verify.
    pub(super) fn trusts_any_certificate(&self) -> bool {
        !self.is_off("tls") && self.is_off("tlsVerifyCert")
    }
}

struct AddressesVisitor;

impl<'de> Visitor<'de> for AddressesVisitor {
    type Value = Addresses;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of addresses, such as [\"https://10.0.0.1:2113\"]")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Addresses, E> {
        Ok(Addresses(vec![text.to_owned()]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Addresses, A::Error> {
        let mut addresses = Vec::new();
        while let Some(address) = list.next_element()? {
            addresses.push(address);
        }
        Ok(Addresses(addresses))
    }
}

impl<'de> Deserialize<'de> for Addresses {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(TEXT_OR_OTHER, AddressesVisitor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The nodes, the credentials and whether further nodes are found by gossip.
    type Expected<'a> = (&'a [&'a str], Option<(&'a str, &'a str)>, bool);

    #[test]
    fn parses_the_forms_that_clients_accept() {
        let table: [(&str, Expected<'_>); 8] = [
            ("esdb://node1", (&["https://node1"], None, false)),
            ("esdb://localhost:2113?tls=false", (&["http://localhost:2113"], None, false)),
            (
                "kurrentdb://a,b:2114, c/?TLS=true&nodePreference=leader",
                (&["https://a", "https://b:2114", "https://c"], None, false),
            ),
            ("kurrentdb://admin:changeit@a:2113", (&["https://a:2113"], Some(("admin", "changeit")), false)),
            (
                "KurrentDB+Discover://ops:p%40ss:w@rd/?@db.example",
                (&["https://db.example"], Some(("ops", "p@ss:w@rd/?")), true),
            ),
            ("kdb+discover://a", (&["https://a"], None, true)),
            ("kurrent://[::1]:2113", (&["https://[::1]:2113"], None, false)),
            ("esdb://", (&[], None, false)),
        ];
        for (text, (nodes, credentials, discover)) in table {
            let connection = Connection::parse(text).expect(text);
            let credentials = credentials.map(|(user, password)| (user.to_owned(), Secret::literal(password)));
            assert_eq!(connection.nodes, nodes, "{text}");
            assert_eq!((connection.credentials, connection.discover), (credentials, discover), "{text}");
        }
        for text in ["https://node1:2113", "node1:2113", "mysql://a", ""] {
            assert_eq!(Connection::parse(text), None, "{text}");
        }
    }
}
