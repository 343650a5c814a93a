//! Tests in a real folder.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use futures::executor::block_on;
use futures::future::join_all;
use tidegate_store::disk::{Folder, StateDriver};
use tidegate_store::{Change, DiskState, Space, StateStore, StoreErrorKind};

fn file(dir: &Path) -> PathBuf {
    dir.join("state.redb")
}

fn driven(dir: &Path) -> (DiskState, StateDriver) {
    DiskState::driven(Arc::new(Folder::at(dir).unwrap())).expect("the store opens")
}

fn put(key: impl Into<String>, value: impl Into<Bytes>) -> Change {
    Change::put(Space::Key, key, value)
}

#[test]
fn records_survive_a_restart() {
    for is_closed in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        for round in 0..20_u32 {
            let (state, mut driver) = driven(dir.path());
            let changes = [put(format!("{round:02}"), round.to_string()), put("last", round.to_string())];
            let mut saving = state.save(&changes);
            assert!((&mut saving).now_or_never().is_none() && driver.turn());
            assert!(matches!(saving.now_or_never(), Some(Ok(()))));
            if is_closed {
                driver.close();
            }
        }
        let records = block_on(DiskState::open(dir.path()).unwrap().load(Space::Key, "")).unwrap();
        assert_eq!(records.len(), 21);
        assert_eq!(records.last(), Some(&("last".to_owned(), "19".into())));
    }
}

#[test]
fn waiting_saves_share_a_transaction() {
    let dir = tempfile::tempdir().unwrap();
    let (state, mut driver) = driven(dir.path());
    let saves: Vec<_> = (0..10).map(|number| [put(number.to_string(), "x"), put("same", number.to_string())]).collect();
    let mut saving = join_all(saves.iter().map(|changes| state.save(changes)));
    assert!((&mut saving).now_or_never().is_none());
    assert!(driver.turn());
    assert!(!driver.turn(), "one turn is enough");
    assert!(saving.now_or_never().expect("all are answered").into_iter().all(|saved| saved.is_ok()));
    let loaded = crate::drive(state.load(Space::Key, "same"), || driver.turn()).expect("a response");
    assert_eq!(loaded.unwrap(), [("same".to_owned(), "9".into())], "the last change wins");
}

#[test]
fn requests_fail_after_the_worker_has_stopped() {
    let dir = tempfile::tempdir().unwrap();
    let (state, driver) = driven(dir.path());
    let changes = [put("a", "1")];
    let mut saving = state.save(&changes);
    assert!((&mut saving).now_or_never().is_none());
    drop(driver);
    let error = saving.now_or_never().expect("a response").unwrap_err();
    assert_eq!(error.to_string(), "the worker thread of the state store has stopped: I/O error");
    assert!(state.load(Space::Key, "").now_or_never().expect("a response").is_err());
}

#[test]
fn a_folder_can_be_opened_once() {
    let dir = tempfile::tempdir().unwrap();
    let first = DiskState::open(dir.path()).unwrap();
    assert_eq!(DiskState::open(dir.path()).unwrap_err().kind(), StoreErrorKind::InUse);
    drop(first);
    DiskState::open(dir.path()).expect("the folder is free");
}

#[test]
fn other_and_damaged_files_are_refused_and_unchanged() {
    let error = |dir: &Path| DiskState::open(dir).unwrap_err().to_string();
    let damaged = |dir: &Path| {
        let path = file(dir).display().to_string();
        format!("cannot read {path} (restore a backup, or move the file away to start without state): damaged")
    };
    for contents in [b"".to_vec(), b"hello".to_vec(), vec![0; 100_000]] {
        let dir = tempfile::tempdir().unwrap();
        fs::write(file(dir.path()), &contents).unwrap();
        assert_eq!(error(dir.path()), damaged(dir.path()), "{} bytes", contents.len());
        assert_eq!(fs::read(file(dir.path())).unwrap(), contents);
    }

    let dir = tempfile::tempdir().unwrap();
    drop(redb::Database::create(file(dir.path())).unwrap());
    let expected =
        format!("{} is not a tidegate state file (move it away, or choose another folder)", file(dir.path()).display());
    assert_eq!(error(dir.path()), expected);

    let dir = tempfile::tempdir().unwrap();
    block_on(DiskState::open(dir.path()).unwrap().save(&[put("a", vec![1; 100_000])])).unwrap();
    let half = fs::metadata(file(dir.path())).unwrap().len() / 2;
    fs::OpenOptions::new().write(true).open(file(dir.path())).unwrap().set_len(half).unwrap();
    assert_eq!(error(dir.path()), damaged(dir.path()), "truncated");
}

#[test]
fn a_mostly_free_file_is_compacted_when_it_is_opened() {
    let dir = tempfile::tempdir().unwrap();
    let state = DiskState::open(dir.path()).unwrap();
    let changes = |value: Option<Bytes>| {
        let change = |number| Change { space: Space::Key, key: format!("{number:05}"), value: value.clone() };
        (0..20_000).map(change).collect::<Vec<_>>()
    };
    block_on(state.save(&changes(Some(vec![7; 1024].into())))).unwrap();
    block_on(state.save(&[put("stays", "here")])).unwrap();
    block_on(state.save(&changes(None))).unwrap();
    drop(state);
    let length = || fs::metadata(file(dir.path())).unwrap().len();
    let before = length();
    let state = DiskState::open(dir.path()).unwrap();
    assert!(before > 8 * 1024 * 1024, "{before}");
    assert!(length() < 1024 * 1024, "{} of {before}", length());
    assert_eq!(block_on(state.load(Space::Key, "")).unwrap(), [("stays".to_owned(), "here".into())]);
}
