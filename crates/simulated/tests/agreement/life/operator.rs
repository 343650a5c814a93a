//! An operator who carries out a remedy sentence by sentence, and can read the settings of the nodes.

use std::time::Duration;

use tidegate_mock_kurrentdb::Backup;

use super::site::{Host, Site, hosts_in};

/// The time in which a step takes effect.
const STEP: Duration = Duration::from_secs(25);

pub(super) struct Operator<'a> {
    site: &'a Site,
    /// The copies of data directories that no node is started on.
    copies: Vec<Backup>,
    pub(super) errors: Vec<&'static str>,
}

impl<'a> Operator<'a> {
    pub(super) fn new(site: &'a Site) -> Self {
        Self { site, copies: Vec::new(), errors: Vec::new() }
    }

    /// Returns the bytes of committed events that no node and no copy has.
    pub(super) fn erased_bytes(&self) -> i64 {
        let on_nodes = self.machines().map(|machine| self.site.blue.back_up(machine));
        self.site.blue.bytes_missing_from(&on_nodes.chain(self.copies.iter().copied()).collect::<Vec<_>>())
    }

    /// Carries out a remedy. With `postpones`, the operator leaves the recovery from a loss to a colleague.
    pub(super) async fn follow(&mut self, remedy: &str, postpones: bool) {
        let mut named = Vec::new();
        let steps = remedy.lines().map(|line| line.trim_start_matches(char::is_numeric).trim_start_matches(". "));
        for sentence in steps.flat_map(|step| step.split(". ")).filter(|it| !it.starts_with("Recovery guide:")) {
            let sentence = sentence.strip_prefix("If it does not, ").unwrap_or(sentence);
            let is_for_loss = sentence.starts_with("Then follow") || sentence.contains(":2113, follow");
            let hosts = hosts_in(sentence);
            if !hosts.is_empty() {
                named = hosts.into_iter().map(|host| self.site.machine_at(host)).collect();
            }
            let is_met = match sentence.strip_prefix("If ") {
                Some(condition) if condition.contains("has run with `ClusterSize=1`") => {
                    named.iter().any(|one| self.site.blue.cluster_size(*one) == 1)
                }
                Some(condition) if condition.contains("ClusterSize=1") => named.iter().any(|one| self.is_alone(*one)),
                Some(_) => false,
                None => !(sentence.starts_with("To restore") || (postpones && is_for_loss)),
            };
            if is_met && (sentence.contains("Recover a cluster") || sentence.contains("recovery guide")) {
                return self.recover(&named).await;
            }
            if is_met {
                let had_writes = self.site.commits_writes().await;
                self.carry_out(&sentence.to_lowercase(), &named, remedy.starts_with("1. ") || remedy.contains("\n1. "))
                    .await;
                if had_writes && !self.site.commits_writes().await {
                    self.errors.push("a remedy ends the writes");
                }
            }
        }
    }

    async fn carry_out(&mut self, sentence: &str, named: &[Host], is_list: bool) {
        let has = |words: &[&str]| words.iter().any(|word| sentence.contains(word));
        let blue = &self.site.blue;
        if has(&["no node", "do not "]) {
            return;
        }
        if has(&["copy its data", "copy their data", "copy the data"]) {
            self.copies.extend(named.iter().map(|machine| blue.back_up(*machine)));
        }
        if has(&["port 2113", "the network"]) {
            self.machines().for_each(|machine| blue.open_http_port(machine));
        }
        let others = self.machines().filter(|machine| !named.contains(machine)).collect();
        let (stopping, starting): (Vec<Host>, Vec<Host>) = match () {
            // No node of this cluster is empty.
            () if sentence.starts_with("stop any node that is empty") => (Vec::new(), Vec::new()),
            () if sentence.starts_with("stop ") => (named.to_vec(), Vec::new()),
            () if sentence.starts_with("restart ") => (named.to_vec(), named.to_vec()),
            () if has(&["all nodes except"]) => (others, Vec::new()),
            () if has(&["start all other nodes, except "]) && has(&[", and those"]) => (Vec::new(), others),
            () if has(&["start it", "start the node", "start only"]) => (Vec::new(), named.to_vec()),
            () if has(&["start all other nodes", "start all stopped nodes", "every node runs"])
                || (has(&["voting members run"]) && !is_list) =>
            {
                (Vec::new(), self.machines().collect())
            }
            () => (Vec::new(), Vec::new()),
        };
        let leaders = blue.leaders();
        if stopping.iter().any(|machine| leaders.contains(machine)) {
            self.errors.push("a remedy stops the leader");
        }
        for machine in stopping {
            blue.kill(machine);
        }
        self.keep_running(&starting).await;
    }

    /// Starts nodes, and restarts them as systemd or Kubernetes does. A truncation takes three starts.
    async fn keep_running(&self, machines: &[Host]) {
        for _ in 0..3 {
            for machine in machines {
                self.site.blue.start(*machine);
            }
            self.site.run(STEP).await;
            if machines.iter().all(|machine| self.site.runs(*machine)) {
                return;
            }
        }
    }

    /// Follows "Recover a cluster", and chooses the longest log among the named nodes.
    async fn recover(&mut self, named: &[Host]) {
        let blue = &self.site.blue;
        let has_reason = blue.lost_bytes() > 0 || self.machines().any(|machine| blue.cluster_size(machine) == 1);
        if !has_reason {
            self.errors.push("a remedy recovers a cluster that has all its events");
        }
        self.machines().for_each(|machine| blue.kill(machine));
        self.copies.extend(self.machines().map(|machine| blue.back_up(machine)));
        let chosen = blue.back_up(named.iter().copied().max_by_key(|machine| blue.written(*machine)).unwrap_or(1));
        for machine in self.machines() {
            blue.restore(machine, chosen);
            blue.set_cluster_size(machine, self.site.story.voters);
        }
        self.keep_running(&self.machines().collect::<Vec<_>>()).await;
    }

    fn is_alone(&self, machine: Host) -> bool {
        self.site.runs(machine) && self.site.blue.cluster_size(machine) == 1
    }

    fn machines(&self) -> impl Iterator<Item = Host> + use<'a> {
        self.site.members.keys().copied()
    }
}
