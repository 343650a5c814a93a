//! The coverage in the commands, the page, the API and the metrics.

use std::time::Duration;

use tidegate_testkit::kurrentdb::Cluster;

use crate::common::http::send;
use crate::common::site::Site;
use crate::common::{TIME_LIMIT, assert_contains, wait_until};

const REASON: &str = "Cannot read /metrics: 401";
const TWO_FAILURES: &[bool] = &[true, false, true];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_places_show_refused_metrics_and_the_missing_log() {
    let cluster = Cluster::builder().insecure().build();
    cluster.forbid("/metrics");
    let nodes = cluster.serve().await.expect("free ports");
    let site = Site::new(&format!(
        "[status]\nlisten = \"127.0.0.1:0\"\n[[integration]]\nname = \"ops\"\nsink = \"console\"\n\
         [[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\nnodes = {:?}\n",
        nodes.urls()
    ));
    let expected = [REASON, "The sources of this cluster do not read the log", "node-fatal"];
    assert_contains(&site.run(&["check", "--probe"]).stdout, &expected);

    let agent = site.start();
    agent.wait_until_started().await;
    wait_until("a second failure", || site.succeed(&["status"]).contains("kurrentdb: degraded")).await;
    site.succeed(&["mute", "--cluster", "orders", "--for", "1h", "--reason", "Upgrade"]);
    assert_contains(&site.succeed(&["status"]), &["are not watched. Use --all"]);
    let status = site.succeed(&["status", "--all"]);
    assert_contains(&status, &expected);
    assert_contains(&status, &["ops: not tried yet", "Muted:\n"]);

    let get = async |path| send(&agent.address(), &format!("GET {path}"), "").await.expect("a response").body;
    assert_contains(&get("/coverage").await, &expected[1..]);
    assert_contains(&get("/api/v1/coverage").await, &expected);
    assert_contains(&get("/metrics").await, &["tidegate_coverage{kind=\"gc-pause\",state=\"not_watched\"} 1"]);
    assert!(!get("/").await.contains("All integrations work"));
    agent.stop().await;
}

/// Fails or restores an input in each phase. Each output must name the `reason` of a failure.
async fn assert_outputs_agree(source: &str, reason: &str, phases: &[bool], set_failing: impl Fn(&Site, bool)) {
    let site = Site::new("");
    let source = source.replace("INPUT", &site.path("input").display().to_string());
    site.write(
        "tidegate.toml",
        format!("state_dir = 'state'\n[[integration]]\nname = 'ops'\nsink = 'console'\n[[source]]\nname = 'tested'\n{source}"),
    );
    set_failing(&site, true);
    let agent = site.start();
    agent.wait_until_started().await;
    let logged = |parts: [&str; 2]| agent.output().lines().any(|line| parts.iter().all(|part| line.contains(part)));
    for &is_failing in phases {
        set_failing(&site, is_failing);
        let label = if is_failing { "tested: degraded" } else { "tested: working" };
        let began = tokio::time::Instant::now();
        loop {
            let status = site.succeed(&["status"]);
            let is_shown = status.contains(label) && (!is_failing || status.contains(reason));
            if is_shown && logged(if is_failing { ["are missing", reason] } else { ["are available again", ""] }) {
                break;
            }
            assert!(began.elapsed() < TIME_LIMIT, "{label}, {reason}:\n{status}\n{}", agent.output());
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }
    let output = agent.stop().await;
    assert_contains(output.split_once("Not measured:\n").expect("a summary").1, &[reason]);
}

async fn assert_outputs_agree_on_request(path: &str, is_target: bool) {
    let cluster = Cluster::builder().with_nodes(1).insecure().build();
    let nodes = cluster.serve().await.expect("a free port");
    let url = nodes.urls().remove(0);
    let source = if is_target {
        format!(
            "type = 'prometheus'\ncluster = 'orders'\ntargets = ['{}/metrics']\ninterval = '1s'",
            url.trim_end_matches('/')
        )
    } else {
        format!(
            "type = 'kurrentdb'\ncluster = 'orders'\nnodes = '{url}'\ngossip_interval = '2s'\nmetrics_interval = '5s'"
        )
    };
    let reason = format!("cannot read {}", if is_target { "the target" } else { path });
    let set_failing = |_: &Site, is_failing| if is_failing { cluster.forbid(path) } else { cluster.permit(path) };
    assert_outputs_agree(&source, &reason, TWO_FAILURES, set_failing).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_log_and_summary_agree_on_missing_data() {
    let set_log_failing = |site: &Site, is_failing: bool| {
        let path = site.write("input", "");
        if is_failing {
            std::fs::remove_file(path).expect("removed");
        }
    };
    tokio::join!(
        assert_outputs_agree_on_request("/gossip", false),
        assert_outputs_agree_on_request("/metrics", false),
        assert_outputs_agree_on_request("/metrics", true),
        assert_outputs_agree("type = 'tail'\npath = 'INPUT'", "matches no log file", TWO_FAILURES, set_log_failing),
        // Only root could mount the volume.
        assert_outputs_agree(
            "type = 'host'\ninterval = '1s'\nvolumes = ['INPUT']",
            "no filesystem",
            &[true],
            |_, _| {}
        ),
    );
}
