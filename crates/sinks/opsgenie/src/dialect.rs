use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::Response;
use tidegate_base::{Revealed, Secret};
use tidegate_http::{Dialect, ProbeStep, Step, reveal};
use tidegate_sink::{Delivery, FieldValues, Outcome, Profile, Reason, SinkError};

use crate::conversation::{Context, Conversation, QUICK_POLLS};
use crate::probe::probe;
use crate::response::Classifier;
use crate::service::Flavor;

/// The protocol of Opsgenie and Jira Service Management. [`HttpSink`](tidegate_http::HttpSink) turns it into a sink.
/// See the [crate documentation](crate).
#[derive(Clone)]
pub struct Opsgenie {
    pub(crate) profile: Profile,
    pub(crate) flavor: Flavor,
    pub(crate) key: Secret,
    pub(crate) endpoint: String,
    pub(crate) polls: Vec<Duration>,
}

impl Opsgenie {
    fn key(&self) -> Result<Revealed, SinkError> {
        reveal(&self.key, &format!("the `api_key` of {}", self.flavor.service()))
    }

    fn context<'a>(&'a self, key: &'a str, now: DateTime<Utc>) -> Context<'a> {
        let classifier = Classifier { flavor: self.flavor, key, now };
        let polls = match self.flavor {
            Flavor::Opsgenie => &self.polls[..],
            Flavor::Jsm => &self.polls[..self.polls.len().min(QUICK_POLLS)],
        };
        Context {
            destination: self.profile.destination(),
            key_hash: self.profile.address_hash(),
            endpoint: &self.endpoint,
            classifier,
            polls,
        }
    }
}

impl Dialect for Opsgenie {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    fn step(&self, delivery: &Delivery, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<Step, SinkError> {
        self.step_with_fields(delivery, &FieldValues::new(), responses, now)
    }

    fn step_with_fields(
        &self,
        delivery: &Delivery,
        fields: &FieldValues,
        responses: &[Response<Bytes>],
        now: DateTime<Utc>,
    ) -> Result<Step, SinkError> {
        let key = self.key()?;
        let Some(mut conversation) = Conversation::new(delivery, fields, self.context(&key, now)) else {
            let reason = Reason::new(format!("{} accepts issues only", self.flavor.service()));
            return Ok(Step::Done(Outcome::Rejected(reason)));
        };
        for response in responses {
            if let Some(outcome) = conversation.handle_response(response)? {
                return Ok(Step::Done(outcome));
            }
        }
        conversation.step()
    }

    fn probe(&self, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<ProbeStep, SinkError> {
        probe(self.context(&self.key()?, now), responses)
    }
}

impl fmt::Debug for Opsgenie {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Opsgenie").field("destination", self.profile.destination()).field("key", &self.key).finish()
    }
}
