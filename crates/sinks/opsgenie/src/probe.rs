//! A check of the key that creates no alert.

use std::time::Duration;

use bytes::Bytes;
use http::{Response, Uri};
use serde_json::json;
use tidegate_http::{Call, ProbeStep};
use tidegate_sink::{Probe, SinkError};

use crate::conversation::{Context, QUICK_POLLS, status_path};
use crate::response::{ChangeResponse, ChangeStatus};

/// Closes an alert that does not exist.
const CLOSE_UNKNOWN_ALERT: &str = "/v2/alerts/tidegate-probe-of-nothing/close?identifierType=alias";

/// Closes an alert that does not exist, and requests the status of this change. The first response is not sufficient:
/// Jira Service Management also accepts requests for an integration that is turned off.
pub(crate) fn probe(context: Context<'_>, responses: &[Response<Bytes>]) -> Result<ProbeStep, SinkError> {
    let classifier = context.classifier;
    let authorized = |call: Call| call.with_authorization("GenieKey", classifier.key);
    let Some((response, statuses)) = responses.split_first() else {
        let call = authorized(Call::post(context.endpoint, CLOSE_UNKNOWN_ALERT));
        return Ok(ProbeStep::send(call.with_json(&json!({ "source": "tidegate" })).harmless().build()?));
    };
    let probe = Probe::new()
        .with_proven(format!("the key is valid at {} and may change alerts", host(context.endpoint)))
        .with_unproven(
            "the key belongs to the right team, or is global if you set `responders` (no alert was created)",
        );
    let id = match classifier.change(response) {
        ChangeResponse::Queued(Some(id)) => id,
        ChangeResponse::NotOpen => return Ok(ProbeStep::Done(probe)),
        ChangeResponse::Failed(error) if !response.status().is_success() => return Err(error),
        ChangeResponse::Queued(None) | ChangeResponse::Failed(_) => return Err(classifier.wrong_service(response)),
        ChangeResponse::Rejected(_) | ChangeResponse::Refused(_) => return Err(classifier.probe_error(response)),
    };
    match statuses.last().map(|status| classifier.change_status(false, status)) {
        None | Some(ChangeStatus::Pending) => {}
        Some(ChangeStatus::Failed(error)) => return Err(error),
        Some(ChangeStatus::Unknown) => {
            let applied = "accepted requests are applied (the key has no read access to check this)";
            return Ok(ProbeStep::Done(probe.with_unproven(applied)));
        }
        Some(_) => {
            let applied = "the key has read access, so tidegate can check that its requests are applied";
            return Ok(ProbeStep::Done(probe.with_proven(applied)));
        }
    }
    let Some(&after) = context.polls.iter().take(QUICK_POLLS).nth(statuses.len()) else {
        let waited: Duration = context.polls.iter().take(QUICK_POLLS).sum();
        let enabled = format!("the integration is turned on (the check was still queued after {waited:?})");
        return Ok(ProbeStep::Done(probe.with_unproven(enabled).blind_to_credentials()));
    };
    Ok(ProbeStep::Send { after, request: authorized(Call::get(context.endpoint, &status_path(&id))).build()? })
}

fn host(endpoint: &str) -> String {
    endpoint.parse::<Uri>().unwrap_or_default().authority().map(ToString::to_string).unwrap_or_default()
}
