//! Decides which clients of this machine are trusted if no token is configured.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::SET_COOKIE;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use tidegate_base::{Clock as _, Revealed, Secret, SystemClock};

use super::{Area, Forwarded, Token, account, is_equal, not_local, session, token_of, unauthorized};
use crate::connections::Encrypted;
use crate::intake::read_body;
use crate::response::Refusal;

/// The access of the machine's other accounts, if the status page has no token.
#[derive(Clone, Default)]
#[doc(hidden)]
pub struct OtherAccounts(Policy);

#[derive(Clone, Default)]
enum Policy {
    #[default]
    Refused,
    Trusted,
    /// With the command that prints the token.
    Token(Arc<Token>, String),
}

impl OtherAccounts {
    /// Trusts them all, for a server without real data.
    pub fn trusted() -> Self {
        Self(Policy::Trusted)
    }

    /// Accepts `token` from this machine. A refusal names the `command` that prints it.
    pub fn with_token(token: Secret, command: String) -> Self {
        Self(Policy::Token(Arc::new(Token::new(Area::Page, Some(token))), command))
    }

    /// Returns the command that prints the token, if there is a token.
    pub fn command(&self) -> Option<&str> {
        let Policy::Token(_, command) = &self.0 else { return None };
        Some(command)
    }

    async fn token(&self) -> Option<Revealed> {
        let Policy::Token(token, _) = &self.0 else { return None };
        token.reveal().await.ok().flatten()
    }

    /// Adds the policy to each request of `service`, and handles the login with its token.
    pub(crate) fn protect(self, service: Router) -> Router {
        service.layer(from_fn_with_state(self, with_sessions))
    }
}

impl std::fmt::Debug for OtherAccounts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OtherAccounts").finish_non_exhaustive()
    }
}

/// The sender of a request, apart from the configured tokens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Client {
    /// Root, or the user of this process.
    Trusted,
    /// Another account of this machine that has sent the agent's own token.
    LoggedIn,
    /// Another account without that token. The value is the command that prints the token, if there is one.
    OtherAccount(Option<String>),
    /// A local client of a standby of version 0.1.7, which does not report the account.
    Unidentified,
    /// A client of another machine or of a proxy. The value is the evidence for that.
    Remote(String),
}

impl Client {
    pub(crate) async fn of(head: &Parts) -> Self {
        if let Some(client) = head.extensions.get::<Forwarded>().map(|it| &it.0).or(head.extensions.get::<Self>()) {
            return client.clone();
        }
        if let Some(reason) = not_local(head) {
            return Self::Remote(reason);
        }
        let others: OtherAccounts = head.extensions.get().cloned().unwrap_or_default();
        match &others.0 {
            Policy::Trusted => Self::Trusted,
            _ if account::is_trusted(head).await => Self::Trusted,
            Policy::Refused => Self::OtherAccount(None),
            Policy::Token(..) if others.token().await.is_some_and(|token| has_token(&head.headers, &token)) => {
                Self::LoggedIn
            }
            Policy::Token(_, command) => Self::OtherAccount(Some(command.clone())),
        }
    }

    /// Refuses the clients that may not use the page and the APIs.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let reason = "without a token, only root and the agent's user have access";
        match self {
            Self::Trusted | Self::LoggedIn => Ok(()),
            Self::OtherAccount(Some(command)) => Err(unauthorized(format!(
                "{reason}; to print the token, run `{command}` on the agent's machine. A reload replaces a missing token"
            ))),
            Self::Unidentified => Err(Refusal::new(
                StatusCode::FORBIDDEN,
                format!("{reason}, and this standby is too old to identify them; upgrade it, or use the active agent"),
            )),
            Self::OtherAccount(None) => Err(Refusal::new(
                StatusCode::FORBIDDEN,
                format!("{reason}; set `token` in `[status]` (in Rust: `StatusPage::with_token`)"),
            )),
            Self::Remote(reason) => Err(Area::Page.refuse_remote(reason)),
        }
    }
}

fn has_token(headers: &HeaderMap, token: &str) -> bool {
    token_of(headers).is_some_and(|found| is_equal(found.as_bytes(), token.as_bytes()))
        || session::is_valid(token, SystemClock::new().system_time(), headers)
}

/// Adds the cookie to a login or a logout. The routes cannot do that, because the active agent lacks the token of a standby.
async fn with_sessions(State(others): State<OtherAccounts>, request: Request, next: Next) -> Result<Response, Refusal> {
    let (mut head, mut body) = request.into_parts();
    head.extensions.insert(others.clone());
    let action = head.uri.path().rsplit('/').next().filter(|_| head.method == Method::POST);
    let mut cookie = None;
    if let Some(action @ ("login" | "logout")) = action
        && head.extensions.get::<Forwarded>().is_none()
        && not_local(&head).is_none()
        && let Some(token) = others.token().await
    {
        if action == "logout" {
            cookie = Some(session::end(&token, ""));
        } else {
            let form = read_body(body).await?;
            let is_token = |found: &str| is_equal(found.trim().as_bytes(), token.as_bytes());
            if form_urlencoded::parse(&form).any(|(name, value)| name == "token" && is_token(&value)) {
                let is_https = head.extensions.get::<Encrypted>().is_some();
                cookie = Some(session::start(&token, SystemClock::new().system_time(), "", is_https));
                head.extensions.insert(Client::LoggedIn);
            }
            body = Body::from(form);
        }
    }
    let mut response = next.run(Request::from_parts(head, body)).await;
    if let Some(cookie) = cookie.and_then(|cookie| HeaderValue::try_from(cookie).ok())
        && response.status() == StatusCode::SEE_OTHER
    {
        response.headers_mut().append(SET_COOKIE, cookie);
    }
    Ok(response)
}
