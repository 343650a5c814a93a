/// The unknown lines after which a file has another format: if it has had no other lines, and otherwise. The second
/// number leaves room for a stack trace.
const FIRST_LINES: u32 = 3;
const LATER_LINES: u32 = 200;

/// Whether the latest lines of a file have one of KurrentDB's formats.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Recognition {
    has_known_line: bool,
    /// The number of lines since the last known one.
    unknown_lines: u32,
}

impl Recognition {
    pub(super) fn count(&mut self, is_known: bool) {
        self.has_known_line |= is_known;
        self.unknown_lines = if is_known { 0 } else { self.unknown_lines.saturating_add(1) };
    }

    pub(crate) fn is_known(self) -> bool {
        self.has_known_line && !self.is_unknown()
    }

    pub(crate) fn is_unknown(self) -> bool {
        self.unknown_lines >= if self.has_known_line { LATER_LINES } else { FIRST_LINES }
    }
}
