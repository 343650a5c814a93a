use crate::cpu::{self, Cores};
use crate::kernel_files::KernelFiles;
use crate::memory;
use crate::mounts::mounts;

/// Unusual conditions under which a [`Host`](crate::Host) measures cores and memory, to be shown with the values.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Basis {
    /// The core count is of logical cores, since the machine does not expose its physical ones.
    pub logical_cores: bool,
    /// The memory of the machine in bytes, if the limit of a control group is reported as the total instead.
    pub machine_memory: Option<u64>,
}

impl Basis {
    pub(crate) fn read(files: &KernelFiles, use_cgroup: bool) -> Self {
        let logical_cores =
            matches!(cpu::online_cores(files, &mounts(files).unwrap_or_default()), Ok(Cores::Logical(_)));
        let total = |use_cgroup| memory::memory(files, use_cgroup).ok().map(|memory| memory.total);
        let machine_memory = total(false).filter(|machine| total(use_cgroup).is_some_and(|total| total < *machine));
        Self { logical_cores, machine_memory }
    }
}
