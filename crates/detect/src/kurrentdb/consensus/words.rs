//! Names and lists in the texts of alerts.

use tidegate_event::Name;
use tidegate_event::internal::host;

use crate::remedy::plain_name;

/// The most names in a list, so that an alert fits on a phone.
const MAX_NAMES: usize = 5;

/// Joins names: `a, b and c`.
pub(crate) fn list(names: &[Name]) -> String {
    let text = match names {
        [] => "none".to_owned(),
        [one] => one.to_string(),
        _ if names.len() > MAX_NAMES => {
            format!("{} and {} more", names[..MAX_NAMES].join(", "), names.len() - MAX_NAMES)
        }
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    };
    plain_name(&text)
}

/// Joins the hosts of nodes.
pub(crate) fn machines(nodes: &[Name]) -> String {
    let mut machines: Vec<Name> = nodes.iter().map(|node| host(node).into()).collect();
    machines.dedup();
    list(&machines)
}

/// Returns the names with a verb that takes an `s` in the singular: `a lists`, `a and b list`.
pub(super) fn with_verb(names: &[Name], verb: &str) -> String {
    let ending = if names.len() == 1 { "s" } else { "" };
    format!("{} {verb}{ending}", list(names))
}
