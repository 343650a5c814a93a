//! Compares templates with Jinja2, and tests their limits.

use tidegate_event::{GroupContent, IssueEvent, IssueKey, Labels, Origin, Resource};
use tidegate_template::{TemplateError, Templates};
use tidegate_testkit::sample::Episode;

/// Renders a template with the variables of `update.py`.
fn render(template: &str) -> Result<String, TemplateError> {
    let labels = Labels::from_iter([("alertname", "Backup"), ("instance", "db1:9100"), ("job", "a b/c&d=é")]);
    let text = "The backup of orders has failed three times";
    let annotations = Labels::from_iter([("bytes", "1500000"), ("text", text), ("value", "93.456")]);
    let issue = Episode::new("disk-usage").open();
    let mut alert: tidegate_event::GroupedAlert = (&issue).into();
    alert.labels = labels.clone();
    let key = IssueKey::new(Origin::GROUP_KIND, Resource::new())
        .with_annotations(annotations)
        .with_group(GroupContent::new(labels, 1, vec![alert]));
    let issue = IssueEvent { key, cause: "default".to_owned(), ..issue };
    Ok(Templates::new().with_cause(template)?.render(&issue).cause)
}

fn assert_results<'a>(cases: impl IntoIterator<Item = (&'a str, &'a str)>) {
    let mut differences = Vec::new();
    for (template, expected) in cases {
        let found = render(template).unwrap_or_else(|error| error.to_string());
        if found.trim() != expected.trim() {
            differences.push(format!("{template}\n  expected {expected}\n  found    {found}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn results_are_those_of_jinja2() {
    assert_results(include_str!("cases.txt").lines().map(|line| line.split_once(" =>").expect("a result")));
}

#[test]
fn a_missing_label_is_an_empty_text() {
    assert_results([
        ("{{ labels.team == '' }} {{ labels['team'] != '' }}", "True False"),
        ("{{ labels.team + '<' }} {{ labels.team.upper() }}{{ labels.team | truncate(9) }}", "<"),
        ("{{ labels.team | float }} {{ labels.team | float(1.5) }} {{ labels.team | int(7) }}", "0.0 1.5 7"),
        ("[{{ labels.team | filesizeformat }}]", "[]"),
    ]);
}

#[test]
fn the_checks_of_assignments_and_products_keep_their_results() {
    assert_results([
        ("{% set ns = namespace(n=1) %}{% set same = ns %}{% set same.n = 2 %}{{ ns.n }}", "2"),
        ("{% set ns = namespace() %}{% set ns.inner = namespace(n=1) %}{{ ns.inner.n }}", "1"),
        ("{% set a, b = 1, 2 if firing else 3 -%} {{ a }}{{ b }}", "12"),
        ("{% set a | upper %}b{% endset %}{% set c %}d{% endset %}{{ a }}{{ c }}", "Bd"),
        ("{% set a = labels.team %}{% set b = unknown %}{{ a | default('x') }}{{ b | default('y') }}", "xy"),
        ("{% set a = 'job' in labels %}{% set b = 2 * firing %}{{ a }}{{ b }}", "True2"),
        ("{% for a in 'xy' %}{% set outer = loop %}{{ outer.index }}{{ a }}{% endfor %}", "1x2y"),
        ("{% set ns = namespace(a=[]) %}{% for n in range(100) %}{% set ns.a = ns.a + alerts %}{% endfor %}ok", "ok"),
        ("{{ 6 / 2 * 3 }} {{ 2 * 3 ** 2 * -firing }} {{ 2 * 5e-1 * 1.5 }} {{ 2 * alerts | length }}", "9.0 -18 1.5 2"),
        ("{{ '-' * 3 }} {{ ([1, 2] * 2) | join }} {{ range(*[1, 3]) | join }}", "--- 1212 12"),
    ]);
}

#[test]
fn times_are_formatted_in_a_zone() {
    assert_results([
        ("{{ '2027-01-04T23:30:00Z' | datetimeformat }}", "2027-01-04 23:30:00 +00:00"),
        ("{{ '2027-01-04T23:30:00Z' | datetimeformat(tz='Europe/Berlin') }}", "2027-01-05 00:30:00 +01:00"),
        ("{{ '2027-07-04T23:30:00+02:00' | datetimeformat('%a %H:%M %z', 'America/New_York') }}", "Sun 17:30 -0400"),
        ("{{ 86400 | datetimeformat('%F %R', tz='Asia/Kolkata') }}", "1970-01-02 05:30"),
        ("[{{ alerts[0].ends_at | datetimeformat }}]", "[]"),
    ]);
}

/// Renders on a small stack, so that a recursion on the thread of the caller would overflow it.
fn render_on_small_stack(template: String) -> String {
    let run = move || render(&template).unwrap_or_else(|error| error.to_string());
    std::thread::Builder::new().stack_size(128 * 1024).spawn(run).expect("started").join().expect("no panic")
}

#[test]
fn templates_at_the_limits_work() {
    let branches = "{%elif 0%}".repeat(6500);
    // `set` limits the depth of a value, but `with` does not.
    let deep = format!("{{% with x = 1{} %}}", format!(", x = {}x{}", "[".repeat(60), "]".repeat(60)).repeat(8));
    for (template, expected) in [
        ("a".repeat(65_536), "a".repeat(65_536)),
        (format!("{{{{ firing{} }}}}", " + firing".repeat(500)), "501".to_owned()),
        (format!("{{%if 0%}}{branches}{{%else%}}last{{%endif%}}"), "last".to_owned()),
        (format!("{deep}done{{% endwith %}}"), "done".to_owned()),
    ] {
        assert_eq!(render_on_small_stack(template), expected);
    }
    for usage in ["x", "x | tojson", "x == [x]", "x ~ ''"] {
        render_on_small_stack(format!("{deep}{{{{ {usage} }}}}{{% endwith %}}"));
    }
}

#[test]
fn templates_above_the_limits_are_refused() {
    let chain = |link: &str| format!("{{{{ firing{} }}}}", link.repeat(501));
    for (template, expected) in [
        ("a".repeat(65_537), "it has 65537 bytes; the limit is 64 KiB"),
        (chain("+1"), "more than 500 operators"),
        (chain("|abs"), "more than 500 operators"),
        (chain(" if 1 else 1"), "more than 500 operators"),
        (format!("\n{{{{ {}1 }}}}", "not ".repeat(501)), "in line 2: a tag has more than 500 operators"),
        (format!("{{{{ {}1{} }}}}", "(".repeat(400), ")".repeat(400)), "recursion limit"),
        ("{% if 1 %}".repeat(6000), "recursion limit"),
        ("{% macro m() %}{{ m() }}{% endmacro %}{{ m() }}".to_owned(), "recursion limit"),
        ("{% for n in [1] recursive %}{{ loop([1]) }}{% endfor %}".to_owned(), "recursion limit"),
        ("{% set ns = namespace() %}{% set ns.x = [ns] %}{{ ns.x }}".to_owned(), "cannot contain itself"),
        (
            "{% macro m(a) %}{% set a.x = {'b': a} %}{{ a ~ '' }}{% endmacro %}{{ m(namespace()) }}".to_owned(),
            "cannot contain itself",
        ),
        ("{% set ns = namespace() %}{% set ns.x | d(ns, true) %}{% endset %}".to_owned(), "cannot contain itself"),
        ("{% set a = namespace() %}{% set b = namespace(a=a) %}{% set c, a.b = 1, b %}".to_owned(), "contain itself"),
        (format!("{{% set a = 1 %}}{}", "{% set a = [a] %}".repeat(65)), "more than 64 levels"),
        ("{{ 'a' * 99999999 }}".to_owned(), "too much memory"),
        ("{{ [[[[1] * 999] * 999] * 999] * 999 ~ '' }}".to_owned(), "more than 64 items"),
        ("{{ 999 * [999 * [999 * [999 * [1]]]] ~ '' }}".to_owned(), "more than 64 items"),
        ("{{ (['a' * 99999] * 99999) | upper }}".to_owned(), "more than 64 items or 4 KiB"),
        (format!("{{% set a = 1 %}}{}{{{{ a ~ 1 }}}}", "{% set a = [a, a] %}".repeat(60)), "too much memory"),
        ("{{ [1] | tojson(999999999) }}".to_owned(), "more than 16"),
        ("{{ summary * 999999 }}".to_owned(), "too much memory"),
    ] {
        let error = render_on_small_stack(template);
        assert!(error.contains(expected) && error.len() < 300, "{expected}: {error:.400}");
    }
}
