//! Keeps the settings of another user or of a tenant from using all that the process can.

use std::cell::RefCell;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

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
    /// A tenant. The settings cannot name paths, but a sink's own code can still read the secrets of the process.
    Tenant(Tenancy),
}

impl Author {
    /// The reason for an error, with the next step.
    pub const REFUSAL: &str = "a file of another user cannot use root's variables, files or credentials; run the command as that \
                               user, or make root the owner of the state directory and its files";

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

    /// Returns whether it is another user of the machine.
    pub fn is_other_user(&self) -> bool {
        matches!(self, Self::UserOfThread | Self::Stranger)
    }
}

/// The addresses to which the sinks of tenants may connect.
#[derive(Clone, Default)]
pub struct Tenancy {
    filter: Option<Arc<dyn Fn(SocketAddr) -> bool + Send + Sync>>,
}

impl Tenancy {
    /// Creates one that allows only the addresses for which `filter` returns true.
    pub fn with_filter(filter: impl Fn(SocketAddr) -> bool + Send + Sync + 'static) -> Self {
        Self { filter: Some(Arc::new(filter)) }
    }

    /// Returns that of the settings that this thread reads; `None` if they are not a tenant's.
    pub fn current() -> Option<Self> {
        if let Author::Tenant(tenancy) = Author::current() { Some(tenancy) } else { None }
    }

    /// Returns whether a sink may connect to an address. The filter sees `::ffff:10.0.0.1` as `10.0.0.1`.
    pub fn allows(&self, address: SocketAddr) -> bool {
        self.filter.as_ref().is_none_or(|filter| filter(SocketAddr::new(address.ip().to_canonical(), address.port())))
    }
}

impl fmt::Debug for Tenancy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tenancy").field("has_filter", &self.filter.is_some()).finish()
    }
}
