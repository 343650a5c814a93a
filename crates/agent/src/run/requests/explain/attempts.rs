//! The attempts to deliver an issue, as lines of `tidegate explain`.

use std::fmt::Write as _;

use tidegate::event::{IssueState, figure};
use tidegate::router::{About, Attempt};
use tidegate::sinks::console::escape;

/// Writes one line for each run of attempts with the same event and result.
pub(super) fn write(text: &mut String, attempts: &[&Attempt]) {
    for same in attempts.chunk_by(|one, other| event(one) == event(other) && result(one) == result(other)) {
        let (Some(first), Some(last)) = (same.first(), same.last()) else { continue };
        let Some((sequence, state)) = event(first) else { continue };
        // Writing to a String cannot fail.
        let _ = write!(text, "    {}  {sequence:>2} {:<6}  {}", figure::time(first.at), state.as_str(), result(first));
        if same.len() > 1 {
            // There is no count, because the history keeps only the first and the latest attempts.
            let _ = write!(text, " (repeated until {})", figure::time(last.at));
        }
        text.push('\n');
    }
}

/// Describes the outcome, with the error or the response of the service.
pub(super) fn result(attempt: &Attempt) -> String {
    let details = attempt.words.as_deref();
    let (outcome, details) = match attempt.outcome.as_str() {
        // Earlier versions did not save the cause.
        "untouched" => ("postponed", details.or(Some("an earlier request failed or took too long"))),
        outcome => (outcome, details),
    };
    details.map_or_else(|| outcome.to_owned(), |details| format!("{outcome}: {}", escape(details)))
}

fn event(attempt: &Attempt) -> Option<(u32, IssueState)> {
    let About::Issue { sequence, state, .. } = attempt.about else { return None };
    Some((sequence, state))
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use tidegate::event::{EpisodeId, IssueKey, Resource};

    use super::*;

    fn attempt(second: u32, outcome: &str, words: Option<&str>) -> Attempt {
        let about = About::Issue {
            key: IssueKey::new("disk-usage", Resource::new()),
            episode: EpisodeId::new(chrono::DateTime::UNIX_EPOCH, [0; 10]),
            sequence: 1,
            state: IssueState::Open,
        };
        let at = format!("2027-01-04T08:00:{second:02}Z");
        let attempt =
            json!({ "at": at, "outcome": outcome, "words": words, "about": about, "severity": "error", "summary": "" });
        serde_json::from_value(attempt).expect("an attempt")
    }

    #[test]
    fn equal_attempts_are_one_line_and_each_has_a_cause() {
        let attempts = [
            attempt(0, "unavailable", Some("503")),
            attempt(1, "unavailable", Some("503")),
            attempt(2, "unavailable", Some("502")),
            attempt(3, "untouched", None),
            attempt(4, "accepted", None),
        ];
        let mut text = String::new();
        write(&mut text, &attempts.each_ref());
        let expected = [
            "    2027-01-04 08:00:00 UTC   1 open    unavailable: 503 (repeated until 2027-01-04 08:00:01 UTC)",
            "    2027-01-04 08:00:02 UTC   1 open    unavailable: 502",
            "    2027-01-04 08:00:03 UTC   1 open    postponed: an earlier request failed or took too long",
            "    2027-01-04 08:00:04 UTC   1 open    accepted",
        ];
        assert_eq!(text.lines().collect::<Vec<_>>(), expected);
    }
}
