//! The log messages that every command reports: errors, lost data and failed deliveries.

use std::fmt;

use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// The modules whose warnings are about lost data or failed deliveries.
const LOSSES: [&str; 7] = [
    super::CRATE,
    "tidegate_delivery",
    "tidegate_router::engine",
    "tidegate_sink",
    "tidegate_source_kurrentdb::gossip::path_recording",
    "tidegate_store",
    "tidegate_template",
];
/// The parts of these modules whose warnings repeat the report of a command.
const REPORTED: [&str; 2] = ["tidegate_router::engine::issues", "tidegate_router::engine::sources"];

pub(super) fn targets() -> Targets {
    let losses = Targets::new().with_default(Level::ERROR).with_targets(LOSSES.map(|module| (module, Level::WARN)));
    losses.with_targets(REPORTED.map(|module| (module, Level::ERROR)))
}

/// Formats a message like the other warnings of a command, without a time or a module.
pub(super) struct Note;

impl<S, N> FormatEvent<S, N> for Note
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        writer.write_str(if *event.metadata().level() == Level::ERROR { "error: " } else { "warning: " })?;
        context.format_fields(writer.by_ref(), event)?;
        writeln!(writer)
    }
}
