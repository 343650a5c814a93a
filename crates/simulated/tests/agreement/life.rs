//! Migrates, resizes and restores clusters, and edits the configuration. Then a second agent starts with the same settings
//! and no state. Both must agree, unless the first remembers something that is still true. Last, the test follows the advice.

mod advice;
mod changes;
mod comparison;
mod examples;
mod file;
mod operator;
mod picture;
pub(crate) mod remedies;
mod site;
mod story;

use std::time::Duration;

use self::picture::Picture;
use self::site::Site;
pub(crate) use self::story::Story;
use crate::agent::Agent;
use crate::oracle::Judgement;

/// The time in which all warnings open.
const SETTLING: Duration = Duration::from_secs(125);

pub(crate) async fn play(story: &Story, prints_answers: bool) -> Judgement {
    let mut site = live_through(story).await;
    let mut fresh = Agent::with_source(site.agent.source.clone(), site.clock);
    fresh.start();
    site.run(SETTLING).await;
    let (first, second) = (Picture::take(&site, &site.agent).await, Picture::take(&site, &fresh).await);
    fresh.stop().await;
    if prints_answers {
        println!("{:?}\n{:?}\n{:?}\n{first:#?}\nfresh: {second:#?}", site.file, site.blue, site.green);
    }
    let mut judgement = comparison::judge(&site, &first, &second);
    judgement.errors.extend(comparison::check_stop(&site, &first).await);
    advice::follow(&mut site, &first, &mut judgement).await;
    judgement
}

/// Starts the clusters and the first agent, and applies the changes.
async fn live_through(story: &Story) -> Site {
    let mut site = Site::start(story).await;
    site.run(Duration::from_secs(95)).await;
    for (change, is_unseen) in &story.changes {
        if *is_unseen {
            site.agent.stop().await;
        }
        site.apply(*change).await;
        site.note_move();
        site.agent.start();
        site.run(change.time_to_notice()).await;
    }
    site
}
