//! A JSON scanner for single lines that copies as little as possible.

mod compact;
mod fields;
mod non_finite;
mod scan;
mod string;

pub(crate) use compact::compact;
pub(crate) use fields::fields;
pub(crate) use scan::{Member, Scanner, Token};
pub(crate) use string::JsonStr;
