//! The limit for bodies that are read as a tree of JSON values.

use axum::http::StatusCode;

use crate::response::Refusal;

/// The most objects and lists in a body. Each takes up to 700 bytes in a tree, and only five in the text. 1 MiB of the
/// shortest valid notifications has fewer.
const MAX_CONTAINERS: usize = 50_000;

/// Refuses a body whose tree would be far larger than any valid one.
pub(crate) fn check_size(body: &[u8]) -> Result<(), Refusal> {
    let mut containers = 0;
    let mut is_in_string = false;
    let mut bytes = body.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_in_string = !is_in_string,
            // The parser's limit on the depth stops those that are never closed.
            b'}' | b']' if !is_in_string => containers += 1,
            _ => {}
        }
    }
    if containers > MAX_CONTAINERS {
        let reason = format!("the body has {containers} objects and lists; the maximum is {MAX_CONTAINERS}");
        return Err(Refusal::new(StatusCode::BAD_REQUEST, reason));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_count_only_outside_of_strings() {
        let body = |objects| format!(r#"["\"}}]\\"{}]"#, ",{}".repeat(objects));
        assert!(check_size(body(MAX_CONTAINERS - 1).as_bytes()).is_ok());
        assert!(check_size(body(MAX_CONTAINERS).as_bytes()).is_err());
    }

    #[test]
    fn a_full_body_of_valid_notifications_passes() {
        let one = r#"{"id":"1","kind":"a","message":"b","resource":{}},"#;
        assert!(check_size(one.repeat(1024 * 1024 / one.len()).as_bytes()).is_ok());
    }
}
