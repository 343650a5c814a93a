//! The JSON Schema of a configuration file, for editors.
//!
//! A file with a section of each type is built, while a [`Recorder`] notes the type that each value is deserialized into.

mod descriptions;

use serde_json::{Map, Value, json};

use self::descriptions::{Descriptions, TOP_LEVEL};
use crate::build::{build, kinds_schema};
use crate::document::Document;
use crate::keys::OVERRIDE;
use crate::recorder::{Recorder, one_of};
use crate::report::Report;
use crate::tree::{self, Node};
use crate::{Registry, syntax};

impl Registry {
    /// Returns the JSON Schema of a configuration file with the registered types. Editors use it to complete, check and
    /// describe keys.
    ///
    /// The secrets have `"writeOnly": true`. A setting of a sink has `"format": "uri"` if its name ends with `url` or `endpoint`.
    pub fn schema(&self) -> Value {
        let top = "state_dir = 1\nbulk_size = 1\nguide_url = 1\nacknowledgement_timeout = 1\n\
             [status]\n[intake]\n[heartbeat]\n[shared_state]\n[[mute]]\n[[inhibit]]\n[[check]]\n[[rule]]\nmetric = 1\n[[rule]]\nlog = 1\n"
            .to_owned();
        let sources =
            self.source_types().into_iter().map(|kind| format!("[[source]]\nname = {kind:?}\ntype = {kind:?}\n"));
        let sinks = self.sinks.keys().map(|kind| format!("[[integration]]\nname = {kind:?}\nsink = {kind:?}\n"));
        let detectors = self.detectors.keys().map(|kind| format!("[detector.{kind:?}]\n"));
        let text: Vec<String> = std::iter::once(top).chain(sources).chain(sinks).chain(detectors).collect();
        let document = Document::new("schema", text.concat());
        // The text is valid TOML: Rust and TOML quote names alike.
        let Ok(root) = syntax::parse(&document) else { return json!(true) };
        let recorder = Recorder::default();
        // The sections lack required keys, but their types are recorded before the errors.
        let _ = build(Report::new(&document).without_secrets().with_recorder(&recorder), &root, self);
        self.assemble(&root, &recorder)
    }

    fn assemble(&self, root: &tree::Table, recorder: &Recorder) -> Value {
        let descriptions = Descriptions::load();
        let described = |node: &Node, groups: &[&str]| descriptions.add(table(recorder.keys(node), &[]), groups);
        let mut keys = Map::new();
        for (key, node) in &root.entries {
            let schema = match (&node.value, key.name.as_str()) {
                (tree::Value::List(nodes), "source") => list(self.types(nodes, "type", recorder, &descriptions)),
                (tree::Value::List(nodes), "integration") => list(self.types(nodes, "sink", recorder, &descriptions)),
                (tree::Value::List(nodes), "rule") => list(
                    nodes
                        .iter()
                        .zip(["rule.metric", "rule.log"])
                        .map(|(node, group)| described(node, &[group, "rule"]))
                        .collect(),
                ),
                (tree::Value::List(nodes), group) => list(nodes.iter().map(|node| described(node, &[group])).collect()),
                (tree::Value::Table(detectors), "detector") => {
                    let schema = |(kind, node): &(tree::Key, Node)| {
                        (kind.name.clone(), detector(&kind.name, recorder.keys(node), &descriptions))
                    };
                    table(detectors.entries.iter().map(schema).collect(), &[])
                }
                (tree::Value::Table(_), group) => described(node, &[group]),
                _ => recorder.keys(node).remove(&key.name).unwrap_or(json!(true)),
            };
            keys.insert(key.name.clone(), schema);
        }
        let mut schema = descriptions.add(table(keys, &[]), &[TOP_LEVEL]);
        schema["$schema"] = json!("http://json-schema.org/draft-07/schema#");
        schema["title"] = json!("Configuration of tidegate");
        schema
    }

    /// Returns the schema of each type of source or sink, which is the value of `key`.
    fn types(&self, nodes: &[Node], key: &str, recorder: &Recorder, descriptions: &Descriptions) -> Vec<Value> {
        let schema = |node: &Node| {
            let tree::Value::Table(entries) = &node.value else { return json!(true) };
            let Some(tree::Value::Text(kind)) = entries.get(key).map(|node| &node.value) else { return json!(true) };
            let aliases = self.aliases.iter().filter(|(_, of)| *of == kind).map(|(alias, _)| alias);
            let mut keys = recorder.keys(node);
            let words: Vec<&str> = std::iter::once(kind).chain(aliases).map(String::as_str).collect();
            keys.insert(key.to_owned(), one_of(&words));
            if key == "sink" {
                keys.insert("source".to_owned(), kinds_schema());
                keys.iter_mut().for_each(|(key, schema)| mark_url(key, schema));
                for field in self.sinks.get(kind).into_iter().flat_map(|entry| &entry.metadata.fields) {
                    if let (Some(schema), Some(route)) = (keys.get(field.key).cloned(), keys.get_mut("route")) {
                        route["items"]["properties"][field.key] = schema;
                    }
                }
                return descriptions
                    .add(table(keys, &["name", "sink"]), &[&format!("sink.{kind}"), "integration", "route"]);
            }
            descriptions.add(table(keys, &["type"]), &[&format!("source.{kind}"), "source"])
        };
        nodes.iter().map(schema).collect()
    }
}

/// Marks a setting of a sink as a URL, if its name says so. The types do not show that.
fn mark_url(key: &str, schema: &mut Value) {
    let (is_url, is_list) = (matches!(key.rsplit('_').next(), Some("endpoint" | "url" | "urls")), key.ends_with('s'));
    let value = if is_list { schema.get_mut("items") } else { Some(schema) };
    if is_url && let Some(Value::Object(value)) = value {
        value.insert("format".to_owned(), json!("uri"));
    }
}

fn detector(kind: &str, mut keys: Map<String, Value>, descriptions: &Descriptions) -> Value {
    let mut of_override = keys.clone();
    of_override.insert("match".to_owned(), json!({ "type": "string" }));
    of_override.insert("except".to_owned(), list(vec![json!({ "type": "string" })]));
    keys.entry(OVERRIDE).or_insert_with(|| list(vec![table(of_override, &["match"])]));
    let mut schema = descriptions.add(table(keys, &[]), &[&format!("detector.{kind}"), "detector"]);
    schema["description"] = json!(format!("The settings of the `{kind}` detector."));
    schema
}

fn table(keys: Map<String, Value>, required: &[&str]) -> Value {
    let mut schema = json!({ "type": "object", "properties": Value::Object(keys), "additionalProperties": false });
    if !required.is_empty() {
        schema["required"] = json!(required);
    }
    schema
}

fn list(mut items: Vec<Value>) -> Value {
    let items = if items.len() == 1 { items.remove(0) } else { json!({ "anyOf": items }) };
    json!({ "type": "array", "items": items })
}
