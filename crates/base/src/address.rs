//! The address of a server as text, such as `localhost:2115`.

use std::net::{Ipv4Addr, SocketAddr};

/// Parses the address that a server listens on: `127.0.0.1:2115`, `[::1]:2115`, `localhost:2115`, or `:2115` for all IPv4
/// addresses of the machine.
///
/// Other host names are not resolved: their address can change, and with it who can reach the server.
///
/// # Errors
/// If the text has another form. The error lists the valid forms.
pub fn parse_listen_address(text: &str) -> Result<SocketAddr, String> {
    const FORMS: &str =
        "use localhost:2115, an IP address such as 10.0.0.5:2115 or [::1]:2115, or :2115 for all addresses";
    let text = text.trim();
    let text = text.strip_prefix("http://").map_or(text, |rest| rest.trim_end_matches('/'));
    if let Ok(address) = text.parse() {
        return Ok(address);
    }
    let (host, port) = text.rsplit_once(':').ok_or_else(|| format!("an address needs a colon and a port; {FORMS}"))?;
    let port = port.parse().map_err(|_| format!("the port must be a number up to 65535; {FORMS}"))?;
    match host {
        "" | "*" => Ok((Ipv4Addr::UNSPECIFIED, port).into()),
        host if host.eq_ignore_ascii_case("localhost") => Ok((Ipv4Addr::LOCALHOST, port).into()),
        _ => Err(format!("the host is not an IP address; {FORMS}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_addresses() {
        for (text, expected) in [
            ("10.0.0.5:2115", "10.0.0.5:2115"),
            ("[::1]:2115", "[::1]:2115"),
            ("localhost:2115", "127.0.0.1:2115"),
            (" http://LocalHost:2115/ ", "127.0.0.1:2115"),
            (":2115", "0.0.0.0:2115"),
            ("*:2115", "0.0.0.0:2115"),
        ] {
            assert_eq!(parse_listen_address(text).expect(text).to_string(), expected);
        }
    }

    #[test]
    fn names_the_invalid_part() {
        for (text, start) in [
            ("", "an address needs"),
            ("2115", "an address needs"),
            ("localhost", "an address needs"),
            ("localhost:", "the port"),
            (":65536", "the port"),
            ("db1:2115", "the host"),
            ("::1:2115", "the host"),
            ("https://localhost:2115", "the host"),
        ] {
            let error = parse_listen_address(text).expect_err(text);
            assert!(error.starts_with(start), "{text}: {error}");
        }
    }
}
