//! Authentication and custom headers.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::HeaderName;
use http::header::AUTHORIZATION;
use tidegate_base::Secret;
use tidegate_base::setting::SettingError;
use tidegate_base::setting::SettingErrorKind::{Conflict, Invalid};
use tidegate_http::{Call, reveal};
use tidegate_sink::SinkError;
use zeroize::Zeroizing;

use crate::WebhookConfig;

/// The headers that the sink or the HTTP client must control.
const RESERVED: [&str; 6] =
    ["connection", "content-length", "transfer-encoding", "webhook-id", "webhook-signature", "webhook-timestamp"];
/// The shortest part of a custom header that is masked, in bytes. A value such as `1` would make errors unreadable.
const SHORTEST_SECRET: usize = 4;

/// The secrets in a request, to mask in its response.
pub(crate) type Masks = Vec<Zeroizing<String>>;

/// The configured headers of every request.
#[derive(Debug, Clone)]
pub(crate) struct Headers {
    credentials: Option<Credentials>,
    custom: Vec<(HeaderName, Secret)>,
}

#[derive(Debug, Clone)]
enum Credentials {
    Bearer(Secret),
    Header(Secret),
    Basic { username: String, password: Option<Secret> },
}

fn custom_headers(headers: &BTreeMap<String, Secret>) -> Result<Vec<(HeaderName, Secret)>, SettingError> {
    let invalid = |problem: String| SettingError::new(Invalid, "headers", format!("`headers` has {problem}"));
    let mut custom: Vec<(HeaderName, Secret)> = Vec::new();
    for (name, value) in headers {
        let Ok(header) = HeaderName::try_from(name) else {
            // A whole header may have been pasted as the name.
            let start = name.split([':', ' ']).next().unwrap_or_default().escape_debug();
            return Err(invalid(format!("an invalid name that begins with `{start}`; use letters, digits and `-`")));
        };
        if RESERVED.contains(&header.as_str()) {
            return Err(invalid(format!("`{name}`, which tidegate sets itself; remove it")));
        }
        if custom.iter().any(|(known, _)| *known == header) {
            return Err(invalid(format!("`{name}` twice; the case of a name does not matter")));
        }
        custom.push((header, value.clone()));
    }
    Ok(custom)
}

impl Headers {
    pub(crate) fn new(config: &WebhookConfig) -> Result<Self, SettingError> {
        let custom = custom_headers(&config.headers)?;
        if config.password.is_some() && config.username.is_none() {
            return Err(SettingError::new(Invalid, "password", "`password` needs `username`; set both"));
        }
        if config.username.as_ref().is_some_and(|username| username.contains(':')) {
            let message = "`username` contains `:`, which basic authentication does not allow";
            return Err(SettingError::new(Invalid, "username", message));
        }
        let basic =
            config.username.clone().map(|username| Credentials::Basic { username, password: config.password.clone() });
        let all = [
            config.bearer_token.clone().map(Credentials::Bearer),
            config.authorization.clone().map(Credentials::Header),
            basic,
        ];
        let mut all: Vec<Credentials> = all.into_iter().flatten().collect();
        let header = custom.iter().any(|(name, _)| name == AUTHORIZATION).then_some("headers");
        let keys: Vec<&'static str> = all.iter().map(Credentials::key).chain(header).collect();
        if let [first, second, ..] = keys[..] {
            let message = format!("`{first}` and `{second}` both set the header `authorization`; keep one of them");
            return Err(SettingError::new(Conflict, second, message));
        }
        Ok(Self { credentials: all.pop(), custom })
    }

    pub(crate) fn has_credentials(&self) -> bool {
        self.credentials.is_some()
    }

    /// Adds the headers to `call`. All are marked as secret, so a redirect does not pass them to another host.
    pub(crate) fn apply(&self, mut call: Call, masks: &mut Masks) -> Result<Call, SinkError> {
        if let Some(credentials) = &self.credentials {
            call = call.with_secret_header(AUTHORIZATION, &credentials.value(masks)?);
        }
        for (name, secret) in &self.custom {
            let value = reveal(secret, &format!("the webhook's header `{name}`"))?;
            let parts = [&*value, without_scheme(&value)].into_iter().filter(|part| part.len() >= SHORTEST_SECRET);
            masks.extend(parts.map(|part| part.to_owned().into()));
            call = call.with_secret_header(name.clone(), &value);
        }
        Ok(call)
    }
}

impl Credentials {
    fn key(&self) -> &'static str {
        match self {
            Self::Bearer(_) => "bearer_token",
            Self::Header(_) => "authorization",
            Self::Basic { .. } => "username",
        }
    }

    /// Returns the value of `authorization`.
    fn value(&self, masks: &mut Masks) -> Result<Zeroizing<String>, SinkError> {
        let value = Zeroizing::new(match self {
            Self::Bearer(token) => format!("Bearer {}", &*reveal(token, "the webhook's `bearer_token`")?),
            Self::Header(value) => String::from(&*reveal(value, "the webhook's `authorization`")?),
            Self::Basic { username, password } => {
                let password = password.as_ref().map(|password| reveal(password, "the webhook's `password`"));
                let password = password.transpose()?;
                let password = password.as_deref().unwrap_or_default();
                masks.push(password.to_owned().into());
                format!("Basic {}", BASE64_STANDARD.encode(Zeroizing::new(format!("{username}:{password}"))))
            }
        });
        masks.push(without_scheme(&value).to_owned().into());
        Ok(value)
    }
}

/// Returns the token of a value such as `Bearer token`.
fn without_scheme(value: &str) -> &str {
    value.split_once(' ').map_or(value, |(_, token)| token.trim_start())
}
