//! Converts an entry of a receiver, such as one of `slack_configs`, into the keys of a sink.

mod chat;
mod email;
mod http;
mod paging;
mod pushover;
mod slack;
mod templates;
mod webhook;

use crate::duration;
use crate::error::{Result, excerpt};
use crate::field::Field;
use crate::note::{NoteKind, Notes};
use crate::receiver::Context;
use crate::texts::Texts;
use crate::toml::{Toml, quote};

type Convert = fn(&mut Builder<'_>) -> Result<()>;

/// The name of each service in Alertmanager, its sink, and its conversion.
const SERVICES: [(&str, &str, Convert); 10] = [
    ("slack", "slack", slack::convert),
    ("pagerduty", "pagerduty", paging::pagerduty),
    ("opsgenie", "opsgenie", paging::opsgenie),
    ("webhook", "webhook", webhook::convert),
    ("email", "email", email::convert),
    ("discord", "discord", chat::discord),
    ("msteams", "teams", chat::teams),
    ("msteamsv2", "teams", chat::teams),
    ("telegram", "telegram", chat::telegram),
    ("pushover", "webhook", pushover::convert),
];

pub(crate) struct Sink {
    pub(crate) kind: &'static str,
    pub(crate) path: String,
    pub(crate) keys: Toml,
    /// Whether all required keys have a value. Otherwise the integration is commented out.
    pub(crate) is_complete: bool,
}

pub(crate) fn read(receiver: &Field<'_>, context: &Context<'_>, notes: &mut Notes) -> Result<Vec<Sink>> {
    let name = receiver.require("name")?.text()?;
    let mut sinks = Vec::new();
    for (service, kind, convert) in SERVICES {
        for config in receiver.list(&format!("{service}_configs"))? {
            let sends_resolved = config.read("send_resolved", Field::flag)?;
            let sends_resolved = sends_resolved.unwrap_or(!matches!(service, "slack" | "email"));
            let texts = &context.texts.for_receiver(name, sends_resolved);
            let sink = Sink { kind, path: config.path.clone(), keys: Toml::default(), is_complete: true };
            let mut builder = Builder {
                service,
                receiver: name,
                config,
                context,
                texts,
                notes,
                sink,
                sends_resolved,
                uses_http_config: false,
            };
            convert(&mut builder)?;
            sinks.push(builder.finish()?);
        }
    }
    Ok(sinks)
}

#[derive(Clone, Copy)]
enum Secret<'a> {
    Text(&'a str),
    File(&'a str),
}

impl<'a> Secret<'a> {
    /// Reads `key`, or else `key_file`.
    fn read(parent: &Field<'a>, key: &str) -> Result<Option<Self>> {
        match parent.read(key, Field::text)? {
            Some(text) => Ok(Some(Self::Text(text.trim()))),
            None => Ok(parent.read(&format!("{key}_file"), Field::text)?.map(Self::File)),
        }
    }
}

struct Builder<'a> {
    service: &'static str,
    receiver: &'a str,
    texts: &'a Texts,
    config: Field<'a>,
    context: &'a Context<'a>,
    sends_resolved: bool,
    uses_http_config: bool,
    notes: &'a mut Notes,
    sink: Sink,
}

impl<'a> Builder<'a> {
    /// Reads a key such as `api_url`, or else its global default such as `slack_api_url`.
    fn inherit<T>(&self, key: &str, read: fn(&Field<'a>, &str) -> Result<Option<T>>) -> Result<Option<T>> {
        let prefix = if self.service == "email" { "smtp" } else { self.service };
        match (read(&self.config, key)?, &self.context.global) {
            (None, Some(global)) => read(global, &format!("{prefix}_{key}")),
            (own, _) => Ok(own),
        }
    }

    fn inherit_text(&self, key: &str) -> Result<Option<&'a str>> {
        self.inherit(key, |parent, key| parent.read(key, Field::text))
    }

    /// Reads the URL of an API, and removes `path` from its end.
    fn base_url(&self, key: &str, path: &str) -> Result<Option<&'a str>> {
        let url = self.inherit_text(key)?;
        Ok(url.map(|url| url.trim_end_matches('/').trim_end_matches(path)))
    }

    fn note(&mut self, kind: NoteKind, message: &str) {
        self.notes.add(kind, &self.config.path, message);
    }

    fn set_missing(&mut self, key: &str, reason: &str) {
        self.sink.is_complete = false;
        self.sink.keys.string(key, "");
        self.note(NoteKind::Review, &format!("Set `{key}` and uncomment the integration: {reason}."));
    }

    fn set_secret(&mut self, key: &str, secret: Option<Secret<'_>>) {
        match secret {
            None => self.set_missing(key, "the original has no value"),
            Some(Secret::Text(text)) if text.contains("{{") => self.set_missing(key, "the original is a template"),
            Some(Secret::Text(text)) => self.set_text(key, text),
            Some(file) => self.set_password(key, file),
        }
    }

    /// Sets a secret that Alertmanager does not treat as a template.
    fn set_password(&mut self, key: &str, secret: Secret<'_>) {
        let value = self.secret_value(secret);
        self.sink.keys.raw(key, &value);
    }

    fn secret_value(&mut self, secret: Secret<'_>) -> String {
        match secret {
            Secret::Text(text) => quote(text),
            Secret::File(path) => format!("{{ file = {} }}", self.path_value(path)),
        }
    }

    fn path_value(&mut self, path: &str) -> String {
        if !path.starts_with('/') {
            self.note(NoteKind::Review, "The path of a secret or a certificate is now relative to the converted file.");
        }
        quote(path)
    }

    /// Returns the text for a key that cannot name a file. If the file cannot be read, the key is set as missing.
    fn contents(&mut self, key: &str, secret: Secret<'_>) -> Option<String> {
        let path = match secret {
            Secret::Text(text) => return Some(text.to_owned()),
            Secret::File(path) => path,
        };
        match self.context.files.read(path) {
            Ok(text) => {
                self.note(NoteKind::Difference, &format!("`{key}` was copied from its file, which is not read again."));
                Some(text.trim().to_owned())
            }
            Err(error) => {
                self.set_missing(key, &format!("cannot read {}: {error}", excerpt(path)));
                None
            }
        }
    }

    /// Sets a key, and allows plain HTTP if the value is a URL that needs it.
    fn set_text(&mut self, key: &str, text: &str) {
        self.sink.keys.string(key, text);
        if matches!(key, "url" | "webhook_url" | "endpoint") && text.to_ascii_lowercase().starts_with("http://") {
            self.sink.keys.raw("allow_http", "true");
        }
    }

    fn finish(mut self) -> Result<Sink> {
        self.review_global_http_config()?;
        match self.config.read("timeout", duration::read)? {
            Some(0) => self.note(NoteKind::Difference, "A `timeout` of 0 becomes the default time limit."),
            Some(timeout) => self.sink.keys.string("timeout", &duration::format(timeout)),
            None => {}
        }
        if !self.sends_resolved {
            self.sink.keys.raw("send_resolved", "false");
        }
        Ok(self.sink)
    }
}
