//! The address at which the nodes reach the central agent.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use tidegate::config::NodeListener;

const DEFAULT_PORT: u16 = 2116;

pub(super) struct Address {
    /// A name or an IP address, without brackets.
    pub(super) host: String,
    pub(super) port: u16,
}

impl Address {
    /// Parses `HOST[:PORT]`. The port must be that of the `existing` listener.
    pub(super) fn parse(text: &str, existing: Option<&NodeListener>) -> Result<Self, String> {
        let invalid = || {
            format!(
                "invalid address {text:?} in --node-agents; write the name or IP address at which the nodes reach this \
                 machine, such as central.example.net or 10.0.0.5:{DEFAULT_PORT}"
            )
        };
        // `init` prints this placeholder.
        let (host, port) = split(text).filter(|(host, _)| *host != "HOST").ok_or_else(invalid)?;
        match (port, existing.map(|listener| listener.address.port())) {
            (Some(port), Some(own)) if port != own => {
                Err(format!("the source `agents` listens on port {own}, not {port}; change its `listen` first"))
            }
            (port, own) => Ok(Self { host: host.to_ascii_lowercase(), port: port.or(own).unwrap_or(DEFAULT_PORT) }),
        }
    }

    /// Returns the address to listen on. Behind NAT, the host's address is on no interface.
    pub(super) fn listen(&self) -> SocketAddr {
        let ip = match self.host.parse::<IpAddr>() {
            Ok(ip) if ip.is_loopback() => ip,
            Ok(IpAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
            // The name may resolve to either family on the nodes.
            Err(_) if accepts_both_families() => Ipv6Addr::UNSPECIFIED.into(),
            _ => Ipv4Addr::UNSPECIFIED.into(),
        };
        SocketAddr::new(ip, self.port)
    }

    pub(super) fn url(&self) -> String {
        let Self { host, port } = self;
        if host.contains(':') { format!("https://[{host}]:{port}") } else { format!("https://{host}:{port}") }
    }
}

/// Returns whether a socket at `[::]` also accepts IPv4 connections on this machine.
fn accepts_both_families() -> bool {
    let test = || {
        let listener = TcpListener::bind((Ipv6Addr::UNSPECIFIED, 0))?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, listener.local_addr()?.port()));
        TcpStream::connect_timeout(&address, Duration::from_secs(1))
    };
    test().is_ok()
}

/// Returns the host and the port of `HOST[:PORT]`; `None` if it names no machine.
pub(super) fn split(text: &str) -> Option<(&str, Option<u16>)> {
    let (host, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']') && text.parse::<IpAddr>().is_err()) {
        Some((host, port)) => (host, Some(port.parse().ok().filter(|port| *port > 0)?)),
        None => (text, None),
    };
    let host = host.trim_matches(['[', ']']).trim_end_matches('.');
    let is_label = |label: &str| {
        label.starts_with(|letter: char| letter.is_ascii_alphanumeric())
            && label.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter))
    };
    let is_valid = host.parse::<IpAddr>().map_or_else(|_| host.split('.').all(is_label), |ip| !ip.is_unspecified());
    is_valid.then_some((host, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listener_for_a_name_accepts_each_family_that_one_socket_can() {
        let address = Address::parse("central.example.net", None).expect("valid").listen();
        let listener = TcpListener::bind((address.ip(), 0)).expect("a free port");
        let port = listener.local_addr().expect("bound").port();
        assert!(TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok());
        let is_dual = std::fs::read_to_string("/proc/sys/net/ipv6/bindv6only").is_ok_and(|flag| flag.trim() == "0");
        assert!(address.is_ipv6() || !is_dual, "{address}");
    }

    #[test]
    fn accepts_names_and_addresses_with_or_without_a_port() {
        for (text, expected) in [
            ("10.0.0.5:9000", "https://10.0.0.5:9000 0.0.0.0:9000"),
            ("fd00::5", "https://[fd00::5]:2116 [::]:2116"),
            ("[::1]:9000", "https://[::1]:9000 [::1]:9000"),
        ] {
            let address = Address::parse(text, None).expect("valid");
            assert_eq!(format!("{} {}", address.url(), address.listen()), expected);
        }
        assert_eq!(
            Address::parse("Central.example.net.", None).expect("valid").url(),
            "https://central.example.net:2116"
        );
        for text in ["", "HOST", "0.0.0.0", "a:0", "a:70000", "https://a", "https://a:2116", "a b", "a\"", "-a"] {
            assert!(Address::parse(text, None).is_err(), "{text}");
        }
    }
}
