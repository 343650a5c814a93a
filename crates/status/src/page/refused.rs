//! The response to a refused form.
//!
//! It shows the reasons and the same form, which it builds only from the request. So it keeps the input, works while the
//! router is unavailable, and a second attempt applies to the same issues as the first.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

use askama::Template;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use tidegate_base::Random;

use super::form::Form;
use super::{Html, Layout, Shared, html, login};
use crate::monitor::Monitor;
use crate::response::{Id, Refusal};

/// The most drafts in memory. Each can have a megabyte, and is needed only for the page after a login.
const MAX_DRAFTS: usize = 16;

/// A form that has not taken effect.
#[derive(Clone)]
pub(super) struct Draft {
    /// The path and query that it is posted to.
    pub(super) action: String,
    pub(super) form: Arc<Form>,
}

/// The drafts of the latest logins, by ID. A login must end with a redirect, or the browser's history would keep the token.
#[derive(Default)]
pub(crate) struct Drafts(Mutex<VecDeque<(String, Draft)>>);

#[derive(Template)]
#[template(path = "refused.html")]
struct RefusedPage {
    layout: Layout,
    draft: Draft,
    /// Empty after a login.
    reasons: Vec<String>,
    can_retry: bool,
}

/// Shows the reasons of a refusal with the form, or the login form if another token can help.
pub(super) fn show(monitor: &Monitor, draft: Draft, refusal: Refusal) -> Response {
    let can_retry = match refusal.code {
        StatusCode::UNAUTHORIZED => return login::before_form(monitor, draft, &refusal),
        StatusCode::FORBIDDEN if monitor.has_token() => return login::before_form(monitor, draft, &refusal),
        // The target of the form is gone, or has changed.
        StatusCode::NOT_FOUND | StatusCode::CONFLICT => false,
        _ => true,
    };
    let layout = Layout::new(monitor, "Error").still();
    (refusal.code, html(&RefusedPage { layout, draft, reasons: refusal.reasons, can_retry })).into_response()
}

/// Shows the form that was refused before a login.
pub(super) async fn resume(State(monitor): Shared, Id(id): Id) -> Html {
    let missing = || Refusal::new(StatusCode::NOT_FOUND, "this form is no longer stored; fill it in again");
    let draft = monitor.drafts.find(&id).ok_or_else(missing)?;
    let layout = Layout::new(&monitor, "Submit the form").still();
    Ok(html(&RefusedPage { layout, draft, reasons: Vec::new(), can_retry: true }))
}

impl Drafts {
    /// Stores a draft, and returns the path of its page.
    pub(super) fn add(&self, draft: Draft) -> String {
        let id = format!("{:016x}", Random::from_entropy().below(u64::MAX));
        let mut drafts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        drafts.push_front((id.clone(), draft));
        drafts.truncate(MAX_DRAFTS);
        format!("/drafts/{id}")
    }

    fn find(&self, id: &str) -> Option<Draft> {
        let drafts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        drafts.iter().find(|(found, _)| found == id).map(|(_, draft)| draft.clone())
    }
}
