//! The check of the fuzzer `gossip`.

use std::sync::{Arc, LazyLock};

use tidegate_event::{ClusterViews, NodeView, ViewError, ViewErrorKind};

use crate::KurrentDb;
use crate::gossip::tracker::{ClusterTracker, Observations};
use crate::gossip::{Gossip, NodeGossip};

/// The longest error message expected, in bytes.
const MESSAGE_LIMIT: usize = 1_000;

static SOURCE: LazyLock<Option<KurrentDb>> =
    LazyLock::new(|| KurrentDb::builder("orders").with_nodes(["http://node.invalid"]).build().ok());

/// Parses the response bodies of a round, one for each node, and assembles the cluster views.
///
/// # Panics
/// If an invariant is violated.
pub fn gossip(bodies: &[&[u8]]) {
    // The last node sends the same body as the first.
    let bodies = || bodies.iter().chain(bodies.first()).enumerate();
    let responses = || bodies().map(|(number, body)| parse(number, body)).collect::<Vec<_>>();
    let Some(source) = &*SOURCE else { unreachable!("the settings are valid") };
    let mut tracker = ClusterTracker::new(Arc::clone(&source.inner.gossip), None);
    for _ in 0..2 {
        let mut responses = responses();
        tracker.screen(&mut responses, chrono::DateTime::UNIX_EPOCH);
        let views = tracker.track(responses, &Observations::default()).views;
        assert_eq!(views.nodes.len(), bodies().count(), "one view for each node");
        check_first_and_last_are_equal(&views);
    }
}

fn parse(number: usize, body: &[u8]) -> NodeGossip {
    let gossip = Gossip::parse(body).map_err(|message| {
        assert!(!message.is_empty() && message.len() < MESSAGE_LIMIT, "{message}");
        ViewError { kind: ViewErrorKind::Malformed, message }
    });
    if let Ok(gossip) = &gossip {
        assert_eq!(Gossip::parse(body).as_ref(), Ok(gossip));
        assert!(gossip.members.iter().all(|member| member.state != "Manager"), "placeholders are not members");
    }
    // Without a port, no member can advertise this name, which would merge two responses.
    (format!("node{number}").into(), gossip)
}

fn check_first_and_last_are_equal(views: &ClusterViews) {
    let digest = |node: Option<&NodeView>| Some(node?.view.as_ref().ok()?.digest);
    assert_eq!(digest(views.nodes.first()), digest(views.nodes.last()));
}
