//! Explains why the source has no samples with a name.

use tidegate_exposition::Part;
use tidegate_scrape::Filter;

use super::names;

/// The metrics that become standard samples, with the prefix of those.
const STANDARD: [(&str, &str); 3] =
    [("sys_load_avg", "system.load"), ("sys_mem_bytes", "system.memory"), ("sys_disk_bytes", "system.filesystem")];

/// Returns why no sample is named `name`; `None` if one can be, or if the name is not one of KurrentDB.
pub(crate) fn why_unread(name: &str, filter: &Filter) -> Option<String> {
    let short = name.strip_prefix("kurrentdb.").or_else(|| names::without_prefix(name))?;
    let short = names::current(short.strip_suffix("_total").unwrap_or(short));
    if let Some((_, prefix)) = STANDARD.iter().find(|(metric, _)| *metric == short) {
        return Some(format!("the KurrentDB source converts it to `{prefix}.*`; use one of those metrics"));
    }
    let converted = format!("kurrentdb.{short}");
    if converted != name {
        return Some(format!("the KurrentDB source renames it; use `{}`", converted.escape_debug()));
    }
    let is_bucket = name.ends_with("_bucket");
    if filter.includes(name, if is_bucket { Part::Bucket } else { Part::Value }) {
        return None;
    }
    let advice = if is_bucket {
        "buckets need a pattern in `include` that ends with `_bucket`, such as [\"*\", \"*_seconds_bucket\"]"
    } else {
        "change `include` or `exclude`"
    };
    Some(format!("the KurrentDB source leaves it out; {advice}"))
}
