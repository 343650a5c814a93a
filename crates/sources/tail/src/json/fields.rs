use tidegate_event::Fields;

use super::{JsonStr, Token};

/// Creates the fields of a record from the members of an object. `adjacent`: the text of all members, if they are next
/// to each other in the line. The text is copied unchanged, unless a value is invalid JSON or could not be parsed
/// again.
pub(crate) fn fields<'a>(
    adjacent: Option<&str>,
    members: impl Iterator<Item = (JsonStr<'a>, Token<'a>)> + Clone,
) -> Fields {
    let json = match adjacent {
        Some(text) => ["{", text.trim_start_matches([',', ' ']), "}"].concat(),
        None => write(members.clone()),
    };
    let has_no_control = json.bytes().fold(u8::MAX, u8::min) >= b' ';
    if has_no_control && members.clone().all(|(name, value)| !name.is_escaped() && value.is_plain()) {
        return Fields::from_trusted_json(json);
    }
    let decoded = |(name, value): (JsonStr<'_>, Token<'_>)| (name.decode().into_owned(), value.to_value());
    Fields::from_json(json).unwrap_or_else(|_| members.map(decoded).collect())
}

fn write<'a>(members: impl Iterator<Item = (JsonStr<'a>, Token<'a>)> + Clone) -> String {
    // Four bytes for quotes, colon, and comma or closing brace.
    let capacity = 1 + members.clone().map(|(name, value)| name.raw.len() + value.len() + 4).sum::<usize>();
    let mut json = String::with_capacity(capacity);
    for (name, value) in members {
        json.push_str(if json.is_empty() { "{\"" } else { ",\"" });
        json.push_str(name.raw);
        json.push_str("\":");
        value.write(&mut json);
    }
    json.push_str(if json.is_empty() { "{}" } else { "}" });
    json
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::json::{Member, Scanner};

    /// Converts an object. Checks that the result is the same with and without the adjacent text.
    fn read(line: &str) -> Fields {
        let mut scanner = Scanner::new(line);
        assert!(scanner.take(b'{'));
        let start = scanner.at();
        let mut members = Vec::new();
        let mut end = start;
        while let Member::Next(name, value) = scanner.member(members.is_empty()) {
            members.push((name, value));
            end = scanner.at();
        }
        let fields = fields(None, members.iter().copied());
        assert_eq!(super::fields(line.get(start..end), members.into_iter()), fields, "{line}");
        fields
    }

    #[test]
    fn keeps_the_text_of_members() {
        let line = r#"{"b":"x\"\u00e4","a":-1.50,"c":[1,{"d":null}],"e":true,"f":false,"g":null,"h":""}"#;
        assert_eq!(read(line).as_json(), line);
        assert_eq!(read(r#"{ "b" : 1 ,"a": "x" }"#).as_json(), r#"{"b":1,"a":"x"}"#);
        assert!(read("{}").is_empty() && read("{ }").is_empty());
    }

    #[test]
    fn rewrites_values_that_could_not_be_parsed_again() {
        let value = |line| Value::Object(read(line).to_map());
        assert_eq!(value("{\"a\":\"x\ty\",\"b\":1}"), json!({"a": "x\ty", "b": 1}), "an unescaped tab");
        assert_eq!(value(r#"{"a":1e+400,"b":1}"#), json!({"a": "1e+400", "b": 1}));
        assert_eq!(value(r#"{"a":"\ud83dx","\ude00":1}"#), json!({"a": "\u{FFFD}x", "\u{FFFD}": 1}));
        let deep = format!("{{\"a\":{}{},\"b\":1}}", "[".repeat(200), "]".repeat(200));
        assert_eq!(read(&deep).get("b"), Some(json!(1)));
        assert!(read(&deep).get("a").is_some_and(|value| value.is_string()));
    }
}
