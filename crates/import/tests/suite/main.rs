//! The conversion, through its public API.

mod errors;
mod example;
mod receivers;
mod routing;
mod settings;

use tidegate_import::{Import, from_alertmanager};
use toml::de::{DeTable, DeValue};

fn import(yaml: &str) -> Import {
    from_alertmanager(yaml.as_bytes()).unwrap_or_else(|error| panic!("{error}\n{yaml}"))
}

fn with_receiver(keys: &str) -> Import {
    import(&receiver_file(keys))
}

fn receiver_file(keys: &str) -> String {
    format!("route: {{ receiver: a }}\nreceivers: [{{ name: a, {keys} }}]\n")
}

fn has_note(import: &Import, path: &str) -> bool {
    import.toml().contains(path) && import.notes().iter().any(|note| note.paths().contains(&path.to_owned()))
}

/// Returns a file with one child route, which is on line 3.
fn with_route(keys: &str) -> String {
    format!(
        "route:\n  receiver: a\n  routes: [{{ {keys} }}]\n\
         receivers: [{{ name: a, webhook_configs: [url: 'https://a.example'] }}]\n"
    )
}

fn parse(import: &Import) -> DeValue<'_> {
    DeValue::Table(DeTable::parse(import.toml()).expect("valid TOML").into_inner())
}

fn list<'a>(table: &'a DeValue<'a>, key: &str) -> Vec<&'a DeValue<'a>> {
    table
        .get(key)
        .into_iter()
        .flat_map(|list| list.get_ref().as_array().unwrap().iter())
        .map(toml::Spanned::get_ref)
        .collect()
}

fn text<'a>(table: &'a DeValue<'a>, key: &str) -> Option<&'a str> {
    table.get(key)?.get_ref().as_str()
}
