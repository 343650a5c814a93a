//! Keeps the names and labels of scraped series through the translation of Prometheus and compatible receivers.
//!
//! They append the unit to a name, move or add `_total` to the end for a monotonic sum, and overwrite `job` and `instance`.
//!
//! The sink sends no staleness markers, so queries return a series for five more minutes after it has ended.

use std::borrow::Cow;

use tidegate_event::Labels;

/// The ends of the series of a histogram that has one of tidegate's names.
const HISTOGRAM_PARTS: [&str; 4] = ["_bucket", "_sum", "_distribution_count", "_seconds_count"];

/// Returns whether a name is already in the style of Prometheus. tidegate's own have dots.
fn is_scraped(name: &str) -> bool {
    !name.contains('.')
}

/// Returns whether a counter can be marked as monotonic without getting a wrong name.
pub(crate) fn may_be_monotonic(name: &str) -> bool {
    if is_scraped(name) {
        name.strip_suffix("_total").is_some_and(|rest| !has_word(rest, "total"))
    } else {
        !HISTOGRAM_PARTS.iter().any(|part| name.ends_with(part))
    }
}

/// Returns whether a metric can have its unit without getting a wrong name.
pub(crate) fn may_have_unit(name: &str, unit: &str) -> bool {
    match unit {
        // Counts have this unit too, which would add `_ratio`.
        "1" => false,
        "s" if has_word(name, "seconds") => true,
        "By" if has_word(name, "bytes") => true,
        _ => !is_scraped(name),
    }
}

/// Returns the attribute for one of the `labels`. As in a scrape, `job` and `instance` get the prefix `exported_`.
pub(crate) fn attribute_name<'a>(label: &'a str, labels: &Labels) -> Cow<'a, str> {
    let mut name = Cow::Borrowed(label);
    while matches!(label, "job" | "instance") && labels.value(&name).is_some() {
        name = format!("exported_{name}").into();
    }
    name
}

fn has_word(name: &str, word: &str) -> bool {
    name.split('_').any(|part| part == word)
}
