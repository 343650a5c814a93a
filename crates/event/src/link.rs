use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use crate::IssueEvent;
use crate::address::Address;

/// The longest address in bytes. Two of them must fit into the footer of a Slack message.
const LONGEST: usize = 1_000;

/// The ASCII characters that could end a link in the markup of a message.
const ENCODED: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'\'')
    .add(b'`')
    .add(b'<')
    .add(b'>')
    .add(b'|')
    .add(b'\\')
    .add(b'^')
    .add(b'{')
    .add(b'}');

const DETAILS: &str = "Details";

/// A link in an alert.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Link {
    /// `Details`, `Guide`, `Runbook` or `Source`.
    pub title: &'static str,
    /// An HTTP or HTTPS address. Blanks, quotes, `<`, `>`, `|` and everything but ASCII are percent-encoded.
    pub url: String,
}

impl Link {
    /// The annotation with the address of the rule or query that has produced an alert.
    pub const SOURCE: &str = "generatorURL";

    pub(crate) fn new(title: &'static str, address: &str) -> Option<Self> {
        let Address { scheme, rest } = Address::split(address.trim())?;
        let scheme = ["http", "https"].into_iter().find(|known| known.eq_ignore_ascii_case(scheme))?;
        let url = format!("{scheme}://{}", utf8_percent_encode(rest, ENCODED));
        (!rest.is_empty() && url.len() <= LONGEST).then_some(Self { title, url })
    }
}

impl IssueEvent {
    /// Sets the address of the status page, to which [`url`](Self::url) is relative. The router does this for a delivery;
    /// it is not part of the JSON form.
    pub fn with_external_url(mut self, external_url: &str) -> Self {
        let page = format!("{}/issues/{}", external_url.trim_end_matches('/'), self.episode);
        self.facts.presentation_mut().url = Link::new(DETAILS, &page).map(|link| link.url.into());
        self
    }

    /// Returns the address of the page of this episode, if the router has an external URL.
    pub fn url(&self) -> Option<&str> {
        self.facts.presentation().url.as_deref()
    }

    /// Returns the links to the [page](Self::url), to the [guide](Self::guide_url), and to the annotations `runbook_url` and `generatorURL`.
    ///
    /// Addresses with more than 1,000 bytes, or with another scheme than HTTP and HTTPS, are left out.
    pub fn links(&self) -> Vec<Link> {
        let annotation = |title, name| Link::new(title, self.key.annotations().value(name)?);
        let guide = self.guide_url().map(|url| Link { title: "Guide", url });
        let page = self.url().map(|url| Link { title: DETAILS, url: url.to_owned() });
        [page, guide, annotation("Runbook", "runbook_url"), annotation("Source", Link::SOURCE)]
            .into_iter()
            .flatten()
            .collect()
    }
}

/// Returns an address as it is safe in a link; `None` unless it is one of HTTP or HTTPS.
pub fn web_address(text: &str) -> Option<String> {
    if text.trim().contains(char::is_whitespace) {
        return None;
    }
    Link::new("", text).map(|link| link.url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_web_addresses_become_links_and_contain_no_markup() {
        let url = |address: &str| Link::new("Runbook", address).map(|link| link.url);
        assert_eq!(url(" HTTPS://a/?b=%20&c|d> <é\n").as_deref(), Some("https://a/?b=%20&c%7Cd%3E%20%3C%C3%A9"));
        for address in ["", "javascript://%0Aalert(1)", "/graph", "https://", &format!("http://{}", "a".repeat(994))] {
            assert_eq!(url(address), None, "{address}");
        }
    }

    #[test]
    fn escapes_never_change() {
        let ascii: String = ('\u{1f}'..='\u{7f}').filter(|letter| !letter.is_alphanumeric()).collect();
        let link = Link::new("Runbook", &format!("https://a/{ascii}")).expect("a link");
        assert_eq!(link.url, "https://a/%1F%20!%22#$%&%27()*+,-./:;%3C=%3E?@[%5C]%5E_%60%7B%7C%7D~%7F");
    }
}
