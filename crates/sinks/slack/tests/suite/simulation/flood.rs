//! Many notifications at once, without faults.

use std::time::Duration;

use tidegate_testkit::Crash;

use super::{Mode, SlackGuest};
use tidegate_harness::simulation::check;
use tidegate_harness::simulation::guest::Guest;
use tidegate_harness::simulation::router_process::RouterProcess;

const MESSAGES: usize = 150;

/// Posts and then edits many messages. Returns the methods of the requests that Slack refused.
async fn flood(mode: Mode) -> Result<Vec<String>, String> {
    let mut world = crate::world(1);
    world.store_faults.stop();
    world.services.faults.stop();
    let mut guest = SlackGuest::with_mode(mode, 1, world.clock);
    guest.recover();
    let slack = guest.slack.clone();
    world.guest = Some(Box::new(guest));
    world.process = Some(RouterProcess::start(&mut world, Crash::never()));
    for revision in 0..2 {
        for number in 0..MESSAGES {
            world.publish_notification(&format!("flood-{number}"), revision);
        }
        tokio::time::sleep(Duration::from_mins(5)).await;
    }
    check::everything(&world).await?;
    let requests = slack.requests();
    let refused: Vec<String> =
        requests.iter().filter(|request| request.error.is_some()).map(|request| request.method.clone()).collect();
    let applied = requests.len() - refused.len();
    if applied == 2 * MESSAGES {
        Ok(refused)
    } else {
        Err(format!("{applied} requests, expected one post and one edit per message"))
    }
}

pub(super) fn run(mode: Mode) -> Result<Vec<String>, String> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_time().start_paused(true).build().expect("a runtime").block_on(flood(mode))
}

#[test]
fn a_flood_stays_within_the_rate_limits() {
    for mode in [Mode::Bot, Mode::Webhook] {
        let refused = run(mode).unwrap_or_else(|error| panic!("{mode:?}: {error}"));
        assert_eq!(refused, [""; 0], "{mode:?}");
    }
}
