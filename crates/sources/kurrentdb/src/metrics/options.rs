use tidegate_event::Resource;

use crate::platform::Platform;

/// The settings of a [`Reader`](super::Reader).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReaderOptions {
    pub(crate) node: Resource,
    pub(crate) physical_cores: Option<u32>,
    pub(crate) physical_memory: Option<u64>,
    pub(crate) is_standard: bool,
    pub(crate) has_original_names: bool,
    pub(crate) platform: Platform,
    pub(crate) include: Vec<String>,
    pub(crate) exclude: Vec<String>,
    pub(crate) most_samples: usize,
}

/// About thirty times the number of samples of a server with hundreds of subscriptions and projections.
const MOST_SAMPLES: usize = 50_000;

impl ReaderOptions {
    /// Creates the default options for `node`, the resource of all samples.
    pub fn new(node: Resource) -> Self {
        Self {
            node,
            physical_cores: None,
            physical_memory: None,
            is_standard: true,
            has_original_names: false,
            platform: Platform::default(),
            include: Vec::new(),
            exclude: Vec::new(),
            most_samples: MOST_SAMPLES,
        }
    }

    /// Sets the number of physical cores of the machine, which the server does not report. 0 means unknown. Default:
    /// unknown; then the core load is unknown too.
    pub fn with_physical_cores(mut self, cores: u32) -> Self {
        self.physical_cores = (cores > 0).then_some(cores);
        self
    }

    /// Sets the memory of the machine in bytes, or of its container if limited. The server does not report it from
    /// version 25.1 on. 0 means unknown. Default: unknown; then the memory usage is known only for servers up to 24.10.
    pub fn with_physical_memory(mut self, bytes: u64) -> Self {
        self.physical_memory = (bytes > 0).then_some(bytes);
        self
    }

    /// Sets whether to create standard samples; `false` if a host source measures the same machine. Default: `true`.
    pub fn with_standard(mut self, is_standard: bool) -> Self {
        self.is_standard = is_standard;
        self
    }

    /// Sets the metrics to convert, as patterns with `*` and `?` for names such as `kurrentdb.io_bytes`. Histogram
    /// buckets need a pattern that ends with `_bucket`. Standard samples are always created. Default, also for an empty
    /// list: all except buckets.
    pub fn with_include(mut self, patterns: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.include = patterns.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the metrics to exclude, as patterns of the same form. Default: none.
    pub fn with_exclude(mut self, patterns: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.exclude = patterns.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the limit of samples for one response, without the standard ones. [`Scrape::over`](super::Scrape::over)
    /// counts those beyond it. Default: 50,000.
    pub fn with_most_samples(mut self, most: usize) -> Self {
        self.most_samples = most;
        self
    }

    /// Adds the alternative of a host source to a fix. In Kubernetes, that source measures a machine and not a node.
    pub(super) fn or_host_source(&self, fix: &str, for_pod: &str) -> String {
        match self.platform {
            Platform::Kubernetes => format!("{fix}{for_pod}"),
            Platform::Systemd | Platform::Docker => format!("{fix}, or run an agent with a host source on the node"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Reader;

    #[test]
    fn no_host_source_is_advised_for_a_pod() {
        let body = "eventstore_sys_mem_bytes{kind=\"free\"} 1\n# EOF\n";
        for (platform, advised) in [(Platform::Kubernetes, 0), (Platform::Docker, 2)] {
            let mut reader = Reader::new(ReaderOptions { platform, ..ReaderOptions::new(Resource::new()) });
            let scrape = reader
                .read(body.as_bytes(), "application/openmetrics-text", chrono::DateTime::UNIX_EPOCH)
                .expect("metrics");
            let fixes: Vec<_> = scrape.missing.iter().filter(|one| one.why.contains("set physical_")).collect();
            assert_eq!(fixes.len(), 2);
            assert_eq!(fixes.iter().filter(|one| one.why.contains("host source")).count(), advised);
        }
    }
}
