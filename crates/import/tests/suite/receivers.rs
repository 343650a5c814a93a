//! The keys of each service, templates and the files that the original names.

use std::fs;

use tidegate_event::{GroupContent, IssueEvent, IssueState, Labels, Severity};
use tidegate_import::{Import, from_alertmanager_in, lost_destinations};
use tidegate_template::{FieldTemplate, Templates};
use tidegate_testkit::sample::Episode;

use crate::{has_note, import, list, parse, receiver_file, text, with_receiver};

/// Asserts that the first integration has these keys between `source` and `update_interval`.
#[track_caller]
fn assert_keys(import: &Import, expected: &str) {
    parse(import);
    let lines = import.toml().lines().skip_while(|line| *line != r#"source = "issues""#).skip(1);
    let keys: Vec<_> = lines.take_while(|line| !line.starts_with("update_interval")).collect();
    assert_eq!(keys.join("; "), expected, "{}", import.toml());
}

fn template(import: &Import, key: &str) -> Option<String> {
    let file = parse(import);
    text(list(&file, "integration")[0].get("text")?.get_ref(), key).map(str::to_owned)
}

#[test]
fn email_inherits_the_global_server() {
    let global =
        "global: { smtp_smarthost: 'mail:587', smtp_from: f@x, smtp_auth_username: u, smtp_auth_password_file: /p }";
    let login = r#"username = "u"; password = { file = "/p" }"#;
    for (keys, expected) in [
        (
            "to: t@x, headers: { Subject: S }",
            format!(r#"host = "mail"; port = 587; {login}; from = "f@x"; to = ["t@x"]; subject = "S""#),
        ),
        (
            r#"to: '"Doe, J" <j@x>, k@x', smarthost: '[::1]:465', tls_config: { ca_file: /ca }, headers: { Subject: S }"#,
            format!(
                r#"host = "::1"; port = 465; tls = "implicit"; {login}; ca_file = "/ca"; from = "f@x"; to = ['"Doe, J" <j@x>', "k@x"]; subject = "S""#
            ),
        ),
        (
            "to: t@x, hello: h, headers: { subject: S, X-Team: db, To: o@x }",
            format!(
                r#"host = "mail"; port = 587; {login}; hello = "h"; from = "f@x"; to = ["t@x"]; headers."X-Team" = "db"; subject = "S""#
            ),
        ),
    ] {
        assert_keys(
            &import(&(receiver_file(&format!("email_configs: [{{ send_resolved: true, {keys} }}]")) + global)),
            &expected,
        );
    }
    assert_keys(
        &with_receiver(
            "email_configs: [{ to: t, from: f, smarthost: 'mail:25', require_tls: false, headers: { Subject: S } }]",
        ),
        r#"host = "mail"; port = 25; tls = "none"; from = "f"; to = ["t"]; subject = "S"; send_resolved = false"#,
    );
}

#[test]
fn converts_chats() {
    for (keys, expected) in [
        ("discord_configs: [{ webhook_url: u, message: M }]", r#"webhook_url = "u"; text.cause = "M""#),
        ("msteams_configs: [{ webhook_url: u, title: T }]", r#"webhook_url = "u"; text.summary = "T""#),
        ("msteamsv2_configs: [webhook_url_file: /u]", r#"webhook_url = { file = "/u" }"#),
        (
            "telegram_configs: [{ bot_token: t, chat_id: -5, message_thread_id: 7, disable_notifications: true, message: <b>M</b> }]",
            r#"token = "t"; chat_id = -5; thread_id = 7; silent = true; text.cause = "M""#,
        ),
        (
            "slack_configs: [{ api_url: u, channel: ops, pretext: <!here>, text: T, send_resolved: true }]",
            r##"webhook_url = "u"; channel = "#ops"; text.cause = "<!here>\nT""##,
        ),
        (
            "slack_configs: [{ app_token: t, channel: '#ops', send_resolved: true }]",
            r##"channel_id = "#ops"; token = "t""##,
        ),
    ] {
        assert_keys(&with_receiver(keys), expected);
    }
}

#[test]
fn converts_the_credentials_of_webhooks() {
    for (http, expected) in [
        ("basic_auth: { username: n, password_file: /p }", r#"username = "n"; password = { file = "/p" }"#),
        ("authorization: { credentials_file: /t }", r#"bearer_token = { file = "/t" }"#),
        ("authorization: { type: Token, credentials: c }", r#"authorization = "Token c""#),
        (
            "http_headers: { A: { values: [a, b] }, B: { files: [/b] } }",
            r#"headers."A" = "a, b"; headers."B" = { file = "/b" }"#,
        ),
        ("tls_config: { cert_file: /c, key_file: /k }", r#"client_certificate = "/c"; client_key = "/k""#),
    ] {
        let own = with_receiver(&format!("webhook_configs: [{{ url: u, max_alerts: 3, http_config: {{ {http} }} }}]"));
        let global = format!("global: {{ http_config: {{ {http} }} }}");
        let inherited = import(&(receiver_file("webhook_configs: [{ url: u, max_alerts: 3 }]") + &global));
        for import in [own, inherited] {
            assert_keys(
                &import,
                &format!(r#"url = "u"; format = "alertmanager"; receiver = "a"; max_alerts = 3; {expected}"#),
            );
            assert_eq!(import.report(), "");
        }
    }
}

#[test]
fn pushover_becomes_a_webhook() {
    let import = with_receiver("pushover_configs: [{ token: t, user_key_file: /u, priority: 1, retry: 2m }]");
    for line in [r#"body.token = "t""#, r#"body.user = { file = "/u" }"#, r#"body.priority = "1""#, "body.retry = 120"]
    {
        assert!(import.toml().lines().any(|found| found == line), "{line}");
    }
}

#[test]
fn lists_http_settings_that_a_destination_loses() {
    let receiver = receiver_file("webhook_configs: [url: u], discord_configs: [webhook_url: u]");
    let import = import(&(receiver + "global: { http_config: { tls_config: { insecure_skip_verify: true } } }"));
    assert!(has_note(&import, "receivers[0].discord_configs[0]"));
    assert!(has_note(&import, "global.http_config.tls_config.insecure_skip_verify"));
}

#[test]
fn converts_audience_and_urgency() {
    assert_keys(
        &with_receiver("pagerduty_configs: [{ routing_key: k, severity: warning, class: c, details: { a b: d } }]"),
        r#"routing_key = "k"; severity = "warning"; class = "c"; details."a b" = "d""#,
    );
    let responders = "[{ type: teams, name: 'a, b' }, { type: user, username: u }]";
    assert_keys(
        &with_receiver(&format!(
            "opsgenie_configs: [{{ api_key: k, priority: P1, tags: 'x, y', responders: {responders} }}]"
        )),
        concat!(
            r#"api_key = "k"; priority = "P1"; tags = ["x", "y"]; responders = [{ type = "team", name = "a" }, "#,
            r#"{ type = "team", name = "b" }, { type = "user", username = "u" }]"#
        ),
    );
}

#[test]
fn alerts_stay_urgent_by_default() {
    let issue = |kind, severity| IssueEvent { severity, ..Episode::new(kind).open() };
    let alert = |severity| {
        let own = issue("Slow", severity);
        IssueEvent {
            key: own
                .key
                .clone()
                .with_labels([("alertname".to_owned(), "Slow".to_owned())].into_iter().collect::<Labels>()),
            ..own
        }
    };
    let issues = [
        alert(Severity::Info),
        alert(Severity::Critical),
        issue("disk-usage", Severity::Warning),
        issue(tidegate_delivery::ISSUE_DIGEST, Severity::Warning),
    ];
    for (keys, path, expected) in [
        ("pagerduty_configs: [routing_key: k]", "severity", "error critical warning error"),
        (
            "pagerduty_configs: [{ routing_key: k, severity: '{{ .CommonLabels.severity }}' }]",
            "severity",
            "error error warning warning",
        ),
        ("pushover_configs: [{ token: t, user_key: u }]", "body.priority", "2 2 0 2"),
    ] {
        let import = with_receiver(keys);
        let file = parse(&import);
        let value = path.split('.').fold(list(&file, "integration")[0], |table, key| table.get(key).unwrap().get_ref());
        let templates = Templates::new().with_cause(value.as_str().unwrap()).unwrap();
        assert_eq!(issues.each_ref().map(|issue| templates.render(issue).cause).join(" "), expected, "{keys}");
    }
}

#[test]
fn a_template_without_a_translation_is_listed_and_gets_the_default_text() {
    let import =
        with_receiver("slack_configs: [{ api_url: u, title: '{{ unknown }}', text: '{{ .CommonLabels.team }}' }]");
    assert!(has_note(&import, "receivers[0].slack_configs[0].title"));
    assert_eq!(template(&import, "summary"), None);
    let cause = r#"{% if labels.origin == "tidegate" %}{{ cause }}{% else %}{{ firing_labels.team }}{% endif %}"#;
    assert_eq!(template(&import, "cause").unwrap(), cause);
}

#[test]
fn reads_files_next_to_the_original() {
    let folder = tempfile::Builder::new().prefix("[a]").tempdir().unwrap();
    fs::create_dir(folder.path().join("texts")).unwrap();
    let templates = r#"{{ define "own" }}Own{{ end }}{{ define "slack.default.title" }}Title{{ end }}"#;
    fs::write(folder.path().join("texts/a.tmpl"), templates).unwrap();
    fs::write(folder.path().join("url"), "https://a.example\n").unwrap();
    let import = |yaml: String| from_alertmanager_in(yaml.as_bytes(), folder.path()).unwrap();

    let slack = receiver_file(r#"slack_configs: [{ api_url: u, text: '{{ template "own" . }}' }]"#);
    for (pattern, is_found) in [("texts/*.tmpl", true), ("/not-here/texts/*.tmpl", true), ("other/*.tmpl", false)] {
        let import = import(format!("{slack}templates: ['{pattern}']"));
        assert_eq!(template(&import, "summary").as_deref(), is_found.then_some("Title"), "{pattern}");
        assert_eq!(template(&import, "cause").as_deref(), is_found.then_some("Own"), "{pattern}");
    }
    let webhook = import(receiver_file("webhook_configs: [url_file: url]"));
    assert_keys(&webhook, r#"url = "https://a.example"; format = "alertmanager"; receiver = "a""#);
}

#[test]
fn a_lost_destination_is_reported_until_its_note_is_removed() {
    let import = with_receiver("webhook_configs: [url: u], sns_configs: [topic_arn: t]");
    let note = "The receiver `a` has lost receivers[0].sns_configs. Add an integration for all other alerts.";
    assert_eq!(lost_destinations(import.toml()), [note]);
    assert!(lost_destinations(&import.toml().replace(&format!("# - {note}\n"), "")).is_empty());
}

/// Returns the cause that an imported Slack text has for `issue`.
fn slack_cause(keys: &str, issue: &IssueEvent) -> String {
    let import = with_receiver(&format!("slack_configs: [{{ api_url: 'https://a.example', {keys} }}]"));
    let template = template(&import, "cause").expect("a template");
    Templates::new().with_cause(template).expect("valid").render(issue).cause
}

fn alert(instance: &str) -> IssueEvent {
    let labels = Labels::from_iter([("alertname", "Down"), ("instance", instance)]);
    let issue = Episode::new("Down").open();
    IssueEvent { key: issue.key.with_labels(labels), ..issue }
}

#[test]
fn a_single_alert_has_all_labels_as_group_labels() {
    assert_eq!(slack_cause("text: 'on {{ .GroupLabels.instance }}'", &alert("a")), "on a");
}

#[test]
fn without_send_resolved_a_text_lists_only_firing_alerts() {
    let ended = IssueEvent { state: IssueState::Closed, ..alert("b") };
    let content = GroupContent::new(Labels::new(), 1, vec![(&alert("a")).into(), (&ended).into()]);
    let issue = Episode::new("alert-group").open();
    let group =
        IssueEvent { key: issue.key.with_labels(Labels::from_iter([("job", "db")])).with_group(content), ..issue };
    let text = "text: '{{ range .Alerts }}{{ .Labels.instance }};{{ end }}'";
    assert_eq!(slack_cause(text, &group), "a;");
    assert_eq!(slack_cause(&format!("{text}, send_resolved: true"), &group), "a;b;");
}

#[test]
fn the_items_of_a_list_are_translated_like_other_templates() {
    let tags = "'{{ .ExternalURL }}, {{ range .Alerts }}x{{ end }}'";
    let import = with_receiver(&format!("opsgenie_configs: [{{ api_key: k, send_resolved: false, tags: {tags} }}]"));
    assert!(import.toml().contains("for alert in (firing_alerts or alerts)"), "{}", import.toml());
    assert!(has_note(&import, "receivers[0].opsgenie_configs[0].tags"));
}

#[test]
fn only_a_template_that_reads_the_external_url_gets_its_note() {
    for (text, expected) in
        [(r#"{{ template "slack.default.titlelink" . }}"#, true), ("{{ .CommonLabels.external_url }}", false)]
    {
        let import = with_receiver(&format!("slack_configs: [{{ api_url: u, text: '{text}' }}]"));
        assert_eq!(has_note(&import, "receivers[0].slack_configs[0].text"), expected, "{text}");
    }
}

/// Returns the result of a key of the first integration for `issue`.
fn field(import: &Import, key: &'static str, issue: &IssueEvent) -> Option<String> {
    let file = parse(import);
    let source =
        key.split('.').try_fold(list(&file, "integration")[0], |table, key| Some(table.get(key)?.get_ref()))?;
    FieldTemplate::new(key, source.as_str()?).expect("valid").render(issue)
}

fn email(keys: &str) -> Import {
    with_receiver(&format!("email_configs: [{{ to: t@x, from: f@x, smarthost: 'mail:25', {keys} }}]"))
}

#[test]
fn an_email_keeps_its_subject_and_own_issues_get_the_default() {
    for (keys, expected) in
        [("headers: { Subject: 'PROD {{ .Status | toUpper }}' }", "PROD FIRING"), ("", "[FIRING:1] Down a")]
    {
        let import = email(keys);
        assert_eq!(field(&import, "subject", &alert("a")).as_deref(), Some(expected));
        assert_eq!(field(&import, "subject", &Episode::new("disk-usage").open()), None);
    }
}

#[test]
fn an_email_keeps_its_html_and_escapes_each_value_once() {
    for (pipe, is_listed) in [("", false), ("| html", false), ("| safeHtml", true)] {
        let import = email(&format!("html: '<b>{{{{ .CommonLabels.instance {pipe} }}}}</b>'"));
        assert_eq!(field(&import, "html", &alert("<i>\"&")).as_deref(), Some("<b>&lt;i&gt;&quot;&amp;</b>"), "{pipe}");
        assert_eq!(field(&import, "html", &Episode::new("disk-usage").open()), None);
        assert_eq!(has_note(&import, "receivers[0].email_configs[0].html"), is_listed, "{pipe}");
    }
}

#[test]
fn a_file_can_replace_the_default_subject_and_html() {
    let folder = tempfile::tempdir().unwrap();
    let templates = r#"{{define "__subject"}}Own{{end}}{{define "email.default.html"}}<p>Own</p>{{end}}"#;
    fs::write(folder.path().join("a.tmpl"), templates).unwrap();
    let import = |keys| {
        let yaml = receiver_file(keys) + "templates: [a.tmpl]";
        from_alertmanager_in(yaml.as_bytes(), folder.path()).unwrap()
    };
    let email = import("email_configs: [{ to: t@x, from: f@x, smarthost: 'mail:25' }]");
    assert_eq!(field(&email, "subject", &alert("a")).as_deref(), Some("Own"));
    assert_eq!(field(&email, "html", &alert("a")).as_deref(), Some("<p>Own</p>"));
    assert_eq!(template(&import("slack_configs: [api_url: u]"), "summary").as_deref(), Some("Own"));
}

#[test]
fn an_imported_pushover_title_has_no_prefix() {
    let resolved = IssueEvent { state: IssueState::Closed, summary: "T".into(), ..alert("a") };
    for (keys, expected) in [("title: T", "T"), ("", "Resolved: T")] {
        let import = with_receiver(&format!("pushover_configs: [{{ token: t, user_key: u, {keys} }}]"));
        assert_eq!(field(&import, "body.title", &resolved).as_deref(), Some(expected));
    }
}

#[test]
fn lists_the_texts_that_look_different() {
    for (keys, expected) in [
        ("discord_configs: [{ webhook_url: u, title: T }]", "Chats show a status"),
        ("telegram_configs: [{ bot_token: t, chat_id: 5, message: '<a href=\"u\">M</a>' }]", "`<a>`"),
        (
            "slack_configs: [{ api_url: u, text: '{{ range .Alerts }}{{ .StartsAt.Local }}{{ end }}' }]",
            "`.Local` times",
        ),
    ] {
        let report = with_receiver(keys).report();
        assert!(report.contains(expected), "{report}");
    }
}
