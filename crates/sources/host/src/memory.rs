use crate::cgroup;
use crate::kernel_files::{KernelFiles, Measured, malformed, read, read_if_exists};

/// Memory in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Memory {
    pub(crate) total: u64,
    pub(crate) used: u64,
    /// `None` if the machine has no swap space or a control group limits the memory.
    pub(crate) swap: Option<Swap>,
    /// Whether `total` is shared with other containers, whose usage is missing in `used`.
    pub(crate) is_shared: bool,
}

/// Swap space in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Swap {
    pub(crate) total: u64,
    pub(crate) used: u64,
}

/// Reads the memory of the control group if `use_cgroup` and it has a limit below the machine's memory, else that of
/// the machine.
pub(crate) fn memory(files: &KernelFiles, use_cgroup: bool) -> Measured<Memory> {
    let machine = machine_memory(files)?;
    if use_cgroup && let Some(group) = cgroup::smallest_limit(files, machine.total)? {
        return Ok(Memory { total: group.limit, used: group.used()?, swap: None, is_shared: group.is_limit_shared });
    }
    Ok(machine)
}

fn machine_memory(files: &KernelFiles) -> Measured<Memory> {
    let path = files.proc("meminfo");
    let text = read(&path)?;
    let bytes = |name: &str| {
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        let kib: u64 = line?.trim().strip_suffix("kB")?.trim().parse().ok()?;
        kib.checked_mul(1024)
    };
    let required = |name: &str| bytes(name).ok_or_else(|| format!("{} has no valid {name} in kB", path.display()));
    let (total, available) = (required("MemTotal")?, required("MemAvailable")?);
    if total == 0 {
        return Err(malformed(&path, "MemTotal: 0 kB", "a total above 0"));
    }
    let swap = |total: u64| Some(Swap { total, used: total.saturating_sub(bytes("SwapFree")?) });
    let swap = bytes("SwapTotal").filter(|total| *total > 0).and_then(swap);
    let used = total.saturating_sub(available).saturating_sub(zfs_cache(files)?);
    Ok(Memory { total, used, swap, is_shared: false })
}

/// Returns the size in bytes of the ZFS cache above its minimum. ZFS frees it for programs that need memory, but the
/// kernel does not count it as available.
fn zfs_cache(files: &KernelFiles) -> Measured<u64> {
    let path = files.proc("spl/kstat/zfs/arcstats");
    let Some(text) = read_if_exists(&path)? else { return Ok(0) };
    let bytes = |name: &str| -> Measured<u64> {
        let mut lines = text.lines().map(|line| line.split_ascii_whitespace().collect::<Vec<_>>());
        // Each line has a name, a type and a value.
        let bytes = lines.find_map(|line| if line.first() == Some(&name) { line.get(2)?.parse().ok() } else { None });
        bytes.ok_or_else(|| format!("{} has no valid {name}", path.display()))
    };
    Ok(bytes("size")?.saturating_sub(bytes("c_min")?))
}
