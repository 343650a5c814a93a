use std::sync::Arc;

use crate::address::Address;
use crate::kind::Kind;
use crate::{EventError, EventErrorKind, GroupContent, IssueEvent, IssueKey, Link, text};

/// The longest URL in bytes. It must fit into the footer of a Slack message, next to two other links.
const LONGEST_URL: usize = 500;
/// The longest command in characters. It must have room for the longest names of a namespace and a pod.
const LONGEST_COMMAND: usize = 200;

/// The location of the guide, which has a section for each kind of issue that tidegate detects. Cheap to clone.
///
/// ```
/// use tidegate_event::{Guide, IssueKey, Resource};
///
/// let guide = Guide::page("https://tidegate.example.com/guide")?;
/// let url = guide.url(&IssueKey::new("disk-usage", Resource::new()));
/// assert_eq!(url.as_deref(), Some("https://tidegate.example.com/guide#disk-usage"));
/// # Ok::<(), tidegate_event::EventError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Guide(Arc<Location>);

#[derive(Debug, PartialEq, Eq)]
enum Location {
    Page(String),
    Command(String),
}

impl Guide {
    /// Creates the location of a web page. Links to it end with `#` and the kind of issue.
    ///
    /// # Errors
    /// If `url` is not an HTTP or HTTPS URL, has credentials or a fragment, or is longer than 500 bytes.
    pub fn page(url: &str) -> Result<Self, EventError> {
        let invalid = |reason: &str| EventError::new(EventErrorKind::InvalidUrl, reason.to_owned());
        let too_long = || invalid(&format!("it is longer than {LONGEST_URL} bytes"));
        let no_host = || invalid("it must start with http:// or https:// and a host name");
        if url.len() > LONGEST_URL {
            return Err(too_long());
        }
        let host = Address::split(url.trim()).ok_or_else(no_host)?.authority();
        if host.is_empty() || host.contains(char::is_whitespace) {
            return Err(no_host());
        }
        if host.contains('@') {
            return Err(invalid("every alert would show its user name and password; remove them"));
        }
        if url.contains('#') {
            return Err(invalid("links end with `#` and the kind of issue; remove the fragment"));
        }
        let Link { url, .. } = Link::new("Guide", url).ok_or_else(no_host)?;
        // Percent-encoding makes it longer.
        if url.len() > LONGEST_URL {
            return Err(too_long());
        }
        Ok(Self(Arc::new(Location::Page(url))))
    }

    /// Creates the location of a command that takes the kind of issue as its last argument, such as `tidegate guide`.
    ///
    /// The command is cut to one line of 200 characters.
    pub fn command(command: &str) -> Self {
        Self(Arc::new(Location::Command(text::line(command, LONGEST_COMMAND))))
    }

    /// Returns whether the guide has a section on this issue. It has none on alerts of Prometheus and on custom kinds.
    ///
    /// A group has the section of its [lead](crate::GroupContent::lead).
    pub fn explains(key: &IssueKey) -> bool {
        section(key).is_some()
    }

    /// Returns the URL of the section on this issue, if the guide is a page and [explains](Self::explains) the issue.
    pub fn url(&self, key: &IssueKey) -> Option<String> {
        let Location::Page(url) = &*self.0 else { return None };
        Some(format!("{url}#{}", section(key)?))
    }
}

fn section(key: &IssueKey) -> Option<&'static str> {
    Some(key.group().map_or_else(|| Kind::of(key), GroupContent::lead_kind)?.name)
}

impl IssueEvent {
    /// Sets the location of the guide. The router does this for each delivery; it is not part of the JSON form.
    pub fn with_guide(mut self, guide: Guide) -> Self {
        self.facts.presentation_mut().guide = Some(guide);
        self
    }

    /// Returns the URL of the guide's section on this issue, if the [guide](Self::with_guide) is a page that
    /// [explains](Guide::explains) it.
    pub fn guide_url(&self) -> Option<String> {
        self.facts.presentation().guide.as_ref()?.url(&self.key)
    }

    /// Returns the command that prints the guide's section on this issue, such as `tidegate guide disk-usage`, if the
    /// [guide](Self::with_guide) is a command that [explains](Guide::explains) it.
    pub fn guide_command(&self) -> Option<String> {
        let Location::Command(command) = &*self.facts.presentation().guide.as_ref()?.0 else { return None };
        Some(format!("{command} {}", section(&self.key)?))
    }
}
