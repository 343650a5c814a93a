//! Mentions that the operator has configured. All other text of a message is escaped.

use std::ops::Range;

use serde_json::{Map, Value};
use tidegate_sink::{Field, FieldValues};

const KEY: &str = "mention";

/// The longest mention in bytes, and the most mentions in a message. Together they fit into the section of the headline.
const MAX_LENGTH: usize = 100;
const MAX_MENTIONS: usize = 20;

pub(crate) fn field() -> Field {
    let expected = "<!channel>, <!here>, a user such as <@U0123456789>, or a group such as <!subteam^S0123456789>, without \
                    variables";
    Field::mentions(KEY, expected, find).for_recipients()
}

fn find(text: &str) -> Vec<Range<usize>> {
    let at = |(start, _)| {
        let length = text[start..].bytes().take(MAX_LENGTH).position(|byte| byte == b'>')?;
        is_mention(&text[start + 1..start + length]).then_some(start..start + length + 1)
    };
    text.match_indices('<').filter_map(at).collect()
}

/// Checks the text between the angle brackets, such as `!subteam^S0123456789|@dba`.
fn is_mention(text: &str) -> bool {
    let consists_of =
        |text: &str, others: &str| text.chars().all(|letter| letter.is_alphanumeric() || others.contains(letter));
    let (target, label) = text.split_once('|').unwrap_or((text, ""));
    let id = target.strip_prefix('@').or(target.strip_prefix("!subteam^"));
    let is_target = ["!channel", "!here", "!everyone"].contains(&target)
        || id.is_some_and(|id| !id.is_empty() && consists_of(id, "._-"));
    is_target && consists_of(label, "@._- ")
}

/// Adds the mentions to the body of a message or a reply.
///
/// A mention from a template of the texts stays in its position. Mentions that are missing from the headline are
/// added to it, because Slack may not notify people about a mention in an attachment, and long texts are cut.
pub(crate) fn add(body: &mut Map<String, Value>, fields: &FieldValues) {
    let mentions = fields.list(KEY).iter().take(MAX_MENTIONS);
    for mention in mentions.rev() {
        let escaped = mention.replace('<', "&lt;").replace('>', "&gt;");
        for (key, value) in body.iter_mut().filter(|(key, _)| ["text", "blocks", "attachments"].contains(&key.as_str()))
        {
            replace(value, &escaped, mention);
            let headline = if key == "blocks" { value.pointer_mut("/0/text/text") } else { Some(value) };
            if let Some(Value::String(headline)) = headline
                && !headline.contains(mention)
            {
                *headline = format!("{mention} {headline}");
            }
        }
    }
}

fn replace(value: &mut Value, from: &str, to: &str) {
    match value {
        Value::String(text) => *text = text.replace(from, to),
        Value::Array(items) => items.iter_mut().for_each(|item| replace(item, from, to)),
        Value::Object(entries) => entries.values_mut().for_each(|item| replace(item, from, to)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_only_complete_mentions() {
        let text = "a < b <!here> <@{{ labels.user }}> <https://a|b> <@> <!date^1> ä<!subteam^S1|@dba><@U1> <!channel";
        let found: Vec<_> = find(text).into_iter().map(|range| &text[range]).collect();
        assert_eq!(found, ["<!here>", "<!subteam^S1|@dba>", "<@U1>"]);
    }
}
