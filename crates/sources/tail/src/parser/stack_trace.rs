//! Recognises the lines of stack traces.

use std::sync::LazyLock;

use regex::bytes::Regex;

/// The lines of stack traces that are not indented.
const PATTERNS: [&str; 9] = [
    // The type of an exception in .NET, Java, Python and JavaScript. `Error: …` alone often starts a record.
    r"[\w.$+`]+(?:Exception|Error|Throwable)(?::| \(|$)",
    r"Caused by:",
    r"--- End of ",
    r"Traceback \(most recent call last\):",
    r"During handling of the above exception|The above exception was the direct cause",
    r"goroutine \d+ \[|created by \S+\.|\[signal SIG",
    // A call in Go, such as `main.(*Server).run(0x1)`.
    r"(?:panic|[\w./-]+\.[\w.()*\[\]]+)\([^()]*\)$",
    r"stack backtrace:",
    r"note: (?:run with `RUST_BACKTRACE|Some details are omitted)",
];

static NOT_INDENTED: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(&format!("(?-u)^(?:{})", PATTERNS.join("|"))).ok());

/// Returns whether `line` continues a stack trace, or starts one that belongs to the line before it.
pub(super) fn is_stack_trace(line: &[u8]) -> bool {
    match line.first() {
        // An indented object is a record of its own.
        None | Some(b' ' | b'\t') => !line.trim_ascii_start().starts_with(b"{\""),
        Some(b'{') => false,
        Some(_) => NOT_INDENTED.as_ref().is_some_and(|regex| regex.is_match(line)),
    }
}
