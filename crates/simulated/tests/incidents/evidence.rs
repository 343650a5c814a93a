//! The evidence of a recorded incident has the log lines that explain it.

use std::env;
use std::sync::Arc;

use tidegate_router::Records;
use tidegate_store::{MemoryLog, MemoryState};

use crate::NETWORK;
use crate::alerts::run;
use crate::expected::Expected;
use crate::incident::Incident;

/// Returns the lines in the evidence of all issues of a kind.
async fn lines(expected: &Expected, kind: &str) -> Vec<String> {
    let (incident, state) = (Incident::read(&expected.recording), Arc::new(MemoryState::new()));
    let events =
        run(&incident, &expected.setup, 1.0, |router| router.with_storage(MemoryLog::new(), state.clone())).await;
    let (records, mut lines) = (Records::new(state), Vec::new());
    for issue in events.iter().filter(|event| event.sequence == 1) {
        let evidence = records.evidence(issue.episode).await.expect("memory does not fail");
        for line in evidence.unwrap_or_default().lines {
            if env::var_os("SHOW").is_some() {
                println!(
                    "{} {}: {} {:?} {:.90}",
                    expected.name,
                    issue.key.kind(),
                    line.resource,
                    line.level,
                    line.message.replace('\n', " ")
                );
            }
            lines.extend((**issue.key.kind() == *kind).then_some(line.message));
        }
    }
    lines
}

#[test]
fn evidence_has_the_lines_that_explain_an_incident() {
    let _network = NETWORK.lock();
    for (name, kind, start, count) in [
        ("damaged-chunk", "node-fatal", "Verification of chunk", 1),
        ("leader-disk-hangs", "cluster-unavailable", "---!!! VERY SLOW QUEUE MSG", 1),
        // This log has no error. Each of the six starts has its own address, and logs this warning.
        #[cfg(target_os = "linux")]
        ("pod-crash-loop", "node-restarting", "DEPRECATED", 6),
    ] {
        let expected = Expected::all().into_iter().find(|expected| expected.name == name).expect("a known incident");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
        let lines = runtime.expect("a runtime").block_on(lines(&expected, kind));
        assert_eq!(lines.iter().filter(|line| line.starts_with(start)).count(), count, "{name}: {lines:#?}");
    }
}
