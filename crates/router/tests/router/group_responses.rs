//! A response to a group changes only what the person meant.

use tidegate_event::{Acknowledgement, EpisodeId, IssueEvent, Severity};
use tidegate_router::{RouteSettings, RouterErrorKind};
use tidegate_store::{Change, Space, StateStore};

use crate::acknowledgements::{lasting, with_settings};
use crate::alerts::{ending, last, submit};
use crate::mock_sink::MockSink;
use crate::world::{Running, World, run, wait};

/// Three alerts, in a group of a chat and in one of a pager.
struct Scene {
    world: World,
    sinks: [MockSink; 2],
    router: Running,
}

impl Scene {
    async fn new() -> Self {
        let (world, sinks) = (World::new(), ["chat", "pager"].map(MockSink::new));
        let router = Self::start(&world, &sinks).await;
        submit(&router, &["a", "b", "c"].map(|node| lasting(&world, node)).each_ref()).await;
        Self { world, sinks, router }
    }

    async fn start(world: &World, [chat, pager]: &[MockSink; 2]) -> Running {
        let grouped = |name, sink| with_settings(name, sink, RouteSettings::new().with_group_by(["alertname"]));
        run(world.router().with_integration(grouped("chat", chat)).with_integration(grouped("pager", pager))).await
    }

    fn group(&self, sink: usize) -> EpisodeId {
        last(&self.sinks[sink]).episode
    }

    async fn members(&self) -> Vec<IssueEvent> {
        self.router.handle.members(self.group(0)).await.expect("it runs")
    }

    fn given(&self, author: &str) -> Acknowledgement {
        Acknowledgement::new(author, self.world.now()).with_note(format!("the note of {author}"))
    }

    async fn acknowledge(&self, episode: EpisodeId, author: &str) {
        self.router.handle.acknowledge(episode, self.given(author)).await.expect("saved");
        wait(1).await;
    }

    async fn take_back(&self, episode: EpisodeId) -> Result<(), RouterErrorKind> {
        self.router.handle.unacknowledge(episode, "ben").await.map_err(|error| error.kind())
    }

    async fn authors(&self) -> Vec<String> {
        let author = |member: &IssueEvent| member.acknowledgement().map(|given| given.author.clone());
        self.members().await.iter().map(|member| author(member).unwrap_or_default()).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn group_leaves_other_acknowledgements_and_takes_back_only_its_own_after_a_restart() {
    let mut scene = Scene::new().await;
    let first = scene.members().await[0].episode;
    scene.acknowledge(first, "anna").await;
    scene.acknowledge(scene.group(0), "ben").await;
    assert_eq!(scene.authors().await, ["anna", "ben", "ben"]);
    scene.router.stop().await;
    scene.router = Scene::start(&scene.world, &scene.sinks).await;
    for _ in 0..2 {
        assert_eq!(scene.take_back(scene.group(0)).await, Ok(()));
        assert_eq!(scene.authors().await, ["anna", "", ""]);
    }
    assert_eq!(scene.take_back(first).await, Ok(()));
    assert_eq!(scene.authors().await, ["", "", ""]);
}

#[tokio::test(start_paused = true)]
async fn selection_leaves_other_acknowledgements_and_is_not_taken_back_with_a_group() {
    let scene = Scene::new().await;
    let members = scene.members().await;
    scene.acknowledge(members[1].episode, "anna").await;
    let all = members.iter().map(|member| (member.episode, Severity::Critical)).collect();
    scene.router.handle.acknowledge_all(all, None, scene.given("ben")).await.expect("saved");
    assert_eq!(scene.take_back(scene.group(0)).await, Err(RouterErrorKind::InvalidAcknowledgement));
    assert_eq!(scene.authors().await, ["ben", "anna", "ben"]);
}

#[tokio::test(start_paused = true)]
async fn group_takes_back_the_acknowledgement_that_it_shows_from_another_group() {
    let scene = Scene::new().await;
    scene.acknowledge(scene.members().await[0].episode, "anna").await;
    scene.acknowledge(scene.group(1), "ben").await;
    assert_eq!(scene.take_back(scene.group(0)).await, Ok(()));
    assert_eq!(scene.authors().await, ["anna", "", ""]);
}

#[tokio::test(start_paused = true)]
async fn group_with_one_member_stands_for_that_issue() {
    let scene = Scene::new().await;
    submit(&scene.router, &["b", "c"].map(|node| ending(&scene.world, &lasting(&scene.world, node), 0)).each_ref())
        .await;
    scene.acknowledge(scene.members().await[0].episode, "anna").await;
    assert_eq!((scene.take_back(scene.group(0)).await, scene.authors().await), (Ok(()), vec![String::new()]));
}

#[tokio::test(start_paused = true)]
async fn group_takes_back_the_acknowledgements_from_before_the_upgrade() {
    let mut scene = Scene::new().await;
    scene.acknowledge(scene.members().await[0].episode, "anna").await;
    scene.router.stop().await;
    let state = &scene.world.state;
    for (key, record) in state.load(Space::Snapshot, "issue/").await.expect("readable") {
        let former = String::from_utf8_lossy(&record).replace(r#""given_for":"issue","#, "");
        state.save(&[Change::put(Space::Snapshot, key, former.into_bytes())]).await.expect("saved");
    }
    scene.router = Scene::start(&scene.world, &scene.sinks).await;
    assert_eq!(scene.take_back(scene.group(0)).await, Ok(()));
    assert_eq!(scene.authors().await, ["", "", ""]);
}
