//! Many changes at once, without faults.

use std::time::Duration;

use tidegate_testkit::Crash;

use super::PagerDutyGuest;
use tidegate_harness::simulation::check;
use tidegate_harness::simulation::guest::Guest;
use tidegate_harness::simulation::router_process::RouterProcess;
use tidegate_harness::simulation::world::{KINDS, Level, NODES};

/// The number of times that every issue opens or closes, once a second.
const TURNS: usize = 300;

/// Returns the statuses of PagerDuty's responses.
async fn flood() -> Result<Vec<u16>, String> {
    let mut world = crate::world(1);
    world.store_faults.stop();
    world.services.faults.stop();
    let mut guest = PagerDutyGuest::new(1, world.clock);
    guest.recover();
    let mock = guest.mock().clone();
    world.guest = Some(Box::new(guest));
    world.process = Some(RouterProcess::start(&mut world, Crash::never()));
    for turn in 0..TURNS {
        for node in 0..NODES {
            if turn % 2 == 1 {
                world.retire(node);
                continue;
            }
            world.restore(node);
            for kind in 0..KINDS.len() {
                world.publish_level(node, kind, Level::Critical);
            }
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    tokio::time::sleep(Duration::from_mins(2)).await;
    check::everything(&world).await?;
    Ok(mock.requests().iter().map(|request| request.status).collect())
}

#[test]
fn a_flood_stays_within_the_rate_limit() {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().expect("a runtime");
    let statuses = runtime.block_on(flood()).unwrap_or_else(|error| panic!("{error}"));
    assert!(statuses.iter().all(|status| *status == 202), "{statuses:?}");
    assert!(statuses.len() > 450, "{} in five minutes, at 100 a minute", statuses.len());
}
