//! Keeps the former contents of secret files, so that a replaced integration can still use its own key.

use std::cell::RefCell;
use std::collections::HashMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use zeroize::Zeroizing;

type Text = Arc<Zeroizing<String>>;

thread_local! {
    static MODE: RefCell<Mode> = const { RefCell::new(Mode::Off) };
}

enum Mode {
    Off,
    Record(SecretFiles),
    Replay(SecretFiles),
}

/// The contents of the secret files when some settings were read.
#[derive(Clone, Default)]
pub struct SecretFiles(HashMap<PathBuf, Text>);

/// Restores the mode of the thread, also after a panic.
struct Restore(Mode);

impl Drop for Restore {
    fn drop(&mut self) {
        MODE.set(std::mem::replace(&mut self.0, Mode::Off));
    }
}

impl SecretFiles {
    /// Runs `read`, and also returns the contents of the secret files that it has named on this thread.
    pub fn record<T>(read: impl FnOnce() -> T) -> (T, Self) {
        let _restore = Restore(MODE.replace(Mode::Record(Self::default())));
        let result = read();
        match MODE.replace(Mode::Off) {
            Mode::Record(files) => (result, files),
            Mode::Off | Mode::Replay(_) => (result, Self::default()),
        }
    }

    /// Runs `read`. The secrets that it creates for these files keep the recorded contents.
    pub fn replay<T>(&self, read: impl FnOnce() -> T) -> T {
        let _restore = Restore(MODE.replace(Mode::Replay(self.clone())));
        read()
    }
}

impl fmt::Debug for SecretFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

/// Adds the contents of a file to the running recording, if there is one.
pub(super) fn add(path: &Path, text: Text) {
    MODE.with_borrow_mut(|mode| {
        if let Mode::Record(SecretFiles(files)) = mode {
            files.insert(path.to_owned(), text);
        }
    });
}

/// Returns the recorded contents of a file during a replay.
pub(super) fn replayed(path: &Path) -> Option<Text> {
    MODE.with_borrow(|mode| match mode {
        Mode::Replay(SecretFiles(files)) => files.get(path).cloned(),
        Mode::Off | Mode::Record(_) => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Secret;

    #[test]
    fn a_replayed_secret_keeps_the_recorded_text() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("key");
        let text = |secret: &Secret| secret.reveal().expect("readable").to_string();
        std::fs::write(&path, "former").expect("written");
        let (running, files) = SecretFiles::record(|| Secret::from_file(&path));
        std::fs::write(&path, "present").expect("written");

        let former = files.replay(|| Secret::from_file(&path));
        assert_eq!([&former, &running, &Secret::from_file(&path)].map(text), ["former", "present", "present"]);
        std::fs::remove_file(&path).expect("deleted");
        assert_eq!(text(&files.replay(|| Secret::from_file(&path))), "former");
        assert!(!format!("{files:?}").contains("former"));
    }
}
