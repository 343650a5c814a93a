//! Counts the starts of each member of a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{ClusterViews, Member, Name, View};

/// The most instances remembered per member. Other nodes may list an old one for a while.
const INSTANCES: usize = 100;

/// The instances of each member with the time at which they were first seen, oldest first. A member has a new instance after
/// each start.
#[derive(Debug)]
pub(crate) struct Starts {
    /// How long a start counts.
    window: TimeDelta,
    members: BTreeMap<Name, Vec<(DateTime<Utc>, Name)>>,
    /// The members with recent starts in the last round.
    reported: BTreeSet<Name>,
    /// The members that have been observed for less than the window, with the time of their first round. They may have an
    /// issue from before the source was opened.
    new: BTreeMap<Name, DateTime<Utc>>,
    /// The [recent](Self::recent) starts from before the source was opened.
    saved: BTreeSet<Name>,
}

impl Starts {
    pub(crate) fn new(window: Duration) -> Self {
        let window = TimeDelta::from_std(window).unwrap_or(TimeDelta::MAX);
        Self {
            window,
            members: BTreeMap::new(),
            reported: BTreeSet::new(),
            new: BTreeMap::new(),
            saved: BTreeSet::new(),
        }
    }

    pub(crate) fn with_saved(self, saved: BTreeSet<Name>) -> Self {
        Self { saved, ..self }
    }

    /// Returns the starts that still count, as `SECONDS/INSTANCE/MEMBER`.
    pub(crate) fn recent(&self, now: DateTime<Utc>) -> BTreeSet<Name> {
        let mut recent = BTreeSet::new();
        for (member, instances) in &self.members {
            let counted = instances.iter().filter(|(since, _)| now - *since < self.window);
            recent.extend(counted.map(|(since, instance)| format!("{}/{instance}/{member}", since.timestamp()).into()));
        }
        recent
    }

    /// Returns the saved starts of a member; `None` if none of them still counts.
    fn restore(&self, member: &str, now: DateTime<Utc>) -> Option<Vec<(DateTime<Utc>, Name)>> {
        let parse = |start: &Name| {
            let (seconds, rest) = start.split_once('/')?;
            let (instance, _) = rest.split_once('/').filter(|(_, name)| *name == member)?;
            let since = DateTime::from_timestamp(seconds.parse().ok()?, 0)?;
            (since <= now && now - since < self.window).then(|| (since, instance.into()))
        };
        Some(self.saved.iter().filter_map(parse).collect::<Vec<_>>()).filter(|starts| !starts.is_empty())
    }

    /// Returns the members that have started recently, with the number of their starts, and once those for
    /// which it is 0 for a whole window. Without a response, the numbers are unknown. `now`: a steady time.
    pub(crate) fn of_round(&mut self, views: &ClusterViews, now: DateTime<Utc>) -> Vec<(Name, usize)> {
        let responded: Vec<&View> = views.nodes.iter().filter_map(|node| node.view.as_ref().ok()).collect();
        if responded.is_empty() {
            return Vec::new();
        }
        // The other nodes list a dead member with its last instance, so a start counts even if the node was never reached.
        for member in responded.iter().flat_map(|view| &view.members) {
            let Some(instance) = member.detail("instance") else { continue };
            if !self.members.contains_key(&member.node) {
                // The first instance may have started long ago.
                let first = (now - self.window, instance.clone());
                let known =
                    self.restore(&member.node, now).or_else(|| self.take_former(member)).unwrap_or_else(|| vec![first]);
                self.members.insert(member.node.clone(), known);
                self.new.insert(member.node.clone(), now);
            }
            let Some(known) = self.members.get_mut(&member.node) else { continue };
            if !known.iter().any(|(_, known)| known == instance) {
                known.push((now, instance.clone()));
            }
            if known.len() > INSTANCES {
                known.remove(0);
            }
        }
        let observed = self.new.extract_if(.., |_, since| now - *since >= self.window);
        self.reported.extend(observed.map(|(member, _)| member));
        let starts = |instances: &[(DateTime<Utc>, Name)]| {
            instances.iter().filter(|(since, _)| now - *since < self.window).count()
        };
        let counts = self.members.iter().map(|(member, instances)| (member.clone(), starts(instances)));
        let counts: Vec<(Name, usize)> =
            counts.filter(|(member, starts)| *starts > 0 || self.reported.contains(member)).collect();
        self.reported = counts.iter().filter(|(_, starts)| *starts > 0).map(|(member, _)| member.clone()).collect();
        counts
    }

    /// Returns the instances of a member under its former name. Until a polled node has responded once, its address is
    /// its name. The former name stays, without instances, so that its issue closes.
    fn take_former(&mut self, member: &Member) -> Option<Vec<(DateTime<Utc>, Name)>> {
        self.members.get_mut(member.detail("address")?).map(std::mem::take)
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::{Detail, MemberRole, NodeView, Resource};

    use super::*;

    fn round(second: i64, name: &str, instance: &str, alive: bool) -> ClusterViews {
        let detail = |name: &str, value: &str| Detail { name: name.into(), value: value.into() };
        let member = Member {
            node: name.into(),
            state: "Leader".into(),
            role: MemberRole::Leader,
            alive,
            read_only: false,
            written: None,
            details: vec![detail("instance", instance), detail("address", "10.0.0.1:2113")],
        };
        let view = View { digest: 1, own: None, seeds: 0, members: vec![member] };
        ClusterViews {
            resource: Resource::new(),
            at: DateTime::from_timestamp(1_795_489_200 + second, 0).expect("valid"),
            expected: None,
            nodes: vec![NodeView { node: "other".into(), view: Ok(view) }],
        }
    }

    fn count(starts: &mut Starts, views: &ClusterViews) -> Vec<(Name, usize)> {
        starts.of_round(views, views.at)
    }

    #[test]
    fn starts_count_across_a_reload() {
        let mut before = Starts::new(Duration::from_mins(15));
        for (second, instance) in [(0, "1"), (60, "2"), (120, "3")] {
            count(&mut before, &round(second, "a", instance, true));
        }
        let next = round(180, "a", "4", true);
        let reloaded = || Starts::new(Duration::from_mins(15)).with_saved(before.recent(next.at));
        assert_eq!(count(&mut reloaded(), &next), [("a".into(), 3)]);
        assert_eq!(count(&mut reloaded(), &round(2_000, "a", "4", true)), []);
    }

    #[test]
    fn counts_new_instances_for_fifteen_minutes() {
        let mut starts = Starts::new(Duration::from_mins(15));
        // Another node lists the old instance once more.
        let rounds =
            [(0, "1"), (30, "1"), (60, "2"), (90, "1"), (120, "3"), (959, "3"), (960, "3"), (1_050, "3"), (1_080, "3")];
        let counts = rounds.map(|(second, instance)| {
            count(&mut starts, &round(second, "a", instance, true)).first().map(|(_, starts)| *starts)
        });
        assert_eq!(counts, [None, None, Some(1), Some(1), Some(2), Some(2), Some(1), Some(0), None]);
    }

    #[test]
    fn reports_no_starts_once_after_the_first_fifteen_minutes() {
        let mut starts = Starts::new(Duration::from_mins(15));
        let counts = [0, 870, 900, 930].map(|second| count(&mut starts, &round(second, "a", "1", true)));
        assert_eq!(counts, [vec![], vec![], vec![("a".into(), 0)], vec![]]);
    }

    #[test]
    fn counts_starts_of_a_node_that_never_responds_or_gets_its_name_later() {
        let mut starts = Starts::new(Duration::from_mins(15));
        assert_eq!(count(&mut starts, &round(0, "10.0.0.1:2113", "1", true)), []);
        assert_eq!(count(&mut starts, &round(30, "10.0.0.1:2113", "2", false)), [("10.0.0.1:2113".into(), 1)]);
        assert_eq!(count(&mut starts, &round(60, "a", "3", true)), [("10.0.0.1:2113".into(), 0), ("a".into(), 2)]);
        assert_eq!(count(&mut starts, &round(90, "a", "3", false)), [("a".into(), 2)]);
    }
}
