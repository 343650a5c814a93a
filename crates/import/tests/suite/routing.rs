//! Compares the flattened routes of random trees with a walk of the tree.

use std::collections::BTreeMap;

use fastrand::Rng;
use toml::de::DeValue;

use crate::{import, list, parse, text};

const RECEIVERS: [&str; 4] = ["r0", "r1", "r2", "discard"];
const VALUES: [&str; 3] = ["", "x", "y"];

/// The values of the labels `a`, `b` and `c`.
type Alert = [&'static str; 3];

struct Tree {
    matchers: Vec<String>,
    receiver: &'static str,
    group_by: String,
    continues: bool,
    children: Vec<Tree>,
}

impl Tree {
    fn random(random: &mut Rng, depth: usize) -> Self {
        let count = if depth == 0 { 0 } else { random.choice([0, 1, 1, 1, 1, 2, 2]).unwrap() };
        Self {
            matchers: (0..count).map(|_| random_matcher(random)).collect(),
            receiver: if depth > 0 && random.bool() { "" } else { random.choice(RECEIVERS).unwrap() },
            group_by: format!("g{}", random.u16(..)),
            continues: depth > 0 && random.bool(),
            children: (0..random.usize(..=3 - depth)).map(|_| Self::random(random, depth + 1)).collect(),
        }
    }

    fn yaml(&self) -> String {
        let Self { matchers, receiver, group_by, continues, children } = self;
        let routes = children.iter().map(Self::yaml).collect::<Vec<_>>().join(", ");
        format!(
            "{{ matchers: {matchers:?}, receiver: '{receiver}', group_by: [{group_by}], continue: {continues}, \
             routes: [{routes}] }}"
        )
    }

    /// Collects the receivers of an alert, each with the grouping of its first route.
    fn walk<'a>(&'a self, alert: Alert, inherited: &'a str, found: &mut BTreeMap<&'a str, &'a str>) {
        let receiver = if self.receiver.is_empty() { inherited } else { self.receiver };
        let mut is_handled = false;
        for child in self.children.iter().filter(|child| child.matchers.iter().all(|matcher| matches(matcher, alert))) {
            is_handled = true;
            child.walk(alert, receiver, found);
            if !child.continues {
                break;
            }
        }
        if !is_handled && receiver != "discard" {
            found.entry(receiver).or_insert(&self.group_by);
        }
    }
}

fn random_matcher(random: &mut Rng) -> String {
    let operator = random.choice(["=", "=", "!=", "=~", "!~"]).unwrap();
    let value = random.choice(if operator.ends_with('~') { ["x", "x|y", "|y"] } else { VALUES }).unwrap();
    format!("{}{operator}\"{value}\"", random.char('a'..='c'))
}

fn matches(matchers: &str, alert: Alert) -> bool {
    matchers.split(", ").all(|matcher| {
        let label = alert[usize::from(matcher.as_bytes()[0] - b'a')];
        matcher.split('"').nth(1).unwrap().split('|').any(|value| value == label) != matcher.contains('!')
    })
}

fn selects(route: &DeValue<'_>, alert: Alert) -> bool {
    text(route, "match").is_none_or(|matchers| matches(matchers, alert))
        && !list(route, "except").iter().any(|entry| matches(entry.as_str().unwrap(), alert))
}

#[test]
fn flat_routes_select_the_same_receivers_as_the_tree() {
    let receivers = ["r0", "r1", "r2"].map(|name| format!("{{ name: {name}, pagerduty_configs: [routing_key: k] }}"));
    for seed in 0..500 {
        let tree = Tree::random(&mut Rng::with_seed(seed), 0);
        let yaml = format!("route: {}\nreceivers: [name: discard, {}]", tree.yaml(), receivers.join(", "));
        let import = import(&yaml);
        let file = parse(&import);
        for alert in (0..27).map(|number| [number % 3, number / 3 % 3, number / 9].map(|index| VALUES[index])) {
            let (mut expected, mut found) = (BTreeMap::new(), BTreeMap::new());
            tree.walk(alert, "", &mut expected);
            for integration in list(&file, "integration") {
                let (name, routes) = (text(integration, "name").unwrap(), list(integration, "route"));
                assert_eq!(routes.is_empty(), name == "console", "seed {seed}");
                if let Some(route) = routes.into_iter().find(|route| selects(route, alert)) {
                    found.insert(name, list(route, "group_by")[0].as_str().unwrap());
                }
            }
            assert_eq!(found, expected, "seed {seed}, {alert:?}\n{yaml}");
        }
    }
}
