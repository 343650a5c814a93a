use serde_json::Value;
use tidegate_harness::manual::{check_generated, table};

use super::{Descriptions, to_json, without_links};
use crate::{Config, Registry};

/// Returns the keys of each group, with their entries.
fn groups() -> Vec<(String, Vec<(String, Value)>)> {
    let all = Descriptions::load();
    let keys = |name: &str| {
        let entries = all.group(name).expect("a table").entries.iter();
        entries.map(|(key, node)| (key.name.clone(), to_json(node))).collect()
    };
    assert!(all.0.entries.len() > 60, "{:?}", toml::de::DeTable::parse(super::FILES).err());
    all.0.entries.iter().map(|(group, _)| (group.name.clone(), keys(&group.name))).collect()
}

/// Returns the dotted path and the schema of all keys below `schema`.
fn properties<'a>(schema: &'a Value, prefix: &str) -> Vec<(String, &'a Value)> {
    let nested = schema["anyOf"].as_array().into_iter().flatten().chain(schema.get("items"));
    let mut found: Vec<_> = nested.flat_map(|schema| properties(schema, prefix)).collect();
    for (key, property) in schema["properties"].as_object().into_iter().flatten() {
        found.push((format!("{prefix}{key}"), property));
        found.extend(properties(property, &format!("{prefix}{key}.")));
    }
    found
}

#[test]
fn each_key_has_a_description_and_each_description_has_a_key() {
    let schema = Registry::standard().schema();
    let text =
        |(path, property): (String, &Value)| (path, property["description"].as_str().unwrap_or_default().to_owned());
    let described: Vec<_> = properties(&schema, ".").into_iter().map(text).collect();
    // A key that is missing in `keys/` has at most the form of its value, such as "a duration".
    let mut errors: Vec<_> = described
        .iter()
        .filter(|(_, text)| !text.ends_with('.'))
        .map(|(path, _)| format!("{path} has no description"))
        .collect();
    for (group, keys) in groups() {
        for (key, entry) in keys {
            let (end, start) = (format!(".{key}"), without_links(entry["description"].as_str().unwrap_or_default()));
            // Each detector may replace the shared description.
            if !described
                .iter()
                .any(|(path, text)| path.ends_with(&end) && (group == "detector" || text.starts_with(&start)))
            {
                errors.push(format!("{group} has no key {key}"));
            }
        }
    }
    assert!(errors.is_empty(), "update the files in crates/config/keys: {errors:#?}");
}

#[test]
fn tables_in_the_manual_are_current() {
    let row = |(key, entry): (String, Value)| {
        let unset = || entry["unset"].as_str().unwrap_or("none").to_owned();
        let default = entry.get("default").map_or_else(unset, |value| format!("`{value}`"));
        [format!("`{key}`"), default, entry["description"].as_str().expect("a description").to_owned()]
    };
    let check = |name: &str, keys: Vec<(String, Value)>| {
        check_generated(&format!("keys {name}"), &table(["Key", "Default", "Description"], keys.into_iter().map(row)));
    };
    let mut common = Vec::new();
    for (group, mut keys) in groups().into_iter().filter(|(group, _)| !group.starts_with("detector.")) {
        // The node agent's `allow_http` has its own description, so it stays in that table.
        let is_service = group.starts_with("sink.") && group != "sink.tidegate";
        common.extend(keys.extract_if(.., |(key, _)| is_service && key == "allow_http"));
        check(&group, keys);
    }
    common.dedup();
    check("of HTTP sinks", common);
}

#[test]
fn setting_a_default_leaves_the_rule_of_a_detector_unchanged() {
    let registry = Registry::standard();
    for (kind, detector) in registry.schema()["properties"]["detector"]["properties"].as_object().expect("detectors") {
        let rule = |setting: &str| {
            let text = format!(
                "[detector.{kind}]\n{setting}\n[[integration]]\nname = 'a'\nsink = 'webhook'\nurl = 'https://example.com'"
            );
            let plan = Config::parse("a.toml", text).and_then(|config| config.build(&registry));
            plan.unwrap_or_else(|errors| panic!("{errors}")).detector_rule(kind).to_owned()
        };
        for (key, property) in
            properties(detector, "").into_iter().filter(|(_, property)| property.get("default").is_some())
        {
            assert_eq!(rule(&format!("{key} = {}", property["default"])), rule(""), "{kind}: {key}");
        }
    }
}
