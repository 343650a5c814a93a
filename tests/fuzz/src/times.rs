use std::time::Duration;

use chrono::{DateTime, Datelike};
use tidegate_base::{parse_duration, parse_listen_address, parse_size};
use tidegate_event::{Severity, time};

/// Checks that each line, if it is a valid value, has the same value in other spellings.
pub(crate) fn check(lines: &[u8]) {
    for line in String::from_utf8_lossy(lines).lines() {
        check_time(line);
        check_duration(line);
        check_size(line);
        if let Ok(address) = parse_listen_address(line) {
            assert_eq!(parse_listen_address(&address.to_string()), Ok(address));
        }
        if let Ok(severity) = line.parse::<Severity>() {
            assert_eq!(line.to_ascii_uppercase().parse(), Ok(severity));
        }
    }
}

fn check_time(text: &str) {
    let Ok(at) = time::parse(text) else { return };
    // Blanks bypass the strict parser, so this compares the two.
    if let Ok(padded) = time::parse(&format!(" {text} ")) {
        assert_eq!(padded, at);
    } else {
        assert!(DateTime::parse_from_rfc3339(text).is_ok());
    }
    let stored = time::truncate(at);
    assert_eq!(time::parse(&time::format(stored)), Ok(stored));
    assert!((-1..=10_000).contains(&at.year()));
}

fn check_duration(text: &str) {
    let Ok(duration) = parse_duration(text) else { return };
    assert!(duration <= Duration::from_hours(365 * 24));
    assert_eq!(parse_duration(&format!("{}.{:09}s", duration.as_secs(), duration.subsec_nanos())), Ok(duration));
    if let Ok(twice) = parse_duration(&format!("{text} {text}")) {
        assert_eq!(twice, duration * 2);
    }
}

fn check_size(text: &str) {
    let Ok(bytes) = parse_size(text) else { return };
    assert_eq!(parse_size(&text.to_ascii_lowercase()), Ok(bytes));
    assert_eq!(parse_size(&format!("{}.{:03}kB", bytes / 1_000, bytes % 1_000)), Ok(bytes));
}
