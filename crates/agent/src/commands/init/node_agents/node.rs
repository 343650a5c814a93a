//! The directory of one node. Its name comes from the network, so it is never used as a path, code or an option.

use std::path::Path;

use tidegate::event::Resource;
use tidegate::status::node_token;

use super::address::{Address, split};
use super::changes::Changes;
use super::owner::Owner;
use super::secrets::{CERTIFICATE_FILE, Shared, TOKEN_FILE};
use crate::failure::Failure;
use crate::toml::quote;

/// The directory that holds those of the nodes.
pub(super) const DIRECTORY: &str = "tidegate-nodes";
/// The same for all nodes. It relies on the layout of [`Node::configuration`].
const SCRIPT: &str = include_str!("install.sh");

pub(super) struct Node {
    cluster: String,
    name: String,
    /// Letters, digits, dots and hyphens.
    directory: String,
}

impl Node {
    /// Returns the nodes of a cluster, each with a directory of its own.
    pub(super) fn all<'a>(cluster: &str, names: impl Iterator<Item = &'a str>) -> Result<Vec<Self>, String> {
        let mut nodes: Vec<Self> = Vec::new();
        for name in names {
            if name.is_empty() || name.contains('/') {
                return Err(format!(
                    "the gossip lists a node {name:?}, which is no address; check its advertised host"
                ));
            }
            let plain = |letter: char| if letter.is_ascii_alphanumeric() || letter == '.' { letter } else { '-' };
            let plain: String = name.to_ascii_lowercase().chars().map(plain).take(200).collect();
            let mut directory = plain.trim_start_matches(['.', '-']).to_owned();
            while directory.is_empty() || nodes.iter().any(|other| other.directory == directory) {
                directory.insert_str(0, &format!("node{}-", nodes.len() + 1));
            }
            nodes.push(Self { cluster: cluster.to_owned(), name: name.to_owned(), directory });
        }
        Ok(nodes)
    }

    pub(super) fn resource(&self) -> Resource {
        Resource::new().with_cluster(&*self.cluster).with_node(&*self.name)
    }

    /// Returns its entry in `nodes` of the source `agents`, as TOML.
    pub(super) fn entry(&self) -> String {
        quote(&format!("{}/{}", self.cluster, self.name))
    }

    /// Returns its host, or a placeholder if that is not a plain name or address.
    pub(super) fn host(&self) -> &str {
        split(&self.name).map_or("NODE", |(host, _)| host)
    }

    /// Returns the commands that install it.
    pub(super) fn commands(&self) -> String {
        let host = self.host();
        let target = if host.contains(':') { format!("'[{host}]'") } else { host.to_owned() };
        format!("scp -r {DIRECTORY}/{0} {target}: && ssh -t {host} sudo sh {0}/install.sh", self.directory)
    }

    pub(super) fn write(
        &self,
        central: &Address,
        shared: &Shared,
        owner: Owner,
        changes: &mut Changes,
    ) -> Result<(), Failure> {
        let directory = Path::new(DIRECTORY).join(&self.directory);
        changes.create_directory(&directory, owner)?;
        changes.write(&directory.join("tidegate.toml"), self.configuration(central), owner)?;
        changes.write(&directory.join(TOKEN_FILE), node_token(&shared.token, &self.cluster), owner)?;
        changes.write(&directory.join(CERTIFICATE_FILE), &shared.certificate, owner)?;
        changes.write(&directory.join("install.sh"), SCRIPT, owner)
    }

    fn configuration(&self, central: &Address) -> String {
        let (entry, cluster, node, url) = (self.entry(), quote(&self.cluster), quote(&self.name), central.url());
        format!(
            r#"# The node agent of {entry}
# Keep the line above. install.sh then keeps your edits, and updates only the secrets, `urls` and the log directory.
state_dir = "/var/lib/tidegate"

[[source]]
type = "host"
cluster = {cluster}
node = {node}
cgroup = false                      # measures the machine's memory, not the agent's

[[source]]
type = "tail"
cluster = {cluster}
node = {node}
path = "/var/log/kurrentdb"
min_level = "information"

[[integration]]
name = "central"
sink = "tidegate"
urls = ["{url}"]
token = {{ file = "{TOKEN_FILE}" }}
ca_file = "{CERTIFICATE_FILE}"
"#
        )
    }
}

#[cfg(test)]
mod tests {
    use tidegate::config::{Config, Registry};

    use super::*;

    #[test]
    fn name_from_the_network_stays_text() {
        let names = ["db1:2113", "DB1-2113", "[fd00::1]:2113", "..", "-oProxyCommand=a:1", "$(id)\"\n[a]\u{7f}:1"];
        let nodes = Node::all("orders", names.into_iter()).expect("valid");
        let directories: Vec<_> = nodes.iter().map(|node| &node.directory).collect();
        assert_eq!(
            directories,
            ["db1-2113", "node2-db1-2113", "fd00--1--2113", "node4-", "oproxycommand-a-1", "id----a---1"]
        );
        assert!(nodes[2].commands().contains(" '[fd00::1]': && ssh -t fd00::1 "));
        assert!(nodes[3..].iter().all(|node| node.commands().contains(" NODE: && ssh -t NODE ")));
        for node in &nodes {
            let text = node.configuration(&Address::parse("central", None).expect("valid"));
            let plan = Config::parse("node.toml", text).and_then(|config| config.build_degraded(&Registry::standard()));
            assert_eq!(plan.expect("valid").sources()[1].resources(), [node.resource()]);
        }
        assert!(Node::all("orders", ["../a"].into_iter()).is_err());
    }
}
