//! Parses the Markdown of the guide.

use pulldown_cmark::{Event, HeadingLevel, Options, Parser, Tag, TagEnd};

use crate::RECOVERY;

/// Returns the events of `source`. The binary contains no further page of the manual, so a link to one becomes text with
/// the name of its file.
pub(crate) fn parse(source: &str) -> impl Iterator<Item = Event<'_>> {
    let mut file = None;
    parse_as_one_page(source).filter_map(move |event| match &event {
        Event::Start(Tag::Link { dest_url, .. }) if is_other_page(dest_url) => {
            file = dest_url.split('#').next().map(|page| format!(" (see docs/{page} in the repository)"));
            None
        }
        Event::End(TagEnd::Link) => Some(file.take().map_or(event, |file| Event::Text(file.into()))),
        _ => Some(event),
    })
}

/// Returns the events of `source`, with links to the other pages of the manual below the URL `site`.
pub(crate) fn parse_with_site<'a>(source: &'a str, site: &str) -> impl Iterator<Item = Event<'a>> {
    parse_as_one_page(source).map(move |mut event| {
        if let Event::Start(Tag::Link { dest_url, .. }) = &mut event
            && is_other_page(dest_url)
        {
            *dest_url = format!("{site}/{}", dest_url.replacen(".md", ".html", 1)).into();
        }
        event
    })
}

/// Lowers the headings of the recovery page by one level, so that it is a section of the guide.
pub(crate) fn as_section(mut event: Event<'_>) -> Event<'_> {
    let lower = |level| if level == HeadingLevel::H1 { HeadingLevel::H2 } else { HeadingLevel::H3 };
    match &mut event {
        Event::Start(Tag::Heading { level, id, .. }) => {
            *id = (*level == HeadingLevel::H1).then(|| RECOVERY.into());
            *level = lower(*level);
        }
        Event::End(TagEnd::Heading(level)) => *level = lower(*level),
        _ => {}
    }
    event
}

/// Returns the events of `source`, in which the links between the pages of the guide lead to its sections.
fn parse_as_one_page(source: &str) -> impl Iterator<Item = Event<'_>> {
    Parser::new_ext(source, Options::ENABLE_TABLES).map(|mut event| {
        if let Event::Start(Tag::Link { dest_url, .. }) = &mut event {
            if let Some(section) = dest_url.strip_prefix("../issues.md") {
                *dest_url = section.to_owned().into();
            } else if dest_url.starts_with(&format!("tasks/{RECOVERY}.md")) {
                *dest_url = format!("#{RECOVERY}").into();
            }
        }
        event
    })
}

fn is_other_page(url: &str) -> bool {
    !url.starts_with('#') && !url.contains("://")
}
