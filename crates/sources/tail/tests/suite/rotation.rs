//! Files that are truncated, overwritten, renamed or removed.

use std::fs;
use std::io::Write;
use std::time::SystemTime;

use flate2::Compression;
use flate2::write::GzEncoder;
use tidegate_event::Signal;

use super::{Node, Reader, SECOND, append, line, lines, numbers, text_tail};
use tidegate_source_tail::StartFrom;

#[tokio::test(start_paused = true)]
async fn overwritten_file_is_read_from_the_start() {
    let node = Node::new();
    node.append("log20260725.json", ["a", "b", "c"]);
    let mut reader = node.reader();
    assert_eq!(reader.messages().await.len(), 3);
    for (messages, restart) in [(&["d"][..], false), (&["e", "f", "g", "h"], false), (&["i", "j", "k", "l", "m"], true)]
    {
        if restart {
            reader.close();
        }
        fs::write(node.file("log20260725.json"), lines(messages.iter().copied())).expect("overwritten");
        assert_eq!(reader.messages().await, messages);
    }
}

#[tokio::test(start_paused = true)]
async fn truncated_file_is_read_from_the_start() {
    let node = Node::new();
    node.append("log20260725.json", numbers(100).iter().map(String::as_str));
    let mut reader = node.reader();
    assert_eq!(reader.messages().await.len(), 100);
    let path = node.file("log20260725.json");
    for (restart, lines) in [(false, 90), (true, 80)] {
        if restart {
            reader.close();
        }
        let size =
            fs::read_to_string(&path).expect("a file").lines().take(lines).map(|line| line.len() as u64 + 1).sum();
        // Truncated in one step: a check that is still running would see a file that is empty for a moment.
        fs::File::options().write(true).open(&path).and_then(|file| file.set_len(size)).expect("truncated");
        assert_eq!(reader.messages().await, numbers(lines), "its program may have written these lines anew");
    }
}

/// Writes more than a kibibyte of equal lines and then `messages`.
fn with_banner(messages: &[&str]) -> String {
    let banner = "starting the server with its usual configuration\n".repeat(30);
    messages.iter().fold(banner, |text, message| text + message + "\n")
}

#[tokio::test(start_paused = true)]
async fn file_that_begins_again_with_the_same_lines_is_read_from_the_start() {
    for restart in [false, true] {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("app.log");
        fs::write(&path, with_banner(&["a", "b", "c"])).expect("a file");
        let mut reader = Reader::new(text_tail(&path).with_from(StartFrom::Beginning));
        assert_eq!(reader.messages().await.len(), 33);
        for messages in [&["d"][..], &["e", "f"], &["g", "h", "i", "j"], &["k"]] {
            if restart {
                reader.close();
            }
            fs::write(&path, with_banner(messages)).expect("overwritten");
            let read = reader.messages().await;
            assert_eq!(read.len(), 30 + messages.len(), "restart: {restart}");
            assert_eq!(&read[30..], messages, "restart: {restart}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn copied_and_truncated_file_loses_no_line() {
    for (restart, appends, pattern) in
        [(false, true, "app.log"), (false, false, "app.log"), (true, false, "app.log"), (true, true, "app.log*")]
    {
        let folder = tempfile::tempdir().expect("a folder");
        let (path, copy) = (folder.path().join("app.log"), folder.path().join("app.log.1"));
        let mut writer = fs::File::options().create(true).write(true).append(appends).open(&path).expect("a file");
        let mut write = |text: &str| writer.write_all(text.as_bytes()).expect("written");
        write(&with_banner(&["a"]));
        let mut reader = Reader::new(text_tail(folder.path().join(pattern)).with_from(StartFrom::Beginning));
        assert_eq!(reader.messages().await.len(), 31);
        if restart {
            reader.close();
        }
        // Nothing reads the file between these steps.
        write("b\n");
        fs::copy(&path, &copy).expect("copied");
        fs::File::options().write(true).open(&path).and_then(|file| file.set_len(0)).expect("truncated");
        write(&with_banner(&["c"]));
        let messages = reader.messages().await;
        let case = format!("restart: {restart}, appends: {appends}, {pattern}");
        assert_eq!((messages.len(), &*messages[0], &*messages[31]), (32, "b", "c"), "{case}");
        write("d\n");
        assert_eq!(reader.messages().await, ["d"], "{case}");
    }
}

#[cfg(target_os = "linux")]
#[tokio::test(start_paused = true)]
async fn large_hole_is_skipped_at_once() {
    use std::os::unix::fs::FileExt;
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("app.log");
    let file = fs::File::create(&path).expect("a file");
    let end = 1 << 40;
    file.write_all_at(b"a\n", end + 5_000).expect("written");
    let mut reader = Reader::new(text_tail(&path).with_from(StartFrom::Beginning));
    assert_eq!(reader.messages().await, ["a"]);
    file.write_all_at(b"b\n", end + 5_002).expect("written");
    assert_eq!(reader.messages().await, ["b"]);
}

#[tokio::test(start_paused = true)]
async fn null_bytes_that_a_program_replaces_later_are_not_skipped() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("app.log");
    fs::write(&path, [b"a\n".to_vec(), vec![0; 4096]].concat()).expect("a file");
    let mut reader = Reader::new(text_tail(&path).with_from(StartFrom::Beginning));
    assert_eq!(reader.messages().await, ["a"]);
    fs::write(&path, [b"a\nb\n".to_vec(), vec![0; 4094]].concat()).expect("a file");
    assert_eq!(reader.messages().await, ["b"]);
}

#[tokio::test(start_paused = true)]
async fn removed_file_is_read_to_its_end() {
    let node = Node::new();
    let numbers = numbers(5_000);
    node.append("log20260725.json", numbers.iter().map(String::as_str));
    let mut reader = node.reader();
    let read = reader.next(SECOND).await.expect("a batch").len();
    assert!(read < numbers.len());
    reader.ack();
    fs::remove_file(node.file("log20260725.json")).expect("removed");
    assert_eq!(reader.messages().await, numbers[read..]);
    tokio::time::sleep(10 * SECOND).await;
    node.append("log20260725.json", ["again"]);
    assert_eq!(reader.messages().await, ["again"], "a new file with the same name");
}

#[cfg(target_os = "linux")]
#[tokio::test(start_paused = true)]
async fn removed_file_is_closed_to_free_its_disk_space() {
    let node = Node::new();
    node.append("log20260725.json", ["a"]);
    let is_open = || {
        let descriptors = fs::read_dir("/proc/self/fd").expect("/proc");
        let mut paths = descriptors.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
        paths.any(|path| path.starts_with(node.root()))
    };
    let mut reader = node.reader();
    assert_eq!(reader.messages().await, ["a"]);
    assert!(is_open());
    fs::remove_file(node.file("log20260725.json")).expect("removed");
    tokio::time::sleep(SECOND).await;
    for _ in 0..3 {
        assert!(reader.messages().await.is_empty());
    }
    assert!(!is_open());
}

#[tokio::test(start_paused = true)]
async fn file_that_is_moved_away_and_back_is_not_read_again() {
    let node = Node::new();
    node.append("log20260725.json", ["a"]);
    let mut reader = node.reader();
    assert_eq!(reader.messages().await, ["a"]);
    let (path, moved) = (node.file("log20260725.json"), node.root().join("moved"));
    fs::rename(&path, &moved).expect("renamed");
    assert!(reader.messages().await.is_empty());
    tokio::time::sleep(20 * SECOND).await;
    assert!(reader.messages().await.is_empty());
    append(&moved, line("b"));
    fs::rename(&moved, &path).expect("renamed");
    assert_eq!(reader.messages().await, ["b"]);
}

#[tokio::test(start_paused = true)]
async fn folder_that_is_moved_away_and_back_is_not_read_again() {
    for restart in [false, true] {
        let node = Node::new();
        node.append("log20260724.json", ["a"]);
        node.append("log20260725.json", ["b"]);
        let mut reader = node.reader();
        assert_eq!(reader.messages().await, ["a", "b"]);
        tokio::time::sleep(100 * SECOND).await;
        assert!(reader.messages().await.is_empty());
        node.append("log20260725.json", ["c"]);
        assert_eq!(reader.messages().await, ["c"]);
        if restart {
            reader.close();
        }
        let (folder, moved) = (node.root().join("10.20.0.11-2113-cluster-node"), node.root().join(".moved"));
        fs::rename(&folder, &moved).expect("renamed");
        assert!(reader.messages().await.is_empty());
        fs::rename(&moved, &folder).expect("renamed");
        assert!(reader.messages().await.is_empty(), "restart: {restart}");
        node.append("log20260720.json", ["old"]);
        assert_eq!(reader.messages().await, ["old"], "a file that did not exist before");
    }
}

#[tokio::test(start_paused = true)]
async fn renamed_file_is_read_before_the_new_one_with_its_name() {
    let folder = tempfile::tempdir().expect("a folder");
    let (path, old) = (folder.path().join("app.log"), folder.path().join("app.log.1"));
    for restart in [false, true] {
        for pattern in ["app.log", "app.log*"] {
            fs::remove_file(&old).ok();
            fs::write(&path, "a\n").expect("a file");
            let mut reader = Reader::new(text_tail(folder.path().join(pattern)).with_from(StartFrom::Beginning));
            assert_eq!(reader.messages().await, ["a"]);
            if restart {
                reader.close();
            }
            append(&path, "b\n");
            fs::rename(&path, &old).expect("renamed");
            append(&path, "c\n");
            assert_eq!(reader.messages().await, ["b", "c"], "{pattern}, restart: {restart}");
            append(&path, "d\n");
            assert_eq!(reader.messages().await, ["d"]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn compressed_copy_of_a_rotated_file_is_not_read() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| folder.path().join(name);
    append(&path("app.log"), "a\n");
    let mut reader = Reader::new(text_tail(path("app.log*")).with_from(StartFrom::Beginning));
    assert_eq!(reader.messages().await, ["a"]);
    fs::rename(path("app.log"), path("app.log.1")).expect("renamed");
    append(&path("app.log"), "b\n");
    append(&path("app.log.1.gz"), b"\x1F\x8B\x08\n\x00\n");
    fs::remove_file(path("app.log.1")).expect("removed");
    assert_eq!(reader.messages().await, ["b"]);
}

#[tokio::test(start_paused = true)]
async fn renamed_file_is_read_while_it_is_written() {
    let folder = tempfile::tempdir().expect("a folder");
    let (path, old) = (folder.path().join("app.log"), folder.path().join("app.log.1"));
    fs::write(&path, "a\n").expect("a file");
    let mut reader = Reader::new(text_tail(&path).with_from(StartFrom::Beginning));
    assert_eq!(reader.messages().await, ["a"]);
    fs::rename(&path, &old).expect("renamed");
    append(&path, "b\n");
    assert_eq!(reader.messages().await, ["b"]);
    for message in ["c", "d", "e"] {
        for _ in 0..10 {
            assert!(reader.messages().await.is_empty());
        }
        append(&old, format!("{message}\n"));
        assert_eq!(reader.messages().await, [message]);
    }
}

#[cfg(target_os = "linux")]
#[tokio::test(start_paused = true)]
async fn follows_a_link_that_changes_to_another_filesystem() {
    use std::os::unix::fs::{MetadataExt, symlink};
    let first = tempfile::tempdir().expect("a folder");
    let Ok(second) = tempfile::tempdir_in("/dev/shm") else { return };
    let device = |folder: &tempfile::TempDir| folder.path().metadata().expect("a folder").dev();
    if device(&first) == device(&second) {
        return;
    }
    append(&first.path().join("app.log"), "a\n");
    append(&second.path().join("app.log"), "b\n");
    let current = first.path().join("current");
    symlink(first.path(), &current).expect("a link");
    let mut reader = Reader::new(text_tail(current.join("app.log")).with_from(StartFrom::Beginning));
    assert_eq!(reader.messages().await, ["a"]);
    fs::remove_file(&current).expect("removed");
    symlink(second.path(), &current).expect("a link");
    append(&first.path().join("app.log"), "a2\n");
    assert_eq!(reader.messages().await, ["a2", "b"], "the rest of the former file first");
}

#[cfg(unix)]
#[tokio::test(start_paused = true)]
async fn file_with_two_names_is_read_once() {
    let node = Node::new();
    node.append("log20260725.json", ["a"]);
    std::os::unix::fs::symlink("log20260725.json", node.file("log.json")).expect("a link");
    let mut reader = node.reader();
    assert_eq!(reader.messages().await, ["a"]);
    node.append("log20260725.json", ["b"]);
    assert_eq!(reader.messages().await, ["b"]);
}

#[tokio::test(start_paused = true)]
async fn finished_file_is_not_read_again() {
    let node = Node::new();
    node.append("log20260724.json", ["a"]);
    let mut reader = node.reader();
    assert_eq!(reader.messages().await, ["a"]);
    reader.close();
    // A new file with the same name, whose position is not stored.
    fs::remove_file(node.file("log20260724.json")).expect("removed");
    node.append("log20260724.json", ["another"]);
    node.append("log20260725.json", ["b"]);
    assert_eq!(reader.messages().await, ["another", "b"]);
    tokio::time::sleep(100 * SECOND).await;
    assert!(reader.messages().await.is_empty());
    tokio::time::sleep(100 * SECOND).await;
    node.append("log20260725.json", ["c"]);
    assert_eq!(reader.messages().await, ["c"]);
    reader.close();
    assert!(reader.messages().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn older_file_that_appears_late_is_read() {
    let node = Node::new();
    node.append("log20260724.json", ["a"]);
    node.append("log20260725.json", ["b"]);
    let mut reader = node.reader();
    assert_eq!(reader.messages().await, ["a", "b"]);
    tokio::time::sleep(100 * SECOND).await;
    assert!(reader.messages().await.is_empty());
    node.append("log20260720.json", ["old"]);
    assert_eq!(reader.messages().await, ["old"]);
    reader.close();
    node.append("log20260720.json", ["older"]);
    assert_eq!(reader.messages().await, ["older"]);
}

#[tokio::test(start_paused = true)]
async fn older_file_with_the_same_start_is_not_read_again() {
    let folder = tempfile::tempdir().expect("a folder");
    let (path, old) = (folder.path().join("app.log"), folder.path().join("app.log.1"));
    append(&old, "starting\nold\n");
    let long_ago = SystemTime::UNIX_EPOCH + SECOND;
    fs::File::options().write(true).open(&old).and_then(|file| file.set_modified(long_ago)).expect("set");
    append(&path, "starting\n");
    let mut reader = Reader::new(text_tail(&path).with_from(StartFrom::Beginning));
    assert_eq!(reader.messages().await, ["starting"]);
    fs::write(&path, "").expect("truncated");
    assert!(reader.messages().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn renamed_file_is_found_among_others_with_the_same_start() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("app.log");
    append(&path, "starting\n");
    let mut reader = Reader::new(text_tail(&path).with_from(StartFrom::Beginning));
    assert_eq!(reader.messages().await, ["starting"]);
    reader.close();
    append(&path, "b\n");
    fs::rename(&path, folder.path().join("app.log.5")).expect("renamed");
    for number in [1, 2, 3, 4, 6, 7, 8, 9] {
        append(&folder.path().join(format!("app.log.{number}")), "starting\nother\n");
    }
    append(&path, "c\n");
    assert_eq!(reader.messages().await, ["b", "c"]);
}

#[tokio::test(start_paused = true)]
async fn rest_of_a_compressed_file_is_read() {
    for is_damaged in [false, true] {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("app.log");
        append(&path, with_banner(&["a"]));
        let mut reader = Reader::new(text_tail(&path).with_from(StartFrom::Beginning));
        assert_eq!(reader.messages().await.len(), 31);
        reader.close();
        let numbers = numbers(60_000);
        append(&path, numbers.join("\n") + "\n");
        let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
        packed.write_all(&fs::read(&path).expect("a file")).expect("compressed");
        let mut packed = packed.finish().expect("compressed");
        if is_damaged {
            packed.truncate(20);
        }
        fs::remove_file(&path).expect("removed");
        append(&folder.path().join("app.log.1.gz"), packed);
        append(&path, "new\n");
        if is_damaged {
            let signals = reader.signals().await;
            let [Signal::Gap { why, .. }, _] = &*signals else { panic!("{signals:?}") };
            assert!(why.contains("app.log.1.gz may have unread lines, but cannot be read"), "{why}");
        } else {
            let messages = reader.messages().await;
            assert!(messages[..60_000] == numbers && messages[60_000..] == ["new"], "{} lines", messages.len());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn copy_is_not_read_while_it_is_written() {
    for late in ["", "late\n"] {
        let folder = tempfile::tempdir().expect("a folder");
        let (path, copy) = (folder.path().join("app.log"), folder.path().join("app.log.1"));
        append(&path, with_banner(&["a", "b", "c"]));
        let mut reader = Reader::new(text_tail(folder.path().join("app.log*")).with_from(StartFrom::Beginning));
        assert_eq!(reader.messages().await.len(), 33);
        let content = fs::read(&path).expect("a file");
        for part in [&content[..0], &content[..500], &content[500..1_200], &content[1_200..]] {
            append(&copy, part);
            assert!(reader.messages().await.is_empty());
        }
        append(&path, late);
        assert_eq!(reader.messages().await.len(), late.lines().count());
        fs::write(&path, "new\n").expect("truncated");
        assert_eq!(reader.messages().await, ["new"]);
        reader.close();
        assert!(reader.messages().await.is_empty());
        append(&path, "newer\n");
        assert_eq!(reader.messages().await, ["newer"]);

        // Another file with the same start, written later.
        let other = folder.path().join("other");
        append(&other, with_banner(&["d"]));
        let later = SystemTime::UNIX_EPOCH + 100 * 365 * 86_400 * SECOND;
        fs::File::options().write(true).open(&other).and_then(|file| file.set_modified(later)).expect("set");
        fs::rename(other, folder.path().join("app.log.2")).expect("renamed");
        assert_eq!(reader.messages().await.len(), 31);
    }
}

#[tokio::test(start_paused = true)]
async fn lines_that_replace_many_null_bytes_are_read() {
    for (from, expected) in [(StartFrom::Beginning, &["a"][..]), (StartFrom::End, &[])] {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("app.log");
        fs::write(&path, [b"a\n".to_vec(), vec![0; 1 << 20]].concat()).expect("a file");
        let mut reader = Reader::new(text_tail(&path).with_from(from));
        assert_eq!(reader.messages().await, expected);
        let mut file = fs::File::options().write(true).open(&path).expect("a file");
        file.write_all(b"a\nb\nlast words").expect("written");
        assert_eq!(reader.messages().await, ["b"]);
        tokio::time::sleep(10 * SECOND).await;
        assert_eq!(reader.messages().await, ["last words"]);
        file.write_all(b"\nc\n").expect("written");
        assert_eq!(reader.messages().await, ["c"]);
    }
}

#[tokio::test(start_paused = true)]
async fn other_last_words_after_the_same_lines_are_read() {
    for restart in [false, true] {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("app.log");
        append(&path, "starting\npanic: A");
        let mut reader = Reader::new(text_tail(&path).with_from(StartFrom::Beginning));
        let mut messages = reader.messages().await;
        tokio::time::sleep(10 * SECOND).await;
        messages.extend(reader.messages().await);
        assert_eq!(messages, ["starting", "panic: A"]);
        for last in ["panic: B", "panic: longer", "panic"] {
            if restart {
                reader.close();
            }
            fs::write(&path, format!("starting\n{last}")).expect("overwritten");
            let mut messages = reader.messages().await;
            tokio::time::sleep(10 * SECOND).await;
            messages.extend(reader.messages().await);
            assert_eq!(messages, [last], "restart: {restart}");
        }
    }
}
