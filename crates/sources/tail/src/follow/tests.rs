//! Failures of the filesystem that integration tests cannot cause.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Shortage, Supply};
use tidegate_event::{Event, Signal};

use super::follower::Opener;
use super::handle::Handle;
use super::*;
use crate::{StartFrom, Tail};

struct Fixture {
    folder: tempfile::TempDir,
    /// The source also watches the parent directory, so other tests must not write there.
    _parent: tempfile::TempDir,
    follower: Follower,
    seconds: u64,
}

impl Fixture {
    fn new() -> Self {
        Self::starting_from(StartFrom::Beginning)
    }

    fn starting_from(from: StartFrom) -> Self {
        let parent = tempfile::tempdir().expect("a folder");
        let folder = tempfile::tempdir_in(&parent).expect("a folder");
        let tail = Tail::builder().with_path(folder.path()).with_from(from).build();
        let follower = Follower::new(tail.expect("valid settings").settings(), None);
        Self { folder, _parent: parent, follower, seconds: 0 }
    }

    /// Continues with a new follower, from the saved positions.
    fn restart(&mut self) {
        let files = self.follower.files.iter().map(|file| &file.position);
        let cursor = cursor::Positions::to_cursor(files, &std::collections::BTreeMap::new(), None, 0);
        self.follower = Follower::new(self.follower.settings.clone(), Some(&cursor));
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Reads one batch a second and returns the messages.
    fn run(&mut self, seconds: u64) -> Vec<String> {
        let mut messages = Vec::new();
        for _ in 0..seconds {
            self.seconds += 1;
            let now = Now { at: DateTime::<Utc>::MAX_UTC, since_start: Duration::from_secs(self.seconds) };
            for signal in self.follower.read_batch(now).expect("a batch").signals {
                if let Signal::Event(Event::Log(record)) = signal {
                    messages.push(record.message.clone());
                }
            }
        }
        messages
    }

    /// Returns whether the source reports its log as missing after the next search.
    fn is_log_missing(&mut self) -> bool {
        self.run(11);
        self.follower.supplies(DateTime::UNIX_EPOCH).iter().any(|signal| {
            let Signal::Event(Event::Metric(sample)) = signal else { return false };
            Supply::read(sample).is_some_and(|(_, supply)| supply.shortage() == Some(Shortage::Missing))
        })
    }

    /// Makes the first file unreadable. Returns the readable handle.
    fn make_unreadable(&mut self) -> Handle {
        let file = &mut self.follower.files[0];
        let unreadable = OpenOptions::new().append(true).open(&file.position.path).expect("a file");
        file.handle.replace(Handle::Plain(unreadable)).expect("an open file")
    }
}

fn append(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
    let mut file = OpenOptions::new().append(true).create(true).open(path).expect("a file");
    file.write_all(text.as_bytes()).expect("written");
}

fn lines(name: &str, numbers: std::ops::Range<usize>) -> Vec<String> {
    numbers.map(|number| format!("12:00:00.000 {name} {number} {}", "x".repeat(1 + number * 7 % 90))).collect()
}

/// The server writes at its own position, in pieces of any size. Other processes append in between.
#[test]
fn lines_that_overwrite_others_arrive_once() {
    for (before, piece, is_resumed) in [(30, 37, false), (30, 5_000, true), (3_000, 700, true), (3_000, 40_000, false)]
    {
        let mut fixture = Fixture::new();
        let path = fixture.path("log20260724.json");
        let mut server = fs::File::create(&path).expect("a file");
        let (expected, mut seconds) = (lines("server", 0..before + 900), 0);
        let text = expected.join("\n") + "\n";
        let (first, rest) = text.as_bytes().split_at(expected[..before].join("\n").len() + 1);
        server.write_all(first).expect("written");
        let mut messages = fixture.run(9);
        if is_resumed {
            fixture.restart();
        }
        append(&path, &(lines("OTHER", 0..300).join("\n") + "\n"));
        messages.extend(fixture.run(9));
        for (number, piece) in rest.chunks(piece).enumerate() {
            server.write_all(piece).expect("written");
            seconds += 1;
            server.set_modified(std::time::UNIX_EPOCH + Duration::from_secs(seconds)).expect("set");
            if number == 1 {
                append(&path, "OTHER again\n");
            }
            messages.extend(fixture.run(1));
        }
        messages.extend(fixture.run(9));
        let count = |line: &String| messages.iter().filter(|message| *message == line).count();
        let wrong: Vec<_> = expected.iter().filter(|line| count(line) != 1).collect();
        assert!(wrong.is_empty(), "{before} {piece}: {wrong:?}");
    }
}

/// The source cannot know these lines, so it repeats the file rather than lose them.
#[test]
fn lines_that_were_overwritten_during_a_stop_or_before_the_window_are_not_lost() {
    // A change within the second of the last read leaves the same time in the position.
    let cases = [(300, true, 2), (300, true, 1), (1_500, false, 2)];
    // With fewer lines, the server reaches the window, but not the end of the file.
    let counts = |case: (usize, _, _)| [(case, 5_000), (case, 3_000 + case.0 / 2)];
    for ((others, is_stopped, first_second), count) in cases.into_iter().flat_map(counts) {
        let mut fixture = Fixture::new();
        let path = fixture.path("log20260724.json");
        let mut server = fs::File::create(&path).expect("a file");
        let expected = lines("server", 0..count);
        writeln!(server, "{}", expected[..3_000].join("\n")).expect("written");
        append(&path, &(lines("OTHER", 0..others).join("\n") + "\n"));
        server.set_modified(std::time::UNIX_EPOCH + Duration::from_secs(1)).expect("set");
        let mut messages = fixture.run(9);
        for (seconds, piece) in (first_second..).zip(expected[3_000..].chunks(20)) {
            writeln!(server, "{}", piece.join("\n")).expect("written");
            server.set_modified(std::time::UNIX_EPOCH + Duration::from_secs(seconds)).expect("set");
            if is_stopped && seconds == first_second {
                fixture.restart();
            }
            messages.extend(fixture.run(1));
        }
        let messages: std::collections::BTreeSet<String> = messages.into_iter().chain(fixture.run(9)).collect();
        assert_eq!(expected.iter().find(|line| !messages.contains(*line)), None, "{others} {count}");
    }
}

#[test]
fn short_file_that_a_job_rewrites_is_read_from_its_start() {
    let mut fixture = Fixture::new();
    let path = fixture.path("log20260724.json");
    for run in 1..4 {
        let all = [format!("daily at 02:00:00 {}", "-".repeat(1_100)), format!("run {run}"), "failed".to_owned()];
        let mut file = fs::File::create(&path).expect("a file");
        writeln!(file, "{}", all.join("\n")).expect("written");
        file.set_modified(std::time::UNIX_EPOCH + Duration::from_secs(run)).expect("set");
        assert_eq!(fixture.run(9), all);
    }
}

#[test]
fn overwritten_line_arrives_although_the_file_does_not_grow() {
    let mut fixture = Fixture::new();
    let path = fixture.path("log20260724.json");
    let mut server = fs::File::create(&path).expect("a file");
    writeln!(server, "{}", lines("server", 0..50).join("\n")).expect("written");
    append(&path, &"other\n".repeat(1_000));
    fixture.run(3);
    server.write_all(b"fatal error\n").expect("written");
    server.set_modified(std::time::UNIX_EPOCH).expect("set");
    assert_eq!(fixture.run(1), ["fatal error"]);
}

#[test]
fn truncated_file_with_the_same_banner_is_read_from_its_start() {
    let mut fixture = Fixture::new();
    let path = fixture.path("log20260724.json");
    for (name, count) in [("old", 3_000), ("the new", 3_100)] {
        let all = [lines("banner", 0..50), lines(name, 0..count)].concat();
        fs::write(&path, all.join("\n") + "\n").expect("written");
        assert_eq!(fixture.run(9), all);
    }
}

#[test]
fn file_with_another_start_is_read_again_although_its_end_is_similar() {
    let mut fixture = Fixture::new();
    let path = fixture.path("log20260724.json");
    for run in 1..3 {
        let all = [vec![format!("run {run}")], lines("same", 0..3_000), vec![format!("end {run}")]].concat();
        let mut file = fs::File::create(&path).expect("a file");
        writeln!(file, "{}", all.join("\n")).expect("written");
        file.set_modified(std::time::UNIX_EPOCH + Duration::from_secs(run)).expect("set");
        assert!(fixture.run(9) == all, "run {run}");
    }
}

#[test]
fn unreadable_file_is_retried_and_not_finished() {
    let mut fixture = Fixture::new();
    let path = fixture.path("log20260724.json");
    append(&path, "a\n");
    assert_eq!(fixture.run(1), ["a"]);
    let readable = fixture.make_unreadable();
    append(&path, "b\n");
    append(&fixture.path("log20260725.json"), "c\n");
    assert_eq!(fixture.run(200), ["c"], "the next file is read in the meantime");
    fixture.follower.files[0].handle = Some(readable);
    assert_eq!(fixture.run(1), ["b"]);
    assert!(fixture.follower.reported.paths.is_empty(), "another failure would be reported");
}

#[test]
fn file_that_cannot_be_opened_is_read_later() {
    let failing: Opener = |path| {
        let is_first = path.ends_with("log20260724.json");
        if is_first { Err(io::Error::other("too many open files")) } else { fs::File::open(path) }
    };
    let mut fixture = Fixture::new();
    append(&fixture.path("log20260724.json"), "a\n");
    append(&fixture.path("log20260725.json"), "b\n");
    append(&fixture.path("log20260726.json"), "c\n");
    fixture.follower.opener = failing;
    assert_eq!(fixture.run(700), ["b", "c"]);
    fixture.follower.opener = |path| fs::File::open(path);
    assert_eq!(fixture.run(10), ["a"]);
}

#[test]
fn file_that_the_first_start_cannot_open_begins_at_its_end() {
    let mut fixture = Fixture::starting_from(StartFrom::End);
    append(&fixture.path("one/log.json"), "a\n");
    append(&fixture.path("two/log.json"), "b\n");
    fixture.follower.opener = |path| {
        let is_denied = path.ends_with("two/log.json");
        if is_denied { Err(io::ErrorKind::PermissionDenied.into()) } else { fs::File::open(path) }
    };
    assert!(fixture.run(2).is_empty());
    fixture.follower.opener = |path| fs::File::open(path);
    assert!(fixture.run(10).is_empty());
    append(&fixture.path("two/log.json"), "c\n");
    assert_eq!(fixture.run(1), ["c"]);
}

#[cfg(target_os = "linux")]
#[test]
fn idle_files_are_searched_only_after_a_change() {
    let mut fixture = Fixture::new();
    if !super::watch::is_local(fixture.folder.path()) {
        return; // such as overlayfs, which does not report every change
    }
    let path = fixture.path("log20260724.json");
    append(&path, "a\n");
    assert_eq!(fixture.run(5), ["a"]);
    let searched = |fixture: &Fixture| fixture.follower.last_search;
    let before = searched(&fixture);
    fixture.run(3);
    assert_eq!(searched(&fixture), before);
    append(&path, "b\n");
    assert_eq!(fixture.run(1), ["b"]);
    assert_ne!(searched(&fixture), before);
    append(&fixture.path("new/log20260724.json"), "c\n");
    assert_eq!(fixture.run(2), ["c"]);
    append(&fixture.path("new/log20260724.json"), "d\n");
    assert_eq!(fixture.run(1), ["d"]);
    let before = searched(&fixture);
    fixture.run(12);
    assert_ne!(searched(&fixture), before, "at least every ten seconds");

    fixture.follower.opener = |path| {
        if path.ends_with("log.json") { Err(io::ErrorKind::PermissionDenied.into()) } else { fs::File::open(path) }
    };
    append(&fixture.path("log.json"), "e\n");
    fixture.run(2);
    let before = searched(&fixture);
    fixture.run(3);
    assert_eq!(searched(&fixture), before, "also with an unreadable file");
}

#[cfg(unix)]
#[test]
fn unreadable_removed_file_is_closed_after_ten_minutes() {
    for recovers in [true, false] {
        let mut fixture = Fixture::new();
        let path = fixture.path("log20260724.json");
        append(&path, "a\n");
        assert_eq!(fixture.run(1), ["a"]);
        let readable = fixture.make_unreadable();
        append(&path, "b\n");
        fs::remove_file(&path).expect("removed");
        assert!(fixture.run(500).is_empty());
        if recovers {
            fixture.follower.files[0].handle = Some(readable);
            assert_eq!(fixture.run(1), ["b"]);
        } else {
            fixture.run(200);
            assert!(fixture.follower.files.is_empty());
            assert_eq!(fixture.follower.closed.len(), 1);
        }
    }
}

#[cfg(unix)]
#[test]
fn file_is_recognised_after_its_device_number_has_changed() {
    let mut fixture = Fixture::new();
    let path = fixture.path("log20260724.json");
    append(&path, "a\n");
    assert_eq!(fixture.run(1), ["a"]);
    fixture.follower.files[0].position.inode.device += 1;
    append(&path, "b\n");
    assert_eq!(fixture.run(100), ["b"]);
    assert_eq!(fixture.follower.files.len(), 1);
}

#[test]
fn positions_in_many_idle_files_survive_an_unmounted_folder() {
    let mut fixture = Fixture::new();
    for number in 0..1_500 {
        append(&fixture.path(&format!("logs/log20260724_{number:04}.json")), "a\n");
    }
    assert_eq!(fixture.run(100).len(), 1_500);
    fs::rename(fixture.path("logs"), fixture.path(".unmounted")).expect("renamed");
    assert!(fixture.run(20).is_empty());
    fs::rename(fixture.path(".unmounted"), fixture.path("logs")).expect("renamed");
    assert_eq!(fixture.run(20), [""; 0]);
}

#[test]
fn position_in_a_deleted_file_is_kept_for_an_hour() {
    let mut fixture = Fixture::new();
    append(&fixture.path("log20260724.json"), "a\n");
    append(&fixture.path("log20260725.json"), "b\n");
    fixture.run(100);
    fs::remove_file(fixture.path("log20260724.json")).expect("removed");
    fixture.run(3_000);
    assert_eq!(fixture.follower.closed.len(), 1);
    fixture.run(1_000);
    assert!(fixture.follower.closed.is_empty());
}

#[cfg(unix)]
#[test]
fn too_many_files_are_reported_and_begin_at_their_end_only_if_configured() {
    use tidegate_event::internal::LossReport;

    for from in [StartFrom::Beginning, StartFrom::End] {
        let mut fixture = Fixture::starting_from(from);
        let first = fixture.path("log20260724.json");
        append(&first, "");
        for number in 0..crate::search::FILE_LIMIT {
            fs::hard_link(&first, fixture.path(&format!("log20260724_{number:03}.json"))).expect("a link");
        }
        let batch = fixture
            .follower
            .read_batch(Now { at: DateTime::UNIX_EPOCH, since_start: Duration::ZERO })
            .expect("a batch");
        let is_report = |signal: &Signal| matches!(signal, Signal::Event(Event::Metric(sample)) if LossReport::of(sample).is_some() && sample.value().to_bits() == 1.0_f64.to_bits());
        assert!(batch.signals.iter().any(is_report), "one file is not read");
        assert_eq!(fixture.follower.first_start.is_some(), from == StartFrom::End);
    }
}

#[test]
fn log_is_missing_while_its_newest_file_cannot_be_opened() {
    let files = [("log20260726.json", true), ("node2/log20260724.json", true), ("log20260724.json", false)];
    for (name, is_newest) in files {
        for is_deleted in [false, true] {
            let mut fixture = Fixture::new();
            append(&fixture.path("log20260725.json"), "");
            assert!(!fixture.is_log_missing());
            fixture.follower.opener = |_| Err(io::ErrorKind::PermissionDenied.into());
            append(&fixture.path(name), "");
            assert_eq!(fixture.is_log_missing(), is_newest, "{name}");
            if is_deleted {
                fs::remove_file(fixture.path(name)).expect("removed");
            } else {
                fixture.follower.opener = |path| fs::File::open(path);
            }
            assert!(!fixture.is_log_missing(), "{name}");
            assert!(fixture.follower.reported.paths.is_empty(), "the gap of {name} must end");
        }
    }
}

#[cfg(unix)]
#[test]
fn only_a_missing_container_log_is_absent() {
    for has_container_logs in [true, false] {
        let mut fixture = Fixture::new();
        let tail = Tail::builder().with_path(fixture.path("*.log")).with_container_logs(has_container_logs).build();
        fixture.follower = Follower::new(tail.expect("valid settings").settings(), None);
        append(&fixture.path("db.log"), "");
        assert!(!fixture.is_log_missing());
        fs::remove_file(fixture.path("db.log")).expect("removed");
        assert!(fixture.is_log_missing());
        let is_absent = |fixture: &mut Fixture| {
            let Signal::Event(Event::Metric(sample)) = fixture.follower.supplies(DateTime::UNIX_EPOCH).remove(0) else {
                panic!("no sample")
            };
            Supply::read(&sample).expect("a supply").1.is_absent()
        };
        assert_eq!(is_absent(&mut fixture), has_container_logs);
        assert_eq!(fixture.follower.inspection().failures.is_empty(), has_container_logs);
        std::os::unix::fs::symlink("loop.log", fixture.path("loop.log")).expect("a link");
        assert!(fixture.is_log_missing() && !is_absent(&mut fixture));
        fixture.follower = Follower::new(fixture.follower.settings.clone(), None);
        assert!(fixture.is_log_missing() && !is_absent(&mut fixture), "after a start");
    }
}
