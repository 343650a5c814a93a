//! Agents whose clocks are wrong. `TIDEGATE_FAKETIME` is the path of `libfaketimeMT.so.1`.

use tokio::time::sleep;

use crate::common::assert_contains;
use crate::setup::{LONG, Shard, start_database};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL, and libfaketime in TIDEGATE_FAKETIME"]
async fn clocks_that_differ_by_hours_do_not_move_the_lease() {
    let library = std::env::var("TIDEGATE_FAKETIME").expect("TIDEGATE_FAKETIME");
    let database = start_database();
    let shard = Shard::new(&database, LONG).await;
    let (mut behind, mut ahead) = (shard.member("behind", "").await, shard.member("ahead", "").await);
    for (member, offset) in [(&mut behind, "-1h"), (&mut ahead, "+1h")] {
        member.site.set_variable("LD_PRELOAD", &library);
        member.site.set_variable("FAKETIME", offset);
        member.site.set_variable("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    }
    let seconds = LONG.as_secs();
    let lease =
        format!("SELECT holder, epoch, expires_at - now() BETWEEN '0 s' AND '{} s' FROM tidegate_shard", 2 * seconds);
    behind.start_active().await;
    ahead.start_standby().await;
    // Time for three polls and a renewal.
    sleep(LONG / 3).await;
    assert_eq!(database.query(&lease), "behind|1|t");
    assert!(!ahead.request_until("GET /api/v1/agents", "", 200).await.contains("missing"));

    behind.stop().await;
    shard.flush(&ahead, "Ahead").await;
    assert_eq!(database.query(&lease), "ahead|2|t");
    let at = shard.receiver.about("Ahead")[0].data["at"].to_string();
    assert_contains(&database.query(&format!("SELECT '{}' > now() + '30 min'", at.trim_matches('"'))), &["t"]);
}
