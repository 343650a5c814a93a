//! Parses the Markdown of the guide.

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

/// Returns the events of `source`. The program contains no other page of the manual, so a link to one becomes text with
/// the name of its file.
pub(crate) fn parse(source: &str) -> impl Iterator<Item = Event<'_>> {
    let mut file = None;
    Parser::new_ext(source, Options::ENABLE_TABLES).filter_map(move |event| match &event {
        Event::Start(Tag::Link { dest_url, .. }) if is_other_page(dest_url) => {
            file = dest_url.split('#').next().map(|page| format!(" (see docs/{page})"));
            None
        }
        Event::End(TagEnd::Link) => Some(file.take().map_or(event, |file| Event::Text(file.into()))),
        _ => Some(event),
    })
}

/// Returns the events of `source`, with links to the other pages of the manual below the URL `site`.
pub(crate) fn parse_with_site<'a>(source: &'a str, site: &str) -> impl Iterator<Item = Event<'a>> {
    Parser::new_ext(source, Options::ENABLE_TABLES).map(move |mut event| {
        if let Event::Start(Tag::Link { dest_url, .. }) = &mut event
            && is_other_page(dest_url)
        {
            *dest_url = format!("{site}/{}", dest_url.replacen(".md", ".html", 1)).into();
        }
        event
    })
}

fn is_other_page(url: &str) -> bool {
    !url.starts_with('#') && !url.contains("://")
}
