//! Samples and gaps on machines of different types.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use chrono::DateTime;
use tidegate_event::{Event, Resource, Signal};
use tidegate_source_host::{HostBuilder, Space};
use tracing::{Level, Metadata, Subscriber, span};

use super::{Disks, Measurement, SPACE, build_and_measure, copy, fixture, host, host_with_disks};

const KIB: f64 = 1024.0;

fn memory(measured: &Measurement) -> (Option<f64>, Option<f64>) {
    (measured.value("system.memory.used"), measured.value("system.memory.total"))
}

async fn cores(builder: HostBuilder) -> Option<f64> {
    build_and_measure(builder).await.value("system.cpu.physical.count")
}

#[tokio::test]
async fn physical_machine_has_all_samples() {
    let measured = build_and_measure(host(&fixture("bare"))).await;
    assert!(measured.gaps.is_empty(), "{:?}", measured.gaps);
    let expected = [
        ("system.load.1m", 9.2, "1"),
        ("system.load.5m", 6.41, "1"),
        ("system.load.15m", 3.07, "1"),
        ("system.cpu.physical.count", 4.0, "1"),
        ("system.memory.total", 65_536_000.0 * KIB, "By"),
        ("system.memory.used", (65_536_000.0 - 16_384_000.0) * KIB, "By"),
        ("system.memory.available", 16_384_000.0 * KIB, "By"),
        ("system.paging.total", 8_388_604.0 * KIB, "By"),
        ("system.paging.used", (8_388_604.0 - 7_340_028.0) * KIB, "By"),
    ];
    for (name, value, unit) in expected {
        assert_eq!(measured.value(name), Some(value), "{name}");
        assert_eq!(measured.units[name], unit, "{name}");
    }
    let volumes = ["/", "/boot/efi", "/mnt/cold storage", "/srv/index"];
    assert_eq!(measured.volumes(), volumes, "each local device once, at its shortest mount point");
    for volume in volumes {
        assert_eq!(measured.value(&format!("system.filesystem.used {volume}")), Some(400.0 * 4096.0));
        assert_eq!(measured.value(&format!("system.filesystem.size {volume}")), Some(900.0 * 4096.0), "as in `df`");
        assert_eq!(measured.units[&format!("system.filesystem.size {volume}")], "By");
    }
    assert_eq!(measured.samples.len(), expected.len() + 3 * volumes.len() + 1, "with the list of volumes");
}

#[tokio::test]
async fn samples_share_their_time_and_node() {
    let host = host(&fixture("bare")).with_cluster("orders").with_node("10.0.0.1:2113").build().expect("valid");
    let node = Resource::new().with_cluster("orders").with_node("10.0.0.1:2113");
    for signal in host.measure().await.expect("readable") {
        let Signal::Event(Event::Metric(sample)) = signal else { panic!("a sample: {signal:?}") };
        assert_eq!(sample.at, DateTime::UNIX_EPOCH);
        assert_eq!(sample.resource.without_part(), node);
        let is_of_volume = sample.name.starts_with("system.filesystem.") && &*sample.name != "system.filesystem.count";
        assert_eq!(sample.resource.part.is_some(), is_of_volume, "{}", sample.name);
    }
}

#[tokio::test]
async fn counts_logical_cores_if_physical_ones_are_unknown() {
    let measured = build_and_measure(host(&fixture("vm"))).await;
    assert_eq!(measured.value("system.cpu.physical.count"), Some(2.0));
    assert_eq!(measured.value("system.paging.total"), None, "no samples without swap space");
    assert_eq!(memory(&measured), (Some((4_030_464.0 - 3_022_848.0) * KIB), Some(4_030_464.0 * KIB)));
    assert!(measured.gaps.is_empty(), "{:?}", measured.gaps);

    let machine = copy("vm");
    fs::remove_file(machine.path().join("sys/devices/system/cpu/online")).expect("removed");
    assert_eq!(cores(host(machine.path())).await, Some(2.0), "from /proc/cpuinfo");
}

/// Counts the logged warnings.
#[derive(Clone, Default)]
struct Warnings(Arc<AtomicUsize>);

impl Subscriber for Warnings {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() == Level::WARN
    }

    fn event(&self, _event: &tracing::Event<'_>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    fn new_span(&self, _span: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _span: &span::Id, _values: &span::Record<'_>) {}
    fn record_follows_from(&self, _span: &span::Id, _follows: &span::Id) {}
    fn enter(&self, _span: &span::Id) {}
    fn exit(&self, _span: &span::Id) {}
}

#[tokio::test]
async fn warns_once_of_logical_cores() {
    let warnings = Warnings::default();
    // With only one subscriber, `tracing` disables the warning for all threads if another test reaches it first.
    let _second = tracing::Dispatch::new(Warnings::default());
    let _guard = tracing::subscriber::set_default(warnings.clone());
    for (machine, expected) in [("bare", 0), ("vm", 1)] {
        let host = host(&fixture(machine)).build().expect("valid");
        for _ in 0..3 {
            host.measure().await.expect("readable");
        }
        assert_eq!(warnings.0.load(Ordering::Relaxed), expected, "{machine}");
    }
}

#[tokio::test]
async fn counts_cores_of_old_kernels_by_package_and_number() {
    let machine = copy("bare");
    let topology = |cpu: u32| machine.path().join(format!("sys/devices/system/cpu/cpu{cpu}/topology"));
    for cpu in 0..8 {
        fs::remove_file(topology(cpu).join("core_cpus_list")).expect("removed");
    }
    assert_eq!(cores(host(machine.path())).await, Some(4.0));
    for cpu in 0..8 {
        fs::write(topology(cpu).join("physical_package_id"), "-1\n").expect("written");
    }
    assert_eq!(cores(host(machine.path())).await, Some(8.0), "-1 is unknown, not one shared package");
}

#[tokio::test]
async fn ignores_cores_that_are_offline() {
    let machine = copy("bare");
    fs::write(machine.path().join("sys/devices/system/cpu/online"), "0-1,4-5\n").expect("written");
    assert_eq!(cores(host(machine.path())).await, Some(2.0));
}

#[tokio::test]
async fn container_memory_is_that_of_its_control_group() {
    // The group itself has no limit. The smaller limit of its two ancestors counts.
    let measured = build_and_measure(host(&fixture("container-v2"))).await;
    let used = 3_758_096_384.0 - 536_870_912.0 - 1_073_741_824.0 - 134_217_728.0;
    assert_eq!(memory(&measured), (Some(used), Some(4_294_967_296.0)), "without caches");
    assert_eq!(measured.value("system.memory.available"), Some(4_294_967_296.0 - used));
    assert_eq!(measured.value("system.paging.total"), None, "the swap space is that of the machine");
    assert_eq!(measured.value("system.cpu.physical.count"), Some(2.0));

    // Version 1: the container's group is mounted as the root, while its path is that of the machine.
    let measured = build_and_measure(host(&fixture("container-v1"))).await;
    let used_v1 = 1_879_048_192.0 - 536_870_912.0 - 268_435_456.0;
    assert_eq!(memory(&measured), (Some(used_v1), Some(2_147_483_648.0)));
    assert_eq!(measured.value("system.cpu.physical.count"), Some(2.0));

    // Of two groups with the same limit, the inner one counts.
    let machine = copy("container-v2");
    fs::write(machine.path().join("sys/fs/cgroup/memory.max"), "4294967296\n").expect("written");
    let measured = build_and_measure(host(machine.path())).await;
    assert_eq!(memory(&measured), (Some(used), Some(4_294_967_296.0)));
}

#[tokio::test]
async fn limit_of_a_hidden_parent_group_counts_if_it_is_the_smallest() {
    const NO_LIMIT: u64 = 9_223_372_036_854_771_712;
    const GIB: u64 = 1 << 30;
    let machine = copy("container-v1");
    let group = machine.path().join("sys/fs/cgroup/memory");
    let stat = fs::read_to_string(group.join("memory.stat")).expect("a fixture");
    let cases = [(NO_LIMIT, 4 * GIB, 4 * GIB), (8 * GIB, 4 * GIB, 4 * GIB), (NO_LIMIT, NO_LIMIT, 65_536_000 * 1024)];
    for (own, inherited, total) in cases {
        fs::write(group.join("memory.limit_in_bytes"), own.to_string()).expect("written");
        fs::write(group.join("memory.stat"), format!("{stat}hierarchical_memory_limit {inherited}\n"))
            .expect("written");
        let measured = build_and_measure(host(machine.path())).await;
        assert_eq!(measured.value("system.memory.total"), Some(total as f64), "{own} {inherited}");
    }
}

#[tokio::test]
async fn zfs_cache_above_its_minimum_is_not_in_use() {
    let machine = copy("bare");
    let folder = machine.path().join("proc/spl/kstat/zfs");
    fs::create_dir_all(&folder).expect("a folder");
    let stats = "13 1 0x01 2 544 1 1\nname  type data\nsize  4  8589934592\nc_min  4  1073741824\n";
    fs::write(folder.join("arcstats"), stats).expect("written");
    let measured = build_and_measure(host(machine.path())).await;
    let used = (65_536_000.0 - 16_384_000.0 - 7.0 * KIB * KIB) * KIB;
    assert_eq!(memory(&measured), (Some(used), Some(65_536_000.0 * KIB)));
}

#[tokio::test]
async fn memory_is_that_of_the_machine_without_a_control_group_limit() {
    let whole = (Some((65_536_000.0 - 16_384_000.0) * KIB), Some(65_536_000.0 * KIB));
    let measured = build_and_measure(host(&fixture("container-v2")).with_cgroup(false)).await;
    assert_eq!(memory(&measured), whole, "disabled");

    let machine = copy("container-v1");
    let limit = machine.path().join("sys/fs/cgroup/memory/memory.limit_in_bytes");
    fs::write(&limit, "9223372036854771712\n").expect("written");
    assert_eq!(memory(&build_and_measure(host(machine.path())).await), whole, "above the machine's memory");

    fs::remove_file(machine.path().join("proc/self/cgroup")).expect("removed");
    assert_eq!(memory(&build_and_measure(host(machine.path())).await), whole, "a kernel without control groups");
}

#[tokio::test]
async fn container_volumes_are_its_root_and_mounted_folders() {
    let volumes = ["/", "/var/lib/kurrentdb"];
    // The root has the default space: 600 of 1,000 blocks are free. The folder may be on the same disk.
    for (space, expected) in [
        (SPACE, &volumes[..1]),
        (Space { free: 601, ..SPACE }, &volumes[..1]),
        (Space { free: 602, ..SPACE }, &volumes),
        (Space { blocks: 1_001, ..SPACE }, &volumes),
    ] {
        for machine in ["container-v2", "container-v1"] {
            let disks = Disks::default();
            disks.set(volumes[1], move || Ok(space));
            let measured = build_and_measure(host_with_disks(&fixture(machine), disks.clone())).await;
            assert_eq!(measured.volumes(), expected, "{machine} {space:?}");
            assert!(measured.gaps.is_empty(), "{:?}", measured.gaps);
            let configured = host_with_disks(&fixture(machine), disks).with_volumes(volumes);
            assert_eq!(build_and_measure(configured).await.volumes(), volumes);
        }
    }
}

#[tokio::test]
async fn unreadable_file_is_a_gap_and_the_other_samples_are_sent() {
    let cases = [
        ("proc/loadavg", "load", "system.load.1m"),
        ("proc/meminfo", "memory", "system.memory.used"),
        ("proc/self/mountinfo", "filesystems", "system.filesystem.used /"),
    ];
    let whole = build_and_measure(host(&fixture("bare"))).await;
    for (file, part, sample) in cases {
        for content in [None, Some("nonsense\n"), Some("")] {
            let machine = copy("bare");
            let path = machine.path().join(file);
            match content {
                None => fs::remove_file(&path).expect("removed"),
                Some(content) => fs::write(&path, content).expect("written"),
            }
            let measured = build_and_measure(host(machine.path())).await;
            assert_eq!(measured.gaps.keys().collect::<Vec<_>>(), [part], "{file} {content:?}");
            assert!(measured.gap(part).contains(file), "{}", measured.gap(part));
            assert_eq!(measured.value(sample), None, "{file}");
            let family = &sample[..sample.rfind('.').expect("a dot")];
            let others = |measured: &Measurement| -> Vec<String> {
                let names = measured.samples.keys().filter(|name| !name.starts_with(family));
                names.filter(|name| part != "memory" || !name.starts_with("system.paging")).cloned().collect()
            };
            assert_eq!(others(&measured), others(&whole), "{file}");
        }
    }
}

#[tokio::test]
async fn incomplete_or_invalid_values_are_gaps() {
    let group = "sys/fs/cgroup/payload/";
    for (machine, file, content, part, reason) in [
        (
            "bare",
            "proc/meminfo",
            "MemTotal: 1000 kB\nMemFree: 10 kB\nBuffers: 1 kB\nCached: 1 kB\n",
            "memory",
            "FILE has no valid MemAvailable in kB",
        ),
        ("bare", "proc/loadavg", "0.1 NaN 3\n", "load", "expected three load averages in FILE, found \"0.1 NaN 3\""),
        ("bare", "proc/loadavg", "0.1 inf 3\n", "load", "expected three load averages in FILE, found \"0.1 inf 3\""),
        ("bare", "sys/devices/system/cpu/online", "\n", "cpu", "expected a list like 0-3,8 in FILE, found \"\""),
        (
            "container-v2",
            &format!("{group}memory.current"),
            "lots\n",
            "memory",
            "expected a number of bytes in FILE, found \"lots\"",
        ),
        ("container-v2", &format!("{group}memory.stat"), "anon 5\n", "memory", "FILE has no valid inactive_file"),
        (
            "container-v2",
            &format!("{group}memory.max"),
            "4G\n",
            "memory",
            "expected a number of bytes or `max` in FILE, found \"4G\"",
        ),
    ] {
        let machine = copy(machine);
        let path = machine.path().join(file);
        fs::write(&path, content).expect("written");
        let measured = build_and_measure(host(machine.path())).await;
        assert_eq!(measured.gaps.len(), 1, "{:?}", measured.gaps);
        assert_eq!(measured.gap(part), reason.replace("FILE", &path.display().to_string()));
    }
}

#[tokio::test]
async fn basis_reports_logical_cores_and_limited_memory() {
    let basis = async |builder: HostBuilder| {
        let basis = builder.build().expect("valid").basis().await.expect("Linux");
        (basis.logical_cores, basis.machine_memory.map(|bytes| bytes as f64))
    };
    let container = || host(&fixture("container-v2"));
    assert_eq!(basis(host(&fixture("bare"))).await, (false, None));
    assert_eq!(basis(host(&fixture("vm"))).await, (true, None));
    let machine = build_and_measure(container().with_cgroup(false)).await.value("system.memory.total");
    assert!(machine.is_some());
    assert_eq!(basis(container()).await, (false, machine));
    assert_eq!(basis(container().with_cgroup(false)).await, (false, None));
}

#[tokio::test]
async fn cores_of_an_lxc_container_match_the_origin_of_its_load() {
    let machine = copy("bare");
    let write = |path, text| fs::write(machine.path().join(path), text).expect("written");
    fs::create_dir_all(machine.path().join("sys/fs/cgroup")).expect("created");
    write("sys/fs/cgroup/pids.current", "40\n");
    write("sys/devices/system/cpu/online", "0-1\n");
    write("sys/devices/system/cpu/present", "0-7\n");
    write(
        "proc/self/mountinfo",
        "60 29 0:9 /sys/devices/system/cpu /sys/devices/system/cpu rw - fuse.lxcfs lxcfs rw\n",
    );
    for (load, expected) in [("6.0 6.0 6.0 7/900 55\n", 4.0), ("0.5 0.5 0.5 1/40 55\n", 2.0)] {
        write("proc/loadavg", load);
        assert_eq!(cores(host(machine.path())).await, Some(expected), "{load}");
    }
}
