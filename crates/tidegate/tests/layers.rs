//! Each crate depends only on crates of lower layers. The table in `docs/internals/design.md` assigns the layers, and
//! `crates/README.md` lists each crate. No manifest disables existing unit tests.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

const DESIGN: &str = include_str!("../../../docs/internals/design.md");
const MAP: &str = include_str!("../../README.md");

/// The tests of every crate may use this one, and the harnesses in `tests`.
const TESTKIT: &str = "tidegate-testkit";

/// Returns the layer of each folder in the table, such as `base` or `sources/*`.
fn layers() -> Vec<(&'static str, u8)> {
    let (_, section) = DESIGN.split_once("\n## Crates\n").expect("the section about crates");
    let rows = section.lines().take_while(|line| !line.starts_with("## ")).filter_map(|line| {
        let mut cells = line.split('|').map(str::trim).skip(1);
        Some((cells.next()?.parse().ok()?, cells.next()?))
    });
    rows.flat_map(|(layer, folders)| folders.split('`').skip(1).step_by(2).map(move |folder| (folder, layer))).collect()
}

/// Returns the layer of the crate in `folder`, a path relative to the workspace. The last row that matches applies.
fn layer(folder: &str) -> Option<u8> {
    let folder = folder.strip_prefix("crates/").unwrap_or(folder);
    let parent = folder.rsplit_once('/').map(|(parent, _)| format!("{parent}/*"));
    layers()
        .into_iter()
        .rfind(|(known, _)| *known == folder || Some(*known) == parent.as_deref())
        .map(|(_, layer)| layer)
}

/// Returns the crates without a layer and the dependencies on the same or a higher layer. `metadata` is the output of
/// `cargo metadata`.
fn errors(metadata: &Value) -> Vec<String> {
    let packages = metadata["packages"].as_array().expect("a list of packages");
    let mut errors = Vec::new();
    let mut layers = BTreeMap::new();
    for package in packages {
        let name = text(package, "name");
        let folder = folder(metadata, package);
        match layer(&folder) {
            Some(layer) => drop(layers.insert(name, layer)),
            None => errors.push(format!("{name} has no layer; add {folder} to the table in docs/internals/design.md")),
        }
    }
    for package in packages {
        let from = text(package, "name");
        for dependency in package["dependencies"].as_array().expect("a list of dependencies") {
            let to = text(dependency, "name");
            // A crate that depends on itself enables its own features for its tests.
            if dependency["kind"] == "dev" && (to == from || to == TESTKIT || to.ends_with("-harness")) {
                continue;
            }
            if let (Some(above), Some(below)) = (layers.get(from), layers.get(to))
                && below >= above
            {
                errors.push(format!("{from} (layer {above}) must not depend on {to} (layer {below})"));
            }
        }
    }
    errors
}

/// Returns the folder of a package, relative to the workspace.
fn folder(metadata: &Value, package: &Value) -> String {
    let folder = Path::new(text(package, "manifest_path")).parent().expect("a folder");
    let folder = folder.strip_prefix(text(metadata, "workspace_root")).expect("in the workspace");
    folder.display().to_string().replace('\\', "/")
}

fn text<'a>(value: &'a Value, field: &str) -> &'a str {
    value[field].as_str().unwrap_or_else(|| panic!("`{field}` is not text"))
}

fn cargo_metadata() -> Value {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version", "1", "--no-deps", "--offline", "--manifest-path"])
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml"))
        .output()
        .expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).expect("JSON")
}

#[test]
fn crates_depend_on_lower_layers_only() {
    let metadata = cargo_metadata();
    let packages = metadata["packages"].as_array().expect("a list of packages");
    let names: Vec<&str> = packages.iter().map(|package| text(package, "name")).collect();
    assert!(packages.len() > 20, "all crates are checked: {names:?}");
    assert!(names.contains(&"tidegate-event") && names.contains(&"tidegate-agent"), "{names:?}");
    let errors = errors(&metadata);
    assert!(errors.is_empty(), "\n{}", errors.join("\n"));
}

#[test]
fn the_map_lists_each_crate() {
    let metadata = cargo_metadata();
    let packages = metadata["packages"].as_array().expect("a list of packages");
    let folders: Vec<String> = packages.iter().map(|package| folder(&metadata, package)).collect();
    let mut crates: Vec<&str> = folders.iter().filter_map(|folder| folder.strip_prefix("crates/")).collect();
    assert!(crates.contains(&"event"), "{crates:?}");
    crates.retain(|name| !MAP.contains(&format!("\n| [`{name}`]({name}) |")));
    assert!(crates.is_empty(), "add these crates to crates/README.md: {crates:?}");
}

/// Returns whether a source file, or any in a directory, has a test or a test module.
fn has_tests(path: &Path) -> bool {
    if let Ok(entries) = path.read_dir() {
        return entries.flatten().any(|entry| has_tests(&entry.path()));
    }
    let starts = ["#[cfg(test)]", "#[cfg(all(test", "#[test]", "#[tokio::test"];
    // An indented attribute can belong to a macro that other crates call.
    let is_test = |line: &str| starts.iter().any(|start| line.starts_with(start));
    std::fs::read_to_string(path).is_ok_and(|source| source.lines().any(is_test))
}

/// `test = false` saves the build of an empty test program, but Cargo would silently skip a test that is added later.
#[test]
fn no_unit_tests_are_disabled() {
    let metadata = cargo_metadata();
    let packages = metadata["packages"].as_array().expect("a list of packages");
    for target in packages.iter().flat_map(|package| package["targets"].as_array().expect("a list of targets")) {
        if target["test"] == false && matches!(target["kind"][0].as_str(), Some("lib" | "bin")) {
            let root = Path::new(text(target, "src_path"));
            let has_modules = root.ends_with("lib.rs") || root.ends_with("main.rs");
            let sources = if has_modules { root.parent().expect("a directory") } else { root };
            assert!(!has_tests(sources), "{} has tests; remove `test = false` from its manifest", sources.display());
        }
    }
}

/// Returns the metadata of a crate `tidegate-a` in `folder` with one dependency, and of its dependency.
fn workspace(folder: &str, to: &str, to_folder: &str, kind: Option<&str>) -> Value {
    let package = |name, folder, dependencies: Value| json!({ "name": name, "manifest_path": format!("/root/{folder}/Cargo.toml"), "dependencies": dependencies });
    let dependency = json!([{ "name": to, "kind": kind }]);
    let packages = [package("tidegate-a", folder, dependency), package(to, to_folder, json!([]))];
    json!({ "workspace_root": "/root", "packages": packages })
}

#[test]
fn dependencies_on_the_same_or_a_higher_layer_are_errors() {
    for kind in [None, Some("build"), Some("dev")] {
        let errors = |folder, to_folder| errors(&workspace(folder, "tidegate-b", to_folder, kind));
        assert_eq!(errors("crates/sinks/a", "crates/event"), [""; 0]);
        assert_eq!(errors("examples/a", "crates/tidegate"), [""; 0]);
        assert_eq!(
            errors("crates/sink", "crates/router"),
            ["tidegate-a (layer 1) must not depend on tidegate-b (layer 3)"]
        );
        assert_eq!(
            errors("crates/source", "crates/sink"),
            ["tidegate-a (layer 1) must not depend on tidegate-b (layer 1)"]
        );
    }
}

#[test]
fn tests_may_use_the_testkit() {
    let errors = |kind| errors(&workspace("crates/sink", TESTKIT, "crates/testkit", kind));
    assert_eq!(errors(Some("dev")), [""; 0]);
    assert_eq!(errors(None), ["tidegate-a (layer 1) must not depend on tidegate-testkit (layer 4)"]);
}

#[test]
fn a_crate_without_a_layer_is_an_error() {
    for folder in ["crates/unknown", "crates/sinks", "crates/sinks/slack/inner", "tools/a"] {
        let expected = format!("tidegate-a has no layer; add {folder} to the table in docs/internals/design.md");
        assert_eq!(errors(&workspace(folder, "tidegate-b", "crates/base", None)), [expected]);
    }
}
