//! Memory in containers, and values that some versions report wrongly.

use tidegate_source_kurrentdb::metrics::{Figure, Reader, ReaderOptions};

use super::{TEXT, at, options, value};

const GIB: f64 = 1_073_741_824.0;
/// The memory that the server uses.
const SERVER: f64 = 1.2 * GIB;

/// Returns the total and the used memory, and the reason if one of them is missing.
fn memory(reader: &mut Reader, prefix: &str, free: f64, total: f64) -> (Option<f64>, Option<f64>, String) {
    let body = format!(
        "{prefix}_sys_mem_bytes{{kind=\"free\"}} {free}\n{prefix}_sys_mem_bytes{{kind=\"total\"}} {total}\n\
         {prefix}_proc_mem_bytes{{kind=\"working-set\"}} {SERVER}\n"
    );
    let scrape = reader.read(body.as_bytes(), TEXT, at()).expect("a scrape");
    let of_memory = |figure| matches!(figure, Figure::Memory | Figure::MemoryTotal);
    let missing = scrape.missing.iter().find(|missing| of_memory(missing.figure));
    let why = missing.map(|missing| missing.why.clone()).unwrap_or_default();
    (value(&scrape, "system.memory.total"), value(&scrape, "system.memory.used"), why)
}

fn reader(options: ReaderOptions, version: &str) -> Reader {
    let mut reader = Reader::new(options);
    reader.set_version(version);
    reader
}

#[test]
fn memory_of_the_server_counts_in_a_container_with_a_limit() {
    // As measured with a limit of 2 GiB: the total is three quarters of it, and the free memory is that of the machine.
    let known = (Some(2.0 * GIB), Some(SERVER), String::new());
    let mut old = reader(options(), "24.10.14");
    assert_eq!(memory(&mut old, "eventstore", 20.0 * GIB, 1_610_612_736.0), known);
    let full = (Some(2.0 * GIB), Some(1.875 * GIB), String::new());
    assert_eq!(memory(&mut old, "eventstore", 0.125 * GIB, 1_610_612_736.0), full, "the machine runs out of memory");
    // From 25.1 on, the limit must be configured.
    let mut new = reader(options().with_physical_memory(2 << 30), "26.1.0");
    assert_eq!(memory(&mut new, "kurrentdb", 20.0 * GIB, 1.2 * GIB), known);
    assert_eq!(memory(&mut reader(options(), "26.1.0"), "kurrentdb", 20.0 * GIB, 1.2 * GIB).0, None);
}

#[test]
fn version_decides_which_memory_values_are_used() {
    for (version, prefix, total, used) in [
        ("24.10.0", "eventstore", Some(16.0), Some(6.0)),
        ("25.0.1", "kurrentdb", Some(16.0), Some(6.0)),
        ("25.1.0", "kurrentdb", None, None),
        // With the old names enabled.
        ("25.1.0", "eventstore", None, None),
        ("24.6.0", "eventstore", Some(16.0), None),
    ] {
        let memory = memory(&mut reader(options(), version), prefix, 10.0 * GIB, 16.0 * GIB);
        assert_eq!((memory.0, memory.1), (total.map(|gib| gib * GIB), used.map(|gib| gib * GIB)), "{version}");
        assert_eq!(memory.2.is_empty(), used.is_some(), "{version}: {}", memory.2);
        assert_eq!(memory.2.contains("upgrade to 24.10"), version == "24.6.0", "{}", memory.2);
    }
}

#[test]
fn root_volume_counts_only_if_it_is_that_of_the_database() {
    for (version, volume, is_measured) in [
        ("24.2.0", "/", true),
        ("24.6.0", "/", false),
        ("24.10.1", "/", false),
        ("24.10.1", "C:\\\\", true),
        ("24.10.2", "/", true),
        ("unknown_version", "/", true),
    ] {
        let series = |kind, bytes| format!("eventstore_sys_disk_bytes{{disk=\"{volume}\",kind=\"{kind}\"}} {bytes}\n");
        let body = series("used", 40) + &series("total", 100);
        let scrape = reader(options(), version).read(body.as_bytes(), TEXT, at()).expect("a scrape");
        assert_eq!(value(&scrape, "system.filesystem.used").is_some(), is_measured, "{version} {volume}");
        let missing = scrape.missing.iter().find(|missing| missing.figure == Figure::Filesystem);
        let is_explained = missing.is_some_and(|missing| missing.why.contains("upgrade, or run an agent with a host"));
        assert_eq!(is_explained, !is_measured, "{missing:?}");
    }
}
