//! Volumes that are configured, appear, disappear, fail or hang.

use std::fs;
use std::io;
use std::sync::mpsc;
use std::time::Duration;

use futures::StreamExt;
use tidegate_event::{Event, Resource, Signal};
use tidegate_source::Source;
use tidegate_source_host::{Host, Space, Volume};

use super::{Disks, Measurement, SPACE, build_and_measure, copy, fixture, host, host_with_disks, measure};

#[tokio::test]
async fn configured_volumes_replace_the_local_ones_and_can_be_of_any_type() {
    let volumes = ["/run", "/home", "/var/lib/kurrentdb", "/mnt/cold storage"];
    let measured = build_and_measure(host(&fixture("bare")).with_volumes(volumes)).await;
    let mut sorted = volumes;
    sorted.sort_unstable();
    assert_eq!(measured.volumes(), sorted);
    assert!(measured.gaps.is_empty(), "{:?}", measured.gaps);
}

#[tokio::test(start_paused = true)]
async fn configured_volume_is_missing_until_it_is_mounted() {
    let machine = copy("bare");
    let host = host(machine.path()).with_volumes(["/srv/backup"]).build().expect("valid");
    let mountinfo = machine.path().join("proc/self/mountinfo");
    let without = fs::read_to_string(&mountinfo).expect("a fixture");
    let with = format!("{without}60 29 259:9 / /srv/backup rw - xfs /dev/nvme2n1 rw\n");
    let mut stream = host.open(None).await.expect("opened");
    let mut next = async || stream.next().await.expect("no end").expect("readable").signals;
    let reason = "no filesystem is mounted at /srv/backup; the path belongs to the filesystem at /";
    for _ in 0..2 {
        for gaps in [1, 0] {
            let signals = next().await;
            let missing = Measurement::new(&signals);
            assert_eq!(missing.volumes(), [""; 0], "the folder belongs to another volume");
            assert_eq!(missing.value("system.filesystem.missing /srv/backup"), Some(1.0));
            assert!(missing.gaps.len() == gaps && missing.gaps.values().all(|gap| gap == reason), "{missing:?}");
            let labels = signals.iter().filter_map(|signal| match signal {
                Signal::Event(Event::Metric(sample)) => sample.labels.value("reason"),
                _ => None,
            });
            assert_eq!(labels.map(|label| &**label).collect::<Vec<_>>(), [reason]);
        }
        fs::write(&mountinfo, &with).expect("written");
        let mounted = Measurement::new(&next().await);
        assert_eq!((mounted.volumes(), mounted.gaps.len()), (vec!["/srv/backup"], 0));
        assert_eq!(mounted.value("system.filesystem.missing /srv/backup"), Some(0.0));
        fs::write(&mountinfo, &without).expect("written");
    }
}

#[tokio::test]
async fn each_configured_volume_is_a_gap_if_the_mounts_are_unreadable() {
    let machine = copy("bare");
    fs::remove_file(machine.path().join("proc/self/mountinfo")).expect("removed");
    let measured = build_and_measure(host(machine.path()).with_volumes(["/", "/srv"])).await;
    assert_eq!(measured.gaps.keys().collect::<Vec<_>>(), ["/", "/srv"]);
    assert!(measured.gap("/").starts_with("cannot read "), "{}", measured.gap("/"));
    assert_eq!(measured.value("system.filesystem.missing /"), None, "unknown");
}

#[tokio::test]
async fn hidden_volumes_are_not_measured() {
    let machine = copy("bare");
    let mountinfo = machine.path().join("proc/self/mountinfo");
    let lines = fs::read_to_string(&mountinfo).expect("a fixture");
    fs::write(&mountinfo, format!("{lines}60 29 0:90 / /mnt rw - tmpfs tmpfs rw\n")).expect("written");
    assert_eq!(build_and_measure(host(machine.path())).await.volumes(), ["/", "/boot/efi", "/srv/index"]);
    let measured = build_and_measure(host(machine.path()).with_volumes(["/mnt/cold storage"])).await;
    let reason = "no filesystem is mounted at /mnt/cold storage; the path belongs to the filesystem at /mnt";
    assert_eq!(measured.gap("/mnt/cold storage"), reason);
}

#[tokio::test]
async fn read_only_volumes_are_measured_only_if_configured() {
    let machine = copy("bare");
    let mountinfo = machine.path().join("proc/self/mountinfo");
    let lines = fs::read_to_string(&mountinfo).expect("a fixture");
    fs::write(&mountinfo, format!("{lines}60 29 7:1 / /archive ro - ext4 /dev/loop1 ro\n")).expect("written");
    let local = build_and_measure(host(machine.path())).await;
    assert_eq!(local.volumes(), ["/", "/boot/efi", "/mnt/cold storage", "/srv/index"]);
    assert_eq!(build_and_measure(host(machine.path()).with_volumes(["/archive"])).await.volumes(), ["/archive"]);
}

#[tokio::test]
async fn failing_volumes_are_gaps_and_the_others_are_measured() {
    let disks = Disks::default();
    disks.set("/srv/index", || Err(io::Error::other("I/O error")));
    disks.set("/boot/efi", || Ok(Space::default()));
    let measured = build_and_measure(host_with_disks(&fixture("bare"), disks)).await;
    assert_eq!(measured.volumes(), ["/", "/mnt/cold storage"]);
    assert_eq!(measured.gap("/srv/index"), "cannot read the disk space of /srv/index: I/O error");
    assert_eq!(measured.gap("/boot/efi"), "the vfat filesystem at /boot/efi reports a size of 0");
}

#[tokio::test(start_paused = true)]
async fn unmounted_volume_is_a_gap_once() {
    let machine = copy("bare");
    let host = host(machine.path()).build().expect("valid");
    let mut stream = host.open(None).await.expect("opened");
    let mut next = async || Measurement::new(&stream.next().await.expect("no end").expect("readable").signals);
    assert!(next().await.volumes().contains(&"/mnt/cold storage"));

    let mountinfo = machine.path().join("proc/self/mountinfo");
    let lines = fs::read_to_string(&mountinfo).expect("a fixture");
    let fewer: Vec<&str> = lines.lines().filter(|line| !line.contains("cold")).collect();
    fs::write(&mountinfo, fewer.join("\n")).expect("written");
    let unmounted = next().await;
    assert_eq!(unmounted.gap("/mnt/cold storage"), "/mnt/cold storage is no longer mounted");
    assert_eq!(unmounted.gaps.len(), 1);
    assert!(next().await.gaps.is_empty());

    fs::remove_file(&mountinfo).expect("removed");
    for _ in 0..2 {
        let unreadable = next().await;
        let gaps: Vec<_> = unreadable.gaps.keys().map(String::as_str).collect();
        assert_eq!(gaps, ["/", "/boot/efi", "/srv/index", "filesystems"], "every known volume, each time");
    }
}

/// Measures until there are so many gaps. In paused time, queries about other volumes may time out now and then.
async fn measure_until(host: &Host, gaps: usize) -> Measurement {
    loop {
        let measured = measure(host).await;
        if measured.gaps.len() == gaps {
            return measured;
        }
    }
}

/// Runs `work`. Once `is_hanging`, advances the time until the work is done.
async fn run_while_hanging<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
    is_hanging: impl Fn() -> bool,
) -> T {
    let task = tokio::spawn(work);
    while !is_hanging() {
        tokio::task::yield_now().await;
    }
    // Paused time does not advance by itself while a blocking thread is busy.
    while !task.is_finished() {
        tokio::time::advance(Duration::from_secs(1)).await;
    }
    task.await.expect("no panic")
}

const TIMED_OUT: &str = "the filesystem at /srv/index did not respond within 5s";
const STILL_HANGING: &str = "the filesystem at /srv/index is still not responding";

#[tokio::test(start_paused = true)]
async fn hanging_volume_delays_nothing_and_is_not_queried_again_until_it_responds() {
    let disks = Disks::default();
    let (release, hanging) = mpsc::channel::<()>();
    disks.set("/srv/index", move || {
        let _ = hanging.recv();
        Ok(SPACE)
    });
    let host = host_with_disks(&fixture("bare"), disks.clone()).build().expect("valid");
    let queries = || disks.queried.lock().expect("no panic").iter().filter(|path| path.ends_with("srv/index")).count();

    let measuring = host.clone();
    let first = run_while_hanging(async move { measure(&measuring).await }, || queries() > 0).await;
    assert_eq!(first.gap("/srv/index"), TIMED_OUT);
    assert_eq!(first.value("system.load.1m"), Some(9.2));

    let second = measure_until(&host, 1).await;
    assert_eq!(second.gap("/srv/index"), STILL_HANGING);
    assert_eq!(second.volumes(), ["/", "/boot/efi", "/mnt/cold storage"]);
    assert_eq!(queries(), 1);

    drop(release);
    assert!(measure_until(&host, 0).await.volumes().contains(&"/srv/index"));
    assert_eq!(queries(), 2, "a late result is not used");
}

#[tokio::test(start_paused = true)]
async fn configured_volume_that_hangs_is_missing() {
    let disks = Disks::default();
    let (release, hanging) = mpsc::channel::<()>();
    disks.set("/srv/index", move || {
        let _ = hanging.recv();
        Ok(SPACE)
    });
    let host = host_with_disks(&fixture("bare"), disks.clone()).with_volumes(["/srv/index"]).build().expect("valid");
    let is_hanging = || !disks.queried.lock().expect("no panic").is_empty();
    let measured = run_while_hanging(async move { measure(&host).await }, is_hanging).await;
    drop(release);
    assert_eq!(measured.value("system.filesystem.missing /srv/index"), Some(1.0));
}

/// A hanging mount blocks the first query, which is whether it is a folder.
#[tokio::test(start_paused = true)]
async fn volume_that_hangs_while_volumes_are_listed_delays_nothing() {
    let disks = Disks::default();
    let (release, hanging) = mpsc::channel::<()>();
    disks.hanging.lock().expect("no panic").insert("/srv/index".into(), hanging);
    let host = host_with_disks(&fixture("bare"), disks.clone()).build().expect("valid");
    let listing = host.clone();
    let is_hanging = || disks.hanging.lock().expect("no panic").is_empty();
    let volumes = run_while_hanging(async move { listing.volumes().await }, is_hanging).await.expect("readable");
    let volume = volumes.iter().find(|volume| volume.resource.part.as_deref() == Some("/srv/index"));
    assert_eq!(volume.expect("it is listed").filesystem, Err(TIMED_OUT.to_owned()));

    let measured = measure_until(&host, 1).await;
    assert_eq!(measured.gap("/srv/index"), STILL_HANGING);
    assert_eq!(measured.volumes(), ["/", "/boot/efi", "/mnt/cold storage"]);

    drop(release);
    assert!(measure_until(&host, 0).await.volumes().contains(&"/srv/index"));
}

#[tokio::test]
async fn configured_volume_that_is_a_link_reports_the_target() {
    let disks = Disks::default();
    for (link, target) in [("/data", "/srv/index"), ("/old", "/srv/index/old")] {
        disks.links.lock().expect("no panic").insert(link.into(), target.into());
    }
    let measured = build_and_measure(host_with_disks(&fixture("bare"), disks).with_volumes(["/data", "/old"])).await;
    assert_eq!(measured.gap("/data"), "/data is a symbolic link to /srv/index; configure /srv/index instead");
    let reason = "/old is a symbolic link to /srv/index/old, and no filesystem is mounted at /srv/index/old; the path \
                  belongs to the filesystem at /srv/index";
    assert_eq!(measured.gap("/old"), reason);
}

#[tokio::test]
async fn lists_the_monitored_volumes() {
    let list = async |builder: tidegate_source_host::HostBuilder| -> Vec<String> {
        let line = |Volume { resource: Resource { part, .. }, filesystem, .. }| match filesystem {
            Ok(kind) => format!("{} {kind}", part.unwrap_or_default()),
            Err(reason) => reason,
        };
        builder.build().expect("valid").volumes().await.expect("readable").into_iter().map(line).collect()
    };
    let local = list(host(&fixture("bare"))).await;
    assert_eq!(local, ["/ ext4", "/boot/efi vfat", "/mnt/cold storage ext4", "/srv/index xfs"]);
    let reason = "no filesystem is mounted at /srv/index/a; the path belongs to the filesystem at /srv/index";
    let configured = list(host(&fixture("bare")).with_volumes(["/run", "/srv/index/a"])).await;
    assert_eq!(configured, ["/run tmpfs", reason]);
}

#[tokio::test(start_paused = true)]
async fn lists_the_mounted_volumes_at_first_and_after_each_change() {
    for configured in [&[][..], &["/", "/boot/efi", "/mnt/cold storage", "/srv/index"]] {
        let machine = copy("bare");
        let mut builder = host(machine.path());
        if !configured.is_empty() {
            builder = builder.with_volumes(configured.iter().copied());
        }
        let mut stream = builder.build().expect("valid").open(None).await.expect("opened");
        let mut next = async || Measurement::new(&stream.next().await.expect("no end").expect("readable").signals);
        let first = next().await;
        assert_eq!(first.value("system.filesystem.listed /mnt/cold storage"), Some(1.0));
        let count = first.value("system.filesystem.count").expect("a list");

        let mountinfo = machine.path().join("proc/self/mountinfo");
        let lines = fs::read_to_string(&mountinfo).expect("a fixture");
        let read_only = |line: &str| if line.contains("cold") { line.replace(" rw", " ro") } else { line.to_owned() };
        fs::write(&mountinfo, lines.lines().map(read_only).collect::<Vec<_>>().join("\n")).expect("written");
        let remounted = next().await;
        assert_eq!(remounted.volumes().contains(&"/mnt/cold storage"), !configured.is_empty());
        assert_eq!(remounted.value("system.filesystem.count"), None, "a read-only volume still exists");

        let fewer: Vec<&str> = lines.lines().filter(|line| !line.contains("cold")).collect();
        fs::write(&mountinfo, fewer.join("\n")).expect("written");
        let unmounted = next().await;
        assert_eq!(unmounted.value("system.filesystem.listed /mnt/cold storage"), None);
        assert_eq!(unmounted.value("system.filesystem.count"), Some(count - 1.0));
        assert_eq!(next().await.value("system.filesystem.count"), None);
    }
}

#[tokio::test]
async fn volume_that_the_agent_may_not_enter_is_a_gap() {
    let machine = copy("bare");
    let mounts = "60 29 259:9 / /etc/private/data rw - xfs /dev/nvme2n1 rw\n";
    fs::write(machine.path().join("proc/self/mountinfo"), mounts).expect("written");
    let disks = Disks::default();
    disks.set("/etc/private/data", || Err(io::ErrorKind::PermissionDenied.into()));
    let measured = build_and_measure(host_with_disks(machine.path(), disks)).await;
    assert!(measured.gaps["/etc/private/data"].contains("permission denied"), "{measured:?}");
}
