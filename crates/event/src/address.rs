//! Splits addresses that a URL parser rejects or rewrites: connection strings with several hosts, passwords that are not
//! encoded, and links with blanks. Requests use a URL parser.

/// An address, split at the end of its scheme. Nothing is validated or decoded.
#[derive(Debug, Clone, Copy)]
pub struct Address<'a> {
    /// The text before `://`.
    pub scheme: &'a str,
    /// The text after `://`.
    pub rest: &'a str,
}

impl<'a> Address<'a> {
    /// Splits `text` at the first `://`; `None` if there is none.
    pub fn split(text: &'a str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://")?;
        Some(Self { scheme, rest })
    }

    /// Returns the credentials, host and port: the text before the path, query or fragment.
    pub fn authority(self) -> &'a str {
        self.rest.split(['/', '?', '#']).next().unwrap_or_default()
    }

    /// Returns the host with its port.
    pub fn host(self) -> &'a str {
        self.authority().rsplit('@').next().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_has_neither_credentials_nor_a_path() {
        let host = |text| Address::split(text).map(Address::host);
        assert_eq!(host("https://anna:p@ss@prometheus:9090/graph?to=http://a@b"), Some("prometheus:9090"));
        assert_eq!(host("http://[::1]#top"), Some("[::1]"));
        assert_eq!(host("prometheus:9090"), None);
    }
}
