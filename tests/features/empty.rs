//! Empty, because only the dependencies of this package matter.
