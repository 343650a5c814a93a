//! `tidegate import`: converts the configuration file of Alertmanager.

use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::path::Path;

use tidegate_import::{MAX_SIZE, NoteKind, from_alertmanager_in};

use crate::args::ImportArgs;
use crate::failure::Failure;
use crate::program::PROGRAM;

/// Writes the converted file. Returns the notes and the next steps.
pub(crate) fn run(args: &ImportArgs) -> Result<String, Failure> {
    let (input, output) = (args.file.display(), args.output.display());
    let bytes = read(&args.file).map_err(|error| Failure::Failed(format!("cannot read {input}: {error}")))?;
    let folder = args.file.parent().unwrap_or(Path::new(""));
    let import = from_alertmanager_in(&bytes, folder).map_err(|error| Failure::Failed(format!("{input}: {error}")))?;
    create(&args.output, import.toml()).map_err(|error| {
        Failure::Failed(match error.kind() {
            ErrorKind::AlreadyExists => format!("{output} exists already; name another file with --output"),
            ErrorKind::NotFound => format!("cannot write {output}: its folder does not exist"),
            _ => format!("cannot write {output}: {error}"),
        })
    })?;
    // The start of a long report scrolls off the screen, so the last lines repeat its warning.
    let first_step = if import.notes().iter().any(|note| note.kind() == NoteKind::NoDestination) {
        "add integrations for the routes with NO DESTINATION, listed at the top of the file"
    } else {
        "review the notes, which are also at the top of the file"
    };
    Ok(format!(
        "{}\nWrote {output}. Next:\n  1. {first_step}\n  2. {PROGRAM} check {output}\n  \
         3. switch to test destinations, so that nobody is paged twice; see docs/sources/alertmanager.md in the repository\n  \
         4. {PROGRAM} run {output}\n  \
         5. add the address in [status] to `alerting.alertmanagers` in prometheus.yml\n",
        import.report()
    ))
}

/// Reads at most one byte more than the conversion accepts.
fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(MAX_SIZE as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Creates a file that only this user can read, because it may contain secrets.
fn create(path: &Path, text: &str) -> io::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.open(path)?.write_all(text.as_bytes()).inspect_err(|_| {
        // A partial file could be valid and lack routes.
        let _ = std::fs::remove_file(path);
    })
}
