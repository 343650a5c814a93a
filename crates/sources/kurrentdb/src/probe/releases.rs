//! The versions of KurrentDB that should be upgraded, from its release schedule and release notes in December 2026.

use std::ops::Range;

use crate::version::Version;

/// The first version whose clusters need a license.
const FIRST_LICENSED: Version = Version(26, 2, 0);

/// A reason to upgrade.
pub(super) struct Flaw {
    /// The affected versions. Each range has both ends, so that newer versions and builds with `0.0.0` get no advice.
    versions: &'static [Range<Version>],
    /// The words after "runs a version".
    pub(super) problem: &'static str,
    /// `VERSION` stands for the version to upgrade to.
    remedy: &'static str,
}

pub(super) const FLAWS: [Flaw; 9] = [
    Flaw {
        versions: &[Version(20, 6, 0)..Version(24, 10, 0), Version(25, 0, 0)..Version(25, 2, 0)],
        problem: "without support",
        remedy: "It gets no more fixes, so upgrade to VERSION",
    },
    Flaw {
        versions: &[Version(22, 10, 0)..Version(22, 10, 5), Version(23, 10, 0)..Version(23, 10, 1)],
        problem: "that can leak passwords through custom projections (CVE-2024-26133)",
        remedy: "Upgrade to VERSION, then change the passwords",
    },
    Flaw {
        versions: &[Version(22, 10, 0)..Version(22, 10, 6), Version(23, 6, 0)..Version(23, 10, 2)],
        problem: "that can omit the events of explicit transactions from $all",
        remedy: "Upgrade to VERSION if TCP clients have written such transactions",
    },
    Flaw {
        versions: &[Version(22, 10, 0)..Version(24, 10, 14), Version(25, 0, 0)..Version(26, 0, 3)],
        problem: "that can store a wrong checkpoint for a pinned persistent subscription",
        remedy: "Upgrade to VERSION if you use a pinned consumer strategy",
    },
    Flaw {
        versions: &[Version(25, 1, 0)..Version(25, 1, 1)],
        problem: "that can lose track of the streams of a multi-stream append",
        remedy: "Upgrade to VERSION before you use such appends",
    },
    Flaw {
        versions: &[Version(25, 1, 0)..Version(26, 0, 4), Version(26, 1, 0)..Version(26, 1, 2)],
        problem: "that can lose parked messages, or stall a projection, after a failed write",
        remedy: "Upgrade to VERSION if you use persistent subscriptions or projections",
    },
    Flaw {
        versions: &[Version(26, 1, 0)..Version(26, 1, 1)],
        problem: "that lets a privileged reader of $all read files and send requests from the server (GHSA-r8vq-5875-cq97)",
        remedy: "Upgrade to VERSION",
    },
    Flaw {
        versions: &[Version(26, 2, 0)..Version(26, 2, 1)],
        problem: "whose scavenges fail on RHEL 8 and Ubuntu 20.04",
        remedy: "Upgrade to VERSION if you use one of these systems",
    },
    Flaw {
        versions: &[Version(26, 2, 0)..Version(26, 2, 2)],
        problem: "that leaks a little memory with each gRPC streaming call",
        remedy: "Upgrade to VERSION",
    },
];

impl Flaw {
    pub(super) fn affects(&self, version: Version) -> bool {
        self.fixed_in(version).is_some()
    }

    /// Returns the advice for a cluster whose nodes run versions up to `newest`.
    pub(super) fn remedy(&self, newest: Version) -> String {
        let target = upgrade_target(newest);
        let remedy = self.remedy.replace("VERSION", &target.to_string());
        if target < FIRST_LICENSED {
            return remedy;
        }
        format!("{remedy}. From 26.2, a cluster of several nodes needs a license, and shuts down without one")
    }

    /// Returns the next version without this flaw; `None` if `version` does not have it.
    fn fixed_in(&self, version: Version) -> Option<Version> {
        self.versions.iter().find(|range| range.contains(&version)).map(|range| range.end)
    }
}

/// Returns the first version from `version` on that has no known flaw. It is in the same release line if that has one.
fn upgrade_target(mut version: Version) -> Version {
    while let Some(fixed) = FLAWS.iter().find_map(|flaw| flaw.fixed_in(version)) {
        version = fixed;
    }
    version
}
