//! Converts `http_config` and `tls_config`.

use super::{Builder, Secret};
use crate::error::Result;
use crate::field::Field;
use crate::note::NoteKind;
use crate::toml::quote;

/// The scheme and the credentials of the header `Authorization`.
pub(super) struct Authorization<'a> {
    scheme: &'a str,
    credentials: Secret<'a>,
}

impl<'a> Authorization<'a> {
    pub(super) fn read(http: &Field<'a>) -> Result<Option<Self>> {
        let Some(authorization) = http.get("authorization")? else {
            return Ok(Secret::read(http, "bearer_token")?.map(|credentials| Self { scheme: "Bearer", credentials }));
        };
        let scheme = authorization.read("type", Field::text)?.unwrap_or("Bearer").trim();
        Ok(Secret::read(&authorization, "credentials")?.map(|credentials| Self { scheme, credentials }))
    }

    pub(super) fn bearer_token(&self) -> Option<Secret<'a>> {
        self.scheme.eq_ignore_ascii_case("Bearer").then_some(self.credentials)
    }
}

impl<'a> Builder<'a> {
    /// Returns the receiver's `http_config`, or else the global one. Alertmanager does not merge them.
    pub(super) fn http_config(&mut self) -> Result<Option<Field<'a>>> {
        self.uses_http_config = true;
        match (self.config.get("http_config")?, &self.context.global) {
            (None, Some(global)) => global.get("http_config"),
            (own, _) => Ok(own),
        }
    }

    /// Lists a receiver that loses the global `http_config`, which counts as used once another receiver has it.
    pub(super) fn review_global_http_config(&mut self) -> Result<()> {
        let has_it = |parent: &Field<'_>| Ok(parent.entries()?.iter().any(|(key, _)| key == "http_config"));
        let inherits = self.context.global.as_ref().map_or(Ok(false), has_it)? && !has_it(&self.config)?;
        if inherits && !self.uses_http_config && self.service != "email" {
            self.note(NoteKind::Review, "These destinations do not use `global.http_config`.");
        }
        Ok(())
    }

    /// Sets the credentials, headers and certificates of a webhook.
    pub(super) fn set_http(&mut self, http: &Field<'a>) -> Result<()> {
        if let Some(basic) = http.get("basic_auth")? {
            if let Some(username) = Secret::read(&basic, "username")?.and_then(|name| self.contents("username", name)) {
                self.sink.keys.string("username", &username);
            }
            if let Some(password) = Secret::read(&basic, "password")? {
                self.set_password("password", password);
            }
        } else if let Some(authorization) = Authorization::read(http)? {
            if let Some(token) = authorization.bearer_token() {
                self.set_password("bearer_token", token);
            } else if let Some(credentials) = self.contents("authorization", authorization.credentials) {
                self.sink.keys.string("authorization", &format!("{} {credentials}", authorization.scheme));
            }
        } else if http.entries()?.iter().any(|(key, _)| key == "oauth2") {
            self.set_missing("bearer_token", "tidegate does not request OAuth 2 tokens");
        }
        if let Some(headers) = http.get("http_headers")? {
            for (name, _) in headers.entries()? {
                if let Some(header) = headers.get(name)? {
                    self.set_header(name, &header)?;
                }
            }
        }
        let keys = [("ca_file", "ca_file"), ("cert_file", "client_certificate"), ("key_file", "client_key")];
        http.get("tls_config")?.map_or(Ok(()), |tls| self.set_tls(&tls, &keys))
    }

    fn set_header(&mut self, name: &str, header: &Field<'a>) -> Result<()> {
        let mut texts = header.read("values", Field::texts)?.unwrap_or_default();
        texts.extend(header.read("secrets", Field::texts)?.unwrap_or_default());
        let files = header.read("files", Field::texts)?.unwrap_or_default();
        let value = match (texts.as_slice(), files.as_slice()) {
            ([], []) => return Ok(()),
            (_, []) => quote(&texts.join(", ")),
            ([], [path]) => self.secret_value(Secret::File(path)),
            _ => {
                self.set_missing(&format!("headers.{}", quote(name)), "a header has either values or one file");
                return Ok(());
            }
        };
        self.sink.keys.entry("headers", name, &value);
        Ok(())
    }

    /// Copies the paths in a `tls_config`. `keys` has their old and new names.
    pub(super) fn set_tls(&mut self, tls: &Field<'a>, keys: &[(&str, &str)]) -> Result<()> {
        for (old, new) in keys {
            if let Some(path) = tls.read(old, Field::text)? {
                let value = self.path_value(path);
                self.sink.keys.raw(new, &value);
            }
        }
        if let Some(skips) = tls.get("insecure_skip_verify")? {
            // Only `true` is a loss, and stays in the list of unused keys.
            skips.node.is_used.set(!skips.flag()?);
        }
        Ok(())
    }
}
