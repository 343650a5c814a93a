//! Applies the changes of a story.

use std::time::Duration;

use tidegate_mock_kurrentdb::Backup;

use super::site::{GREEN, Host, NAMES, Site, address};
use super::story::{Change, Edit, Restarts};

/// The time in which a node starts and joins.
const START: Duration = Duration::from_secs(20);

impl Site {
    pub(super) async fn apply(&mut self, change: Change) {
        let (mut voters, mut followers) = (self.voters(), self.voters());
        voters.retain(|voter| self.runs(*voter));
        followers.retain(|voter| !self.blue.leaders().contains(voter));
        let all: Vec<Host> = self.members.keys().copied().collect();
        let pick = |number: usize| voters[number % voters.len()];
        match change {
            Change::Migration { stops_former } => {
                self.retire(if stops_former { &voters } else { &[] });
                self.members = self.members.iter().map(|(machine, name)| (GREEN + machine, *name)).collect();
                self.update_names();
                self.update_file().await;
            }
            Change::NameMoves(node) => _ = self.names().insert(NAMES + pick(node), vec![GREEN + 1]),
            Change::AddressReused { node, is_outage } => {
                self.kill(if is_outage { &all } else { &[] });
                self.kill(&[pick(node), GREEN + 1]);
                self.run(Duration::from_secs(4)).await;
                self.green.relocate(1, address(self.story.seed, pick(node)).ip());
                self.reused = Some(pick(node));
                self.start_all(&[GREEN + 1]).await;
            }
            Change::Resize { edit, .. } if voters.len() == 3 => self.grow(edit).await,
            Change::Resize { edit, restarts } => self.shrink(&voters[3..], edit, restarts).await,
            Change::Replacement { node, edit } => self.replace(pick(node), edit).await,
            Change::Rewrite(style) => {
                self.style = style;
                self.update_file().await;
            }
            Change::LoneSurvivor(node) => {
                self.blue.set_cluster_size(pick(node), 1);
                self.restart_cluster(&[pick(node)], None).await;
            }
            Change::StrayFollower(node) => self.restart_with_size(&[followers[node % followers.len()]], 1).await,
            Change::AllAlone => {
                for voter in &voters {
                    self.blue.set_cluster_size(*voter, 1);
                }
                self.restart_cluster(&voters, None).await;
            }
            Change::PortClosed(rule) => followers.iter().for_each(|node| self.blue.close_http_port(*node, rule)),
            Change::LeaderRestarts => self.blue.leaders().into_iter().for_each(|leader| self.blue.restart(leader)),
            Change::PeerRestarts(_) if followers.is_empty() => {}
            Change::PeerRestarts(node) => self.blue.restart(followers[node % followers.len()]),
            Change::Restore => self.restart_cluster(&all, Some(self.backup)).await,
            Change::VolumesLost => self.restart_cluster(&voters[..=voters.len() / 2], Some(Backup::EMPTY)).await,
            Change::PowerFailure => self.restart_cluster(&all, None).await,
            Change::Death(_) | Change::MajorityLost if voters.is_empty() => {}
            Change::Death(node) => self.kill(&[pick(node)]),
            Change::MajorityLost => self.kill(&voters[1..]),
            Change::Expiry => {
                self.blue.skip(Duration::from_mins(32));
                self.green.skip(Duration::from_mins(32));
            }
        }
    }

    async fn grow(&mut self, edit: Edit) {
        let (former, new) = (self.voters(), [self.blue.size() - 1, self.blue.size()]);
        self.members.extend(new.map(|machine| (machine, NAMES + machine)));
        self.update_names();
        self.edit_if(edit == Edit::Before).await;
        for machine in new {
            self.blue.set_seed(machine, true);
            self.blue.set_cluster_size(machine, 5);
        }
        self.restart_with_size(&former, 5).await;
        self.start_all(&new).await;
        self.edit_if(edit == Edit::After).await;
    }

    async fn shrink(&mut self, leaving: &[Host], edit: Edit, restarts: Restarts) {
        for machine in leaving {
            self.members.remove(machine);
            self.blue.set_seed(*machine, false);
        }
        self.update_names();
        self.edit_if(edit == Edit::Before).await;
        if restarts == Restarts::Before {
            self.restart_with_size(&self.voters(), 3).await;
        }
        self.retire(leaving);
        self.run(START).await;
        // The leader may have shut down a remaining node as surplus.
        self.start_all(&self.voters()).await;
        if restarts == Restarts::After {
            self.restart_with_size(&self.voters(), 3).await;
        }
        self.edit_if(edit == Edit::After).await;
    }

    async fn replace(&mut self, former: Host, edit: Edit) {
        let (new, name) = (self.blue.size(), self.members.remove(&former).expect("a member"));
        self.members.insert(new, name);
        self.edit_if(edit == Edit::Before).await;
        self.retire(&[former]);
        self.run(START).await;
        self.update_names();
        self.blue.set_seed(new, true);
        self.start_all(&[new]).await;
        self.edit_if(edit == Edit::After).await;
    }

    async fn restart_cluster(&self, returning: &[Host], data: Option<Backup>) {
        self.kill(&self.members.keys().copied().collect::<Vec<_>>());
        self.run(Duration::from_secs(4)).await;
        for (machine, data) in returning.iter().filter_map(|machine| Some((*machine, data?))) {
            self.blue.restore(machine, data);
        }
        self.start_all(returning).await;
    }

    pub(super) async fn restart_with_size(&self, machines: &[Host], size: usize) {
        for machine in machines {
            self.blue.set_cluster_size(*machine, size);
            self.blue.restart(*machine);
            self.run(START).await;
        }
    }

    async fn edit_if(&mut self, is_due: bool) {
        if is_due {
            self.update_file().await;
        }
    }

    fn retire(&mut self, machines: &[Host]) {
        self.kill(machines);
        for machine in machines {
            self.blue.set_seed(*machine, false);
            self.retired.insert(*machine);
        }
    }

    fn kill(&self, machines: &[Host]) {
        for machine in machines {
            self.cluster_of(*machine).kill(machine % GREEN);
        }
    }

    async fn start_all(&self, machines: &[Host]) {
        for machine in machines {
            self.cluster_of(*machine).start(machine % GREEN);
        }
        self.run(START).await;
    }
}
