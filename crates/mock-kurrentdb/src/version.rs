use std::fmt;

/// A version of the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
#[non_exhaustive]
pub enum Version {
    /// 23.10: gossip has no internal HTTP addresses. The rest is the same as in 24.10.
    V23_10,
    /// 24.10: metrics are named `eventstore_…`, in the text format only.
    V24_10,
    /// 25.0: metrics are named `kurrentdb_…` and have scopes, and OpenMetrics is available.
    V25_0,
    /// 26.1: adds the metrics of ASP.NET, omits old statuses, and reports 60 % of the memory as its total. The default.
    #[default]
    V26_1,
    /// 26.1.2: the same as 26.1, but tidegate does not advise an upgrade.
    V26_1_2,
}

impl Version {
    /// Returns the major version.
    pub(crate) fn major(self) -> u32 {
        match self {
            Self::V23_10 => 23,
            Self::V24_10 => 24,
            Self::V25_0 => 25,
            Self::V26_1 | Self::V26_1_2 => 26,
        }
    }

    /// Returns the default data folder of the packages.
    pub(crate) fn data_folder(self) -> &'static str {
        if self >= Self::V25_0 { "/var/lib/kurrentdb" } else { "/var/lib/eventstore" }
    }

    /// Returns the reported size of `total` bytes of memory. From 25.1 on it is the limit of the garbage collector.
    pub(crate) fn memory_total(self, total: u64) -> u64 {
        if self >= Self::V26_1 { total / 5 * 3 + total % 5 * 3 / 5 } else { total }
    }
}

/// The version number in responses.
impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::V23_10 => "23.10.8",
            Self::V24_10 => "24.10.6",
            Self::V25_0 => "25.0.1",
            Self::V26_1 => "26.1.0",
            Self::V26_1_2 => "26.1.2",
        })
    }
}
