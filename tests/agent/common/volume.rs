//! A small volume that fills up. Its tests are skipped if this user cannot mount one, and fail then if `TIDEGATE_MUST_MOUNT` is set.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use super::site::Site;

/// A volume of 4 MiB over the state folder, in the mount namespace of a process.
pub(crate) struct Volume {
    pub(crate) holder: Child,
    folder: PathBuf,
}

impl Volume {
    /// Returns `None` if the system does not allow it.
    pub(crate) fn mount(site: &Site) -> Option<Self> {
        let folder = site.path("state");
        fs::create_dir_all(&folder).expect("created");
        let script = "mount -t tmpfs -o size=4m tmpfs \"$0\" && echo mounted && exec sleep 1000";
        let mut holder = Command::new("unshare");
        holder.args(["--map-root-user", "--mount", "sh", "-c", script]).arg(&folder);
        let mut holder = match holder.stdout(Stdio::piped()).spawn() {
            Ok(holder) => holder,
            Err(error) => return skip(&format!("cannot run `unshare`: {error}")),
        };
        let mut output = String::new();
        let _ = BufReader::new(holder.stdout.take().expect("piped")).read_line(&mut output); // may have no output
        if output != "mounted\n" {
            let _ = holder.wait();
            return skip("cannot mount a volume");
        }
        Some(Self { holder, folder })
    }

    /// Returns the path of the folder in the namespace of the holder.
    pub(crate) fn path(&self) -> PathBuf {
        PathBuf::from(format!("/proc/{}/root{}", self.holder.id(), self.folder.display()))
    }

    pub(crate) fn fill(&self) {
        let mut filler = File::create(self.path().join("filler")).expect("created");
        for length in [64 << 10, 4 << 10, 1] {
            while filler.write_all(&vec![1; length]).is_ok() {}
        }
    }

    pub(crate) fn free(&self) {
        fs::remove_file(self.path().join("filler")).expect("removed");
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}

fn skip(reason: &str) -> Option<Volume> {
    assert!(std::env::var_os("TIDEGATE_MUST_MOUNT").is_none(), "{reason}");
    println!("skipped: {reason}");
    None
}
