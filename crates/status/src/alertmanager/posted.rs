//! `POST /api/v2/alerts`.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use axum::extract::{ConnectInfo, Request};
use chrono::{DateTime, Datelike, Utc};
use serde::de::MapAccess;
use tidegate_event::{Labels, Link, Name, time};
use tidegate_router::{Alert, RefusalCause, RefusedPosts};

use super::invalid;
use super::json::{self, Fields, Object, Pairs, Text};
use crate::access::Forwarded;
use crate::intake::{Gate, Intake, Permit, quoted};
use crate::response::Refusal;

#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;

/// The largest body. Some senders put all alerts of a rule into one request.
pub(crate) const MAX_BODY_MIB: usize = 16;
/// The field in which a standby passes on the address of an alert's sender.
pub(crate) const POSTED_FROM: &str = "tidegatePostedFrom";
/// The most alerts that are read from a request, valid or not. The router cannot have more open alerts.
const MAX_ITEMS: usize = 200_000;
/// The most bytes in the labels of an alert. They are its identity, and cannot be cut.
const MAX_LABELS: usize = 16 * 1024;
/// The length at which an annotation is cut.
const LONGEST_ANNOTATION: usize = 8_000;
/// The most bytes in the annotations of an alert after that.
const MAX_ANNOTATIONS: usize = 128 * 1024;

#[derive(Default)]
#[expect(clippy::struct_field_names, reason = "the names are those of the JSON fields")]
struct Posted<'a> {
    labels: Pairs<'a, MAX_LABELS>,
    annotations: Pairs<'a, MAX_ANNOTATIONS, LONGEST_ANNOTATION>,
    starts_at: Option<Text<'a>>,
    ends_at: Option<Text<'a>>,
    generator_url: Option<Text<'a>>,
    posted_from: Option<Text<'a>>,
}

impl<'a> Fields<'a> for Posted<'a> {
    const EXPECTED: &'static str = "an alert with `labels`";
    const NAMES: &'static [&'static str] =
        &["labels", "annotations", "startsAt", "endsAt", "generatorURL", POSTED_FROM];

    fn read<M: MapAccess<'a>>(&mut self, name: &str, map: &mut M) -> Result<(), M::Error> {
        match name {
            "labels" => self.labels.read(map)?,
            "annotations" => self.annotations.read(map)?,
            "startsAt" => self.starts_at = map.next_value()?,
            "endsAt" => self.ends_at = map.next_value()?,
            POSTED_FROM => self.posted_from = map.next_value()?,
            _ => self.generator_url = map.next_value()?,
        }
        Ok(())
    }
}

/// The alerts of a request.
#[derive(Default)]
pub(crate) struct Batch {
    alerts: Vec<Alert>,
    /// The number of alerts that were read, including the invalid ones.
    total: usize,
    first_error: Option<String>,
}

pub(super) async fn accept(intake: &Intake, request: Request) -> Result<(), Refusal> {
    let (body, sender, _permit) = read(&intake.gate, intake.handle.refused_posts(), request).await?;
    let submit = |alerts| async move {
        let saved = intake.durable(intake.handle.submit_alerts(with_sender(alerts, sender))).await;
        saved.map_err(|cause| Refusal::temporary(format!("{cause}; send the alerts again")))
    };
    Batch::submit_body(body, submit).await
}

/// Authorizes a post, and returns its body and the address of its sender. A sender with a wrong token is added to `refused`.
pub(crate) async fn read(
    gate: &Gate,
    refused: &RefusedPosts,
    request: Request,
) -> Result<(Vec<u8>, Option<IpAddr>, Permit), Refusal> {
    let (head, body) = request.into_parts();
    let sender = match (head.extensions.get::<Forwarded>(), head.extensions.get::<ConnectInfo<SocketAddr>>()) {
        (None, Some(peer)) => Some(peer.ip().to_canonical()),
        // A forwarded request has the address of the standby.
        (Some(_), _) | (None, None) => None,
    };
    let report = |refusal: &Refusal| {
        let cause = if refusal.code.is_server_error() { RefusalCause::UnreadableToken } else { RefusalCause::Token };
        if let Some(address) = sender {
            refused.add(address, cause);
        }
    };
    gate.authorize(&head).await.inspect_err(report)?;
    let (body, permit) = gate.read(&head, body, MAX_BODY_MIB).await?;
    Ok((body, sender, permit))
}

/// Sets the address of each alert, so that a client cannot claim another one.
pub(crate) fn with_sender(mut alerts: Vec<Alert>, sender: Option<IpAddr>) -> Vec<Alert> {
    for alert in &mut alerts {
        alert.posted_from = sender;
    }
    alerts
}

impl Batch {
    /// Submits the valid alerts, even if others are invalid: one wrong rule must not stop all alerts.
    pub(crate) async fn submit_body<F>(body: Vec<u8>, submit: impl FnOnce(Vec<Alert>) -> F) -> Result<(), Refusal>
    where
        F: Future<Output = Result<(), Refusal>>,
    {
        let batch = Self::parse(&json::decode(body));
        let result = match batch {
            Ok(Self { alerts, total, first_error }) => {
                let accepted = alerts.len();
                let partly = |error| Err(invalid(format!("{error} ({accepted} of {total} alerts were accepted)")));
                submit(alerts).await.and_then(|()| first_error.map_or(Ok(()), partly))
            }
            Err(error) => Err(invalid(format!("the body is not a list of alerts: {error}"))),
        };
        // Prometheus logs only the status code.
        result.inspect_err(|refusal| tracing::warn!(reason = refusal.reasons.concat(), "alerts were refused"))
    }

    fn parse(text: &str) -> serde_json::Result<Self> {
        let mut batch = Self::default();
        match json::items(text, |item| batch.add(item))? {
            None => {
                batch.first_error =
                    Some(format!("the request has more than {MAX_ITEMS} alerts; send the rest in another one"));
            }
            // Alertmanager ignores any text after the list, but it could hold an alert.
            Some(rest) if rest.contains('{') => {
                let error = format!("the list is followed by {}; send all alerts in one list", quoted(rest));
                batch.first_error.get_or_insert(error);
            }
            Some(_) => {}
        }
        Ok(batch)
    }

    /// Returns `false` if the batch is full.
    fn add(&mut self, item: Result<Object<Posted<'_>>, String>) -> bool {
        if self.total == MAX_ITEMS {
            return false;
        }
        self.total += 1;
        match item.and_then(|Object(posted)| posted.into_alert(self.alerts.last())) {
            Ok(alert) => self.alerts.push(alert),
            Err(error) if self.first_error.is_none() => {
                self.first_error = Some(format!("alert {}: {error}", self.total));
            }
            Err(_) => {}
        }
        true
    }
}

impl Posted<'_> {
    fn into_alert(mut self, previous: Option<&Alert>) -> Result<Alert, String> {
        if let Some(url) = self.generator_url {
            self.annotations.insert(Text(Link::SOURCE.into()), url);
        }
        let labels = self.labels.finish("labels")?;
        let annotations = self.annotations.finish("annotations")?;
        if labels.keys().next().is_none_or(|first| first.0.is_empty()) {
            return Err("`labels` needs at least one label, and a name for each".to_owned());
        }
        let mut alert = Alert::new(to_labels(&labels, previous.map(|alert| &alert.labels)));
        alert.annotations = to_labels(&annotations, previous.map(|alert| &alert.annotations));
        alert.posted_from = self.posted_from.and_then(|Text(address)| address.parse().ok());
        alert.starts_at = optional_time("startsAt", self.starts_at)?;
        alert.ends_at = optional_time("endsAt", self.ends_at)?;
        match alert.starts_at.zip(alert.ends_at) {
            Some((start, end)) if end < start => {
                Err(format!("`endsAt` is {}, before `startsAt` {}", time::format(end), time::format(start)))
            }
            _ => Ok(alert),
        }
    }
}

/// Shares equal texts with the `previous` alert, which mostly comes from the same rule. That saves time and memory.
pub(super) fn to_labels(pairs: &BTreeMap<Text<'_>, Text<'_>>, previous: Option<&Labels>) -> Labels {
    let share = |Text(text): &Text<'_>, known: Option<&Name>| match known {
        Some(known) if **known == **text => Name::clone(known),
        _ => Name::from(&**text),
    };
    let mut previous = previous.into_iter().flat_map(Labels::iter);
    let shared = pairs.iter().map(|(name, value)| {
        let (known_name, known_value) = previous.next().unzip();
        (share(name, known_name), share(value, known_value))
    });
    shared.collect()
}

/// Programs in Go write a missing time as the year 1.
pub(super) fn optional_time(field: &str, text: Option<Text<'_>>) -> Result<Option<DateTime<Utc>>, String> {
    let Some(Text(text)) = text.filter(|text| !text.0.is_empty()) else { return Ok(None) };
    let error = |_| format!("`{field}` is {}; it must be a time such as 2026-11-24T03:00:00Z", quoted(&text));
    Ok(Some(time::parse(&text).map_err(error)?).filter(|time| time.year() > 1))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the labels and annotations of the accepted alerts, and the first error.
    fn parse(body: &[u8]) -> (serde_json::Value, Option<String>) {
        let batch = Batch::parse(&json::decode(body.to_vec())).expect("a list");
        (batch.alerts.iter().map(|alert| json!([alert.labels, alert.annotations])).collect(), batch.first_error)
    }

    /// Alertmanager 0.25 accepts each of these bodies, with the same labels.
    #[test]
    fn accepts_the_bodies_that_alertmanager_accepts() {
        let plain = json!([[{ "a": "1" }, {}]]);
        for (body, expected) in [
            (&b"null"[..], &json!([])),
            (b" [ ] ", &json!([])),
            (br#"[{"labels":{"a":"1","b":null},"annotations":{"c":null},"endsAt":null,"generatorURL":null}]"#, &plain),
            (br#"[{"Labels":{"A":"1"},"ANNOTATIONS":{"B":"2"}}]"#, &json!([[{ "A": "1" }, { "B": "2" }]])),
            (br#"[{"labels":{"a":"0","a":"1"},"labels":{"b":"2"}}]"#, &json!([[{ "a": "1", "b": "2" }, {}]])),
            (br#"[{"labels":{"a":"1"},"annotations":null,"other":[1e999]}]"#, &plain),
            (b"[{\"labels\":{\"a\":\"1\"}}]\0", &plain),
            (b"[{\"labels\":{\"a\":\"\xe9\\ud83d\"}}]", &json!([[{ "a": "\u{fffd}\u{fffd}" }, {}]])),
        ] {
            assert_eq!(parse(body), (expected.clone(), None), "{}", body.escape_ascii());
        }
    }

    #[test]
    fn an_invalid_item_costs_only_itself() {
        let deep = "[".repeat(100_000) + &"]".repeat(100_000);
        let long = format!(r#"{{"labels":"{}"}}"#, "a".repeat(100_000));
        for (item, expected) in [
            ("null", "alert 2: invalid type: null, expected an alert with `labels`"),
            ("1e999", "alert 2: number out of range"),
            (&deep, "alert 2: invalid type: sequence, expected an alert with `labels`"),
            (r#"{"labels":{"a":["],"]}}"#, "alert 2: `labels`: invalid type: sequence, expected a string"),
            (&long, "a…\", expected an object with strings"),
        ] {
            let (alerts, error) =
                parse(format!(r#"[{{"labels":{{"a":"1"}}}},{item} , {{"labels":{{"a":"3"}}}}]"#).as_bytes());
            assert_eq!(alerts, json!([[{ "a": "1" }, {}], [{ "a": "3" }, {}]]));
            assert!(error.as_ref().is_some_and(|error| error.ends_with(expected)), "{error:?}");
        }
    }

    #[test]
    fn a_syntax_error_has_its_position_in_the_body() {
        for (body, expected) in [("[{},\n{},\n{x}]", "line 3 column 2"), ("[{},]", "line 1 column 5"), ("{}", "`[`")] {
            let error = Batch::parse(body).err().expect(body).to_string();
            assert!(error.ends_with(expected), "{error}");
        }
    }

    #[test]
    fn alerts_that_are_not_read_are_reported() {
        let (_, error) = parse(br#"[][{"labels":{"a":"1"}}]"#);
        assert!(error.is_some_and(|error| error.contains("in one list")));
        for (invalid, accepted, expected) in [(MAX_ITEMS - 1, 1, "alert 1:"), (MAX_ITEMS, 0, "more than 200000 alerts")]
        {
            let batch =
                Batch::parse(&format!(r#"[{}{{"labels":{{"a":"1"}}}}]"#, "{},".repeat(invalid))).expect("a list");
            assert_eq!(batch.alerts.len(), accepted);
            assert!(batch.first_error.is_some_and(|error| error.contains(expected)));
        }
    }

    #[test]
    fn labels_are_accepted_up_to_their_limit() {
        for (length, accepted) in [(MAX_LABELS - 1, 1), (MAX_LABELS, 0)] {
            let body = format!(r#"[{{"labels":{{"a":"replaced","empty":"","a":"{}"}}}}]"#, "x".repeat(length));
            assert_eq!(Batch::parse(&body).expect("a list").alerts.len(), accepted);
        }
    }
}
