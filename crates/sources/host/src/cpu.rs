use std::collections::BTreeSet;
use std::path::Path;

use crate::kernel_files::{KernelFiles, Measured, malformed, read, read_if_exists};
use crate::mounts::Mount;

/// Returns the load averages over 1, 5 and 15 minutes.
pub(crate) fn load_averages(files: &KernelFiles) -> Measured<[f64; 3]> {
    let path = files.proc("loadavg");
    let text = read(&path)?;
    let mut loads = text
        .split_ascii_whitespace()
        .map_while(|load| load.parse::<f64>().ok().filter(|load| load.is_finite() && *load >= 0.0));
    match (loads.next(), loads.next(), loads.next()) {
        (Some(one), Some(five), Some(fifteen)) => Ok([one, five, fifteen]),
        _ => Err(malformed(&path, &text, "three load averages")),
    }
}

/// The number of cores that are online.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cores {
    Physical(usize),
    /// The machine does not expose which threads share a core, so each thread counts.
    Logical(usize),
}

/// Counts the physical cores that are online, or the logical ones if the physical ones are unknown.
pub(crate) fn online_cores(files: &KernelFiles, mounts: &[Mount]) -> Measured<Cores> {
    let cpus = files.sys("devices/system/cpu");
    let list = cpus.join(if has_load_of_lxc_host(files, mounts) { "present" } else { "online" });
    let online = match read_if_exists(&list)? {
        Some(text) => parse_list(&text).ok_or_else(|| malformed(&list, &text, "a list like 0-3,8"))?,
        None => return count_processors(files).map(Cores::Logical),
    };
    let distinct: Option<BTreeSet<String>> = online.iter().map(|cpu| core_id(&cpus, *cpu)).collect();
    Ok(distinct.map_or(Cores::Logical(online.len()), |distinct| Cores::Physical(distinct.len())))
}

/// Returns whether lxcfs shows the cores of a container, but the load of its host. That is its default.
fn has_load_of_lxc_host(files: &KernelFiles, mounts: &[Mount]) -> bool {
    /// The threads that can start between two reads. The kernel of a host alone has more.
    const MARGIN: u64 = 30;
    if !mounts.iter().any(|mount| mount.kind == "fuse.lxcfs" && mount.point.starts_with("/sys")) {
        return false;
    }
    let counted = || read(&files.proc("loadavg")).ok()?.split(['/', ' ']).nth(4)?.parse::<u64>().ok();
    let own = || read(&files.sys("fs/cgroup/pids.current")).ok()?.trim().parse::<u64>().ok();
    counted().zip(own()).is_none_or(|(counted, own)| counted > own + MARGIN)
}

/// Returns an identifier of the physical core of a thread, the same for all its threads.
///
/// Prefers the list of sibling threads: core numbers repeat within a package that has several dies or clusters. Old
/// kernels have only package and core numbers, which are -1 if unknown.
fn core_id(cpus: &Path, cpu: usize) -> Option<String> {
    let topology = cpus.join(format!("cpu{cpu}/topology"));
    let value = |file: &str| read(&topology.join(file)).ok().map(|text| text.trim().to_owned());
    let mut siblings = ["core_cpus_list", "thread_siblings_list"].into_iter().filter_map(value);
    if let Some(siblings) = siblings.find(|text| parse_list(text).is_some()) {
        return Some(siblings);
    }
    let number = |file: &str| value(file)?.parse::<u32>().ok();
    Some(format!("{}/{}", number("physical_package_id")?, number("core_id")?))
}

/// Counts the processors in `/proc/cpuinfo`.
fn count_processors(files: &KernelFiles) -> Measured<usize> {
    let path = files.proc("cpuinfo");
    let text = read(&path)?;
    match text.lines().filter(|line| line.starts_with("processor")).count() {
        0 => Err(malformed(&path, &text, "a list of processors")),
        count => Ok(count),
    }
}

/// Parses a list of numbers such as `0-3,8`.
fn parse_list(text: &str) -> Option<BTreeSet<usize>> {
    /// Above the largest number of processors that kernels support.
    const LIMIT: usize = 65_536;
    let mut numbers = BTreeSet::new();
    for part in text.trim().split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let (first, last): (usize, usize) = (first.parse().ok()?, last.parse().ok()?);
        if first > last || last >= LIMIT {
            return None;
        }
        numbers.extend(first..=last);
    }
    Some(numbers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_lists_of_processors() {
        let list = |text: &str| parse_list(text).map(|numbers| numbers.into_iter().collect::<Vec<_>>());
        assert_eq!(list("0-3,8,10-11\n"), Some(vec![0, 1, 2, 3, 8, 10, 11]));
        assert_eq!(list("0"), Some(vec![0]));
        for invalid in ["", "\n", "3-1", "a", "0-", "0,,1", "0-99999999", "-1"] {
            assert_eq!(list(invalid), None, "{invalid:?}");
        }
    }
}
