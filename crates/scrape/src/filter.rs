use tidegate_exposition::Part;
use wildmatch::WildMatch;

/// Selects metrics by name.
#[derive(Debug, Clone)]
pub struct Filter {
    /// Empty: all except buckets.
    include: Vec<WildMatch>,
    buckets: Vec<WildMatch>,
    exclude: Vec<WildMatch>,
}

impl Filter {
    /// Creates a filter from patterns with `*` and `?`. An empty `include` selects all metrics.
    pub fn new(include: &[String], exclude: &[String]) -> Self {
        let patterns = |patterns: &[String], is_relevant: &dyn Fn(&str) -> bool| {
            patterns.iter().filter(|pattern| is_relevant(pattern)).map(|pattern| WildMatch::new(pattern)).collect()
        };
        Self {
            include: patterns(include, &|_| true),
            buckets: patterns(include, &|pattern| pattern.ends_with("_bucket")),
            exclude: patterns(exclude, &|_| true),
        }
    }

    /// Returns whether to convert the metric `name`, which is a `part` of its family. A bucket needs a pattern that
    /// ends with `_bucket`.
    pub fn includes(&self, name: &str, part: Part) -> bool {
        let matches = |patterns: &[WildMatch]| patterns.iter().any(|pattern| pattern.matches(name));
        let is_included = match part {
            Part::Bucket => matches(&self.buckets),
            _ => self.include.is_empty() || matches(&self.include),
        };
        is_included && !matches(&self.exclude)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn includes(include: &[&str], exclude: &[&str], name: &str) -> bool {
        let owned = |patterns: &[&str]| patterns.iter().copied().map(str::to_owned).collect::<Vec<_>>();
        let part = if name.ends_with("_bucket") { Part::Bucket } else { Part::Value };
        Filter::new(&owned(include), &owned(exclude)).includes(name, part)
    }

    #[test]
    fn selects_by_patterns() {
        let name = "kurrentdb.io_bytes";
        for (include, exclude, expected) in [
            (&[][..], &[][..], true),
            (&["*"], &[], true),
            (&["kurrentdb.io_*"], &[], true),
            (&["kurrentdb.i?_bytes"], &[], true),
            (&["kurrentdb.gc_*"], &[], false),
            (&["kurrentdb.gc_*", "kurrentdb.io_*"], &[], true),
            (&[], &["*.io_*"], false),
            (&["kurrentdb.io_*"], &["*"], false),
            (&["io_bytes"], &[], false),
        ] {
            assert_eq!(includes(include, exclude, name), expected, "{include:?} {exclude:?}");
        }
    }

    #[test]
    fn buckets_need_a_pattern_for_buckets() {
        let name = "kurrentdb.gossip_latency_seconds_bucket";
        for (include, exclude, expected) in [
            (&[][..], &[][..], false),
            (&["*"], &[], false),
            (&["kurrentdb.gossip*"], &[], false),
            (&["kurrentdb.gossip*_bucket"], &[], true),
            (&["*_bucket"], &["*latency*"], false),
        ] {
            assert_eq!(includes(include, exclude, name), expected, "{include:?} {exclude:?}");
        }
    }
}
