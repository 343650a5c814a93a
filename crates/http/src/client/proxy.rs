//! The proxy settings, from the environment or from one address.

use std::net::IpAddr;

use http::uri::Scheme;
use http::{HeaderValue, Uri};
use ipnet::IpNet;
use tidegate_event::address::Address;

use super::request::basic_credentials;
use super::{bare_host, has_invalid_port, is_local, peer, port};
use crate::{TransportError, TransportErrorKind, TransportReason};

/// Checks the proxy variables that are in effect. Sends nothing.
///
/// An invalid variable does not keep a transport or a sink from being built. It fails the requests that would use it.
///
/// # Errors
/// [`Invalid`](TransportErrorKind::Invalid) if a value cannot be used. The message names the variable.
pub fn check_proxy() -> Result<(), TransportError> {
    Proxies::from_environment().check()
}

/// The proxy for each scheme. An invalid variable fails only the requests that would use it: `ALL_PROXY` is often set
/// to a SOCKS proxy for other programs.
#[derive(Default)]
pub(super) struct Proxies {
    http: Option<Result<Proxy, TransportError>>,
    https: Option<Result<Proxy, TransportError>>,
    exceptions: Vec<Exception>,
}

#[derive(Clone)]
pub(super) struct Proxy {
    /// The scheme, host and port.
    pub(super) address: Uri,
    /// The value of `proxy-authorization`.
    pub(super) credentials: Option<HeaderValue>,
}

/// An entry of `NO_PROXY`.
struct Exception {
    hosts: Hosts,
    port: Option<u16>,
}

enum Hosts {
    All,
    Network(IpNet),
    /// A name in lower case, and all names below it.
    Domain(String),
}

impl Proxies {
    pub(super) fn from_environment() -> Self {
        Self::from_variables(|name| std::env::var_os(name).map(|value| value.to_string_lossy().into_owned()))
    }

    fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        // In a CGI program, the client sets `HTTP_PROXY` with the header `proxy`.
        let is_cgi = variable("REQUEST_METHOD").is_some();
        let first = |names: &[&'static str]| {
            let names = names.iter().filter(|name| !(is_cgi && **name == "HTTP_PROXY"));
            names.filter_map(|name| Some((*name, variable(name)?))).find(|(_, value)| !value.trim().is_empty())
        };
        let proxy = |upper, lower| {
            let (name, value) = first(&[upper, lower, "ALL_PROXY", "all_proxy"])?;
            Some(
                Proxy::parse(&value, Some("http")).map_err(|problem| invalid(&format!("the variable {name}"), problem)),
            )
        };
        let (_, exceptions) = first(&["NO_PROXY", "no_proxy"]).unwrap_or_default();
        let exceptions = exceptions.split([',', ';']).flat_map(str::split_whitespace);
        Self {
            http: proxy("HTTP_PROXY", "http_proxy"),
            https: proxy("HTTPS_PROXY", "https_proxy"),
            exceptions: exceptions.map(Exception::parse).collect(),
        }
    }

    /// Returns the settings with one proxy for all requests.
    pub(super) fn single(address: &str) -> Result<Self, TransportError> {
        let proxy = Proxy::parse(address, None).map_err(|problem| invalid("the proxy address", problem))?;
        Ok(Self { http: Some(Ok(proxy.clone())), https: Some(Ok(proxy)), exceptions: Vec::new() })
    }

    fn check(self) -> Result<(), TransportError> {
        if self.exceptions.iter().any(|exception| matches!(exception, Exception { hosts: Hosts::All, port: None })) {
            return Ok(());
        }
        [self.https, self.http].into_iter().flatten().try_for_each(|proxy| proxy.map(drop))
    }

    /// Returns the proxy for `address`; `None` for a direct connection.
    pub(super) fn select(&self, address: &Uri) -> Result<Option<&Proxy>, TransportError> {
        let proxy = if address.scheme() == Some(&Scheme::HTTP) { &self.http } else { &self.https };
        let Some(proxy) = proxy else { return Ok(None) };
        let host = bare_host(address).trim_end_matches('.').to_ascii_lowercase();
        if is_local(&host) || self.exceptions.iter().any(|exception| exception.matches(&host, port(address))) {
            return Ok(None);
        }
        proxy.as_ref().map(Some).map_err(Clone::clone)
    }
}

/// The value may hold a password, so the error does not show it.
fn invalid(subject: &str, problem: &str) -> TransportError {
    let context = format!("{subject} is invalid: {problem}; it must look like http://host:port");
    TransportError::new(TransportErrorKind::Invalid, context).with_reason(TransportReason::Proxy)
}

impl Proxy {
    fn parse(text: &str, default_scheme: Option<&str>) -> Result<Self, &'static str> {
        // People do not encode `DOMAIN\user`, or `@`, `/` and `#` in a password, so a URL parser gets only the rest.
        let text = text.trim();
        let Address { scheme, rest } = match Address::split(text).filter(|address| !address.scheme.contains([':', '@']))
        {
            Some(address) => address,
            None => Address { scheme: default_scheme.ok_or("it has no scheme")?, rest: text },
        };
        let scheme = scheme.to_ascii_lowercase();
        if scheme.starts_with("socks") {
            return Err("SOCKS proxies are not supported");
        }
        if scheme != "http" && scheme != "https" {
            return Err("its scheme is neither http nor https");
        }
        let (credentials, host) = rest.rsplit_once('@').unwrap_or(("", rest));
        let address = format!("{scheme}://{host}").parse::<Uri>().ok().filter(|uri| !bare_host(uri).is_empty());
        let address = address.ok_or("it has no valid host")?;
        if address.authority().is_some_and(has_invalid_port) {
            return Err("its port is not a number from 1 to 65535");
        }
        Ok(Self { address, credentials: basic_credentials(credentials) })
    }

    /// Returns the proxy's name for messages.
    pub(super) fn name(&self) -> String {
        format!("the proxy {}", peer(&self.address))
    }
}

impl Exception {
    fn parse(entry: &str) -> Self {
        // The last group of an IPv6 address without brackets is not a port.
        let with_port = entry.rsplit_once(':').filter(|(host, _)| host.ends_with(']') || !host.contains(':'));
        let with_port = with_port.and_then(|(host, port)| Some((host, Some(port.parse().ok()?))));
        let (host, port) = with_port.unwrap_or((entry, None));
        let host = host.trim_matches(['[', ']']);
        let hosts = match host.parse().or_else(|_| host.parse::<IpAddr>().map(IpNet::from)) {
            Ok(network) => Hosts::Network(network),
            Err(_) if host == "*" => Hosts::All,
            Err(_) => Hosts::Domain(host.trim_start_matches('*').trim_matches('.').to_ascii_lowercase()),
        };
        Self { hosts, port }
    }

    fn matches(&self, host: &str, port: u16) -> bool {
        let matches_host = match (&self.hosts, host.parse::<IpAddr>()) {
            (Hosts::All, _) => true,
            (Hosts::Network(network), Ok(address)) => network.contains(&address),
            (Hosts::Domain(domain), Err(_)) => {
                host.strip_suffix(domain.as_str()).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
            }
            _ => false,
        };
        matches_host && self.port.is_none_or(|only| only == port)
    }
}

#[cfg(test)]
mod tests {
    use base64::prelude::{BASE64_STANDARD, Engine as _};

    use super::*;

    /// Returns the proxy for `address` with its credentials, `direct`, or the error.
    fn route(variables: &[(&str, &str)], address: &str) -> String {
        let variable = |name: &str| variables.iter().find(|one| one.0 == name).map(|one| one.1.to_owned());
        match Proxies::from_variables(variable).select(&address.parse().expect("a URL")) {
            Ok(None) => "direct".to_owned(),
            Ok(Some(Proxy { address, credentials: None })) => peer(address),
            Ok(Some(Proxy { address, credentials: Some(value) })) => {
                let decoded = BASE64_STANDARD.decode(&value.as_bytes()["Basic ".len()..]).expect("base64");
                format!("{} as {}", peer(address), String::from_utf8_lossy(&decoded))
            }
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn reads_values_as_people_write_them() {
        for (value, expected) in [
            ("proxy:3128", "proxy:3128"),
            (" HTTP://proxy:3128/ \n", "proxy:3128"),
            ("https://[fd00::1]", "[fd00::1]:443"),
            ("http://ops:sun@noon@proxy:3128", "proxy:3128 as ops:sun@noon"),
            (r"http://CORP\ops:a/b#c?d 100%@proxy", r"proxy:80 as CORP\ops:a/b#c?d 100%"),
            ("http://CORP%5Cops:a%40b@proxy", r"proxy:80 as CORP\ops:a@b"),
            ("ops:a://b@proxy:1", "proxy:1 as ops:a://b"),
        ] {
            assert_eq!(route(&[("https_proxy", value)], "https://a.example"), expected);
        }
    }

    #[test]
    fn uses_the_first_variable_with_a_value() {
        let variables = [("HTTPS_PROXY", " "), ("https_proxy", "b:2"), ("HTTP_PROXY", ""), ("ALL_PROXY", "c:3")];
        assert_eq!(route(&variables, "https://a.example"), "b:2");
        assert_eq!(route(&variables, "http://a.example"), "c:3");
        assert_eq!(route(&[("ALL_PROXY", "c:3"), ("NO_PROXY", ""), ("no_proxy", "*")], "http://a.example"), "direct");
        assert_eq!(route(&[("HTTP_PROXY", "c:3"), ("REQUEST_METHOD", "GET")], "http://a.example"), "direct");
    }

    #[test]
    fn an_invalid_value_fails_the_requests_that_would_use_it() {
        for (value, problem) in [
            ("socks5://ops:s3cret@proxy:1080", "SOCKS"),
            ("htp://proxy", "scheme"),
            ("http://ops:s3cret@", "host"),
            ("http://pro xy", "host"),
            ("http://ops:s3cret", "port"),
        ] {
            let variables = [("all_proxy", value), ("http_proxy", "b:2"), ("no_proxy", "corp")];
            let error = route(&variables, "https://a.example");
            assert!(error.starts_with("the variable all_proxy is invalid: ") && error.contains(problem), "{error}");
            assert!(!error.contains("s3cret"), "{error}");
            assert_eq!(route(&variables, "http://a.example"), "b:2");
            assert_eq!(route(&variables, "https://a.corp"), "direct");
        }
    }

    #[test]
    fn the_check_ignores_variables_that_no_request_uses() {
        let is_valid = |others: &[&str], value: &str| {
            let variable = |name: &str| match name {
                "ALL_PROXY" => Some("socks5://proxy".to_owned()),
                _ => others.contains(&name).then(|| value.to_owned()),
            };
            Proxies::from_variables(variable).check().is_ok()
        };
        assert!(is_valid(&["HTTP_PROXY", "HTTPS_PROXY"], "proxy:1"));
        assert!(is_valid(&["NO_PROXY"], "*"));
        assert!(!is_valid(&["HTTP_PROXY"], "proxy:1"));
        assert!(!is_valid(&["HTTPS_PROXY"], "proxy:1"));
        assert!(!is_valid(&["NO_PROXY"], "corp"));
    }

    #[test]
    fn no_proxy_matches_domains_networks_and_ports() {
        let is_direct = |list: &str, host: &str| {
            route(&[("ALL_PROXY", "proxy:1"), ("NO_PROXY", list)], &format!("https://{host}")) == "direct"
        };
        for (list, direct, proxied) in [
            ("*.corp.example", "a.b.Corp.example", "acorp.example"),
            (".corp.example", "corp.example.", "corp.example.org"),
            ("a.example b.example, c.example", "b.example", "d.example"),
            ("a.example:8443", "a.example:8443", "a.example"),
            ("*:443", "10.0.0.1", "10.0.0.1:444"),
            ("10.0.0.0/8", "10.1.2.3", "11.0.0.1"),
            ("10.0.0.1:443,0.2", "10.0.0.1", "10.0.0.2"),
            ("fd00::1:2", "[fd00::1:2]", "[fd00::1]:2"),
            ("[fd00::1]:2", "[fd00::1]:2", "[fd00::1]"),
            (",", "localhost", "a.example"),
        ] {
            assert!(is_direct(list, direct), "{list}: {direct}");
            assert!(!is_direct(list, proxied), "{list}: {proxied}");
        }
        assert!(is_direct("*", "10.0.0.1") && is_direct("a, *", "b.example"));
    }
}
