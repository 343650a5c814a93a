//! The page with the coverage of all clusters and machines.

use std::collections::BTreeSet;

use askama::Template;
use axum::extract::State;
use axum::http::Uri;
use tidegate_router::{Coverage, CoverageState};

use super::layout::Layout;
use super::{Html, ITEMS, Shared, html};
use crate::api::coverage;
use crate::api::paging::{Page, Paging};

#[derive(Template)]
#[template(path = "coverage.html")]
struct CoveragePage {
    layout: Layout,
    all: Page<Coverage>,
}

pub(super) async fn show(State(monitor): Shared, uri: Uri) -> Html {
    let all = coverage::list(&monitor, Paging::parse(&uri)?.with_limit(ITEMS)).await?;
    Ok(html(&CoveragePage { layout: Layout::new(&monitor, "Coverage"), all }))
}

/// Returns a sentence with the number of kinds that are not watched; `None` if all are.
pub(super) fn summary(all: &[Coverage]) -> Option<String> {
    let mut kinds = BTreeSet::new();
    let mut affected = Vec::new();
    for coverage in all.iter().filter(|coverage| !coverage.resource.is_empty()) {
        let not_watched = coverage.kinds(CoverageState::NotWatched);
        affected.extend((!not_watched.is_empty()).then_some(coverage));
        kinds.extend(not_watched);
    }
    let subject =
        if kinds.len() == 1 { "1 kind of issue is".to_owned() } else { format!("{} kinds of issue are", kinds.len()) };
    match affected.as_slice() {
        [] => None,
        [one] => Some(format!("{subject} not watched on {}.", one.name())),
        many => Some(format!("{subject} not watched on one or more of {} clusters and machines.", many.len())),
    }
}
