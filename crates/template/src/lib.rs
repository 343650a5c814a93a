//! Your own texts for alerts, as templates. They work with any [`Sink`].
//!
//! ```
//! use tidegate_sink::Sink;
//! use tidegate_template::Templates;
//!
//! # fn example(slack: impl Sink) -> Result<(), tidegate_template::TemplateError> {
//! let templates = Templates::new()
//!     .with_summary("[{{ cluster }}] {{ summary }}")?
//!     .with_remedy("{{ remedy }} Runbook: https://wiki.example.com/{{ kind }}")?;
//! let slack = templates.apply(slack);
//! # Ok(())
//! # }
//! ```
//!
//! Templates have the [syntax of Jinja](https://docs.rs/minijinja/latest/minijinja/syntax/index.html) and these variables:
//!
//! | variable | value |
//! |---|---|
//! | `summary`, `cause`, `remedy` | the default texts |
//! | `kind` | the kind of issue, such as `disk-usage` |
//! | `severity` | `info`, `warning`, `error` or `critical` |
//! | `state` | `open` or `closed` |
//! | `cluster`, `node`, `part` | the affected resource; empty if it has none |
//! | `id` | the ID of the issue, the same in each episode |
//! | `episode` | the ID of this episode |
//! | `url` | the URL of the page of this episode; empty if the router has no external URL |
//! | `acknowledgement` | such as `Acknowledged by anna: restarting the node`; empty while there is none |
//! | `guide` | the URL of the [guide](tidegate_event::Guide)'s section on this issue, or the command that prints it; empty without either |
//! | `opened_at` | the time in RFC 3339 |
//! | `began_at`, `last_seen_at` | when the problem was first and last measured |
//! | `labels`, `annotations` | those of an alert, or those that the alerts of a group share, such as `labels.team`; a missing one is empty, and undefined for `default`, `in` and `is defined`. An own issue has the labels `alertname`, `severity`, `cluster`, `instance`, `part` and `origin` |
//! | `firing_labels` | the labels that the open alerts share; the same as `labels` if none is open, or `alerts` lists only some |
//! | `group_labels` | the values of `group_by`; empty for a single issue |
//! | `alerts` | the alerts of a group, or a list of one, each with `labels`, `annotations`, `state`, `status`, `severity`, `summary`, `starts_at` and `ends_at` (empty while open). A large group lists only some |
//! | `firing` | the number of open alerts, including those that are not listed |
//! | `firing_alerts`, `resolved_alerts` | the open and the closed ones of `alerts` |
//! | `status` | `firing` or `resolved`, as in Alertmanager |
//! | `external_url` | the [URL of the status page](Templates::with_external_url); empty without one |
//! | `readings` | the measured values, each with `name`, `value`, `limit` and `unit` |
//! | `value`, `limit` | those of the first reading, rounded to four digits or a whole number; empty without one |
//!
//! `{{ opened_at | datetimeformat("%H:%M", tz="Europe/Berlin") }}` formats a time in a time zone.
//!
//! Unlike in Jinja2, `tojson` does not escape non-ASCII characters, and `urlencode` writes a space as `%20` even in a
//! map. A namespace cannot contain itself, and `*` repeats only lists of up to 64 items or 4 KiB.
//!
//! A template has at most 64 KiB, and 500 operators in one tag. Rendering ends after 100,000 steps; 64 bytes of data count as
//! a step. Templates run on a thread of their own, so they need no stack of the caller.
//!
//! Sinks escape the texts as usual. If a template fails, the default text is sent.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod context;
mod filters;
mod inputs;
mod labels;
mod limits;
mod patterns;
mod rewrite;
mod sink;
mod syntax;
mod templates;
mod worker;

pub use sink::Templated;
#[doc(hidden)]
pub use templates::field::{FieldTemplate, MentionTemplate};
pub use templates::{TemplateError, Templates, TextTemplate};
#[cfg(doc)]
use tidegate_sink::Sink;

/// Returns whether a text has a tag. Otherwise it renders as itself.
#[doc(hidden)]
pub fn has_tags(text: &str) -> bool {
    ["{{", "{%", "{#"].iter().any(|tag| text.contains(tag))
}
