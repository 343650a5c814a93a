//! The guide to the issues that tidegate detects, as HTML and as text for a terminal.
//!
//! The text is the page `docs/issues.md` of the manual. It has a section for each kind of issue. The page "Recover a cluster"
//! follows, because remedies refer to it and `cargo install` installs no manual.
//!
//! ```
//! assert!(tidegate_guide::kinds().any(|kind| kind == "disk-usage"));
//! assert!(tidegate_guide::section("disk-usage").is_some_and(|text| text.contains("df -h")));
//! assert!(tidegate_guide::html().contains(r#"<h2 id="disk-usage">"#));
//! ```
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod markdown;
mod terminal;

const PAGE: &str = include_str!(concat!("../", env!("GUIDE_PATH")));
const RECOVERY_PAGE: &str = include_str!(concat!("../", env!("RECOVERY_PATH")));
/// The name of the page "Recover a cluster", for [`section`] and as the `id` of its heading.
pub const RECOVERY: &str = "recover-a-cluster";

/// Returns the kinds of issue, in the order of their sections.
pub fn kinds() -> impl Iterator<Item = &'static str> {
    sections().map(|(kind, _)| kind)
}

/// Returns the instructions for all kinds of issue, as text for a terminal.
pub fn introduction() -> String {
    terminal::render(introduction_source())
}

/// Returns the section on a kind of issue, or the page [`RECOVERY`], as text for a terminal; `None` for an unknown name.
///
/// Lines have at most 80 characters, except for commands and tables.
pub fn section(kind: &str) -> Option<String> {
    if kind == RECOVERY {
        return Some(terminal::render(RECOVERY_PAGE));
    }
    let (_, source) = sections().find(|(known, _)| *known == kind)?;
    // Each loss needs that page.
    let recovery = if kind == "events-lost" { format!("\n{}", terminal::render(RECOVERY_PAGE)) } else { String::new() };
    Some(format!("{kind}\n\n{}{recovery}", terminal::render(source)))
}

/// Returns the whole guide as HTML, without a title. The `id` of each `h2` element is its kind of issue, or [`RECOVERY`].
///
/// Links to other pages of the manual are replaced by the names of their files.
pub fn html() -> String {
    render(markdown::parse)
}

/// Like [`html`], but links to the other pages of the manual below the URL `site`, such as `/docs`.
pub fn html_with_manual(site: &str) -> String {
    render(|source| markdown::parse_with_site(source, site.trim_end_matches('/')))
}

fn render<I: Iterator<Item = pulldown_cmark::Event<'static>>>(parse: impl Fn(&'static str) -> I) -> String {
    let mut html = String::new();
    pulldown_cmark::html::push_html(&mut html, parse(introduction_source()));
    for (kind, source) in sections() {
        html.extend(["<h2 id=\"", kind, "\">", kind, "</h2>\n"]);
        pulldown_cmark::html::push_html(&mut html, parse(source));
    }
    pulldown_cmark::html::push_html(&mut html, parse(RECOVERY_PAGE).map(markdown::as_section));
    html
}

/// Returns the Markdown between the title and the first section.
fn introduction_source() -> &'static str {
    let (_, rest) = PAGE.split_once('\n').unwrap_or_default();
    rest.split("\n## ").next().unwrap_or_default()
}

/// Returns the kind and the Markdown of each section.
fn sections() -> impl Iterator<Item = (&'static str, &'static str)> {
    let sections = PAGE.split("\n## ").skip(1).filter_map(|section| section.split_once('\n'));
    sections.map(|(kind, source)| (kind.trim(), source))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_link_leads_to_a_section_or_to_the_web() {
        let html = html();
        let links: Vec<&str> = html.split("href=\"").skip(1).filter_map(|rest| rest.split('"').next()).collect();
        assert!(links.contains(&"#disk-usage"), "{links:?}");
        for link in links.into_iter().filter(|link| !link.starts_with("https://")) {
            let id = link.strip_prefix('#').unwrap_or("a page");
            assert!(html.contains(&format!("<h2 id=\"{id}\">")), "{link}");
        }
    }

    #[test]
    fn the_recovery_page_is_complete() {
        let page = section(RECOVERY).expect("the page");
        assert!(["Index", "MaxTruncation", "> truncate.chk"].iter().all(|word| page.contains(word)), "{page}");
        assert!(section("events-lost").expect("a section").ends_with(&page));
        assert!(section("log-truncation").expect("a section").contains("recover-a-cluster`)"));
        assert!(!page.contains("docs/"), "all its links stay in the guide: {page}");
    }

    #[test]
    fn text_has_no_markup_and_loses_no_command() {
        for (kind, source) in sections() {
            let text = section(kind).expect("a section");
            assert!(["```", "](", "**"].iter().all(|markup| !text.contains(markup)), "{text}");
            let code = source.split("```").skip(1).step_by(2).flat_map(|block| block.lines().skip(1));
            for line in code {
                assert!(text.contains(line.trim()), "{kind} lacks {line}");
            }
        }
    }
}
