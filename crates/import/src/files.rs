//! Reads the files that an `alertmanager.yml` names.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use tidegate_base::text;

use crate::MAX_SIZE;

/// The folder of the original; `None` if no files may be read.
#[derive(Clone, Copy)]
pub(crate) struct Files<'a>(pub(crate) Option<&'a Path>);

impl Files<'_> {
    /// Returns the files that match a pattern such as `templates/*.tmpl`.
    pub(crate) fn find(self, pattern: &str) -> Vec<PathBuf> {
        let Some(folder) = self.0 else { return Vec::new() };
        let pattern = Path::new(&glob::Pattern::escape(&folder.to_string_lossy())).join(pattern);
        glob::glob(&pattern.to_string_lossy()).into_iter().flatten().flatten().filter(|path| path.is_file()).collect()
    }

    /// Returns the text of a file whose path may be relative to the original.
    pub(crate) fn read(self, path: &str) -> Result<String, String> {
        read(&self.0.ok_or("no files are read")?.join(path))
    }
}

pub(crate) fn read(path: &Path) -> Result<String, String> {
    // Opening a pipe would block.
    if !path.is_file() {
        return Err("file not found".to_owned());
    }
    let mut bytes = Vec::new();
    let file = File::open(path).map_err(|error| error.to_string())?;
    file.take(MAX_SIZE as u64 + 1).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    if bytes.len() > MAX_SIZE {
        return Err("the file is larger than the limit of 1 MiB".to_owned());
    }
    text::decode(&bytes).valid().map(Into::into).map_err(|error| error.to_string())
}
