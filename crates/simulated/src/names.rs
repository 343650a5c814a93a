use std::collections::BTreeMap;
use std::net::SocketAddr;

use tidegate_event::{Event, Name, Signal};
use tidegate_source::Intake;

/// The names of the nodes by the local address at which they are polled.
pub(crate) struct Names(BTreeMap<String, Name>);

impl Names {
    pub(crate) fn new(addresses: &[SocketAddr], names: &[Name]) -> Self {
        Self(addresses.iter().map(ToString::to_string).zip(names.iter().cloned()).collect())
    }

    /// Replaces the addresses in the signals of the KurrentDB source.
    pub(crate) fn replace(&self, mut intake: Intake) -> Intake {
        let replace = |node: &mut Name| {
            if let Some(name) = self.0.get(&**node) {
                *node = name.clone();
            }
        };
        for signal in &mut intake.signals {
            match signal {
                Signal::Event(Event::Metric(sample)) => {
                    sample.resource.node.iter_mut().for_each(replace);
                    if let Some(state) = sample.cluster_state_mut() {
                        state.rename(replace);
                    }
                }
                Signal::Gap { resource, .. } => resource.node.iter_mut().for_each(replace),
                Signal::Views(views) => {
                    for node in &mut views.nodes {
                        replace(&mut node.node);
                        if let Ok(view) = &mut node.view {
                            view.own.iter_mut().for_each(replace);
                            view.members.iter_mut().for_each(|member| replace(&mut member.node));
                        }
                    }
                }
                _ => {}
            }
        }
        intake
    }
}
