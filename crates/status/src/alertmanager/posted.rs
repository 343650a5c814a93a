//! `POST /api/v2/alerts`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use axum::extract::Request;
use chrono::{DateTime, Datelike, Utc};
use serde::Deserialize;
use serde_json::{Map, Value};
use tidegate_event::{Labels, Link, Name, text, time};
use tidegate_router::Alert;

use super::invalid;
use crate::intake::{Intake, quoted};
use crate::response::Refusal;

/// The largest body. Some senders put all alerts of a rule into one request.
const MAX_BODY_MIB: usize = 16;
/// The most bytes in the labels of an alert. They are its identity, and cannot be cut.
const MAX_LABELS: usize = 16 * 1024;
/// The length at which an annotation is cut.
const LONGEST_ANNOTATION: usize = 8_000;
/// The most bytes in the annotations of an alert after that.
const MAX_ANNOTATIONS: usize = 128 * 1024;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an alert with `labels`")]
struct Posted<'a> {
    #[serde(borrow)]
    labels: Option<Pairs<'a>>,
    annotations: Option<Pairs<'a>>,
    starts_at: Option<Text<'a>>,
    ends_at: Option<Text<'a>>,
    #[serde(rename = "generatorURL")]
    generator_url: Option<Text<'a>>,
}

type Pairs<'a> = BTreeMap<Text<'a>, Text<'a>>;

/// A string of the body. It is copied only if it has escapes.
#[derive(PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(transparent)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

/// Submits the valid alerts, even if others are invalid: one wrong rule must not stop all alerts.
pub(super) async fn accept(intake: &Intake, request: Request) -> Result<(), Refusal> {
    let (body, _permit) = intake.read(request, MAX_BODY_MIB).await?;
    let posted = parse(&body).map_err(|error| invalid(format!("the body is not a list of alerts: {error}")))?;
    let (total, mut alerts, mut first_error) = (posted.len(), Vec::new(), None);
    for (index, posted) in posted.into_iter().enumerate() {
        match posted.and_then(|posted| posted.into_alert(alerts.last())) {
            Ok(alert) => alerts.push(alert),
            Err(error) => first_error = first_error.or_else(|| Some(format!("alert {}: {error}", index + 1))),
        }
    }
    let accepted = alerts.len();
    let result = match (intake.durable(intake.handle.submit_alerts(alerts)).await, first_error) {
        (Ok(()), None) => Ok(()),
        (Ok(()), Some(error)) => Err(invalid(format!("{error} ({accepted} of {total} alerts were accepted)"))),
        (Err(cause), _) => Err(Refusal::temporary(format!("{cause}; send the alerts again"))),
    };
    // Prometheus logs only the status code.
    result.inspect_err(|refusal| tracing::warn!(reason = refusal.reasons.concat(), "alerts were refused"))
}

/// Reads a list in one pass, or after an error each alert on its own.
fn parse(body: &[u8]) -> serde_json::Result<Vec<Result<Posted<'_>, String>>> {
    if let Ok(all) = serde_json::from_slice::<Vec<Posted<'_>>>(body) {
        return Ok(all.into_iter().map(Ok).collect());
    }
    let all: Vec<Map<String, Value>> = serde_json::from_slice(body)?;
    Ok(all.into_iter().map(|alert| Posted::deserialize(alert).map_err(|error| error.to_string())).collect())
}

impl Posted<'_> {
    fn into_alert(self, previous: Option<&Alert>) -> Result<Alert, String> {
        let (mut labels, mut annotations) = (self.labels.unwrap_or_default(), self.annotations.unwrap_or_default());
        annotations.extend(self.generator_url.map(|url| (Text(Link::SOURCE.into()), url)));
        for Text(value) in annotations.values_mut().filter(|value| value.0.len() > LONGEST_ANNOTATION) {
            *value = Cow::Owned(text::cut(value, LONGEST_ANNOTATION));
        }
        for (field, pairs, limit) in
            [("labels", &mut labels, MAX_LABELS), ("annotations", &mut annotations, MAX_ANNOTATIONS)]
        {
            // In Prometheus, an empty label is the same as none.
            pairs.retain(|_, value| !value.0.is_empty());
            let bytes: usize = pairs.iter().map(|(name, value)| name.0.len() + value.0.len()).sum();
            if bytes > limit {
                return Err(format!("`{field}` has {bytes} bytes; the maximum is {limit}"));
            }
        }
        if labels.keys().next().is_none_or(|first| first.0.is_empty()) {
            return Err("`labels` needs at least one label, and a name for each".to_owned());
        }
        let mut alert = Alert::new(to_labels(&labels, previous.map(|alert| &alert.labels)));
        alert.annotations = to_labels(&annotations, previous.map(|alert| &alert.annotations));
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
fn to_labels(pairs: &Pairs<'_>, previous: Option<&Labels>) -> Labels {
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
fn optional_time(field: &str, text: Option<Text<'_>>) -> Result<Option<DateTime<Utc>>, String> {
    let Some(Text(text)) = text.filter(|text| !text.0.is_empty()) else { return Ok(None) };
    let error = |_| format!("`{field}` is {}; it must be a time such as 2026-11-24T03:00:00Z", quoted(&text));
    Ok(Some(time::parse(&text).map_err(error)?).filter(|time| time.year() > 1))
}
