use super::site::{NODE, Site};

#[tokio::test]
async fn pages_show_names_and_responses_as_text() {
    let site = Site::rejecting_issues().await;
    site.open_issue(NODE).await;
    site.notify("<u>id</u>").await;
    let issues = site.json("/api/v1/issues?cluster=orders").await;
    assert_eq!(issues["total"], 1);
    assert_eq!(site.json("/api/v1/issues?cluster=billing").await["total"], 0);
    let episode = issues["items"][0]["episode"].as_str().expect("an episode");
    let escaped = "&#60;script&#62;a &#38; &#34;b&#34;&#60;/script&#62;";
    let guide = r#"<a href="/guide#memory-usage">Guide</a>"#;
    assert!(issues["items"][0]["guide"].is_null(), "{issues}");
    let fields =
        [("node", NODE), ("start", "2999-01-01T00:00"), ("duration", "1h"), ("author", "<i>"), ("reason", "<u>why")];
    let hostile = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
    assert_eq!(site.submit("/mutes/plan", &hostile).await.code, 303);
    for (path, expected) in [
        ("/?q=memory-usage", vec!["1 open issue"]),
        ("/", vec![escaped, "92.0 %, limit 90 %", "title=\"Notified: ops. Failed for down: "]),
        (
            &format!("/issues/{episode}"),
            vec![
                escaped,
                guide,
                "92 % (limit 90 %)",
                "not sent",
                "&#60;i&#62;channel_not_found",
                "no connection to down.example",
            ],
        ),
        ("/clusters", vec![escaped, "orders", "92 %"]),
        ("/integrations", vec!["Dead letters", "&#60;i&#62;channel_not_found", "failing"]),
        ("/mutes", vec![escaped, "&#60;u&#62;why"]),
        (&format!("/mutes/plan?{hostile}"), vec![escaped, "It covers 1 open issue now"]),
        ("/mutes/plan?labels=%3Cscript%3E%22&duration=%3Cu%3E", vec!["invalid matchers"]),
        ("/notifications", vec!["Backup &#60;b&#62;taken"]),
        ("/issues/unknown", vec!["there is no issue &#34;unknown&#34;"]),
        ("/issues/%FF", vec!["not valid UTF-8"]),
    ] {
        let response = site.get(path).await;
        for text in expected {
            assert!(response.body.contains(text), "{path} lacks {text}: {}", response.body);
        }
        for tag in [NODE, "<i>", "<u>", "<script>"] {
            assert!(!response.body.contains(tag), "{path} contains {tag}: {}", response.body);
        }
        assert!(response.head.contains("content-security-policy: default-src 'none'; style-src 'self'"), "{path}");
    }
}

#[tokio::test]
async fn forms_test_integrations_and_retry_or_delete_dead_letters() {
    let site = Site::start().await;
    assert!(site.submit("/integrations/ops/test", "").await.body.contains("has accepted the test message"));
    let failed = site.submit("/integrations/strict/test", "").await.body;
    assert!(failed.contains("The test failed") && failed.contains("the channel does not exist"), "{failed}");

    let letters = site.dead_letters().await;
    let [retried, deleted] = [0, 1].map(|index| letters["items"][index]["id"].as_str().expect("an id"));
    assert_eq!(site.submit(&format!("/dead-letters/{deleted}/delete"), "").await.code, 303);
    assert_eq!(site.submit(&format!("/dead-letters/{retried}/retry"), "").await.code, 303);
    // The service rejects it again.
    let left = site.wait_for("/api/v1/dead-letters", |letters| letters["items"][0]["state"] == "rejected").await;
    assert_eq!((&left["total"], &left["items"][0]["id"]), (&1.into(), &retried.into()));
}

#[tokio::test]
async fn thousands_of_issues_are_listed_in_small_pages() {
    let site = Site::start().await;
    let nodes: Vec<String> = (0..2_000).map(|number| format!("node-{number}")).collect();
    site.open_issues(nodes.iter().map(String::as_str)).await;
    let page = site.get("/").await.body;
    assert!(page.contains("2000 open issues") && page.len() < 100_000, "{} bytes", page.len());
    let (mut path, mut seen) = ("/api/v1/issues?limit=200".to_owned(), 0);
    loop {
        let page = site.json(&path).await;
        seen += page["items"].as_array().expect("issues").len();
        let Some(next) = page["next"].as_str() else { break };
        path = format!("/api/v1/issues?limit=200&after={next}");
    }
    assert_eq!(seen, 2_000);
}
