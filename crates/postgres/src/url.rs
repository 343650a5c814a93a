//! From a URL to one configuration for each server.
//!
//! A password with an unencoded special character ends up in other parts of the URL. So errors do not quote the URL.

use std::error::Error as _;
use std::net::IpAddr;
use std::time::Duration;

use percent_encoding::percent_decode_str;
use tidegate_store::{StoreError, StoreErrorKind};
use tokio_postgres::Config;
use tokio_postgres::config::{SslMode, TargetSessionAttrs};

const FORM: &str = "expected postgres://user:password@host:5432/database";

pub(crate) struct Server {
    /// The host and the port.
    pub(crate) name: String,
    pub(crate) config: Config,
}

impl Server {
    pub(crate) fn uses_tls(&self) -> bool {
        self.config.get_ssl_mode() != SslMode::Disable
    }
}

/// The paths of the PEM files.
#[derive(Default)]
pub(crate) struct Files {
    pub(crate) authorities: Option<String>,
    pub(crate) certificate: Option<String>,
    pub(crate) key: Option<String>,
}

/// The parameters of a URL.
#[derive(Default)]
struct Options<'a> {
    /// Whether TLS is required or disabled. `None` decides by the host.
    tls: Option<bool>,
    files: Files,
    hosts: Option<String>,
    ports: Option<String>,
    /// The parameters for `tokio-postgres`, still encoded.
    others: Vec<&'a str>,
}

pub(crate) fn parse(url: &str) -> Result<(Vec<Server>, Files), StoreError> {
    let url = url.trim_start_matches('\u{feff}').trim();
    let rest = match url.split_once("://") {
        Some((scheme, rest)) if matches!(scheme.to_ascii_lowercase().as_str(), "postgres" | "postgresql") => rest,
        _ => return Err(invalid(&format!("does not start with postgres://; {FORM}"))),
    };
    let (authority, rest) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    if rest.contains('@') {
        return Err(invalid("has an `@` after a `/` or `?`; in a password, write them as %40, %2F and %3F"));
    }
    let (credentials, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    let options = Options::parse(query)?;
    let base = base_config(credentials, path, &options.others)?;
    let servers = options.addresses(hosts)?.into_iter().map(|(host, port)| options.server(&base, &host, port));
    Ok((servers.collect(), options.files))
}

impl<'a> Options<'a> {
    fn parse(query: &'a str) -> Result<Self, StoreError> {
        let mut options = Self::default();
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (key, value) = pair.split_once('=').ok_or_else(|| invalid("has a parameter without `=`"))?;
            let value = decode(value);
            match key {
                "sslmode" => options.tls = ssl_mode(&value)?,
                "sslrootcert" if value == "system" => options.tls = options.tls.or(Some(true)),
                "sslrootcert" => options.files.authorities = Some(value),
                "sslcert" => options.files.certificate = Some(value),
                "sslkey" => options.files.key = Some(value),
                "host" => options.hosts = Some(options.hosts.map_or(value.clone(), |hosts| format!("{hosts},{value}"))),
                "port" => options.ports = Some(value),
                "target_session_attrs" if matches!(value.as_str(), "read-write" | "primary" | "any") => {}
                "target_session_attrs" => return Err(invalid("must have `target_session_attrs=read-write`, or none")),
                "hostaddr" | "load_balance_hosts" => {
                    return Err(invalid(&format!("has `{key}`, which is not supported")));
                }
                _ => options.others.push(pair),
            }
        }
        Ok(options)
    }

    /// Returns the hosts with their ports. The parameter `host` replaces the hosts of the URL, as in libpq.
    fn addresses(&self, hosts: &str) -> Result<Vec<(String, u16)>, StoreError> {
        let mut addresses: Vec<_> = hosts.split(',').map(split_address).collect();
        if let Some(hosts) = &self.hosts {
            let port = addresses.first().and_then(|(_, port)| *port);
            addresses = hosts.split(',').map(|host| (host.to_owned(), port)).collect();
        }
        let ports: Vec<_> = self.ports.iter().flat_map(|ports| ports.split(',')).collect();
        let addresses = addresses.into_iter().enumerate().map(|(index, (host, port))| {
            if host.is_empty() {
                return Err(invalid(&format!("has no host; {FORM}")));
            }
            let port = ports.get(index).or(ports.first()).copied().or(port).unwrap_or("5432");
            let port = port.parse().map_err(|_| invalid(&format!("has a port that is not from 0 to 65535; {FORM}")))?;
            Ok((host, port))
        });
        addresses.collect()
    }

    fn server(&self, base: &Config, host: &str, port: u16) -> Server {
        let is_socket = host.starts_with('/');
        let is_loopback =
            host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        let has_files = self.files.authorities.is_some() || self.files.certificate.is_some();
        let tls = !is_socket && self.tls.unwrap_or(!is_loopback || has_files);
        let mut config = base.clone();
        config.host(host).port(port).ssl_mode(if tls { SslMode::Require } else { SslMode::Disable });
        let name = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        Server { name, config }
    }
}

/// Returns the settings that all servers share.
fn base_config(credentials: &str, path: &str, parameters: &[&str]) -> Result<Config, StoreError> {
    let mut config: Config = format!("postgres://{path}?{}", parameters.join("&")).parse().map_err(|error| {
        // The cause names the parameter, which could be the end of a password with `&`.
        let has_password = parameters.iter().any(|pair| pair.starts_with("password="));
        let cause = tokio_postgres::Error::source(&error).filter(|_| !has_password);
        invalid(&format!("has an invalid parameter{}", cause.map(|cause| format!(": {cause}")).unwrap_or_default()))
    })?;
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    if !user.is_empty() {
        config.user(decode(user));
    }
    if !password.is_empty() {
        config.password(percent_decode_str(password).collect::<Vec<_>>());
    }
    if config.get_application_name().is_none() {
        config.application_name("tidegate");
    }
    // The default of two hours lets firewalls drop the idle connection for loads.
    config.keepalives_idle(config.get_keepalives_idle().min(Duration::from_mins(1)));
    // Leaves time for a second address of the same host name.
    config.connect_timeout(Duration::from_millis(1200));
    config.target_session_attrs(TargetSessionAttrs::ReadWrite);
    Ok(config)
}

fn split_address(address: &str) -> (String, Option<&str>) {
    let (host, port) = match address.rsplit_once(':') {
        Some((host, port)) if !address.ends_with(']') => (host, Some(port)),
        _ => (address, None),
    };
    (decode(host.trim_matches(['[', ']'])), port)
}

fn ssl_mode(value: &str) -> Result<Option<bool>, StoreError> {
    match value.to_ascii_lowercase().as_str() {
        "disable" => Ok(Some(false)),
        "allow" | "prefer" => Ok(None),
        "require" | "verify-ca" | "verify-full" => Ok(Some(true)),
        _ => Err(invalid("has an unknown `sslmode`; use verify-full or disable")),
    }
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

pub(crate) fn invalid(problem: &str) -> StoreError {
    StoreError::new(StoreErrorKind::Invalid, format!("the PostgreSQL URL {problem}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn servers(url: &str) -> Vec<String> {
        let (servers, _) = parse(url).expect("a valid URL");
        servers.iter().map(|server| format!("{}{}", server.name, if server.uses_tls() { " TLS" } else { "" })).collect()
    }

    #[test]
    fn only_local_servers_go_without_tls() {
        assert_eq!(
            servers("postgres://u@db1,127.0.0.1:1,[::1],[fd00::1]:2,LOCALHOST,%2Frun/d"),
            ["db1:5432 TLS", "127.0.0.1:1", "[::1]:5432", "[fd00::1]:2 TLS", "LOCALHOST:5432", "/run:5432"]
        );
        assert_eq!(servers("postgres://db1/d?sslmode=prefer"), ["db1:5432 TLS"]);
        assert_eq!(servers("postgres://db1/d?sslmode=disable"), ["db1:5432"]);
        assert_eq!(servers("postgres://localhost/d?sslmode=verify-full"), ["localhost:5432 TLS"]);
        assert_eq!(servers("postgres://localhost?sslrootcert=/ca.pem"), ["localhost:5432 TLS"]);
        assert_eq!(servers("\u{feff}PostgreSQL:///d?host=/run&port=7&sslmode=require\r\n"), ["/run:7"]);
    }

    #[test]
    fn credentials_are_decoded() {
        let (servers, _) = parse("postgres://a%40b:p@s:s%2F#@db/my%20db").expect("a valid URL");
        let config = &servers[0].config;
        assert_eq!((config.get_user(), config.get_dbname()), (Some("a@b"), Some("my db")));
        assert_eq!(config.get_password(), Some(&b"p@s:s/#"[..]));
    }

    #[test]
    fn errors_name_the_problem_without_the_password() {
        for (url, problem) in [
            ("host=db password=hunter2", "does not start with postgres://"),
            ("mysql://u:hunter2@db", "does not start with postgres://"),
            ("postgres://u:hunter2/x@db/d", "%2F"),
            ("postgres://u:1?hunter2=x@db/d", "%3F"),
            ("postgres://u:hunter2/d", "port"),
            ("postgres://u:hunter2@/d", "no host"),
            ("postgres://u:hunter2@db/d?sslmode=on", "verify-full"),
            ("postgres://u:hunter2@db/d?colour=red", "`colour`"),
            ("postgres://u@db/d?password=x&hunter2=y", "invalid parameter"),
            ("postgres://u:hunter2@db/d?target_session_attrs=read-only", "read-write"),
        ] {
            let error = parse(url).err().expect(url);
            assert!(error.to_string().contains(problem), "{url}: {error}");
            assert!(!format!("{error:?}").contains("hunter2"), "{error:?}");
        }
    }
}
