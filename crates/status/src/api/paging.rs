use axum::http::{StatusCode, Uri};
use serde::Serialize;
use tidegate_event::text;
use tidegate_router::IssueFilter;

use crate::intake::quoted;
use crate::response::Refusal;

/// Each issue needs a look-up in the store for each integration, and the router saves to the same store.
const MAX_LIMIT: usize = 200;
const DEFAULT_LIMIT: usize = 100;

/// The parameters of all lists.
const PARAMETERS: [&str; 2] = ["limit", "after"];

/// The parameters of a list.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Paging {
    limit: usize,
    after: Option<String>,
    /// Only issues of this cluster.
    pub(crate) cluster: Option<String>,
    /// Only issues that match.
    pub(crate) filter: IssueFilter,
}

/// A part of a list.
#[derive(Debug, Serialize)]
pub(crate) struct Page<T> {
    pub(crate) items: Vec<T>,
    /// The number of items in the whole list.
    pub(crate) total: usize,
    /// The value of `after` for the next page; `None` on the last one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) next: Option<String>,
}

impl Paging {
    /// Reads the parameters of a list without filters.
    pub(crate) fn parse(uri: &Uri) -> Result<Self, Refusal> {
        Self::parse_known(uri, &PARAMETERS)
    }

    /// Reads the parameters of the list of issues, which has a cluster and a filter.
    pub(crate) fn parse_with_cluster(uri: &Uri) -> Result<Self, Refusal> {
        Self::parse_known(uri, &["limit", "after", "cluster", "q"])
    }

    fn parse_known(uri: &Uri, known: &[&str]) -> Result<Self, Refusal> {
        let mut paging = Self { limit: DEFAULT_LIMIT, ..Self::all() };
        for (name, value) in form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()) {
            if !known.contains(&&*name) {
                return Err(unknown(&name, known));
            }
            match &*name {
                "limit" => paging.limit = limit(&value)?,
                "after" => paging.after = Some(value.into_owned()),
                "q" => paging.filter = filter(&value)?,
                _ => paging.cluster = Some(value.into_owned()),
            }
        }
        Ok(paging)
    }

    /// Reads the parameters of the list of clusters. `name` is a part of the name of a cluster.
    pub(crate) fn parse_with_name(uri: &Uri) -> Result<Self, Refusal> {
        Self::parse_known(uri, &["limit", "after", "name"])
    }

    /// Returns parameters for a short list without pages.
    pub(crate) fn all() -> Self {
        Self { limit: usize::MAX, after: None, cluster: None, filter: IssueFilter::default() }
    }

    pub(crate) fn with_limit(self, limit: usize) -> Self {
        Self { limit, ..self }
    }

    pub(crate) fn with_after(self, after: Option<String>) -> Self {
        Self { after, ..self }
    }

    /// Selects a page of `items`, in the order of `position`. The position is unique, and the same in each request: items
    /// that appear or disappear between two requests do not move others to another page.
    pub(crate) fn select<T>(self, items: impl IntoIterator<Item = T>, position: impl Fn(&T) -> String) -> Page<T> {
        let mut items: Vec<(String, T)> = items.into_iter().map(|item| (position(&item), item)).collect();
        let total = items.len();
        if let Some(after) = self.after {
            items.retain(|(position, _)| *position > after);
        }
        items.sort_by(|(one, _), (other, _)| one.cmp(other));
        let has_more = items.len() > self.limit;
        items.truncate(self.limit);
        let next = items.last().filter(|_| has_more).map(|(position, _)| position.clone());
        Page { items: items.into_iter().map(|(_, item)| item).collect(), total, next }
    }
}

impl<T> Page<T> {
    pub(crate) fn map<U>(self, convert: impl FnMut(T) -> U) -> Page<U> {
        Page { items: self.items.into_iter().map(convert).collect(), total: self.total, next: self.next }
    }
}

fn filter(value: &str) -> Result<IssueFilter, Refusal> {
    value.parse().map_err(|error| Refusal::new(StatusCode::BAD_REQUEST, format!("`q` is not a valid filter: {error}")))
}

fn limit(value: &str) -> Result<usize, Refusal> {
    value.parse().ok().filter(|limit| (1..=MAX_LIMIT).contains(limit)).ok_or_else(|| {
        let reason = format!("`limit` is {}; it must be a number from 1 to {MAX_LIMIT}", quoted(value));
        Refusal::new(StatusCode::BAD_REQUEST, reason)
    })
}

fn unknown(name: &str, known: &[&str]) -> Refusal {
    let advice = match text::nearest(name, known.iter().copied()) {
        Some(name) => format!("did you mean `{name}`?"),
        None => format!("valid parameters: {}", known.join(", ")),
    };
    Refusal::new(StatusCode::BAD_REQUEST, format!("unknown parameter {}; {advice}", quoted(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(query: &str) -> Result<Paging, Refusal> {
        Paging::parse(&format!("/issues?{query}").parse().expect("an address"))
    }

    #[test]
    fn pages_contain_each_item_once_although_the_list_changes() {
        let names = |numbers: &[u32]| numbers.iter().map(u32::to_string).collect::<Vec<_>>();
        let first = parse("limit=2").expect("valid").select(names(&[4, 1, 3, 5]), String::clone);
        assert_eq!((first.items, first.total), (names(&[1, 3]), 4));
        let after = first.next.expect("another page");
        let second = parse(&format!("limit=2&after={after}")).expect("valid");
        let second = second.select(names(&[1, 2, 4, 5]), String::clone);
        assert_eq!((second.items, second.next), (names(&[4, 5]), None));
    }

    #[test]
    fn invalid_parameters_are_refused() {
        for (query, expected) in [
            ("limit=0", "`limit` is \"0\"; it must be a number from 1 to 200"),
            ("limit=x", "`limit` is \"x\""),
            ("limits=5", "unknown parameter \"limits\"; did you mean `limit`?"),
            ("x=5", "unknown parameter \"x\"; valid parameters: limit, after"),
        ] {
            let reasons = parse(query).expect_err(query).reasons;
            assert!(reasons[0].starts_with(expected), "{reasons:?}");
        }
    }
}
