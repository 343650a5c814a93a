//! The recipients of the built-in alerts, and the warnings about unrouted alerts and unused selectors.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use tidegate::base::{Clock, SystemClock};
use tidegate::config::{ConfiguredSource, Plan, PlannedIntegration};
use tidegate::event::Name;
use tidegate::event::internal::SETTING_UNUSABLE;
use tidegate::router::routing::{Cluster, FoundNames, Routing, Table, names};
use tidegate::router::{Integration, LISTENER_UNAVAILABLE};
use tidegate::sinks::console::escape;

use crate::failure::Failure;
use crate::program::PROGRAM;
use crate::report::chains;

/// The kinds that need an optional setting, so that a file need not route them.
const OPTIONAL_KINDS: [&str; 3] = [LISTENER_UNAVAILABLE, SETTING_UNUSABLE, "test-failed"];

pub(crate) struct RoutingReport<'a> {
    plan: &'a Plan,
    routing: Routing<'a>,
    table: Table,
}

impl<'a> RoutingReport<'a> {
    pub(crate) fn new(plan: &'a Plan) -> Self {
        let routing = plan.routing();
        Self { plan, table: routing.table(), routing }
    }

    /// Returns `plan` with a text about it. It uses another thread, because a large table would delay the alerts and the lease.
    pub(crate) async fn in_background(
        plan: Plan,
        write: impl FnOnce(&RoutingReport<'_>) -> String + Send + 'static,
    ) -> Result<(Plan, String), Failure> {
        let work = move || {
            let text = write(&RoutingReport::new(&plan));
            (plan, text)
        };
        tokio::task::spawn_blocking(work).await.map_err(|error| Failure::failed(&error))
    }

    /// Returns the table. `verbose` names all clusters and kinds.
    pub(crate) fn table(&self, verbose: bool) -> String {
        if !self.detects() {
            return String::new();
        }
        section("Who gets which alert:", self.table.overview(verbose).to_string().lines())
    }

    /// Lists the changes of the recipients below a title, if there are any.
    pub(crate) fn changes(&self, title: &str, before: &Table) -> String {
        section(title, self.table.changes_since(before).iter().map(String::as_str))
    }

    /// Returns the warnings about single values, and about components that do not fit together.
    pub(crate) fn warnings(&self, found: &FoundNames) -> String {
        let plan = self.plan;
        let mut text: String = plan.warnings().iter().map(|one| warning(&one.to_string())).collect();
        text += &missing_logs(plan, |_| true);
        if plan.sources().is_empty() && !plan.accepts_alerts() {
            let rest = if plan.status().is_some() { "only notifications are sent" } else { "nothing is monitored" };
            return text
                + &warning(&format!(
                    "there is no [[source]], so {rest}; add one, such as type = \"host\" for this machine"
                ));
        }
        let unmatched = self.routing.unmatched(found);
        text.extend(unmatched.iter().map(|one| warning(&format!("{} {}", one.subject, one.problem))));
        // A wrong cluster is the likely cause of lost issues, and has its warning already.
        if self.detects() && !unmatched.iter().any(|one| one.is_empty_scope) {
            text += &self.lost();
            text += &chains::warnings(plan, &self.routing);
        }
        if self.detects() {
            text += &self.unowned();
        }
        // An imported file keeps the past intervals of Alertmanager.
        let now = SystemClock::new().now();
        let ended = plan.mutes().iter().filter(|window| !plan.accepts_alerts() && window.schedule().has_ended(now));
        text.extend(
            ended.map(|window| warning(&format!("a [[mute]] has ended: {}; correct or remove it", window.schedule()))),
        );
        text
    }

    /// Returns false for a node agent that leaves all detectors to the central agent.
    fn detects(&self) -> bool {
        !self.plan.is_node_agent() || self.plan.detectors().next().is_some()
    }

    fn has_loose_resource(&self) -> bool {
        self.plan.sources().iter().flat_map(ConfiguredSource::resources).any(|one| one.cluster.is_none())
    }

    /// Returns a warning for each integration whose configured responders are empty for some alerts.
    fn unowned(&self) -> String {
        let has_loose_resource = self.has_loose_resource();
        let describe = |(integration, clusters): (&Name, &BTreeSet<Cluster>)| {
            let named: Vec<_> = clusters.iter().filter(|cluster| matches!(cluster, Cluster::Named(_))).collect();
            let noun = if named.len() == 1 { "cluster" } else { "clusters" };
            let subjects = [
                (!named.is_empty()).then(|| format!("of {noun} {}", names(named))),
                (has_loose_resource && clusters.contains(&Cluster::None)).then(|| "without a cluster".to_owned()),
                clusters.contains(&Cluster::Agent).then(|| "about tidegate itself".to_owned()),
            ];
            let subjects =
                subjects.into_iter().flatten().reduce(|first, next| format!("{first}, and for those {next}"))?;
            Some(warning(&format!(
                "the responders of {integration} are empty for alerts {subjects}, so these may page nobody; add a default \
                 to the template, as in {{{{ labels.team | default('ops') }}}}"
            )))
        };
        self.table.unowned().filter_map(describe).collect()
    }

    /// Returns the warnings about kinds that are lost at every severity. Clusters with the same kinds share one.
    fn lost(&self) -> String {
        let mut subjects = Vec::new();
        let mut clusters: BTreeMap<BTreeSet<&str>, BTreeSet<&str>> = BTreeMap::new();
        let has_loose_resource = self.has_loose_resource();
        for (cluster, mut kinds) in self.table.lost() {
            kinds.retain(|kind| !OPTIONAL_KINDS.contains(kind));
            match cluster {
                Cluster::Named(name) => _ = clusters.entry(kinds).or_default().insert(name),
                Cluster::None => subjects.extend(has_loose_resource.then(|| ("without a cluster".to_owned(), kinds))),
                Cluster::Agent => subjects.push(("about tidegate itself".to_owned(), kinds)),
            }
        }
        let of_clusters = clusters.into_iter().map(|(kinds, clusters)| {
            (format!("of {} {}", if clusters.len() == 1 { "cluster" } else { "clusters" }, names(clusters)), kinds)
        });
        let lost = of_clusters.chain(subjects).filter(|(_, kinds)| !kinds.is_empty());
        let mut text: String = lost
            .map(|(subject, kinds)| {
                warning(&format!("no integration receives these issues {subject}: {}", names(kinds)))
            })
            .collect();
        if !text.is_empty() {
            text.push_str("To receive these issues, add a route with match = 'origin=\"tidegate\"', or an integration without filters.\n");
            let mut integrations = self.plan.integrations().iter().map(PlannedIntegration::integration);
            if integrations.any(|one| one.profile().is_log_service() && !self.routing.is_recipient(one)) {
                text.push_str(
                    "The console and the services for logs and metrics do not count, because they notify nobody.\n",
                );
            }
        }
        text
    }
}

/// Returns a warning for each selected integration that would wait for log lines in vain.
pub(crate) fn missing_logs(plan: &Plan, is_selected: impl Fn(&&Integration) -> bool) -> String {
    let fix = if plan.shared_state().is_some() {
        "add an `agents` source, and a node agent on each node".to_owned()
    } else if plan.sources().iter().any(|source| source.kurrentdb().is_some()) {
        format!("add a `tail` source, or set up node agents with `{PROGRAM} init FILE --node-agents HOST`")
    } else {
        "add a `tail` source".to_owned()
    };
    let describe = |one: &Integration| {
        warning(&format!("integration {} will receive no log lines, because no source reads logs; {fix}", one.name()))
    };
    plan.integrations_without_logs().filter(is_selected).map(describe).collect()
}

fn warning(text: &str) -> String {
    format!("warning: {}\n", escape(text))
}

/// Indents lines below a title. Without lines, the result is empty.
fn section<'a>(title: &str, lines: impl Iterator<Item = &'a str>) -> String {
    let mut text = String::new();
    for line in lines {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "  {}", escape(line));
    }
    if text.is_empty() { text } else { format!("{title}\n{text}") }
}
