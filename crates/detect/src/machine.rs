//! The load, memory and volumes of a node: which figures the detectors receive, and the ratios of those figures.

mod fallback;
mod figures;
mod ratio;

pub use self::fallback::{Fallback, Selected};
pub use self::figures::{Heap, ServerFigures, ServerMemory, Usage};
pub use self::ratio::Ratios;
