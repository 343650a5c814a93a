//! Files that are rotated while the source is stopped.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::time::SystemTime;

use flate2::Compression;
use flate2::write::GzEncoder;
use tidegate_source_tail::StartFrom;

#[cfg(unix)]
use super::numbers;
use super::{Reader, SECOND, append, text_tail};

/// Replaces the file at `path` by one that is compressed with gzip.
fn compress(path: &Path) {
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(&fs::read(path).expect("a file")).expect("compressed");
    append(&path.with_added_extension("gz"), packed.finish().expect("compressed"));
    fs::remove_file(path).expect("removed");
}

/// The log of a pod, with a link to it in another folder.
#[cfg(unix)]
struct Pod {
    root: tempfile::TempDir,
    rotations: usize,
}

#[cfg(unix)]
impl Pod {
    fn new() -> Self {
        let pod = Self { root: tempfile::tempdir().expect("a folder"), rotations: 0 };
        pod.write("");
        fs::create_dir(pod.root.path().join("containers")).expect("a folder");
        std::os::unix::fs::symlink("../pods/0.log", pod.root.path().join("containers/db.log")).expect("a link");
        pod
    }

    fn reader(&self) -> Reader {
        Reader::new(text_tail(self.root.path().join("containers/*.log")).with_from(StartFrom::Beginning))
    }

    fn write(&self, text: &str) {
        append(&self.root.path().join("pods/0.log"), text);
    }

    /// Rotates as the kubelet does: it compresses the last rotated file, and then renames the present one.
    fn rotate(&mut self) {
        let rotated = |number: usize| self.root.path().join(format!("pods/0.log.20260725-1000{number:02}"));
        if self.rotations > 0 {
            compress(&rotated(self.rotations));
        }
        fs::rename(self.root.path().join("pods/0.log"), rotated(self.rotations + 1)).expect("renamed");
        self.rotations += 1;
    }
}

#[cfg(unix)]
#[tokio::test(start_paused = true)]
async fn file_behind_a_link_is_read_through_rotations_during_a_stop() {
    for (rotations, is_old_cursor) in [(1, false), (2, false), (4, false), (1, true), (4, true)] {
        let mut pod = Pod::new();
        pod.write("before the first start\n");
        pod.rotate();
        pod.write("a\n");
        let mut reader = pod.reader();
        assert_eq!(reader.messages().await, ["a"]);
        reader.close();
        if is_old_cursor {
            let cursor = reader.cursor.take().expect("a cursor");
            let mut cursor: serde_json::Value = serde_json::from_str(cursor.as_str()).expect("JSON");
            cursor["f"][0].as_object_mut().and_then(|position| position.remove("k")).expect("a target");
            reader.cursor = Some(tidegate_event::Cursor::new(cursor.to_string()));
        }
        pod.write("0\n");
        for number in 1..=rotations {
            pod.rotate();
            pod.write(&format!("{number}\n"));
        }
        assert_eq!(reader.messages().await, numbers(rotations + 1), "old cursor: {is_old_cursor}");
        reader.close();
        pod.write("b\n");
        assert_eq!(reader.messages().await, ["b"], "{rotations} rotations");
    }
}

#[cfg(unix)]
#[tokio::test(start_paused = true)]
async fn restarts_between_rotated_files_lose_and_repeat_nothing() {
    let mut pod = Pod::new();
    pod.write("a\n");
    let mut reader = pod.reader();
    assert_eq!(reader.messages().await, ["a"]);
    reader.close();
    let numbers = numbers(12_000);
    for file in numbers.chunks(3_000) {
        pod.write(&(file.join("\n") + "\n"));
        pod.rotate();
    }
    pod.write("");
    let mut messages = Vec::new();
    while let Some(signals) = reader.next(3 * SECOND).await {
        messages.extend(signals.into_iter().filter_map(super::record).map(|record| record.message));
        reader.ack();
        reader.close();
    }
    assert!(messages == numbers, "{} lines", messages.len());
}

#[cfg(unix)]
#[tokio::test(start_paused = true)]
async fn rest_is_read_after_a_link_has_changed_during_a_stop() {
    let pod = Pod::new();
    pod.write("a\n");
    let mut reader = pod.reader();
    assert_eq!(reader.messages().await, ["a"]);
    reader.close();
    pod.write("b\n");
    append(&pod.root.path().join("other/1.log"), "c\n");
    let link = pod.root.path().join("containers/db.log");
    fs::remove_file(&link).expect("removed");
    std::os::unix::fs::symlink("../other/1.log", &link).expect("a link");
    assert_eq!(reader.messages().await, ["b", "c"]);
}

#[tokio::test(start_paused = true)]
async fn numbered_files_from_a_stop_are_read_oldest_first() {
    for [oldest, first, second, third] in [[".4", ".3", ".2", ".1"], [".8", ".9", ".10", ".11"]] {
        let folder = tempfile::tempdir().expect("a folder");
        let path = |suffix: &str| folder.path().join(format!("app.log{suffix}"));
        append(&path(oldest), "before the first start\n");
        let long_ago = SystemTime::UNIX_EPOCH + SECOND;
        fs::File::options().write(true).open(path(oldest)).and_then(|file| file.set_modified(long_ago)).expect("set");
        append(&path(""), "a\n");
        let mut reader = Reader::new(text_tail(path("")).with_from(StartFrom::Beginning));
        assert_eq!(reader.messages().await, ["a"]);
        reader.close();
        for (suffix, text) in [(first, "b\n"), (second, "c\n"), (third, "d\n")] {
            append(&path(""), text);
            fs::copy(path(""), path(suffix)).expect("copied");
            fs::write(path(""), "").expect("truncated");
        }
        compress(&path(second));
        append(&path(""), "e\n");
        assert_eq!(reader.messages().await, ["b", "c", "d", "e"], "{first}");
    }
}
