use serde_json::Value as Json;
use tidegate_event::{GroupContent, GroupedAlert, IssueEvent, IssueKey, Labels, Origin, Resource};
use tidegate_testkit::sample::Episode;

use super::*;

/// A firing and a resolved group, in the format of `amtool template render --template.data`.
const GROUPS: [&str; 2] = [include_str!("tests/firing.json"), include_str!("tests/resolved.json")];

fn labels(map: &Json) -> Labels {
    map.as_object().unwrap().iter().map(|(name, value)| (name.clone(), value.as_str().unwrap().to_owned())).collect()
}

fn group(json: &str) -> IssueEvent {
    let data: Json = serde_json::from_str(json).unwrap();
    let episode = Episode::new("disk-usage");
    let issue = |data: &Json| if data["status"] == "firing" { episode.open() } else { episode.close() };
    let alert = |data: &Json| {
        let mut alert = GroupedAlert::from(&issue(data));
        let mut annotations = data["annotations"].clone();
        annotations["generatorURL"] = data["generatorURL"].clone();
        alert.labels = labels(&data["labels"]);
        alert.annotations = labels(&annotations);
        alert.starts_at = data["startsAt"].as_str().unwrap().parse().unwrap();
        alert.ends_at = data["endsAt"].as_str().map(|end| end.parse().unwrap());
        alert
    };
    let alerts: Vec<_> = data["alerts"].as_array().unwrap().iter().map(alert).collect();
    let firing = alerts.iter().filter(|alert| alert.ends_at.is_none()).count();
    let key = IssueKey::new(Origin::GROUP_KIND, Resource::new())
        .with_labels(labels(&data["groupLabels"]))
        .with_annotations(labels(&data["commonAnnotations"]))
        .with_group(GroupContent::new(labels(&data["commonLabels"]), firing, alerts));
    IssueEvent { key, ..issue(&data) }
}

fn templates() -> GoTemplates {
    let mut templates = GoTemplates::new();
    templates.add_file(include_str!("tests/first.tmpl")).unwrap();
    templates.add_file(include_str!("tests/second.tmpl")).unwrap();
    templates.for_receiver("db-team", true)
}

fn render(templates: &GoTemplates, go: &str, issue: &IssueEvent) -> Result<String, String> {
    let jinja = Templates::new().with_external_url("https://alerts.example").with_cause(templates.translate(go)?.jinja);
    Ok(jinja.unwrap().render(issue).cause)
}

/// Each line has a template, and the output of `amtool template render` 0.25 for each of [`GROUPS`].
#[test]
fn results_are_those_of_alertmanager() {
    let templates = templates();
    let groups = GROUPS.map(group);
    let mut differences = Vec::new();
    for line in include_str!("tests/cases.jsonl").lines() {
        let [go, expected @ ..]: [String; 3] = serde_json::from_str(line).unwrap();
        for (issue, expected) in groups.iter().zip(expected) {
            let found = render(&templates, &go, issue);
            if found.as_ref() != Ok(&expected) {
                differences.push(format!("{go}\n  expected {expected:?}\n  found {found:?}"));
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn functions_of_later_versions_are_translated() {
    let go = r#"{{ range .Alerts.Resolved }}{{ .EndsAt | tz "Asia/Tokyo" | date "15:04 -07:00" }}{{ end }}
                {{- trimSpace " a " }}{{ .GroupLabels.Values.Join "+" }}{{ toJson .Status }}"#;
    assert_eq!(render(&templates(), go, &group(GROUPS[0])).unwrap(), r#"00:30 +09:00aDiskFull+eu"firing""#);
}

#[test]
fn counts_include_alerts_that_are_not_listed() {
    let mut issue = group(GROUPS[0]);
    let mut content = issue.key.group().unwrap().clone();
    content.firing = 500;
    issue.key = issue.key.with_group(content);
    let go = "{{ $all := .Alerts }}{{ len $all.Firing }} of {{ len .Alerts }}";
    assert_eq!(render(&templates(), go, &issue).unwrap(), "500 of 501");
}

#[test]
fn translations_are_readable() {
    let go = r#"{{ if eq .Status "firing" }}<!here>{{ end }}{{ range .Alerts.Firing }} {{ .Labels.job | toUpper }}{{ end }}"#;
    let jinja = r#"{% if status == "firing" %}<!here>{% endif %}{% for alert in firing_alerts %} {{ alert.labels.job | upper }}{% endfor %}"#;
    assert_eq!(templates().translate(go).unwrap().jinja, jinja);
}

#[test]
fn errors_name_the_part_that_cannot_be_translated() {
    let doubling = (0..30).map(|level| {
        format!(r#"{{{{define "{level}"}}}}{{{{template "{0}"}}}}{{{{template "{0}"}}}}{{{{end}}}}"#, level + 1)
    });
    let doubling = doubling.collect::<String>() + r#"{{define "30"}}{{end}}{{template "0"}}"#;
    let branches = |count| format!("{{{{if 1}}}}{}{{{{end}}}}{{{{ now }}}}", "{{else if 1}}".repeat(count));
    for (go, cause) in [
        ("{{ .Status", "invalid Go template"),
        ("{{ .Labels.job }}", "`.Labels` of the notification is not supported"),
        ("{{ range .Alerts }}{{ since .StartsAt }}{{ end }}", "the function `since` is not supported for a time"),
        ("{{ range .Alerts }}{{ break }}{{ end }}", "`break`"),
        (r#"{{ template "email.default.html" . }}"#, r#"built-in template "email.default.html""#),
        (r#"{{ template "mine" . }}"#, r#"no template file defines "mine""#),
        (r#"{{ match "(" .Status }}"#, "invalid regular expression"),
        (r#"{{ printf "%s %s" .Status }}"#, "do not match"),
        (r#"{{ $a := 1 }}{{ $a = "b" }}"#, "`$a` changes from a number to a text"),
        (r#"{{ define "a" }}{{ template "a" . }}{{ end }}{{ template "a" . }}"#, "calls itself"),
        (r#"{{ define "a" }}{{ template "a" (print . . . .) }}{{ end }}{{ template "a" .Status }}"#, "64 KiB"),
        (&doubling, "more than 20000 parts"),
        (&branches(MAX_BRANCHES), "`now`"),
        (&branches(MAX_BRANCHES + 1), "`else if` branches"),
        (&"{{ if 1 }}".repeat(10_000), "depth"),
        (&"a".repeat(MAX_SIZE + 1), "1 MiB"),
    ] {
        let error = templates().translate(go).unwrap_err();
        assert!(error.contains(cause), "{go:.80}: {error}");
    }
}

#[test]
fn a_truncated_file_causes_no_panic() {
    let text = include_str!("tests/first.tmpl");
    let errors = (0..text.len()).filter(|end| GoTemplates::new().add_file(&text[..*end]).is_err());
    assert!(errors.count() > 100);
}

#[test]
fn a_variable_does_not_hide_the_kind_of_the_issue() {
    let go = r#"{{ $kind := "other" }}{{ .GroupLabels.Values.Join "+" }}"#;
    assert_eq!(render(&templates(), go, &group(GROUPS[0])).unwrap(), "DiskFull+eu");
}

#[test]
fn without_send_resolved_a_template_sees_only_firing_alerts() {
    let alert = |status: &str, node: &str| {
        let end = (status == "resolved").then_some("2026-01-02T00:00:00Z");
        serde_json::json!({
            "status": status, "labels": { "node": node }, "annotations": {}, "generatorURL": "",
            "startsAt": "2026-01-01T00:00:00Z", "endsAt": end,
        })
    };
    let go = r#"{{ $all := .Alerts }}{{ len $all }}/{{ len .Alerts.Resolved }}/{{ .CommonLabels.node }}/
                {{- range $all.Resolved }}{{ .Labels.node }}{{ end }}/{{ template "__subject" . }}"#;
    for (status, sends_resolved, expected) in [
        ("firing", false, "1/0/a//[FIRING:1]  (a)"),
        ("firing", true, "2/1//b/[FIRING:1]"),
        ("resolved", false, "2/2//ab/[RESOLVED]"),
    ] {
        let data = serde_json::json!({
            "status": status, "groupLabels": {}, "commonLabels": {}, "commonAnnotations": {},
            "alerts": [alert(status, "a"), alert("resolved", "b")],
        });
        let templates = GoTemplates::new().for_receiver("a", sends_resolved);
        assert_eq!(render(&templates, go, &group(&data.to_string())).unwrap().trim(), expected);
    }
}
