//! The settings and their validation.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use lettre::message::header::{HeaderName, HeaderValue};
use lettre::message::{Mailbox, Mailboxes};
use rustls::pki_types::ServerName;
use serde::{Deserialize, Deserializer};
use tidegate_base::setting::{self, PathConfig, SettingError, SettingErrorKind};
use tidegate_base::{Secret, Tenancy};
use tidegate_http::tls::{self, CertificateHints, Tls};
use tidegate_http::{HttpTransport, Resolver, is_loopback};
use tidegate_sink::{Registration, Setup, SinkRole};

use crate::compose::Composer;
use crate::login::{Credential, Login};
use crate::oauth::OAuth;
use crate::server::Server;
use crate::{EmailSink, fields};

const TIMEOUT: Duration = Duration::from_secs(30);
const MICROSOFT_SCOPE: &str = "https://outlook.office365.com/.default";
/// Every server must accept this many recipients of one message (RFC 5321).
const MAX_RECIPIENTS: usize = 100;
/// A line holds 998 bytes, and a value without spaces cannot be folded.
const MAX_HEADER_BYTES: usize = 900;

/// Settings of an e-mail sink, as in a configuration file. Requires `host`, `from` and `to`.
///
/// Only `tidegate::config` reads `subject`, `html` and the integration's keys, such as `source` and `min_severity`. Any
/// other deserializer ignores them, like all unknown keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct EmailConfig {
    /// The name or IP address of the SMTP server.
    pub host: Option<String>,
    /// The port. Default: 587 with STARTTLS, 465 with implicit TLS, and 25 without TLS.
    pub port: Option<u16>,
    /// The encryption. Default: STARTTLS.
    pub tls: TlsMode,
    /// A PEM file with certificate authorities to trust in addition to the machine's.
    #[serde(deserialize_with = "path")]
    pub ca_file: Option<PathBuf>,
    /// The account. Requires `password`, or the settings of OAuth.
    pub username: Option<String>,
    /// The password of the account.
    pub password: Option<Secret>,
    /// The address that issues access tokens for XOAUTH2, with the client credentials grant.
    pub oauth_token_url: Option<String>,
    /// The ID of the OAuth client.
    pub oauth_client_id: Option<String>,
    /// The secret of the OAuth client.
    pub oauth_client_secret: Option<Secret>,
    /// The scope of the access token. Default: that of Microsoft 365.
    pub oauth_scope: Option<String>,
    /// Allows a login without TLS on another machine. Default: no.
    pub allow_unencrypted_login: bool,
    /// The sender, such as `tidegate <alerts@example.com>`.
    pub from: Option<String>,
    /// The recipients, at most 100.
    pub to: Vec<String>,
    /// The name of this machine in the `EHLO` command. Default: its IP address.
    pub hello: Option<String>,
    /// More headers of each message, such as `Reply-To`.
    pub headers: BTreeMap<String, String>,
    /// The time limit of each step, such as a command. Default: 30 s.
    #[serde(deserialize_with = "setting::duration")]
    pub timeout: Option<Duration>,
}

/// The encryption of the connection to an SMTP server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum TlsMode {
    /// TLS after the `STARTTLS` command. If the server refuses it, the sink sends nothing.
    #[default]
    Starttls,
    /// TLS from the first byte.
    Implicit,
    /// No encryption.
    None,
}

impl EmailConfig {
    /// Builds the sink. Reads `ca_file`.
    ///
    /// # Errors
    /// If a setting is missing or invalid, or conflicts with another.
    pub fn build_sink(self) -> Result<EmailSink, SettingError> {
        let timeout = self.timeout.unwrap_or(TIMEOUT);
        if timeout.is_zero() {
            return Err(invalid("timeout", "`timeout` is zero; set a longer one, such as \"30s\""));
        }
        let server = self.server(timeout)?;
        let composer = self.composer()?;
        let login = self.login(timeout)?;
        if login.is_some() && self.tls == TlsMode::None && !is_loopback(&server.host) && !self.allow_unencrypted_login {
            let message = "`tls = \"none\"` would send the credentials unencrypted; use \"starttls\" or \"implicit\", or \
                           set `allow_unencrypted_login = true`";
            return Err(SettingError::new(SettingErrorKind::Conflict, "tls", message));
        }
        Ok(EmailSink::new(server, login, composer))
    }

    pub(crate) fn server(&self, timeout: Duration) -> Result<Server, SettingError> {
        let host =
            self.host.as_deref().ok_or_else(|| missing("host", "the SMTP server, such as \"smtp.example.com\""))?;
        let bare_host = host.trim_matches(['[', ']']).to_owned();
        let name = ServerName::try_from(bare_host.clone()).map_err(|_| {
            invalid("host", format!("`host` is {host:?}; expected a name or an IP address, without a scheme or a port"))
        })?;
        let port = match (self.port, self.tls) {
            (Some(0), _) => return Err(invalid("port", "`port` is 0; expected 1 to 65535")),
            (Some(port), _) => port,
            (None, TlsMode::Starttls) => 587,
            (None, TlsMode::Implicit) => 465,
            (None, TlsMode::None) => 25,
        };
        if let Some(hello) = self.hello.as_ref().filter(|hello| !is_word(hello, 255)) {
            return Err(invalid("hello", format!("`hello` is {hello:?}; expected a host name")));
        }
        let Tls { config, has_authorities, .. } = self.trust()?;
        Ok(Server {
            host: bare_host,
            name,
            port,
            tls: self.tls,
            resolver: Resolver::system(),
            tenancy: Tenancy::current(),
            connector: Arc::new(config).into(),
            hints: CertificateHints { ca_setting: Some("`ca_file`"), host_setting: "`host`", has_authorities },
            hello: self.hello.clone(),
            timeout,
        })
    }

    fn trust(&self) -> Result<Tls, SettingError> {
        tls::from_files(self.ca_file.as_deref(), None, None)
    }

    fn composer(&self) -> Result<Composer, SettingError> {
        let from = self.from.as_deref().ok_or_else(|| missing("from", "the sender, such as \"alerts@example.com\""))?;
        let Ok([from]) = <[Mailbox; 1]>::try_from(mailboxes("from", from)?) else {
            return Err(invalid("from", format!("`from` is {from:?}; expected one address")));
        };
        let mut to: Vec<Mailbox> = Vec::new();
        for text in &self.to {
            for mailbox in mailboxes("to", text)? {
                if to.iter().all(|earlier| earlier.email != mailbox.email) {
                    to.push(mailbox);
                }
            }
        }
        if to.is_empty() {
            return Err(missing("to", "the recipients, such as [\"ops@example.com\"]"));
        }
        if to.len() > MAX_RECIPIENTS {
            let message =
                format!("`to` has {} addresses; the limit is {MAX_RECIPIENTS}, so use a mailing list", to.len());
            return Err(invalid("to", message));
        }
        let headers = self.headers.iter().map(|(name, value)| header(name, value)).collect::<Result<_, _>>()?;
        Ok(Composer { from, to, headers })
    }

    fn login(&self, timeout: Duration) -> Result<Option<Login>, SettingError> {
        let credential = match (self.password.clone(), self.oauth(timeout)?) {
            (Some(_), Some(_)) => {
                let message = "`password` and the settings of OAuth exclude each other; remove one";
                return Err(SettingError::new(SettingErrorKind::Conflict, "password", message));
            }
            (Some(password), None) => Credential::Password(password),
            (None, Some(oauth)) => Credential::OAuth(Box::new(oauth)),
            (None, None) if self.username.is_none() => return Ok(None),
            (None, None) => {
                return Err(missing("password", "the password of `username`, such as { file = \"password\" }"));
            }
        };
        let username = self.username.clone().ok_or_else(|| missing("username", "the account on the SMTP server"))?;
        if username.is_empty() || username.contains(char::is_control) {
            return Err(invalid("username", format!("`username` is {username:?}; expected the name of an account")));
        }
        Ok(Some(Login { username, credential }))
    }

    fn oauth(&self, timeout: Duration) -> Result<Option<OAuth>, SettingError> {
        let texts = [&self.oauth_token_url, &self.oauth_client_id, &self.oauth_scope];
        if texts.into_iter().all(Option::is_none) && self.oauth_client_secret.is_none() {
            return Ok(None);
        }
        let url = self.oauth_token_url.clone().ok_or_else(|| missing("oauth_token_url", "the token endpoint"))?;
        let client_id = self.oauth_client_id.clone().ok_or_else(|| missing("oauth_client_id", "the client's ID"))?;
        let secret = self.oauth_client_secret.clone();
        let client_secret = secret.ok_or_else(|| missing("oauth_client_secret", "the client's secret"))?;
        let scope = self.oauth_scope.as_deref().unwrap_or(MICROSOFT_SCOPE).to_owned();
        let transport = HttpTransport::builder().with_tls(self.trust()?).build_for_sink(timeout, false)?;
        transport.check(&url).map_err(|error| error.for_address("oauth_token_url"))?;
        Ok(Some(OAuth { url, client_id, client_secret, scope, transport, token: tokio::sync::Mutex::default() }))
    }
}

/// Returns the registration of `sink = "email"`.
pub fn registration() -> Registration<EmailConfig> {
    let question = "SMTP server, sender and recipients, such as smtp.example.com,alerts@example.com,ops@example.com";
    let setup = Setup::new("host = {1}\nusername = {2}\npassword = {secret}\nfrom = {2}\nto = [{3}]")
        .with_role(SinkRole::Chat)
        .with_destination(question)
        .with_destination_parts(3)
        .with_secret("Password of the sender", "password", "password-{number}");
    let registration = Registration::new("email", EmailConfig::build_sink).with_setup(setup);
    fields::declared().into_iter().fold(registration, Registration::with_field)
}

/// Parses addresses that are separated by commas.
fn mailboxes(key: &'static str, text: &str) -> Result<Vec<Mailbox>, SettingError> {
    let is_plain = |mailbox: &Mailbox| {
        let address: &str = mailbox.email.as_ref();
        is_word(address, 254) && !address.contains(['"', '['])
    };
    let parse = |text: &str| text.trim().parse::<Mailboxes>().ok().map(Vec::from);
    let parsed = parse(text).or_else(|| parse(&quote_names(text))).filter(|_| !text.contains(char::is_control));
    parsed.filter(|all| !all.is_empty() && all.iter().all(is_plain)).ok_or_else(|| {
        let expected = "an ASCII address such as \"ops@example.com\" or \"Ops <ops@example.com>\"";
        let advice = r#"; put a name with punctuation in double quotes, as in '"Ops, DB" <ops@example.com>'"#;
        let advice = if text.contains('<') { advice } else { "" };
        invalid(key, format!("`{key}` has {text:?}; expected {expected}{advice}"))
    })
}

/// Puts the names in a list of addresses in quotes, which RFC 5322 requires for brackets and colons.
fn quote_names(text: &str) -> String {
    let quote = |mailbox: &str| match mailbox.split_once('<') {
        // With `@` or `;`, the name may be another recipient that lacks its comma.
        Some((name, address)) if !name.trim().is_empty() && !name.contains(['@', ';', '"', '\\']) => {
            format!("\"{}\" <{address}", name.trim())
        }
        _ => mailbox.to_owned(),
    };
    text.split(',').map(quote).collect::<Vec<_>>().join(",")
}

fn header(name: &str, value: &str) -> Result<HeaderValue, SettingError> {
    let refused = |problem: &str| invalid("headers", format!("the header {name:?} in `headers` {problem}"));
    match name.to_ascii_lowercase().as_str() {
        "subject" => return Err(refused("is not allowed; set `subject`")),
        "from" => return Err(refused("is not allowed; set `from`")),
        "to" | "cc" | "bcc" => return Err(refused("is not allowed; add the addresses to `to`")),
        "date" | "message-id" | "mime-version" | "content-type" | "content-transfer-encoding" => {
            return Err(refused("is set by the sink; remove it"));
        }
        _ => {}
    }
    if value.contains(|letter: char| letter.is_control() || matches!(letter, '\u{2028}' | '\u{2029}')) {
        return Err(refused("has a line break or a control character in its value"));
    }
    if value.len() > MAX_HEADER_BYTES {
        return Err(refused(&format!("has {} bytes; the limit is {MAX_HEADER_BYTES}", value.len())));
    }
    let name = HeaderName::new_from_ascii(name.to_owned())
        .map_err(|_| refused("has an invalid name; expected a name such as \"X-Team\""))?;
    Ok(HeaderValue::new(name, value.to_owned()))
}

/// Returns whether `text` has 1 to `limit` visible ASCII characters, and no others.
fn is_word(text: &str, limit: usize) -> bool {
    (1..=limit).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic())
}

fn path<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<PathBuf>, D::Error> {
    Ok(Option::<PathConfig>::deserialize(deserializer)?.map(|path| path.get().to_owned()))
}

fn missing(key: &'static str, value: &str) -> SettingError {
    SettingError::new(SettingErrorKind::Missing, key, format!("`{key}` is missing; set it to {value}"))
}

fn invalid(key: &'static str, message: impl Into<String>) -> SettingError {
    SettingError::new(SettingErrorKind::Invalid, key, message)
}
