//! `tidegate record`, and the replay of its files.

use rustix::process::Signal;
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::kurrentdb::Cluster;

use crate::common::site::Site;
use crate::common::{Ended, Process, assert_contains, run};

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn records_the_nodes_of_a_configuration_and_replays_them() {
    let cluster = Cluster::builder().insecure().build();
    let nodes = cluster.serve().await.expect("free ports");
    let site = Site::new(&format!(
        "[[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\nnodes = {:?}\n\
         [[integration]]\nname = \"lines\"\nsink = \"console\"\nformat = \"json\"\n",
        nodes.urls()
    ));
    let (file, config) = (site.path("orders.jsonl"), site.path("tidegate.toml"));
    let [file, config] = [&file, &config].map(|path| path.to_str().expect("UTF-8"));
    let mut process =
        Process::start(&["record", file, "--config", config, "--interval", "100ms", "--replace-addresses"]);
    let address = nodes.address(3);
    process.read_log_until(&format!("{address}: 127.0.0.1:"));
    cluster.kill(3);
    process.read_log_until(&format!("{address}: connection refused"));
    process.signal(Signal::INT);
    let Ended { code, stderr, .. } = process.wait();
    assert_eq!(code, Some(0), "{stderr}");
    assert_contains(&stderr, &[&format!("To replay them: tidegate simulate --recording {file}\n")]);
    let text = std::fs::read_to_string(file).expect("a recording");
    assert_contains(&text, &["\"error\":\"connection refused\"", "\"httpEndPointIp\":\"10.0.0.1\""]);
    assert!(!text.contains("127.0.0.1"), "{text}");
    let mode = |path: &str| std::os::unix::fs::MetadataExt::mode(&std::fs::metadata(path).expect("a file")) & 0o777;
    let earlier = site.write("earlier.jsonl", "x".repeat(1 << 20));
    let earlier = earlier.to_str().expect("UTF-8");
    site.run(&["record", earlier, "--force", "--for", "100ms"]);
    assert_eq!([mode(file), mode(earlier)], [0o600; 2]);
    assert!(!std::fs::read_to_string(earlier).expect("a recording").contains("xxx"));

    let Ended { code, stderr, .. } = site.run(&["record", file]);
    assert_eq!(code, Some(2), "{stderr}");
    assert_contains(&stderr, &["already exists; use another name, or --force to overwrite it"]);

    let Ended { code, stdout, stderr } = site.run(&["simulate", "--recording", file, "--speed", "60"]);
    assert_eq!(code, Some(0), "{stderr}");
    assert_contains(&stdout, &[&format!("Cannot read 10.0.0.1:{}: connection refused", address.port())]);
    assert_contains(&stderr, &["the nodes 10.0.0.1:", "--  1:30  The recording begins\n", " opened and "]);
}

#[test]
fn errors_name_the_next_step() {
    let port = ClosedPort::reserve();
    let console = "[[integration]]\nname = \"lines\"\nsink = \"console\"\n";
    let site = Site::new(&format!("{console}[[source]]\ntype = \"host\"\n"));
    let file = site.path("a.jsonl");
    let file = file.to_str().expect("UTF-8");
    let source = |cluster: &str| {
        format!(
            "[[source]]\ntype = \"kurrentdb\"\nname = \"{cluster}\"\ncluster = \"{cluster}\"\nnodes = [\"http://127.0.0.1:1\"]\n"
        )
    };
    let two = Site::new(&(source("orders") + &source("billing").replace(":1\"", ":2\"") + console));
    let invalid = site.write("invalid.jsonl", "{\"at\":0,\"node\":\"a\",\"error\":\"gone\"}");
    let invalid = invalid.to_str().expect("UTF-8");
    for (ended, message) in [
        (site.run(&["record", file]), "has no source of type kurrentdb; add one, or name the nodes"),
        (two.run(&["record", file]), "has the clusters orders, billing; choose one with --cluster"),
        (two.run(&["record", file, "--cluster", "order"]), "unknown cluster \"order\";"),
        (run(&["record", file, &port.url(), "--interval", "0"]), "--interval is 0 s; the shortest is 0.1 s"),
        (run(&["record", file, "127.0.0.1"]), "does not begin with https:// or http://"),
        (run(&["simulate", "--recording", invalid]), "invalid.jsonl: line 1: `error` is \"gone\"; expected"),
    ] {
        assert_eq!(ended.code, Some(2), "{}", ended.stderr);
        assert_contains(&ended.stderr, &[message]);
    }
    assert!(!site.path("a.jsonl").exists(), "nothing was recorded");
    let Ended { code, stderr, .. } = run(&["record", file, &port.url(), "--for", "300ms"]);
    assert_eq!(code, Some(0), "{stderr}");
    assert_contains(&stderr, &["connection refused", "Recorded 1 response to "]);
}
