//! Reads the setting `ClusterSize`, once for each process and then about once an hour.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use serde::Deserialize;
use serde_json::Value;
use tidegate_event::Name;

use super::response::GossipMember;
use super::{NodeGossip, successes};
use crate::node::Node;
use crate::node_client::{Endpoint, INFO, NodeClient};

/// The settings of a node. Only the groups `$ops` and `$admins` may read them. The round waits for the response.
const OPTIONS: Endpoint = Endpoint { path: "/info/options", limit: 1 << 20, timeout: Duration::from_secs(3), ..INFO };
/// The rounds between two requests to a process. The rights of the user may have changed.
const LONGEST_PAUSE: u32 = 120;

#[derive(Debug, Default)]
pub(super) struct ReportedSizes(Vec<Process>);

#[derive(Debug)]
struct Process {
    instance: Name,
    is_voter: bool,
    size: Option<usize>,
    /// The rounds until the next request, and between the last two.
    due_in: u32,
    pause: u32,
}

#[derive(Deserialize)]
struct Setting<'a> {
    #[serde(borrow, default)]
    name: Cow<'a, str>,
    #[serde(default)]
    value: Value,
}

impl ReportedSizes {
    /// Returns the largest size of the running voters. Their sizes differ during a resize.
    pub(super) fn largest(&self) -> Option<usize> {
        self.0.iter().filter_map(|process| Some((process.is_voter, process.size?))).max().map(|(_, size)| size)
    }

    pub(super) fn by_process(&self) -> BTreeMap<Name, usize> {
        self.0.iter().filter_map(|process| Some((process.instance.clone(), process.size?))).collect()
    }

    /// Sends the requests that are due. `responders`: the nodes that have responded, each with its own entry.
    pub(super) async fn update(
        &mut self,
        client: &NodeClient,
        responders: &[(&Node, &GossipMember)],
        round: &[NodeGossip],
    ) {
        let members = || successes(round).flat_map(|gossip| &gossip.members);
        let runs = |process: &Process| members().any(|member| member.alive && member.instance == process.instance);
        self.0.retain(|process| responders.is_empty() || runs(process));
        for (_, own) in responders {
            if self.0.iter().all(|process| process.instance != own.instance) {
                let instance = own.instance.clone();
                self.0.push(Process { instance, is_voter: !own.read_only, size: None, due_in: 0, pause: 0 });
            }
        }
        let is_unknown = self.largest().is_none();
        let mut requests = Vec::new();
        for process in &mut self.0 {
            process.due_in = process.due_in.saturating_sub(1);
            // Without a leader, a node may be unable to check credentials, which would delay the alert.
            if let Some((node, own)) = responders.iter().find(|(_, own)| own.instance == process.instance)
                && process.due_in == 0
                && (own.is_settled() || (is_unknown && process.pause == 0))
            {
                requests.push(process.request(client, node));
            }
        }
        join_all(requests).await;
    }
}

impl Process {
    async fn request(&mut self, client: &NodeClient, node: &Node) {
        self.pause = match client.get(node, &OPTIONS, true).await {
            Ok(response) if response.status.is_success() => {
                self.size = parse(&response.body);
                LONGEST_PAUSE
            }
            Ok(response) if matches!(response.status.as_u16(), 401..=406) => LONGEST_PAUSE,
            _ => (self.pause * 2).clamp(1, LONGEST_PAUSE),
        };
        self.due_in = self.pause;
    }
}

fn parse(body: &[u8]) -> Option<usize> {
    let settings: Vec<Setting<'_>> = serde_json::from_slice(body).ok()?;
    let setting = settings.iter().find(|setting| setting.name == "ClusterSize")?;
    setting.value.as_str()?.parse::<u16>().ok().filter(|size| *size > 0).map(usize::from)
}
