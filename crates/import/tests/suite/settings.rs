//! Settings that the example does not cover.

use tidegate_import::NoteKind;

use crate::{has_note, import, list, parse, text, with_receiver, with_route};

#[test]
fn converts_each_matcher_syntax() {
    for (original, expected) in [
        ("a = b c , d!=", r#"a="b c", d!="""#),
        (r#"{ a=~"b,c", }"#, r#"a=~"b,c""#),
        (r#""a.b" !~ "\d\\n""#, r#"a.b!~"\\d\\n""#),
        (r#"a="it''s \"é\"\n""#, r#"a="it's \"é\"\n""#),
    ] {
        let import = import(&with_route(&format!("matchers: ['{original}']")));
        assert_eq!(text(list(list(&parse(&import), "integration")[0], "route")[0], "match"), Some(expected));
    }
}

#[test]
fn converts_secrets_and_endpoints() {
    for (keys, expected) in [
        ("slack_configs: [api_url_file: /url]", r#"webhook_url = { file = "/url" }"#),
        ("slack_configs: [{ app_token_file: /token, channel: C1 }]", r#"token = { file = "/token" }"#),
        (
            "pagerduty_configs: [{ service_key: k, url: 'https://p.example/v2/enqueue' }]",
            r#"endpoint = "https://p.example""#,
        ),
        ("opsgenie_configs: [{ <<: [api_key: merged], api_key: own }]", r#"api_key = "own""#),
        ("opsgenie_configs: [<<: [api_key: first, api_key: second]]", r#"api_key = "first""#),
        ("webhook_configs: [url: u, url: v]", r#"name = "a-webhook-2""#),
    ] {
        assert!(with_receiver(keys).toml().lines().any(|line| line == expected), "{keys}");
    }
}

#[test]
fn routes_without_a_destination_come_first() {
    for keys in [
        "email_configs: [to: x]",
        "slak_config: [api_url: x]",
        "webhook_configs: [url_file: /url]",
        "slack_configs: [app_token: t]",
        "wechat_configs: [to_party: 1]",
        "email_configs: [{ to: '{{ .CommonLabels.owner }}', from: a@example.com, smarthost: 'mail:25' }]",
        "webhook_configs: [{ url: u, http_config: { oauth2: { client_id: c } } }]",
        "pagerduty_configs: [routing_key: '{{ .CommonLabels.key }}']",
    ] {
        let import = with_receiver(keys);
        assert_eq!(import.notes()[0].kind(), NoteKind::NoDestination, "{keys}");
        assert_eq!(text(list(&parse(&import), "integration")[0], "sink"), Some("console"));
    }
}

#[test]
fn lists_unknown_keys() {
    let import = import(&(with_route("contniue: true") + "global: { new: 1 }\nother:\ninhibit_rules: [name: x]"));
    for path in ["route.routes[0].contniue", "global.new", "other", "inhibit_rules[0].name"] {
        assert!(has_note(&import, path), "{path}");
    }
}

#[test]
fn text_stays_text() {
    let odd = r#""'\"\\\e\r\n[heartbeat]""#;
    let import = with_receiver(&format!("{odd}: 1, webhook_configs: [url: {odd}]"));
    let file = parse(&import);
    assert!(file.get("heartbeat").is_none() && !import.report().contains('\u{1B}'));
    assert_eq!(text(list(&file, "integration")[0], "url"), Some("'\"\\\u{1B}\r\n[heartbeat]"));
}

#[test]
fn a_mute_does_not_affect_an_overlapping_route() {
    let routes = with_route("routes: [{ mute_time_intervals: [t], continue: yes }, { match: { a: b } }]");
    let import = import(&(routes + "mute_time_intervals: [{ name: t, time_intervals: [weekdays: [sunday]] }]"));
    let file = parse(&import);
    assert_eq!(list(&file, "integration").len(), 2);
    assert_eq!(text(list(&file, "mute")[0], "integration"), Some("a-2"));
}

#[test]
fn a_route_stays_active_if_its_times_cannot_be_converted() {
    for entry in ["weeks: [1]", "location: Asia/Tokyo", "location: Local"] {
        let times = format!("time_intervals: [{{ name: t, time_intervals: [weekdays: [monday], {entry}] }}]");
        let import = import(&(with_route("active_time_intervals: [t]") + &times));
        assert!(list(&parse(&import), "mute").is_empty() && has_note(&import, "route.routes[0].active_time_intervals"));
    }
}

#[test]
fn routes_inherit_their_settings_and_have_the_defaults_of_alertmanager() {
    let child = "{ match: { b: b }, group_by: ['...'], group_wait: 0s, repeat_interval: 10ms }";
    let keys =
        format!("match: {{ a: a }}, group_by: [site], group_interval: 1m, repeat_interval: 1h30m, routes: [{child}]");
    let import = import(&with_route(&keys));
    let file = parse(&import);
    let settings = |route| {
        let labels: Vec<_> = list(route, "group_by").iter().map(|label| label.as_str().unwrap()).collect();
        let times = ["group_wait", "group_interval", "repeat_interval"].map(|key| text(route, key).unwrap());
        assert!(route.get("group_by").is_some());
        format!("{labels:?} {}", times.join(" "))
    };
    let found: Vec<_> = list(list(&file, "integration")[0], "route").into_iter().map(settings).collect();
    assert_eq!(found, [r#"["..."] 0s 1m 1s"#, r#"["site"] 30s 1m 90m"#, "[] 30s 5m 4h"]);
}

#[test]
fn each_receiver_has_its_default_for_send_resolved() {
    for (keys, sends) in [
        ("slack_configs: [api_url: u]", false),
        ("slack_configs: [{ api_url: u, send_resolved: true }]", true),
        ("email_configs: [{ to: t, from: f, smarthost: 'mail:25' }]", false),
        ("telegram_configs: [{ bot_token: t, chat_id: 1 }]", true),
        ("pagerduty_configs: [routing_key: k]", true),
        ("opsgenie_configs: [api_key: k]", true),
        ("webhook_configs: [url: u]", true),
        ("webhook_configs: [{ url: u, send_resolved: false }]", false),
    ] {
        assert_eq!(!with_receiver(keys).toml().contains("\nsend_resolved = false\n"), sends, "{keys}");
    }
}

/// Returns the dates and times of the mutes for a route with one time interval.
fn mutes_of(key: &str, entries: &str) -> Vec<String> {
    let times = format!("time_intervals: [{{ name: t, time_intervals: [{entries}] }}]");
    let import = import(&(with_route(&format!("{key}: [t]")) + &times));
    let file = parse(&import);
    let describe = |mute| {
        let entries = |key| list(mute, key).iter().map(|entry| entry.as_str().unwrap()).collect::<Vec<_>>().join(",");
        let dates = ["years", "months", "days_of_month"].map(entries).join("/");
        format!("{dates} {}-{}", text(mute, "start").unwrap(), text(mute, "end").unwrap())
    };
    list(&file, "mute").into_iter().map(describe).collect()
}

#[test]
fn converts_dates() {
    let entries = "{ days_of_month: ['1:5', -1], months: [may], years: [2027] }, { months: [] }";
    assert_eq!(mutes_of("mute_time_intervals", entries), ["2027/may/1:5,-1 00:00-00:00"]);
    let entry =
        "{ days_of_month: ['1:5'], months: [may], years: [2027], times: [{ start_time: '09:00', end_time: '24:00' }] }";
    let outside = [
        "1:2026// 00:00-00:00",
        "2027/1:4,6:12/ 00:00-00:00",
        "2027/5/1:5 00:00-09:00",
        "2027/5/6:31 00:00-00:00",
        "2028:9999// 00:00-00:00",
    ];
    assert_eq!(mutes_of("active_time_intervals", entry), outside);
    let last_day = mutes_of("active_time_intervals", "{ days_of_month: [-1] }");
    assert!(last_day.contains(&"/2/1:27,30:31 00:00-00:00".to_owned()), "{last_day:?}");
}
