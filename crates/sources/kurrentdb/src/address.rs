use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tidegate_event::Name;

use crate::texts;

/// A host in lower case and a port, written as in a URL. Cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Address(Name);

impl Address {
    pub(crate) fn new(host: &str, port: u16) -> Self {
        let host = without_brackets(host);
        let mut text = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        text.make_ascii_lowercase();
        Self(texts::name(&text))
    }

    pub(crate) fn port(&self) -> u16 {
        self.0.rsplit(':').next().and_then(|port| port.parse().ok()).unwrap_or_default()
    }

    /// Returns the host, without the brackets of an IPv6 address.
    pub(crate) fn host(&self) -> &str {
        without_brackets(self.0.rsplit_once(':').unwrap_or_default().0)
    }

    /// Returns the address as the name of a node.
    pub(crate) fn name(&self) -> Name {
        self.0.clone()
    }
}

fn without_brackets(host: &str) -> &str {
    host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host)
}

impl FromStr for Address {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (host, port) = text.rsplit_once(':').unwrap_or_default();
        Ok(Self::new(host, port.parse()?))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignores_case_and_brackets() {
        assert_eq!(Address::new("Node1.Example.net", 2113).to_string(), "node1.example.net:2113");
        assert_eq!(Address::new("[::1]", 2113), Address::new("::1", 2113));
        assert_eq!(Address::new("::1", 2113).to_string(), "[::1]:2113");
    }
}
