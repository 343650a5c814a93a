//! Translates `printf` with a constant format.

use super::value::{Kind, Value, quote};

pub(super) fn translate(format: &str, arguments: &[Value]) -> Result<Value, String> {
    let mismatch = || format!("the arguments of `printf` do not match its format {format:.40?}");
    let mut arguments = arguments.iter();
    let mut parts = Vec::new();
    let mut rest = format;
    while let Some((text, after)) = rest.split_once('%') {
        parts.push(Value::text(text));
        let after_flags = after.trim_start_matches(|letter: char| letter.is_ascii_digit() || "+-. ".contains(letter));
        let flags = &after[..after.len() - after_flags.len()];
        let verb = after_flags.chars().next().ok_or_else(mismatch)?;
        rest = &after_flags[verb.len_utf8()..];
        if verb == '%' {
            parts.push(Value::text("%"));
        } else {
            parts.push(convert(flags, verb, arguments.next().ok_or_else(mismatch)?)?);
        }
    }
    if arguments.next().is_some() {
        return Err(mismatch());
    }
    parts.push(Value::text(rest));
    Ok(Value::concat(parts))
}

fn convert(flags: &str, verb: char, value: &Value) -> Result<Value, String> {
    let format = |verb: char, value: &Value| {
        Value::atom(quote(&format!("%{flags}{verb}")), Kind::Text)
            .filter(&format!("format({})", value.code), Kind::Text)
    };
    match (flags, verb, &value.kind) {
        ("" | "+", 's' | 'v', _) | ("", 'd', Kind::Number) | ("", 't', Kind::Bool) => value.printed(),
        ("", 'q', Kind::Text) => {
            let escaped = value.replace(&[("\\", r"\\"), ("\"", "\\\""), ("\n", r"\n"), ("\t", r"\t")]);
            Ok(Value::concat(vec![Value::text("\""), escaped, Value::text("\"")]))
        }
        (_, 's' | 'v', _) => Ok(format('s', &value.printed()?)),
        (_, 'd' | 'f' | 'x' | 'X' | 'o', Kind::Number) => Ok(format(verb, value)),
        (_, _, kind) => Err(format!("`%{flags}{verb}` of `printf` is not supported for {}", kind.name())),
    }
}
