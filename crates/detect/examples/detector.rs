//! A detector alone, without a router or an async runtime.
//!
//! Run it with `cargo run -p tidegate-detect --example detector`.

use chrono::TimeDelta;
use tidegate_base::{Clock, Random, SystemClock};
use tidegate_detect::{DetectError, Detector, Ledger, Threshold};
use tidegate_event::{Resource, Sample};

fn main() -> Result<(), DetectError> {
    let mut detector = Threshold::disk_usage().build()?;
    // The ledger turns findings into the events that open, update and close an issue.
    let mut ledger = Ledger::new(Random::from_entropy());
    let node = Resource::new().with_cluster("orders").with_node("node1:2113");
    let start = SystemClock::new().now();

    for (second, used_gib) in (0..).step_by(30).zip([70, 85, 85, 85, 85, 85, 85, 60]) {
        let (now, mut findings) = (start + TimeDelta::seconds(second), Vec::new());
        for sample in Sample::volume(&node, "/data", used_gib << 30, 100 << 30, now) {
            detector.observe(&sample.into(), &mut findings);
        }
        detector.tick(now, &mut findings);
        let mut issues = ledger.tick(now);
        issues.extend(findings.into_iter().filter_map(|finding| ledger.apply(finding)));
        for issue in issues {
            println!("{second} s, {:?}: {}", issue.state, issue.cause);
        }
    }
    Ok(())
}
