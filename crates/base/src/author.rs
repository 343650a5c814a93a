//! Keeps the settings of another user or of a tenant from using all that the process can.

use std::cell::RefCell;

use crate::Tenancy;

thread_local! {
    static CURRENT: RefCell<Author> = const { RefCell::new(Author::Process) };
}

/// The author of the settings that this thread reads. A deserializer cannot pass it on to the types of a sink.
#[derive(Debug, Clone)]
pub enum Author {
    /// The settings can use all that the process can.
    Process,
    /// Another user, whose rights the thread has. The settings can use files, but neither variables nor the machine's identity.
    UserOfThread,
    /// Another user, whose rights the thread lacks. The settings cannot use files either.
    Stranger,
    /// Another agent of the shard. The settings can use the machine's default identity, but name no file or variable.
    OtherAgent,
    /// A tenant. The settings cannot name paths, but a sink's own code can still read the secrets of the process.
    Tenant(Tenancy),
}

impl Author {
    /// Returns the reason for an error, with the next step.
    pub fn refusal(&self) -> &'static str {
        if matches!(self, Self::OtherAgent) {
            return "the integrations of another agent cannot name the files or variables of this one";
        }
        "a file of another user cannot use root's variables, files or credentials; run the command as that user, or make root the \
         owner of the state directory and its files"
    }

    /// Returns the author for this thread.
    pub fn current() -> Self {
        CURRENT.with_borrow(Clone::clone)
    }

    /// Runs `read` with this author.
    pub fn read<T>(self, read: impl FnOnce() -> T) -> T {
        struct Restore(Author);
        impl Drop for Restore {
            fn drop(&mut self) {
                CURRENT.set(self.0.clone());
            }
        }
        let _restore = Restore(CURRENT.replace(self));
        read()
    }

    /// Returns whether it is another user, of this machine or of another agent.
    pub fn is_other_user(&self) -> bool {
        matches!(self, Self::UserOfThread | Self::Stranger | Self::OtherAgent)
    }
}
