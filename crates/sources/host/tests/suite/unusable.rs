//! Volumes that are mounted but unusable.

use std::{fs, io};

use futures::StreamExt;
use tidegate_event::{Cursor, Event, Sample, Signal};
use tidegate_source::{Intake, Source};

use super::{Disks, Measurement, copy, fixture, host_with_disks};

const WRITABLE: &str = "rw - ext4 /dev/sdb rw,errors=remount-ro";
const READ_ONLY: &str = "ro - ext4 /dev/sdb ro";

/// Starts a source for `/data`, and returns its first measurement. `mount` is the end of the line in `mountinfo`.
async fn start(mount: &str, cursor: Option<Cursor>) -> Intake {
    let machine = copy("vm");
    fs::write(machine.path().join("proc/self/mountinfo"), format!("60 29 8:16 / /data {mount}\n")).expect("written");
    let disks = Disks { inode_usage: Some(1.0), ..Disks::default() };
    let host = host_with_disks(machine.path(), disks).with_volumes(["/data"]).build().expect("valid");
    let mut stream = host.open(cursor).await.expect("opened");
    stream.next().await.expect("no end").expect("readable")
}

fn samples(intake: &Intake) -> impl Iterator<Item = &Sample> {
    intake.signals.iter().filter_map(|signal| match signal {
        Signal::Event(Event::Metric(sample)) => Some(sample),
        _ => None,
    })
}

fn reason(intake: &Intake) -> Option<&str> {
    samples(intake).find_map(|sample| sample.labels.value("reason")).map(|reason| &**reason)
}

#[tokio::test]
async fn volume_that_was_writable_before_a_restart_has_turned_read_only() {
    let cursor = start(WRITABLE, None).await.cursor;
    let turned = start(READ_ONLY, cursor.clone()).await;
    assert_eq!(reason(&turned), Some("the filesystem is read-only, but was writable before"));
    assert_eq!(turned.cursor, None, "unchanged");
    assert_eq!(reason(&start(WRITABLE, cursor).await), None);
}

#[tokio::test]
async fn volume_that_the_kernel_marks_needs_no_history() {
    let failed = start("rw - ext4 /dev/sdb rw,emergency_ro", None).await;
    assert_eq!(reason(&failed), Some("the filesystem is read-only after an error, so all writes fail"));
}

#[tokio::test]
async fn intended_read_only_mounts_are_no_fault() {
    assert_eq!(reason(&start(READ_ONLY, None).await), None, "always read-only");
    let cursor = start(WRITABLE, None).await.cursor;
    assert_eq!(reason(&start("ro - ext4 /dev/sdb rw", cursor).await), None, "a bind mount");
    let cursor = start("rw - autofs systemd-1 rw", None).await.cursor;
    assert_eq!(reason(&start(READ_ONLY, cursor).await), None, "mounted on demand");
}

#[tokio::test]
async fn inodes_of_a_writable_volume_come_before_its_bytes() {
    for (mount, expected) in [(WRITABLE, "system.filesystem.inode_usage"), (READ_ONLY, "system.filesystem.size")] {
        let intake = start(mount, None).await;
        let mut names = samples(&intake).map(|sample| &*sample.name);
        assert_eq!(names.find(|name| name.ends_with("inode_usage") || name.ends_with("size")), Some(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn failing_volume_is_a_fault_with_one_gap_and_a_denied_one_is_none() {
    for (kind, is_fault) in [(io::ErrorKind::NotConnected, true), (io::ErrorKind::PermissionDenied, false)] {
        let disks = Disks::default();
        disks.set("/home", move || Err(kind.into()));
        let host = host_with_disks(&fixture("bare"), disks).with_volumes(["/home"]).build().expect("valid");
        let mut stream = host.open(None).await.expect("opened");
        for has_gap in [true, !is_fault] {
            let intake = stream.next().await.expect("no end").expect("readable");
            assert_eq!(reason(&intake).unwrap_or_default().starts_with("the filesystem is not responding"), is_fault);
            assert_eq!(Measurement::new(&intake.signals).gaps.contains_key("/home"), has_gap);
        }
    }
}
