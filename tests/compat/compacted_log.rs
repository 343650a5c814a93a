//! A bulk log with segments of format 2. 50 lines wait in it, and samples were dropped at its limit of 1 MiB.

use tidegate::event::Event;
use tidegate::store::{Append, DiskLog, DiskLogOptions, EventLog, Position};

use crate::{folder, unpack};

#[tokio::test]
async fn compacted_log_has_its_lines_and_its_losses() {
    let site = unpack(&folder("log-format-2"));
    let log = DiskLog::open(site.path("bulk"), DiskLogOptions::new()).expect("the log opens");
    let end = log.append(Append::new()).await.expect("its end");
    let (mut lines, mut next) = (Vec::new(), Position::START);
    while next < end {
        let chunk = log.read(next, 1 << 20).await.expect("readable");
        assert_eq!(chunk.lost, 0);
        for (_, event) in &chunk.events {
            if let Event::Log(line) = &**event {
                lines.push(line.message.clone());
            }
        }
        next = chunk.next;
    }
    assert_eq!(lines, (0..50).map(|number| format!("Line {number}.")).collect::<Vec<_>>());
    assert!(log.losses("logs").is_empty() && log.losses("metrics").iter().any(|loss| loss.count > 1_000));
}
