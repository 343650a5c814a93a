use std::fmt;

/// The share of a container's memory limit that versions up to 25.0 report as the total.
pub(crate) const CONTAINER_HEAP_SHARE: f64 = 0.75;

/// A version of the server: major, minor and patch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version(pub(crate) u32, pub(crate) u32, pub(crate) u32);

impl Version {
    /// Parses a version such as `24.10.1`, `23.10.8.0` or `25.1.0-rc.1`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.split(['.', '-', '+']).map(|part| part.parse().ok());
        Some(Self(numbers.next()??, numbers.next()??, numbers.next()??))
    }

    /// Returns whether the server reports the volume `/` instead of that of its database.
    pub(crate) fn reports_root_volume(self) -> bool {
        (Self(24, 6, 0)..Self(24, 10, 2)).contains(&self)
    }

    /// Returns whether the server reports the unused memory instead of the available memory, which includes caches.
    pub(crate) fn reports_unused_memory(self) -> bool {
        (Self(24, 6, 0)..Self(24, 10, 0)).contains(&self)
    }

    /// Returns whether the server reports the total memory of its machine.
    pub(crate) fn reports_total_memory(self) -> bool {
        self < Self(25, 1, 0)
    }

    /// Returns the shares of its memory that the server has as its heap limit by default.
    pub(crate) fn heap_shares(self) -> &'static [f64] {
        if self.reports_total_memory() { &[CONTAINER_HEAP_SHARE, 1.0] } else { &[0.6] }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0, self.1, self.2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_versions_of_all_releases() {
        for (text, version) in [
            ("24.10.1", Some(Version(24, 10, 1))),
            ("23.10.8.0", Some(Version(23, 10, 8))),
            ("25.1.0-rc.1", Some(Version(25, 1, 0))),
            ("24.10", None),
            ("unknown_version", None),
            ("", None),
        ] {
            assert_eq!(Version::parse(text), version, "{text}");
        }
    }
}
