//! The service exists only on Linux. On other systems, a process keeps its user.
#![allow(clippy::needless_pass_by_value, reason = "the signatures are those for Linux")]

use std::fs::{File, Metadata};
use std::io;
use std::path::Path;

pub(crate) enum User {}

pub(crate) fn lacks_root() -> bool {
    cfg!(unix)
}

pub(super) fn is_file_of_root(_: &Path) -> bool {
    false
}

impl User {
    pub(crate) fn of_process(_: u32, _: Option<i32>) -> Option<Self> {
        None
    }

    pub(crate) fn named(_: &str) -> Option<Self> {
        None
    }

    pub(crate) fn owner(_: &Metadata) -> Option<Self> {
        None
    }

    pub(crate) fn name(&self) -> &str {
        match *self {}
    }

    pub(crate) fn chown(&self, _: &File) -> io::Result<()> {
        match *self {}
    }

    pub(crate) fn switch(&self) -> io::Result<bool> {
        match *self {}
    }

    pub(crate) fn run<T>(&self, _: impl FnOnce() -> T) -> io::Result<T> {
        match *self {}
    }

    pub(crate) fn borrow_rights(&self) -> io::Result<()> {
        match *self {}
    }
}
