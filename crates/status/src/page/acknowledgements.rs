//! The forms that acknowledge an issue, take that back, or close a stale issue.

use axum::Extension;
use axum::extract::State;
use axum::response::{IntoResponse, Redirect, Response};

use super::form::Submitted;
use super::list::Query;
use super::selection::{Action, Scope, Seen};
use super::{Html, Shared};
use crate::api::acknowledgements::{self, CloseRequest, Request};
use crate::response::Id;

pub(super) async fn submit(State(monitor): Shared, Id(episode): Id, Extension(form): Submitted) -> Html {
    let (author, id) = (form.text("author"), acknowledgements::parse(&episode)?);
    let request =
        Request { author: Some(author.to_owned()), note: form.get("note").map(str::to_owned), duration: None };
    // The form of a group lists its members, and that of a single issue has its severity.
    match (form.get("undo"), form.get("episodes"), form.get("severity")) {
        (Some(_), Some(_), _) => {
            let seen = Seen::read(&monitor, &form).await?;
            seen.compare(&monitor, Action::Acknowledge).await?.check_open("take back")?;
            acknowledgements::take_back(&monitor, &episode, author).await?;
        }
        (Some(_), None, _) => acknowledgements::take_back(&monitor, &episode, author).await?,
        (None, Some(_), _) => {
            let scope = Scope { query: Query::of_group(id), only: None };
            if let Some(risen) = Seen::read(&monitor, &form).await?.acknowledge(&monitor, scope, form).await? {
                return Ok(risen);
            }
        }
        (None, None, Some(severity)) => {
            let invalid = |_| acknowledgements::invalid("`severity` must be info, warning, error or critical");
            let severity = severity.parse().map_err(invalid)?;
            if let Err(refusal) = acknowledgements::add_up_to(&monitor, &episode, severity, request).await {
                let scope = Scope { query: Query::default(), only: Some(episode) };
                let comparison = Seen(vec![(id, severity)]).compare(&monitor, Action::Acknowledge).await.ok();
                let risen = comparison.and_then(|comparison| comparison.show_risen(&monitor, scope, form));
                return risen.map(|page| (refusal.code, page).into_response()).ok_or(refusal);
            }
        }
        (None, None, None) => acknowledgements::add(&monitor, &episode, request).await?,
    }
    Ok(show_issue(Id(episode)).await)
}

pub(super) async fn close(State(monitor): Shared, Id(episode): Id, Extension(form): Submitted) -> Html {
    acknowledgements::close(&monitor, &episode, CloseRequest { author: Some(form.text("author").to_owned()) }).await?;
    Ok(show_issue(Id(episode)).await)
}

pub(super) async fn show_issue(Id(episode): Id) -> Response {
    let episode: String = form_urlencoded::byte_serialize(episode.as_bytes()).collect();
    Redirect::to(&format!("/issues/{episode}")).into_response()
}
