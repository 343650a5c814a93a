use std::collections::BTreeMap;

use tidegate_detect::internal::Usage;

/// The most volumes accepted. A server reports one, and the former ones since its start.
const LIMIT: usize = 16;

/// Finds the volumes that still exist.
///
/// The server keeps reporting the last values of a former volume until it restarts. Only the values that no longer
/// change distinguish it from the current one.
#[derive(Debug, Clone, Default)]
pub(crate) struct LiveVolumes {
    round: u64,
    known: Vec<Known>,
}

#[derive(Debug, Clone)]
struct Known {
    mount_point: String,
    space: Usage,
    /// The round in which the values changed or the volume appeared next to others; 0 for never.
    changed: u64,
}

impl LiveVolumes {
    /// Returns the live volumes among the reported ones.
    pub(crate) fn update(&mut self, mut reported: BTreeMap<String, Usage>) -> Vec<(String, Usage)> {
        self.round += 1;
        let changed = if self.known.is_empty() { 0 } else { self.round };
        self.known.retain_mut(|known| {
            let Some(space) = reported.remove(&known.mount_point) else { return false };
            if known.space != space {
                known.changed = self.round;
            }
            known.space = space;
            true
        });
        let new = reported.into_iter().take(LIMIT.saturating_sub(self.known.len()));
        self.known.extend(new.map(|(mount_point, space)| Known { mount_point, space, changed }));
        self.known.sort_by(|one, other| one.mount_point.cmp(&other.mount_point));
        let latest = self.known.iter().map(|known| known.changed).max();
        let live = self.known.iter().filter(|known| Some(known.changed) == latest);
        live.map(|known| (known.mount_point.clone(), known.space)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn live(volumes: &mut LiveVolumes, reported: &[(&str, f64)]) -> Vec<String> {
        let reported = reported.iter().map(|(name, used)| ((*name).to_owned(), Usage { used: *used, size: 100.0 }));
        volumes.update(reported.collect()).into_iter().map(|(name, _)| name).collect()
    }

    #[test]
    fn volume_that_changed_last_is_live() {
        let mut volumes = LiveVolumes::default();
        assert_eq!(live(&mut volumes, &[("/new", 1.0), ("/old", 1.0)]), ["/new", "/old"], "nothing has changed yet");
        assert_eq!(live(&mut volumes, &[("/new", 1.0), ("/old", 1.0)]), ["/new", "/old"]);
        assert_eq!(live(&mut volumes, &[("/new", 2.0), ("/old", 1.0)]), ["/new"]);
        assert_eq!(
            live(&mut volumes, &[("/new", 2.0), ("/old", 1.0)]),
            ["/new"],
            "unchanged values do not change the result"
        );
        assert_eq!(live(&mut volumes, &[("/new", 2.0), ("/old", 3.0)]), ["/old"]);
        assert_eq!(live(&mut volumes, &[("/new", 2.0)]), ["/new"], "the server has restarted");
        assert_eq!(live(&mut volumes, &[("/new", 2.0), ("/newer", 2.0)]), ["/newer"], "a new volume is live");
        assert!(live(&mut volumes, &[]).is_empty());
    }

    #[test]
    fn limits_the_number_of_volumes() {
        let names: Vec<String> = (0..100).map(|number| format!("/{number}")).collect();
        let reported: Vec<_> = names.iter().map(|name| (&**name, 1.0)).collect();
        assert_eq!(live(&mut LiveVolumes::default(), &reported).len(), LIMIT);
    }
}
