//! The typed value that a sample carries to detectors. A new variant of `Signal` would break programs.

use std::any::Any;
use std::fmt::Debug;
use std::panic::RefUnwindSafe;

pub(crate) trait Payload: Any + Debug + Send + Sync + RefUnwindSafe {
    fn equals(&self, other: &dyn Any) -> bool;
}

impl<T: Any + Debug + Send + Sync + RefUnwindSafe + PartialEq> Payload for T {
    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }
}

/// A payload of any type. A pointer to it is one word, so a sample stays small.
#[derive(Debug)]
pub(crate) struct AnyPayload(pub(crate) Box<dyn Payload>);

impl AnyPayload {
    pub(crate) fn get<T: Any>(&self) -> Option<&T> {
        <dyn Any>::downcast_ref(&*self.0)
    }

    pub(crate) fn get_mut<T: Any>(&mut self) -> Option<&mut T> {
        <dyn Any>::downcast_mut(&mut *self.0)
    }
}

impl PartialEq for AnyPayload {
    fn eq(&self, other: &Self) -> bool {
        (*self.0).equals(&*other.0)
    }
}
