//! Removes the operator's commands from the alerts of a tenant, who cannot run them.

use std::sync::Arc;

use tidegate_event::internal::Kind;
use tidegate_event::{Event, IssueEvent, Origin, text};
use tidegate_sink::Delivery;

const COMMANDS: [&str; 5] = ["check", "close", "explain", "status", "test"];

/// Removes the sentences with a `tidegate` command from the remedy.
pub(super) fn remove_commands(delivery: &mut Delivery) {
    let Event::Issue(issue) = &*delivery.event else { return };
    let is_built_in = Kind::of(&issue.key).is_some() || issue.key.origin() == Origin::Group || issue.is_plain();
    if is_built_in && has_command(&issue.remedy) {
        let remedy: String = sentences(&issue.remedy).into_iter().filter(|sentence| !has_command(sentence)).collect();
        delivery.event = Arc::new(IssueEvent { remedy: remedy.trim_end().into(), ..(**issue).clone() }.into());
    }
}

/// Splits a remedy after each line, and each full stop outside code, so that no part of a command remains.
fn sentences(remedy: &str) -> Vec<String> {
    let mut sentences = Vec::new();
    let mut current = String::new();
    for span in text::spans(remedy) {
        if span.is_code {
            current.extend(["`", span.text, "`"]);
            continue;
        }
        for piece in span.text.split_inclusive('\n').flat_map(|line| line.split_inclusive(". ")) {
            current.push_str(piece);
            let is_number = current.trim_end_matches(". ").parse::<u8>().is_ok();
            if piece.ends_with('\n') || (piece.ends_with(". ") && !is_number) {
                sentences.push(std::mem::take(&mut current));
            }
        }
    }
    sentences.push(current);
    sentences
}

fn has_command(text: &str) -> bool {
    let mut next_words = text.split("tidegate ").skip(1).filter_map(|rest| rest.split([' ', '`', '.']).next());
    next_words.any(|word| COMMANDS.contains(&word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_of_a_list_ends_a_sentence_and_its_number_does_not() {
        let list = "1. Read it: `a. b`\n2. Copy it. Keep it.\nClose it: `tidegate close 1`";
        assert_eq!(
            sentences(list),
            ["1. Read it: `a. b`\n", "2. Copy it. ", "Keep it.\n", "Close it: `tidegate close 1`"]
        );
    }
}
