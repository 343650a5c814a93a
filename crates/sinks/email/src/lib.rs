//! The e-mail sink of tidegate.
