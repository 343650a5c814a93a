//! The keys of each supported service.

use super::{Builder, Secret};
use crate::error::Result;
use crate::field::Field;
use crate::note::NoteKind;

type Convert = fn(&mut Builder<'_>) -> Result<()>;

pub(super) const ALL: [(&str, Convert); 4] =
    [("slack", slack), ("pagerduty", pagerduty), ("opsgenie", opsgenie), ("webhook", webhook)];

const SLACK_METHOD: &str = "/chat.postMessage";

fn slack(builder: &mut Builder<'_>) -> Result<()> {
    if Secret::read(&builder.config, "api_url")?.is_none()
        && let Some(token) = builder.inherit("app_token", Secret::read)?
    {
        return slack_bot(builder, Some(token), builder.base_url("app_url", SLACK_METHOD)?);
    }
    match builder.inherit("api_url", Secret::read)? {
        Some(Secret::Text(url)) if url.ends_with(SLACK_METHOD) => {
            slack_bot(builder, bearer_token(builder)?, url.strip_suffix(SLACK_METHOD))
        }
        Some(Secret::File(_)) if builder.config.get("http_config")?.is_some() && bearer_token(builder)?.is_some() => {
            builder.note(
                NoteKind::Review,
                "With a token, `api_url_file` is not read. If it names a proxy, set `endpoint`.",
            );
            slack_bot(builder, bearer_token(builder)?, None)
        }
        url => {
            builder.set_secret("webhook_url", url);
            Ok(())
        }
    }
}

fn bearer_token<'a>(builder: &Builder<'a>) -> Result<Option<Secret<'a>>> {
    let http = match (builder.config.get("http_config")?, builder.global) {
        (None, Some(global)) => {
            let http = global.get("http_config")?;
            // It stays in the notes, because the other receivers lose it.
            http.inspect(|http| http.node.is_used.set(false))
        }
        (own, _) => own,
    };
    let Some(http) = http else { return Ok(None) };
    let Some(authorization) = http.get("authorization")? else { return Secret::read(&http, "bearer_token") };
    let scheme = authorization.read("type", Field::text)?.unwrap_or("Bearer");
    if scheme.eq_ignore_ascii_case("Bearer") { Secret::read(&authorization, "credentials") } else { Ok(None) }
}

fn slack_bot(builder: &mut Builder<'_>, token: Option<Secret<'_>>, endpoint: Option<&str>) -> Result<()> {
    let channel = builder.config.read("channel", Field::text)?.unwrap_or_default();
    if channel.starts_with(['C', 'D', 'G']) && channel.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9')) {
        builder.set_text("channel_id", channel);
    } else {
        builder.set_missing("channel_id", "`channel` is not an ID such as C0123456789");
    }
    builder.set_secret("token", token);
    if let Some(endpoint) = endpoint.filter(|endpoint| *endpoint != "https://slack.com/api") {
        builder.set_text("endpoint", endpoint);
    }
    Ok(())
}

fn pagerduty(builder: &mut Builder<'_>) -> Result<()> {
    let key = match Secret::read(&builder.config, "service_key")? {
        None => Secret::read(&builder.config, "routing_key")?,
        key => {
            let message =
                "tidegate uses PagerDuty's Events API v2. Check the former `service_key` with `tidegate test`.";
            builder.note(NoteKind::Review, message);
            key
        }
    };
    builder.set_secret("routing_key", key);
    let message =
        "An unknown or missing `severity` is a warning, which may have a low urgency. Set `severities` in the source.";
    builder.note(NoteKind::Review, message);
    let url = builder.base_url("url", "/v2/enqueue")?;
    match url.map(|url| url.trim_end_matches("/generic/2010-04-15/create_event.json")) {
        None | Some("https://events.pagerduty.com") => {}
        Some("https://events.eu.pagerduty.com") => builder.set_text("region", "eu"),
        Some(url) => builder.set_text("endpoint", url),
    }
    Ok(())
}

fn opsgenie(builder: &mut Builder<'_>) -> Result<()> {
    builder.set_secret("api_key", builder.inherit("api_key", Secret::read)?);
    match builder.base_url("api_url", "/v2/alerts")? {
        None | Some("https://api.opsgenie.com") => {}
        Some("https://api.eu.opsgenie.com") => builder.set_text("region", "eu"),
        Some("https://api.atlassian.com/jsm/ops/integration") => builder.set_text("flavor", "jsm"),
        Some(url) => builder.set_text("endpoint", url),
    }
    Ok(())
}

fn webhook(builder: &mut Builder<'_>) -> Result<()> {
    match Secret::read(&builder.config, "url")? {
        Some(Secret::File(_)) => builder.set_missing("url", "`url_file` has no equivalent"),
        url => builder.set_secret("url", url),
    }
    let message = "Webhooks receive tidegate's JSON, not Alertmanager's. Adapt the receiver.";
    builder.note(NoteKind::Review, message);
    Ok(())
}
