//! Converts an entry of a receiver, such as one of `slack_configs`, into the keys of a sink.

mod services;

use crate::duration;
use crate::error::Result;
use crate::field::Field;
use crate::note::{NoteKind, Notes};
use crate::toml::{Toml, quote};

pub(crate) struct Sink {
    pub(crate) kind: &'static str,
    pub(crate) path: String,
    pub(crate) keys: Toml,
    /// Whether all required keys have a value. Otherwise the integration is commented out.
    pub(crate) is_complete: bool,
}

pub(crate) fn read(receiver: &Field<'_>, global: Option<&Field<'_>>, notes: &mut Notes) -> Result<Vec<Sink>> {
    let mut sinks = Vec::new();
    for (kind, convert) in services::ALL {
        for config in receiver.list(&format!("{kind}_configs"))? {
            let sink = Sink { kind, path: config.path.clone(), keys: Toml::default(), is_complete: true };
            let mut builder = Builder { config, global, notes, sink };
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
    config: Field<'a>,
    global: Option<&'a Field<'a>>,
    notes: &'a mut Notes,
    sink: Sink,
}

impl<'a> Builder<'a> {
    /// Reads a key such as `api_url`, or else its global default such as `slack_api_url`.
    fn inherit<T>(&self, key: &str, read: fn(&Field<'a>, &str) -> Result<Option<T>>) -> Result<Option<T>> {
        match (read(&self.config, key)?, self.global) {
            (None, Some(global)) => read(global, &format!("{}_{key}", self.sink.kind)),
            (own, _) => Ok(own),
        }
    }

    /// Reads the URL of an API, and removes `path` from its end.
    fn base_url(&self, key: &str, path: &str) -> Result<Option<&'a str>> {
        let url = self.inherit(key, |parent, key| parent.read(key, Field::text))?;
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
            Some(Secret::File(path)) => {
                if !path.starts_with('/') {
                    self.note(NoteKind::Review, "The path of a secret file is now relative to the converted file.");
                }
                self.sink.keys.raw(key, &format!("{{ file = {} }}", quote(path)));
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
        match self.config.read("timeout", duration::read)? {
            Some(0) => self.note(NoteKind::Difference, "A `timeout` of 0 becomes the default time limit."),
            Some(timeout) => self.sink.keys.string("timeout", &duration::format(timeout)),
            None => {}
        }
        if !self.config.read("send_resolved", Field::flag)?.unwrap_or(self.sink.kind != "slack") {
            self.sink.keys.raw("send_resolved", "false");
        }
        Ok(self.sink)
    }
}
