//! Builds the next request of a delivery.

use bytes::Bytes;
use http::{Method, Request};
use serde_json::{Value, json};
use tidegate_http::{Call, Step};
use tidegate_sink::{PageReason, Receipt, SinkError};

use super::merge::Replacement;
use super::{Change, Conversation, Next, status_path};
use crate::receipt::{Acknowledged, AlertReceipt};
use crate::{fields, payload};

impl Conversation<'_> {
    /// Returns the next request and the wait before it.
    pub(crate) fn step(&self) -> Result<Step, SinkError> {
        Ok(Step::Send { after: self.after, request: self.request()? })
    }

    fn request(&self) -> Result<Request<Bytes>, SinkError> {
        let issue = self.issue;
        let alert = |rest: &str| format!("/v2/alerts/{}{rest}?identifierType=alias", self.alias);
        // The alias may belong to another alert by now.
        let exact = |rest: &str| match &self.alert_id {
            Some(id) => format!("/v2/alerts/{id}{rest}?identifierType=id"),
            None => alert(rest),
        };
        let (method, path, body) = match self.next {
            Next::Lookup(_) => (Method::GET, alert(""), None),
            Next::Check(_) | Next::AwaitClose(_) => (Method::GET, exact(""), None),
            Next::Poll { index, .. } => {
                let id = self.queued.get(index).map(|(_, id)| id.as_str()).unwrap_or_default();
                (Method::GET, status_path(id), None)
            }
            Next::Change(Change::Create) => (Method::POST, "/v2/alerts".to_owned(), Some(self.creation())),
            Next::Change(Change::Message) => {
                (Method::PUT, alert("/message"), Some(json!({ "message": payload::message(issue) })))
            }
            Next::Change(Change::Description) => {
                (Method::PUT, alert("/description"), Some(json!({ "description": payload::description(issue) })))
            }
            Next::Change(Change::Priority) => {
                (Method::PUT, alert("/priority"), Some(json!({ "priority": fields::priority(issue, self.fields) })))
            }
            Next::Change(Change::Note) => (Method::POST, alert("/notes"), Some(payload::note(issue, self.fields))),
            Next::Change(Change::Acknowledge) => {
                (Method::POST, alert("/acknowledge"), self.acknowledgement.map(payload::acknowledge))
            }
            Next::Change(Change::Close) => (Method::POST, exact("/close"), Some(self.closing())),
        };
        let call = Call::new(method, self.context.endpoint, &path);
        let call = call.with_authorization("GenieKey", self.context.classifier.key).with_progress(self.progress());
        match body {
            Some(body) => call.with_json(&body).build(),
            None => call.build(),
        }
    }

    fn creation(&self) -> Value {
        let mut body = payload::create(self.issue, self.fields);
        let responders = fields::responders(self.fields);
        if !responders.is_empty() && !self.omits_responders {
            body["responders"] = json!(responders);
        }
        body
    }

    fn closing(&self) -> Value {
        if self.issue.is_without_text() {
            return payload::close_without_note();
        }
        if self.issue.is_closed() {
            return payload::close(self.issue);
        }
        if self.replacement == Replacement::Closing {
            return payload::replace("This alert was still open when the problem had to page again.");
        }
        let previous = self.prior.as_ref().and_then(|prior| prior.severity);
        if previous.is_some_and(|previous| previous < self.issue.severity) {
            return payload::replace(&format!("The severity has risen to {}.", self.issue.severity));
        }
        if self.page_reason == Some(PageReason::SevereMember) {
            return payload::replace("The group has a new critical alert, or one that has become more severe.");
        }
        payload::replace("The acknowledgement has ended.")
    }

    /// Returns the receipt for the next attempt, in case this one fails. Once the new alert is requested, a retry must not
    /// close it again.
    fn progress(&self) -> Option<Receipt> {
        let created = || AlertReceipt {
            creating: Some(self.issue.sequence),
            replacing: self.replacing.clone(),
            ..self.receipt()
        };
        let creating = || AlertReceipt { unconfirmed: true, alert_id: None, ..created() };
        let receipt = match self.next {
            Next::Change(Change::Create) => creating(),
            Next::Change(Change::Close) if self.replacement == Replacement::Closing => creating(),
            Next::Check(_) => {
                let earlier = self.prior.as_ref().and_then(|prior| prior.failed_checks).unwrap_or(0);
                AlertReceipt { failed_checks: Some(earlier.saturating_add(1)), ..created() }
            }
            Next::Change(Change::Close) => AlertReceipt {
                severity: self.prior.as_ref()?.severity,
                unconfirmed: true,
                acknowledged: self.acknowledged.and(Some(Acknowledged::Possibly)),
                ..self.receipt()
            },
            Next::Change(Change::Acknowledge) => {
                AlertReceipt { acknowledged: Some(Acknowledged::Possibly), ..self.receipt() }
            }
            _ => return None,
        };
        Receipt::new(&receipt).ok()
    }
}
