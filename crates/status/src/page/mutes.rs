//! The mutes next to an issue, a node or a cluster, and the short form for a new one.

use askama::Template;
use axum::Extension;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use tidegate_event::{IssueEvent, IssueKey, Name, Origin, Resource};
use tidegate_router::{ISSUE_DIGEST, Mute, MuteMatcher, Selector, is_group};

use super::form::{Form, Submitted};
use super::preview::Preview;
use super::{Html, Layout, Shared, html, list, maintenance, see};
use crate::api::mutes;
use crate::monitor::{Current, Deliveries};
use crate::response::Refusal;

/// Where the browser goes after a change.
pub(super) const LIST: &str = "/#mutes";

#[derive(Template)]
#[template(path = "mute.html")]
struct MutePage {
    layout: Layout,
    /// The criteria that can be chosen, the narrowest first, each with the open issues that it covers.
    choices: Vec<(MuteMatcher, Preview)>,
}

/// Shows the form for the issues that the address names.
pub(super) async fn form(State(monitor): Shared, uri: Uri) -> Html {
    let (mut kind, mut resource) = (None, Resource::new());
    for (name, value) in form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()) {
        let value = Some(Name::from(&*value));
        match &*name {
            "kind" => kind = value,
            "cluster" => resource.cluster = value,
            "node" => resource.node = value,
            "part" => resource.part = value,
            _ => {}
        }
    }
    let mut choices = choices(kind, resource);
    if choices.is_empty() {
        let reason = "the URL selects no issues; use the link next to an issue, a node or a cluster";
        return Err(Refusal::new(StatusCode::BAD_REQUEST, reason));
    }
    if let Some(restart) = choices.first().and_then(rolling_restart) {
        choices.insert(0, restart);
    }
    let current = monitor.current().await?;
    let preview = move |choice: MuteMatcher| {
        let preview = preview(&choice, &current);
        (choice, preview)
    };
    let choices = monitor.read(async move |_| Ok(choices.into_iter().map(preview).collect())).await?;
    Ok(html(&MutePage { layout: Layout::new(&monitor, "Mute alerts"), choices }))
}

/// Returns the open issues that a mute would hold. It reads all issues.
pub(super) fn preview(matcher: &MuteMatcher, current: &Current) -> Preview {
    let issues = current.snapshot.issues.iter().filter(|issue| !is_group(&issue.key));
    let mut covered: Vec<_> = issues.filter(|issue| covers(matcher, issue, &current.deliveries)).collect();
    covered.sort_by_cached_key(|issue| list::rank(issue));
    Preview::new(&covered)
}

/// Returns whether a mute would hold an issue. A mute of a digest holds the issues in it.
fn covers(choice: &MuteMatcher, issue: &IssueEvent, deliveries: &Deliveries) -> bool {
    if choice.kind.as_deref() != Some(ISSUE_DIGEST) {
        return choice.holds_episode(issue, &issue.label_view(), None);
    }
    let mut digests = deliveries.iter().filter(|(_, deliveries)| deliveries.get(issue.episode).is_in_digest);
    digests.any(|(name, _)| choice.matches(&IssueKey::new(ISSUE_DIGEST, Resource::new().with_part(name.clone())), name))
}

/// Returns the named issues, then all issues of their node, and of their cluster.
fn choices(kind: Option<Name>, resource: Resource) -> Vec<MuteMatcher> {
    let node = resource.without_part();
    let cluster = Resource { node: None, ..node.clone() };
    let mut choices = vec![MuteMatcher::new().with_resource(resource)];
    choices[0].kind = kind;
    choices.extend([node, cluster].map(|resource| MuteMatcher::new().with_resource(resource)));
    choices.retain(|choice| !choice.is_empty());
    choices.dedup();
    choices
}

/// Narrows the choice of a whole cluster to the issues of a rolling restart. Returns `None` for other choices.
fn rolling_restart(choice: &MuteMatcher) -> Option<MuteMatcher> {
    if !is_whole_cluster(choice) {
        return None;
    }
    let labels = MuteMatcher::rolling_restart_labels().ok()?;
    Some(choice.clone().with_labels(Selector::new(labels)).with_own_issues(true))
}

fn is_whole_cluster(choice: &MuteMatcher) -> bool {
    choice.kind.is_none() && matches!(choice.resource, Resource { cluster: Some(_), node: None, part: None })
}

/// Returns the text of a choice. Only that of a rolling restart has label matchers.
fn label(choice: &MuteMatcher) -> String {
    if !choice.labels.is_empty() {
        format!(
            "a rolling restart of {}: nodes that are down, and leader changes. An outage still pages",
            choice.resource
        )
    } else if is_whole_cluster(choice) {
        format!("{choice}. This also hides an outage")
    } else {
        choice.to_string()
    }
}

/// Returns the criteria as the query of an address, which the forms and [`add`] read.
pub(super) fn query(matcher: &MuteMatcher) -> String {
    let Resource { cluster, node, part } = &matcher.resource;
    let labels = (!matcher.labels.matchers.is_empty()).then(|| Name::from(matcher.labels.matchers.to_string()));
    let criteria = [("kind", &matcher.kind), ("cluster", cluster), ("node", node), ("part", part), ("labels", &labels)];
    let criteria = criteria.into_iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
    form_urlencoded::Serializer::new(String::new()).extend_pairs(criteria).finish()
}

pub(super) async fn add(State(monitor): Shared, Extension(form): Submitted) -> Html {
    let mut request = maintenance::request(&form)?;
    // The names must be those of the preview. An empty one is refused, because it would match more without that criterion.
    [request.kind, request.cluster, request.node, request.part] =
        ["kind", "cluster", "node", "part"].map(|name| form.get(name).map(Name::from));
    mutes::add(&monitor, request).await.map(|_| see(LIST))
}

/// The mutes of an issue, a node or a cluster, for the template `mutes.html`.
pub(super) struct Muted<'a> {
    pub(super) mutes: Vec<&'a Mute>,
    /// The issues that a link offers to mute.
    pub(super) offer: Option<MuteMatcher>,
}

impl<'a> Muted<'a> {
    pub(super) fn all(mutes: &'a [Mute]) -> Self {
        Self { mutes: mutes.iter().collect(), offer: None }
    }

    pub(super) fn of_issue(mutes: &'a [Mute], issue: &IssueEvent) -> Self {
        let key = &issue.key;
        // Mutes apply to the members of a group, never to the group.
        if key.origin() == Origin::Group {
            return Self { mutes: Vec::new(), offer: None };
        }
        let labels = issue.label_view();
        let offer = MuteMatcher::new().with_kind(key.kind().clone()).with_resource(key.resource().clone());
        Self {
            mutes: mutes.iter().filter(|mute| mute.matcher.holds_episode(issue, &labels, None)).collect(),
            offer: Some(offer),
        }
    }

    /// Returns the mutes of a whole cluster.
    pub(super) fn of_cluster(mutes: &'a [Mute], cluster: Option<&Name>) -> Self {
        Self::of_resource(mutes, Resource { cluster: cluster.cloned(), ..Resource::new() })
    }

    /// Returns the mutes of a node, without those of its whole cluster.
    pub(super) fn of_node(mutes: &'a [Mute], cluster: Option<&Name>, node: Option<&Name>) -> Self {
        Self::of_resource(mutes, Resource { cluster: cluster.cloned(), node: node.cloned(), part: None })
    }

    fn of_resource(mutes: &'a [Mute], resource: Resource) -> Self {
        let names_it = |mute: &&Mute| {
            let named = mute.matcher.resource_as(resource.node.as_ref()).without_part();
            mute.matcher.episodes.is_empty()
                && named.node == resource.node
                && !named.is_empty()
                && named.covers(&resource)
        };
        let mutes = mutes.iter().filter(names_it).collect();
        Self { mutes, offer: Some(MuteMatcher::new().with_resource(resource)).filter(|offer| !offer.is_empty()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_issue_can_be_muted_alone_or_with_its_node_or_cluster() {
        let volume = Resource::new().with_cluster("a & b").with_node("n1").with_part("/data");
        let issue = MuteMatcher::new().with_kind("disk-usage").with_resource(volume.clone());
        assert_eq!(query(&issue), "kind=disk-usage&cluster=a+%26+b&node=n1&part=%2Fdata");
        let labels = |kind: Option<&str>, resource| {
            let choices = choices(kind.map(Name::from), resource);
            choices.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        let all = [
            "disk-usage on /data on node n1 of cluster a & b",
            "all issues on node n1 of cluster a & b",
            "all issues on cluster a & b",
        ];
        assert_eq!(labels(Some("disk-usage"), volume), all);
        assert_eq!(labels(None, Resource::new().with_cluster("a & b")), all[2..]);
        assert_eq!(labels(None, Resource::new()), [""; 0]);
    }
}
