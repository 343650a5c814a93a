//! The names and labels of samples and gossip, which all nodes share.

use std::cell::RefCell;

use tidegate_event::{Labels, Name};
use tidegate_exposition::Labels as ServerLabels;
use tidegate_scrape::Texts;

/// The size at which the cache starts again, in bytes. A usual node needs about 30 kB.
const CACHE_BYTES: usize = 2 << 20;

thread_local! {
    // The scope of OpenTelemetry is the same for all samples of a name.
    static TEXTS: RefCell<Texts> = RefCell::new(Texts::new(CACHE_BYTES, |name, _| !name.starts_with("otel_scope_")));
}

/// Returns the shared copy of `text`.
pub(crate) fn name(text: &str) -> Name {
    TEXTS.with_borrow_mut(|texts| texts.name(text))
}

/// Returns the shared copy of `labels`.
pub(crate) fn labels(labels: ServerLabels<'_>) -> Labels {
    TEXTS.with_borrow_mut(|texts| texts.labels(labels))
}

/// Returns the shared copy of the labels with this text in a response, if there is one.
pub(crate) fn find_labels(text: &str) -> Option<Labels> {
    TEXTS.with_borrow_mut(|texts| texts.find_labels(text))
}
