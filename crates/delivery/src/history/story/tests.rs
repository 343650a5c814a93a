use chrono::TimeDelta;
use tidegate_event::{Acknowledgement, EpisodeId, IssueState};
use tidegate_store::{MemoryState, StateStore};
use tidegate_testkit::sample;

use super::*;
use crate::MuteMatcher;

fn minute(minute: i64) -> DateTime<Utc> {
    sample::issue().opened_at + TimeDelta::minutes(minute)
}

fn mute(kind: &str, author: &str, start: i64, end: i64) -> Mute {
    Mute::new(author, MuteMatcher::new().with_kind(kind), minute(start), minute(end)).with_author(author)
}

async fn lines(state: MemoryState, issue: IssueEvent) -> Vec<String> {
    let stories = Records::new(state).stories(&[issue], &[]).await.expect("memory does not fail");
    stories[0].iter().map(|entry| format!("{} {entry}", (entry.at - minute(0)).num_minutes())).collect()
}

#[tokio::test]
async fn a_story_has_the_responses_and_the_mutes_of_its_episode() {
    let state = MemoryState::new();
    let issue = IssueEvent { state: IssueState::Closed, at: minute(30), ..sample::issue() };
    let kind = issue.key.kind();
    let mut log = StoryLog::load(&state).await.expect("memory does not fail");
    let first =
        log.acknowledged(issue.episode, &Acknowledgement::new("anna", minute(5)).with_note("On it."), minute(5));
    state.save(&[first]).await.expect("memory does not fail");

    let mut log = StoryLog::load(&state).await.expect("memory does not fail");
    assert!(log.was_acknowledged(issue.episode));
    assert!(!log.was_acknowledged(EpisodeId::new(minute(-1), [0; _])));
    let changes = [
        log.unacknowledged(issue.episode, "ben", "", minute(6)),
        log.mute_ended(mute(kind, "before", -20, -10), String::new(), minute(-10)),
        log.mute_ended(mute(kind, "early", -5, 60), "carl".to_owned(), minute(2)),
        log.mute_ended(mute("other", "other", 0, 10), String::new(), minute(10)),
        log.mute_ended(mute(kind, "late", 20, 40), String::new(), minute(40)),
        log.mute_ended(mute(kind, "after", 35, 40), String::new(), minute(40)),
    ];
    state.save(&changes).await.expect("memory does not fail");
    let expected = [
        "0 The issue opened.",
        "0 Muted by early",
        "2 Mute ended by carl",
        "5 Acknowledged by anna: On it.",
        "6 Acknowledgement taken back by ben",
        "20 Muted by late",
        "30 The issue was resolved.",
    ];
    assert_eq!(lines(state, issue).await, expected);
}

#[tokio::test]
async fn the_oldest_records_are_deleted_by_age_and_size() {
    let state = MemoryState::new();
    let episode = sample::issue().episode;
    let mut log = StoryLog::load(&state).await.expect("memory does not fail");
    let large = |end| mute(&"k".repeat(400_000), "anna", 0, end);
    let mut changes = vec![log.acknowledged(episode, &Acknowledgement::new("anna", minute(0)), minute(0))];
    changes.extend([1, 2, 3].map(|end| log.mute_ended(large(end), String::new(), minute(end))));
    state.save(&changes).await.expect("memory does not fail");

    let mut log = StoryLog::load(&state).await.expect("memory does not fail");
    let mut expired = |at| log.expire(at).into_iter().map(|change| change.key).collect::<Vec<_>>();
    assert_eq!(expired(minute(3)), [&*changes[1].key]);
    assert_eq!(expired(minute(1) + TimeDelta::days(30)), [&*changes[0].key]);
    assert!(!log.was_acknowledged(episode));
}
