//! From a URL to one configuration for each server.
//!
//! A password with an unencoded special character ends up in other parts of the URL. So errors do not quote the URL.

use std::error::Error as _;
use std::net::IpAddr;
use std::time::Duration;

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use tidegate_store::{StoreError, StoreErrorKind};
use tokio_postgres::Config;
use tokio_postgres::config::SslMode;

use crate::parameters::{self, decode};
use crate::passfile;

pub(crate) const FORM: &str = "expected postgres://user:password@host:5432/database";

/// The default and the minimum of `connect_timeout`.
const CONNECT_LIMIT: Duration = Duration::from_secs(2);

/// The parameters of libpq that change nothing for this client.
const WITHOUT_EFFECT: [&str; 8] = [
    "client_encoding",
    "gssdelegation",
    "gsslib",
    "krbsrvname",
    "load_balance_hosts",
    "max_protocol_version",
    "sslcompression",
    "sslsni",
];

pub(crate) struct Server {
    /// The host and the port.
    pub(crate) name: String,
    pub(crate) config: Config,
    /// The time from the DNS query to the check that the server accepts writes.
    pub(crate) connect_limit: Duration,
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
    /// Whether a certificate from `authorities` can have any name.
    pub(crate) accepts_any_name: bool,
}

/// The parameters of a URL.
#[derive(Default)]
struct Options {
    /// Whether TLS is required or disabled. `None` decides by the host.
    tls: Option<bool>,
    files: Files,
    hosts: Option<String>,
    ips: Vec<Option<IpAddr>>,
    ports: Option<String>,
    connect_limit: Duration,
    passfile: Option<String>,
    fallback_name: Option<String>,
    /// The parameters for `tokio-postgres`, percent-encoded.
    others: Vec<String>,
}

pub(crate) fn parse(url: &str) -> Result<(Vec<Server>, Files), StoreError> {
    let parts = parameters::split(url)?;
    let mut options = Options::default();
    for (key, value) in &parts.parameters {
        options.set(key, value)?;
    }
    let base = base_config(parts.credentials, parts.path, &options)?;
    let has_password = base.get_password().is_some_and(|password| !password.is_empty());
    let passwords = if has_password { String::new() } else { passfile::read(options.passfile.as_deref())? };
    let mut servers = Vec::new();
    for (index, (host, port)) in options.addresses(parts.hosts)?.into_iter().enumerate() {
        let mut server = options.server(&base, &host, port, options.ip(index));
        if let Some(password) = find_password(&passwords, &base, &host, port) {
            if password.contains(char::REPLACEMENT_CHARACTER) {
                return Err(invalid("uses a password file whose password is not UTF-8 text; save the file as UTF-8"));
            }
            server.config.password(password);
        }
        servers.push(server);
    }
    Ok((servers, options.files))
}

impl Options {
    fn set(&mut self, key: &str, bytes: &[u8]) -> Result<(), StoreError> {
        let value = String::from_utf8_lossy(bytes).into_owned();
        match (key, value.as_str()) {
            _ if WITHOUT_EFFECT.contains(&key) => {}
            // An empty value selects the default, and the others describe what this client does anyway.
            (_, "")
            | ("gssencmode", "disable" | "prefer")
            | ("sslcertmode", "allow")
            | ("requiressl", "0")
            | ("replication", "0" | "false" | "off" | "no")
            | ("min_protocol_version", "3.0")
            | ("ssl_min_protocol_version", "TLSv1" | "TLSv1.1" | "TLSv1.2")
            | ("ssl_max_protocol_version", "TLSv1.3")
            | ("target_session_attrs", "read-write" | "primary" | "any") => {}
            ("sslmode", _) => {
                self.tls = ssl_mode(&value)?;
                self.files.accepts_any_name = value.eq_ignore_ascii_case("verify-ca");
            }
            ("ssl", "true") | ("requiressl", "1") => self.tls = Some(true),
            ("sslrootcert", "system") => self.tls = self.tls.or(Some(true)),
            ("sslrootcert", _) => self.files.authorities = Some(value),
            ("sslcert", _) => self.files.certificate = Some(value),
            ("sslkey", _) => self.files.key = Some(value),
            ("host", _) => self.hosts = Some(self.hosts.take().map_or(value.clone(), |it| format!("{it},{value}"))),
            ("hostaddr", _) => self.ips = value.split(',').map(ip_address).collect::<Result<_, _>>()?,
            ("port", _) => self.ports = Some(value),
            ("connect_timeout", _) => self.connect_limit = connect_timeout(&value)?,
            ("passfile", _) => self.passfile = Some(value),
            ("fallback_application_name", _) => self.fallback_name = Some(value),
            ("keepalives_count", _) => self.pass_on("keepalives_retries", bytes),
            ("target_session_attrs", _) => return Err(invalid("must have `target_session_attrs=read-write`, or none")),
            (
                "gssencmode"
                | "sslcertmode"
                | "replication"
                | "ssl_min_protocol_version"
                | "ssl_max_protocol_version"
                | "sslcrl"
                | "sslcrldir"
                | "sslpassword"
                | "require_auth"
                | "requirepeer"
                | "service",
                _,
            ) => return Err(invalid(&format!("has `{key}` with a value that is not supported; remove it"))),
            _ => self.pass_on(key, bytes),
        }
        Ok(())
    }

    fn pass_on(&mut self, key: &str, value: &[u8]) {
        let [key, value] = [key.as_bytes(), value].map(|text| percent_encode(text, NON_ALPHANUMERIC));
        self.others.push(format!("{key}={value}"));
    }

    fn ip(&self, index: usize) -> Option<IpAddr> {
        self.ips.get(index).copied().flatten()
    }

    /// Returns the hosts with their ports. The parameter `host` replaces the hosts of the URL, as in libpq.
    fn addresses(&self, hosts: &str) -> Result<Vec<(String, u16)>, StoreError> {
        let mut addresses: Vec<_> = hosts.split(',').map(split_address).collect();
        if let Some(hosts) = &self.hosts {
            let port = addresses.first().and_then(|(_, port)| *port);
            addresses = hosts.split(',').map(|host| (host.to_owned(), port)).collect();
        }
        if hosts.is_empty() && self.hosts.is_none() {
            addresses.resize(self.ips.len().max(1), (String::new(), None));
        }
        if !self.ips.is_empty() && self.ips.len() != addresses.len() {
            return Err(invalid("must have as many addresses in `hostaddr` as hosts"));
        }
        let ports: Vec<_> = self.ports.iter().flat_map(|ports| ports.split(',')).collect();
        let addresses = addresses.into_iter().enumerate().map(|(index, (host, port))| {
            let host = self.ip(index).filter(|_| host.is_empty()).map_or(host, |ip| ip.to_string());
            if host.is_empty() {
                return Err(invalid(&format!("has no host; {FORM}")));
            }
            let port =
                ports.get(index).or(ports.first()).copied().or(port).filter(|port| !port.is_empty()).unwrap_or("5432");
            let port = port.parse().map_err(|_| invalid(&format!("has a port that is not from 0 to 65535; {FORM}")))?;
            Ok((host, port))
        });
        addresses.collect()
    }

    fn server(&self, base: &Config, host: &str, port: u16, ip: Option<IpAddr>) -> Server {
        let is_socket = ip.is_none() && host.starts_with('/');
        let address = ip.or_else(|| host.parse().ok());
        let is_loopback = address.map_or_else(|| host.eq_ignore_ascii_case("localhost"), |ip| ip.is_loopback());
        let has_files = self.files.authorities.is_some() || self.files.certificate.is_some();
        let tls = !is_socket && self.tls.unwrap_or(!is_loopback || has_files);
        let mut config = base.clone();
        config.host(host).port(port).ssl_mode(if tls { SslMode::Require } else { SslMode::Disable });
        if let Some(ip) = ip {
            config.hostaddr(ip);
        }
        let connect_limit = self.connect_limit.max(CONNECT_LIMIT);
        // Leaves time for a second address of the same host name.
        config.connect_timeout(connect_limit * 3 / 5);
        let name = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        Server { name, config, connect_limit }
    }
}

/// Returns the settings that all servers share.
fn base_config(credentials: &str, path: &str, options: &Options) -> Result<Config, StoreError> {
    let parameters = &options.others;
    let mut config: Config = format!("postgres://{path}?{}", parameters.join("&")).parse().map_err(|error| {
        // The cause names the parameter, which could be the end of a password with `&`.
        let has_password = parameters.iter().any(|pair| pair.starts_with("password="));
        let cause = tokio_postgres::Error::source(&error).filter(|_| !has_password);
        invalid(&format!("has an invalid parameter{}", cause.map(|cause| format!(": {cause}")).unwrap_or_default()))
    })?;
    set_login(&mut config, credentials, |name| std::env::var(name).ok());
    if config.get_application_name().is_none() {
        config.application_name(options.fallback_name.as_deref().unwrap_or("tidegate"));
    }
    // The default of two hours lets firewalls drop the idle connection for loads.
    config.keepalives_idle(config.get_keepalives_idle().min(Duration::from_mins(1)));
    Ok(config)
}

/// Sets the user and the password in libpq's order: the parameters, the part before the `@`, the environment.
fn set_login(config: &mut Config, credentials: &str, environment: impl Fn(&str) -> Option<String>) {
    let variable = |name: &str| environment(name).filter(|value| !value.is_empty());
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    if config.get_user().is_none() {
        if !user.is_empty() {
            config.user(decode(user));
        } else if let Some(user) = variable("PGUSER").or_else(|| whoami::username().ok()) {
            config.user(user);
        }
    }
    if config.get_password().is_none() {
        if !password.is_empty() {
            config.password(percent_decode_str(password).collect::<Vec<_>>());
        } else if let Some(password) = variable("PGPASSWORD") {
            config.password(password);
        }
    }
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

fn ip_address(text: &str) -> Result<Option<IpAddr>, StoreError> {
    let ip = (!text.is_empty()).then(|| text.parse()).transpose();
    ip.map_err(|_| invalid("has a `hostaddr` that is not an IP address; put names in `host`"))
}

/// Every call needs a time limit, so libpq's values for an endless wait select the default.
fn connect_timeout(text: &str) -> Result<Duration, StoreError> {
    let seconds: i32 = text.parse().map_err(|_| invalid("has a `connect_timeout` that is not a number of seconds"))?;
    Ok(Duration::from_secs(seconds.try_into().unwrap_or_default()))
}

fn find_password(passwords: &str, config: &Config, host: &str, port: u16) -> Option<String> {
    let user = config.get_user()?;
    let database = config.get_dbname().unwrap_or(user);
    let find = |host| passfile::find(passwords, [host, &port.to_string(), database, user]);
    // The file lists a Unix socket as `localhost`, or by its folder.
    find(host).or_else(|| find("localhost").filter(|_| host.starts_with('/')))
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
    fn the_address_in_hostaddr_decides_about_tls() {
        assert_eq!(servers("host=localhost,db hostaddr=10.0.0.1,127.0.0.1"), ["localhost:5432 TLS", "db:5432"]);
        assert_eq!(servers("hostaddr=10.0.0.1,::1 port=1,"), ["10.0.0.1:1 TLS", "[::1]:5432"]);
    }

    #[test]
    fn both_forms_accept_the_parameters_of_libpq() {
        for url in [
            r"host = db user=a@b password='it\'s ://' dbname=d connect_timeout=10 keepalives_count=3 sslcert=''",
            "postgres://db/d?user=a@b&password=it's%20://&connect_timeout=10&keepalives_count=3&gssencmode=disable",
        ] {
            let (servers, _) = parse(url).expect(url);
            let Server { config, connect_limit, .. } = &servers[0];
            assert_eq!((config.get_user(), config.get_dbname()), (Some("a@b"), Some("d")));
            assert_eq!(config.get_password(), Some(&b"it's ://"[..]));
            assert_eq!((connect_limit.as_secs(), config.get_keepalives_retries()), (10, Some(3)));
        }
    }

    #[test]
    fn the_login_follows_the_order_of_libpq() {
        for (parameters, credentials, user, password) in [
            ("user=a password=b", "c:d", "a", "b"),
            ("", "c:d", "c", "d"),
            ("", "c:", "c", "PGPASSWORD"),
            ("", "", "PGUSER", "PGPASSWORD"),
        ] {
            let mut config: Config = parameters.parse().expect("valid");
            set_login(&mut config, credentials, |name| Some(name.to_owned()));
            assert_eq!((config.get_user(), config.get_password()), (Some(user), Some(password.as_bytes())));
        }
        let mut config = Config::new();
        set_login(&mut config, "", |_| Some(String::new()));
        assert_eq!((config.get_user(), config.get_password()), (whoami::username().ok().as_deref(), None));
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
            ("host=db password='hunter2", "closing `'`"),
            ("host=db password=my hunter2 user=u", "without `=`"),
            ("host=db password=my hunter2=x", "invalid parameter"),
            ("host=db password=hunter2 sslcrl=/crl.pem", "`sslcrl`"),
            ("host=db gssencmode=require", "`gssencmode`"),
            ("host=a,b hostaddr=10.0.0.1", "as many addresses"),
            ("hostaddr=db", "not an IP address"),
            ("host=db connect_timeout=5s", "number of seconds"),
            ("host=db passfile=/missing", "/missing"),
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
