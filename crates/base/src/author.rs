//! Keeps a configuration file of another user from using the secrets of the process.

use std::cell::Cell;

thread_local! {
    static CURRENT: Cell<Author> = const { Cell::new(Author::Process) };
}

/// The author of the settings that this thread reads. A deserializer cannot pass it on to the types of a sink.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Author {
    /// The settings can use all that the process can.
    Process,
    /// Another user, whose rights the thread has. The settings can use files, but neither variables nor the machine's identity.
    UserOfThread,
    /// Another user, whose rights the thread lacks. The settings cannot use files either.
    Stranger,
}

impl Author {
    /// The reason for an error, with the next step.
    pub const REFUSAL: &str = "a file of another user cannot use root's variables, files or credentials; run the command as that \
                               user, or make root the owner of the state directory and its files";

    /// Returns the author for this thread.
    pub fn current() -> Self {
        CURRENT.get()
    }

    /// Runs `read` with this author.
    pub fn read<T>(self, read: impl FnOnce() -> T) -> T {
        struct Restore(Author);
        impl Drop for Restore {
            fn drop(&mut self) {
                CURRENT.set(self.0);
            }
        }
        let _restore = Restore(CURRENT.replace(self));
        read()
    }
}
