//! Finds the leader of a cluster.

use std::collections::BTreeSet;

use tidegate_event::Name;

use super::responses::{Response, Responses};

/// Returns the leaders of a cluster with this number of voters.
///
/// A leader counts if a view with a majority of live voters lists it, and its own view does too: a leader that is cut
/// off still considers itself the leader for some seconds.
pub(super) fn find(responses: &Responses<'_>, voters: usize) -> Vec<Name> {
    let has_majority = |response: &&Response<'_>| response.live_voters() > voters / 2;
    let is_confirmed = |leader: &&Name| {
        let own = responses.all.iter().find(|response| response.own == *leader);
        own.is_none_or(|own| has_majority(&own) && own.leaders().any(|name| name == *leader))
    };
    let listed: BTreeSet<&Name> = responses.all.iter().filter(has_majority).flat_map(Response::leaders).collect();
    let leaders: Vec<Name> = listed.into_iter().filter(is_confirmed).cloned().collect();
    if leaders.is_empty() { followed_leader(responses).into_iter().collect() } else { leaders }
}

/// Returns the node that reports itself as the leader, has followers, and is the leader in all views.
///
/// Without a majority, it would step down within seconds. So if it stays, the expected size of the cluster is too large.
fn followed_leader(responses: &Responses<'_>) -> Option<Name> {
    let is_leading = |leader: &&Response<'_>| responses.all.iter().all(|view| view.leaders().eq([leader.own]));
    responses.all.iter().filter(|response| response.live_voters() > 1).find(is_leading).map(|leader| leader.own.clone())
}
