use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use tidegate_source::{SourceError, SourceErrorKind};

/// A measured value, or the reason why it is missing, which is shown in alerts.
pub(crate) type Measured<T> = Result<T, String>;

/// The folders in which the kernel describes the machine.
#[derive(Debug, Clone)]
pub(crate) struct KernelFiles {
    pub(crate) proc: PathBuf,
    pub(crate) sys: PathBuf,
}

impl Default for KernelFiles {
    fn default() -> Self {
        Self { proc: "/proc".into(), sys: "/sys".into() }
    }
}

impl KernelFiles {
    pub(crate) fn proc(&self, file: &str) -> PathBuf {
        self.proc.join(file)
    }

    pub(crate) fn sys(&self, file: &str) -> PathBuf {
        self.sys.join(file)
    }

    /// Fails if none of the main files can be opened, so that nothing could be measured.
    pub(crate) fn check_readable(&self) -> Result<(), SourceError> {
        let mut last = None;
        for file in ["loadavg", "meminfo", "self/mountinfo"] {
            match File::open(self.proc(file)) {
                Ok(_) => return Ok(()),
                Err(error) => last = Some(error),
            }
        }
        let context = format!("reading load, memory and mounts below {}", self.proc.display());
        let error = SourceError::new(SourceErrorKind::Unreachable, context);
        Err(match last {
            Some(last) => error.with_source(last),
            None => error,
        })
    }
}

pub(crate) fn read(path: &Path) -> Measured<String> {
    read_bytes(path).map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
}

pub(crate) fn read_bytes(path: &Path) -> Measured<Vec<u8>> {
    fs::read(path).map_err(|error| unreadable(path, &error))
}

/// Returns `None` if the file does not exist.
pub(crate) fn read_if_exists(path: &Path) -> Measured<Option<String>> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => Ok(None),
        Err(error) => Err(unreadable(path, &error)),
    }
}

fn unreadable(path: &Path, error: &io::Error) -> String {
    format!("cannot read {}: {}", path.display(), tidegate_base::error::describe(error))
}

/// Returns the reason for a file with unexpected content. Quotes at most 40 characters of it.
pub(crate) fn malformed(path: &Path, found: &str, expected: &str) -> String {
    let found: String = found.trim().chars().take(40).collect();
    format!("expected {expected} in {}, found {found:?}", path.display())
}
