//! The tokens of the status page and the JSON API, and the visitor that each stands for.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName};
use chrono::{DateTime, Utc};
use tidegate_base::{Revealed, Secret};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use super::local::Client;
use super::visitor::Visitor;
use super::{Area, MAX_TOKEN_READS, Role, Token, check_token, is_equal, session, token_of, unauthorized};
use crate::StatusPage;
use crate::response::Refusal;

pub(crate) struct Logins {
    token: Token,
    read_token: Token,
    users: Arc<[(String, Secret)]>,
    user_reads: Arc<Semaphore>,
    /// The users whose invalid token was logged.
    reported: Arc<Mutex<BTreeSet<String>>>,
    user_header: Option<HeaderName>,
}

impl Logins {
    pub(crate) fn new(page: &StatusPage) -> Self {
        Self {
            token: Token::new(Area::Page, page.token.clone()),
            read_token: Token::new(Area::Page, page.read_token.clone()),
            users: page.users.clone().into(),
            user_reads: Arc::new(Semaphore::new(MAX_TOKEN_READS)),
            reported: Arc::default(),
            user_header: page.user_header.clone(),
        }
    }

    /// Returns whether clients need a token, also on this machine.
    pub(crate) fn is_required(&self) -> bool {
        self.token.is_set() || !self.users.is_empty()
    }

    /// Checks the token or session of a request, or without tokens that its client is trusted.
    pub(crate) async fn visitor(&self, head: &Parts, now: DateTime<Utc>) -> Result<Visitor, Refusal> {
        let headers = &head.headers;
        let has_session = |token: &str| session::is_valid(token, now, headers);
        let users = self.users().await;
        let bearer = token_of(headers);
        let is_bearer = |token: &str| bearer.as_ref().is_some_and(|found| is_equal(found.as_bytes(), token.as_bytes()));
        let user = users.iter().find(|(_, token)| is_bearer(token));
        if let Some((name, _)) = user.or_else(|| users.iter().find(|(_, token)| has_session(token))) {
            return Ok(Visitor { role: Role::Operator, name: Some(name.clone()), has_token: true });
        }
        let check = |token: &str| if has_session(token) { Ok(()) } else { check_token(Area::Page, token, headers) };
        let operator = |name, has_token| Visitor { role: Role::Operator, name, has_token };
        let result = match self.token.reveal().await {
            Ok(Some(token)) => check(&token).map(|()| operator(self.forwarded_user(headers), true)),
            Ok(None) if !self.is_required() => {
                let client = Client::of(head).await;
                client.check().map(|()| operator(None, client == Client::LoggedIn))
            }
            Err(unreadable) if self.users.is_empty() || headers.contains_key(AUTHORIZATION) => Err(unreadable),
            // The users still get the login form after the shared token was revoked.
            Ok(None) | Err(_) => Err(unauthorized("the bearer token is missing or wrong; use your personal token")),
        };
        let Err(refusal) = result else { return result };
        match self.read_token.reveal().await {
            Ok(Some(token)) if check(&token).is_ok() => Ok(Visitor { role: Role::Reader, name: None, has_token: true }),
            // Browsers still get the login form, where the other tokens work.
            Err(unreadable) if headers.contains_key(AUTHORIZATION) => Err(unreadable),
            _ => Err(refusal),
        }
    }

    /// Returns the configured token that equals `found`. It signs the session, and so determines its visitor.
    pub(crate) async fn find(&self, found: &str) -> Result<Option<Revealed>, Refusal> {
        let is_found = |token: &Revealed| is_equal(found.as_bytes(), token.as_bytes());
        if let Some(token) = self.users().await.into_iter().map(|(_, token)| token).find(is_found) {
            return Ok(Some(token));
        }
        // A revoked token must not lock out the holders of the other one.
        match [self.token.reveal().await, self.read_token.reveal().await].map(|read| Ok(read?.filter(is_found))) {
            [Ok(Some(token)), _] | [_, Ok(Some(token))] => Ok(Some(token)),
            [Err(unreadable), _] | [_, Err(unreadable)] if self.users.is_empty() => Err(unreadable),
            _ => Ok(None),
        }
    }

    /// Returns the tokens whose sessions a logout ends: the shared ones, and those of the users who have one.
    pub(crate) async fn of_sessions(&self, headers: &HeaderMap, now: DateTime<Utc>) -> Vec<Revealed> {
        let users = self.users().await.into_iter().map(|(_, token)| token);
        let mut tokens: Vec<Revealed> = users.filter(|token| session::is_valid(token, now, headers)).collect();
        tokens.extend(self.token.reveal().await.unwrap_or_default());
        tokens.extend(self.read_token.reveal().await.unwrap_or_default());
        tokens
    }

    /// Reads the tokens of the users in a blocking thread. A user whose token is invalid has no access.
    async fn users(&self) -> Vec<(String, Revealed)> {
        if self.users.is_empty() {
            return Vec::new();
        }
        let users = Arc::clone(&self.users);
        let reported = Arc::clone(&self.reported);
        let read_token = self.read_token.reveal().await.unwrap_or_default();
        // The semaphore is never closed.
        let permit = Arc::clone(&self.user_reads).acquire_owned().await;
        let read = move || {
            let _permit = permit; // also if the client disconnects
            let mut valid = Vec::new();
            for (name, token) in &*users {
                let token = user_token(token, read_token.as_deref());
                let mut reported = reported.lock().unwrap_or_else(PoisonError::into_inner);
                match token {
                    Ok(token) => {
                        reported.remove(name);
                        valid.push((name.clone(), token));
                    }
                    Err(why) if reported.insert(name.clone()) => {
                        tracing::warn!(user = name, why, "the user has no access");
                    }
                    Err(_) => {}
                }
            }
            valid
        };
        spawn_blocking(read).await.unwrap_or_default()
    }

    /// Returns the name in the header of the proxy. A proxy that keeps the header of its client adds its own after it.
    fn forwarded_user(&self, headers: &HeaderMap) -> Option<String> {
        let value = headers.get_all(self.user_header.as_ref()?).iter().next_back()?;
        Some(String::from_utf8_lossy(value.as_bytes()).trim().to_owned()).filter(|name| !name.is_empty())
    }
}

/// Reads the token of a user. Its file can change after the configuration was checked.
fn user_token(secret: &Secret, read_token: Option<&str>) -> Result<Revealed, String> {
    let token = secret.reveal_current().map_err(|error| error.to_string())?;
    if token.is_empty() || read_token == Some(&*token) {
        return Err("the token is empty, or the same as `read_token`".to_owned());
    }
    Ok(token)
}
