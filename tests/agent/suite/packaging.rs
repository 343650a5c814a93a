//! The configurations in the Compose files and the Kubernetes manifests are valid.

use crate::common::assert_contains;
use crate::common::site::Site;

const DATABASE: &str = "postgres://tidegate:s3cret@postgres/tidegate?sslmode=disable";

fn secret(name: &str) -> String {
    match name {
        "postgres-url" | "TIDEGATE_POSTGRES" => DATABASE.to_owned(),
        "TIDEGATE_ADVERTISE" => "http://agent1:2115".to_owned(),
        _ => format!("xoxb-s3cret-of-{name}"),
    }
}

/// Returns the texts in quotes that follow `start`.
fn names<'a>(config: &'a str, start: &'a str) -> impl Iterator<Item = &'a str> {
    config.split(start).skip(1).filter_map(|rest| rest.split('"').next())
}

/// Runs `tidegate check` with the secrets and variables that `deployment` provides, and returns its output.
fn check(config: &str, deployment: &str) -> String {
    let mut site = Site::new("");
    for file in names(config, "/run/secrets/tidegate/") {
        assert_contains(deployment, &[&format!("--from-file={file}")]);
        site.write(file, secret(file));
    }
    for variable in names(config, "env = \"") {
        let definitions = [format!(" {variable}: "), format!("name: {variable}\n")];
        assert!(definitions.iter().any(|definition| deployment.contains(definition)), "{variable} is not set");
        site.set_variable(variable, &secret(variable));
    }
    site.write("tidegate.toml", config.replace("/run/secrets/tidegate/", "").replace("/var/lib/tidegate", "state"));
    site.succeed(&["check"])
}

fn check_manifest(manifest: &str) -> String {
    let (_, rest) = manifest.split_once("tidegate.toml: |\n").expect("a configuration");
    check(rest.split("\n---").next().expect("a document"), manifest)
}

#[test]
fn deployments_have_valid_configurations() {
    let demo = include_str!("../../../examples/agent/packaging/compose/compose.yaml");
    check(include_str!("../../../examples/agent/packaging/compose/tidegate.toml"), demo);
    check_manifest(include_str!("../../../examples/agent/packaging/kubernetes.yaml"));
    let kubernetes = check_manifest(include_str!("../../../examples/agent/packaging/shard/kubernetes.yaml"));
    let compose = include_str!("../../../examples/agent/packaging/shard/compose.yaml");
    let compose = check(include_str!("../../../examples/agent/packaging/shard/tidegate.toml"), compose);
    for output in [kubernetes, compose] {
        assert_contains(&output, &["agent1:2115"]);
    }
}
