//! Adds filters to a template where `minijinja` has no hook: at `in`, `*` and `set`.

use crate::syntax::{Token, tags};

/// Follows the operand of `in`, which would find the empty text of a missing label.
pub(crate) const NAMES_FILTER: &str = "|__names";
/// Follows the operands of `*`.
pub(crate) const FACTOR_FILTER: &str = "|__factor";
/// Follows the value of `set`.
pub(crate) const STORED_FILTER: &str = "|__stored";

/// An offset in the template, and the text to insert there.
type Insertion = (usize, String);

/// Returns the template with the filters.
pub(crate) fn add_filters(source: &str) -> String {
    let mut insertions = Vec::new();
    for tag in tags(source) {
        for index in 1..tag.len() {
            insertions.extend(at_operator(tag[index - 1], tag[index], &tag[index + 1..]));
        }
        insertions.extend(at_assignment(&tag));
    }
    insertions.sort_by_key(|(offset, _)| *offset);
    let mut rewritten = String::new();
    let mut start = 0;
    for (offset, text) in insertions {
        rewritten.push_str(&source[start..offset]);
        rewritten.push_str(&text);
        start = offset;
    }
    rewritten + &source[start..]
}

/// Returns a part of a rewritten template as the user wrote it; `None` if it includes the filter of a `set`.
pub(crate) fn original(part: &str) -> Option<String> {
    let part = part.replace(NAMES_FILTER, "").replace(FACTOR_FILTER, "");
    (!part.contains(&STORED_FILTER[1..]) && !part.contains(&FACTOR_FILTER[1..])).then_some(part)
}

fn at_operator(before: Token<'_>, operator: Token<'_>, after: &[Token<'_>]) -> Vec<Insertion> {
    let is_number = |token: &Token<'_>| token.text.starts_with(|first: char| first.is_ascii_digit());
    let Some(next) = after.first() else { return Vec::new() };
    let (filter, ends) = match (before.text, operator.text, next.text) {
        // An attribute, a test, a power, or unpacked arguments.
        ("." | "is", "in", _) | ("*" | "(" | ",", "*", _) | (_, "*", "*") => return Vec::new(),
        (_, "in", _) => (NAMES_FILTER, [None, end_of_operand(after)]),
        (_, "*", _) => {
            // A number such as `1e-3` has several tokens.
            let right = end_of_operand(after).filter(|_| !is_number(next));
            (FACTOR_FILTER, [Some(before.end), right])
        }
        _ => return Vec::new(),
    };
    ends.into_iter().flatten().map(|end| (end, filter.to_owned())).collect()
}

fn at_assignment(tag: &[Token<'_>]) -> Vec<Insertion> {
    let [Token { text: "set", .. }, rest @ ..] = tag else { return Vec::new() };
    let Some(index) = rest.iter().position(|token| matches!(token.text, "=" | "|")) else { return Vec::new() };
    let (targets, [separator, .., last]) = rest.split_at(index) else { return Vec::new() };
    let targets = targets.split(|token| matches!(token.text, "," | "(" | ")"));
    let targets: Vec<String> = targets.map(|target| target.iter().map(|token| token.text).collect()).collect();
    let namespaces: Vec<&str> = targets.iter().filter_map(|target| Some(target.rsplit_once('.')?.0)).collect();
    let filter = format!("{STORED_FILTER}({})", namespaces.join(","));
    if separator.text == "|" {
        return vec![(last.end, filter)];
    }
    vec![(separator.end, "(".to_owned()), (last.end, format!("){filter}"))]
}

/// Returns the end of the operand that `tokens` start with, such as `alerts[0].labels` or `(labels)`.
fn end_of_operand(tokens: &[Token<'_>]) -> Option<usize> {
    let mut end = None;
    let mut depth = 0_usize;
    let mut expects_name = true;
    for token in tokens {
        match token.text {
            "(" | "[" => depth += 1,
            ")" | "]" if depth > 0 => depth -= 1,
            _ if depth > 0 => {}
            "." | "|" => {}
            "not" if end.is_none() => break,
            _ if expects_name && token.is_word() => {}
            _ => break,
        }
        expects_name = matches!(token.text, "." | "|");
        end = Some(token.end);
    }
    end
}
