//! The versions of KurrentDB that should be upgraded, from its release schedule and release notes in December 2026.
//! The manual of the source has the same table.

use std::ops::Range;

use crate::version::Version;

/// A reason to upgrade.
pub(super) struct Flaw {
    /// The affected versions. Each range has both ends, so that newer versions and builds with `0.0.0` get no advice.
    pub(super) versions: &'static [Range<Version>],
    /// The words after "runs a version".
    pub(super) problem: &'static str,
    pub(super) remedy: &'static str,
}

pub(super) const FLAWS: [Flaw; 5] = [
    Flaw {
        versions: &[Version(20, 6, 0)..Version(24, 10, 0), Version(25, 0, 0)..Version(25, 2, 0)],
        problem: "without support",
        remedy: "It gets no more fixes, so upgrade to a supported version",
    },
    Flaw {
        versions: &[Version(22, 10, 0)..Version(22, 10, 5), Version(23, 10, 0)..Version(23, 10, 1)],
        problem: "that can leak passwords through custom projections (CVE-2024-26133)",
        remedy: "Upgrade, then change the passwords; 22.10.5 and 23.10.1 have the fix",
    },
    Flaw {
        versions: &[Version(22, 10, 0)..Version(22, 10, 6), Version(23, 6, 0)..Version(23, 10, 2)],
        problem: "that can omit the events of explicit transactions from $all",
        remedy: "Upgrade if TCP clients have written such transactions; 22.10.6 and 23.10.2 have the fix",
    },
    Flaw {
        versions: &[Version(22, 10, 0)..Version(24, 10, 14), Version(25, 0, 0)..Version(26, 0, 3)],
        problem: "that can store a wrong checkpoint for a pinned persistent subscription",
        remedy: "Upgrade if you use a pinned consumer strategy; 24.10.14, 26.0.3 and 26.1.0 have the fix",
    },
    Flaw {
        versions: &[Version(25, 1, 0)..Version(25, 1, 1)],
        problem: "that can lose track of the streams of a multi-stream append",
        remedy: "Upgrade before you use such appends; 25.1.1 has the fix",
    },
];

impl Flaw {
    pub(super) fn affects(&self, version: Version) -> bool {
        self.versions.iter().any(|range| range.contains(&version))
    }
}
