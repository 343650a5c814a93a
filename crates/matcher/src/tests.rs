use tidegate_base::Random;

use super::*;

fn matches(text: &str) -> bool {
    let labels = Labels::from_iter([("team", "db"), ("path", "a \"b\", c"), ("http code", "503")]);
    text.parse::<Matchers>().expect(text).matches(&labels)
}

#[test]
fn all_matchers_must_match_and_missing_labels_are_empty() {
    for text in ["", "team=db", r#"{ team = "db", env="", }"#, r#"path="a \"b\", c""#, r#""http code"!=200"#] {
        assert!(matches(text), "{text}");
    }
    for text in ["team=d", "team!=db", "team=db,env=dev", r#"env!="""#] {
        assert!(!matches(text), "{text}");
    }
}

#[cfg(feature = "regex")]
#[test]
fn regular_expressions_match_the_whole_value() {
    assert_eq!(
        ["team=~ops|db", "team=~d|b", "team!~d", r#""http code"=~"5\d\\d""#].map(matches),
        [true, false, true, true]
    );
    let error = "team=~a)|(b".parse::<Matchers>().expect_err("unbalanced");
    assert_eq!(error.to_string(), "invalid regular expression `a)|(b`: unopened group");
}

#[test]
fn errors_show_the_location() {
    for (text, expected) in [
        ("team", "or `!~`, found the end"),
        ("team: db", "found `db`"),
        ("team='db'", "in double quotes, then a comma, found `'db'`"),
        ("team==db", "found `=db`"),
        ("team=db env=dev", "found `=dev`"),
        ("team=\"db", "a closing quote"),
        ("=db", "the name of a label is missing"),
    ] {
        let error = text.parse::<Matchers>().expect_err(text).to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn any_matcher_can_be_written_and_read() {
    let letters: Vec<char> = "an é\n\\\"',=~!{}".chars().collect();
    let mut random = Random::seeded(1);
    let mut text = || -> String {
        let length = 1 + random.below(5);
        (0..length).map(|_| letters[usize::from(random.bytes::<1>()[0]) % letters.len()]).collect()
    };
    for _ in 0..2_000 {
        let matchers = [Operator::Equal, Operator::NotEqual].map(|operator| Matcher::new(text(), operator, text()));
        let matchers: Matchers = matchers.into_iter().collect::<Result<_, _>>().expect("names");
        assert_eq!(matchers.to_string().parse(), Ok(matchers));
    }
}

#[test]
fn values_from_alertmanager_need_fewer_quotes() {
    for (text, value) in [("v==x", "=x"), ("{v='}", "'"), ("v=db}", "db"), (r#"v=a\\b\"\t"#, r#"a\b"\t"#), ("{v=", "")]
    {
        assert_eq!(Matchers::from_alertmanager(text).expect(text).as_slice()[0].value(), value);
    }
    for text in [",", "v=d\"b", "{{v=", "v"] {
        assert!(Matchers::from_alertmanager(text).is_err(), "{text}");
    }
}
