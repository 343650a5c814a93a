//! Parses the Markdown of the guide.

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

/// Returns the events of `source`. The program contains no other page of the manual, so a link to one becomes text with
/// the name of its file.
pub(crate) fn parse(source: &str) -> impl Iterator<Item = Event<'_>> {
    let mut file = None;
    Parser::new_ext(source, Options::ENABLE_TABLES).filter_map(move |event| match &event {
        Event::Start(Tag::Link { dest_url, .. }) if !dest_url.starts_with('#') && !dest_url.contains("://") => {
            file = dest_url.split('#').next().map(|page| format!(" (see docs/{page})"));
            None
        }
        Event::End(TagEnd::Link) => Some(file.take().map_or(event, |file| Event::Text(file.into()))),
        _ => Some(event),
    })
}
