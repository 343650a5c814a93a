//! The responses of one round of gossip.

use std::collections::BTreeMap;

use tidegate_event::{ClusterViews, Member, MemberRole, Name, View, ViewError};

/// The results of a round, sorted by the name of the node.
pub(crate) struct Responses<'a> {
    pub(crate) all: Vec<Response<'a>>,
    pub(crate) failed: Vec<(&'a Name, &'a ViewError)>,
}

/// A node that has responded.
#[derive(Clone, Copy)]
pub(crate) struct Response<'a> {
    /// The name under which it was polled.
    pub(crate) node: &'a Name,
    /// The name under which views list it.
    pub(crate) own: &'a Name,
    pub(crate) view: &'a View,
}

impl<'a> Responses<'a> {
    pub(crate) fn of(views: &'a ClusterViews) -> Self {
        let mut all = Vec::new();
        let mut failed = Vec::new();
        for polled in &views.nodes {
            let node = &polled.node;
            match &polled.view {
                Ok(view) => all.push(Response { node, own: view.own.as_ref().unwrap_or(node), view }),
                Err(error) => failed.push((node, error)),
            }
        }
        all.sort_by_key(|response| response.node);
        failed.sort_by_key(|(node, _)| *node);
        Self { all, failed }
    }

    /// Returns whether a member was polled in this round.
    pub(crate) fn is_polled(&self, member: &Name) -> bool {
        self.all.iter().any(|response| response.own == member) || self.failed.iter().any(|(node, _)| *node == member)
    }

    /// Returns whether any view lists a member.
    pub(crate) fn is_listed(&self, member: &Name) -> bool {
        self.all.iter().any(|response| response.member(member).is_some())
    }

    /// Groups the nodes by equal views, the largest group first.
    pub(crate) fn groups(&self) -> Vec<Vec<Name>> {
        let mut groups: BTreeMap<u128, Vec<Name>> = BTreeMap::new();
        for response in &self.all {
            groups.entry(response.view.digest).or_default().push(response.node.clone());
        }
        let mut groups: Vec<Vec<Name>> = groups.into_values().collect();
        groups.sort_by(|a, b| b.len().cmp(&a.len()).then_with(|| a.cmp(b)));
        groups
    }
}

/// Returns the members for which `predicate` holds in a view, each with the nodes that report it.
pub(crate) fn reported<'a>(
    responses: &[Response<'a>],
    predicate: impl Fn(&Member) -> bool,
) -> BTreeMap<&'a Name, Vec<Name>> {
    let mut members: BTreeMap<&Name, Vec<Name>> = BTreeMap::new();
    for response in responses {
        for member in response.view.members.iter().filter(|member| predicate(member)) {
            members.entry(&member.node).or_default().push(response.node.clone());
        }
    }
    members
}

pub(crate) fn is_live_leader(member: &Member) -> bool {
    member.alive && member.role == MemberRole::Leader
}

impl<'a> Response<'a> {
    pub(crate) fn member(&self, name: &Name) -> Option<&'a Member> {
        self.view.members.iter().find(|member| member.node == *name)
    }

    /// Returns its own entry. A single node often lists itself under another name.
    pub(crate) fn own_member(&self) -> Option<&'a Member> {
        self.view.own_member().or(self
            .view
            .members
            .first()
            .filter(|_| self.view.own.is_none() && self.view.members.len() == 1))
    }

    pub(crate) fn lists_as_dead(&self, name: &Name) -> bool {
        self.member(name).is_some_and(|member| !member.alive)
    }

    /// Returns whether it lists itself as the leader.
    pub(crate) fn leads(&self) -> bool {
        self.own_member().is_some_and(is_live_leader)
    }

    /// Returns the number of voters in its view that follow a leader or catch up.
    pub(crate) fn followers(&self) -> usize {
        let follows = |member: &&Member| matches!(member.role, MemberRole::Follower | MemberRole::CatchingUp);
        self.view.members.iter().filter(|member| member.alive && !member.read_only).filter(follows).count()
    }

    /// Returns the live leaders in its view.
    pub(crate) fn leaders(&self) -> impl Iterator<Item = &'a Name> + use<'a> {
        self.view.members.iter().filter(|member| is_live_leader(member)).map(|member| &member.node)
    }

    /// Returns the number of voting members in its view, including dead ones.
    pub(crate) fn voters(&self) -> usize {
        self.view.members.iter().filter(|member| !member.read_only).count()
    }

    pub(crate) fn live_voters(&self) -> usize {
        self.view.members.iter().filter(|member| member.alive && !member.read_only).count()
    }
}
