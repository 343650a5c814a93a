//! Invalid and oversized files.

use tidegate_import::ImportErrorKind::{Invalid, Limit, Syntax};
use tidegate_import::{ImportErrorKind, MAX_SIZE, from_alertmanager};

use crate::with_route;

#[track_caller]
fn assert_error(yaml: impl AsRef<[u8]>, kind: ImportErrorKind, part: &str) {
    let error = from_alertmanager(yaml.as_ref()).unwrap_err();
    assert!(error.kind() == kind && error.to_string().contains(part), "{error:?}");
}

#[test]
fn syntax_errors_name_the_line() {
    assert_error("", Syntax, "the file is empty");
    assert_error("a: 1\nb: c: d", Syntax, "line 2: invalid YAML");
    assert_error("a: 1\na: 2", Syntax, "line 2: found `a` twice");
    assert_error("a: 1\n---\nb: 2", Syntax, "line 3: found a second YAML document");
    assert_error("a: &a [*a]", Syntax, "line 1: found an alias inside");
    assert_error("a:\n  b: [c,\n  d]", Syntax, "further than its key");
    assert_error("a: {{ b }}", Syntax, "in quotes");
    assert_error(b"a: 1\nb: \xE9", Syntax, "line 2: found bytes");
    assert_error("a: 1\n\0b: 2", Syntax, "line 2: found bytes");
}

#[test]
fn no_break_spaces_are_named_if_they_cause_the_error() {
    let file = |global: &str| format!("route: {{ receiver: a }}\nreceivers: [{{ name: a }}]\nglobal:\n{global}\n");
    for line in ["  resolve_timeout:\u{a0}5m", "\u{a0}\u{a0}resolve_timeout: 5m", "  resolve_timeout\u{a0}: 5m"] {
        assert_error(file(line), Syntax, "line 4: found a no-break space (U+00A0)");
    }
    assert_error(file("  a: |\n    Erreur\u{a0}: b\n  resolve_timeout: 5"), Invalid, "expected a duration");
}

#[test]
fn invalid_values_name_the_path_and_the_valid_form() {
    assert_error("kind: Secret", Invalid, "`route` is missing");
    assert_error(
        "route: {}\nreceivers: [name: a, name: a]",
        Invalid,
        "receivers[1].name: found `a`; expected a unique",
    );
    for (keys, message) in [
        ("receiver: b", "receiver: found `b`; expected the name of a receiver: a"),
        ("group_wait: 30", "group_wait: found `30`; expected a duration"),
        ("group_wait: 99999999999y", "group_wait: found `99999999999y`; expected a duration"),
        ("group_by: job", "group_by: found text; expected a list"),
        ("continue: maybe", "continue: found `maybe`; expected true or false"),
        ("matchers: ['a=\"b']", "matchers[0]: invalid matcher: expected a closing quote"),
        ("match_re: {a: (}", "match_re.a: invalid regular expression `(`: unclosed group"),
        ("mute_time_intervals: [x]", "mute_time_intervals[0]: found `x`; expected the name of a time interval"),
    ] {
        assert_error(with_route(keys), Invalid, &format!("line 3: route.routes[0].{message}"));
    }
}

#[test]
fn limits_apply() {
    let repeat = |count, item: fn(usize) -> String| (0..count).map(item).collect::<String>();
    assert_error(vec![b' '; MAX_SIZE + 1], Limit, "1 MiB");
    assert_error("- ".repeat(100_000), Limit, "64 levels");
    let deep = repeat(100, |level| format!("- &a{} [*a{level}]\n", level + 1));
    assert_error(format!("- &a0 x\n{deep}"), Limit, "64 levels");
    let wide = repeat(40, |level| format!("- &a{} [*a{level}, *a{level}]\n", level + 1));
    assert_error(format!("- &a0 x\n{wide}"), Limit, "aliases");
    assert_error(with_route(&format!("matchers: [{}]", "a=b,".repeat(4_000))), Limit, "too many routes");
    let routes = repeat(300, |number| format!("matchers: [a=~{number:0120}],"));
    assert_error(with_route(&format!("routes: [{routes}]")), Limit, "the converted file");
}
