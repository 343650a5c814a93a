//! The end of a cluster. A new one with its name must inherit nothing from it.

use tidegate_event::{ControlPlaneEvent, Name, Resource, Signal};
use tokio::sync::mpsc;

use super::Engine;
use crate::RouterError;
use crate::intake_queue::Input;

const DELETED: &str = "The cluster was deleted.";

impl Engine {
    pub(super) async fn delete_cluster(
        &mut self,
        name: &Name,
        inbox: &mut mpsc::Receiver<Input>,
    ) -> Result<(), RouterError> {
        let cluster = Resource::new().with_cluster(name.clone());
        self.take_queued(inbox);
        // While it is retired, the last inputs of its sources open no issue.
        self.take_own(Signal::Retired { resource: cluster.clone(), why: DELETED.to_owned() });
        for source in self.sources.within(&cluster) {
            self.end_source(&source, None, inbox).await?;
        }
        self.issues.delete_cluster(name);
        self.take_own(Signal::Restored { resource: cluster.clone() });
        // The pipeline must see the closes while the mutes are in effect.
        self.decide();
        self.storage.add(self.integrations.forget(&cluster));
        self.storage.add(self.history.delete_cluster(name));
        self.mutes.end_of_cluster(name, self.clocks.machine.now());
        self.check_mutes();
        Ok(())
    }

    /// Restores the clusters that failed to provision, if the source with the `removed` resources was their last one.
    pub(super) fn forget_failed_provisioning(&mut self, removed: &[Resource]) {
        for (cluster, why) in self.issues.retired() {
            let is_part = |resource: &Resource| cluster.covers(resource);
            if why == ControlPlaneEvent::INSTANCES_PROVISION_FAILED
                && removed.iter().any(is_part)
                && !self.sources.resources().iter().any(is_part)
            {
                self.take_own(Signal::Restored { resource: cluster });
            }
        }
    }
}
