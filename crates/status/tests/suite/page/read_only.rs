//! The token that can only read.

use serde_json::Value;
use tidegate_base::Secret;
use tidegate_status::{Notifications, Status, StatusPage};

use super::integrations::Integrations;
use super::site::Site;
use crate::client::{Response, request};

const BEARER: &str = "authorization: Bearer reader\r\n";

async fn site(read_token: Secret) -> Site {
    let page = StatusPage::new().with_token(Secret::literal("operator")).with_read_token(read_token);
    let page = page.with_integrations(Integrations).with_reload(async || Ok(()));
    let intake = Notifications::new().with_token(Secret::literal("sender"));
    Site::with_server(page, |status: Status| status.with_alerts().with_notifications(intake)).await
}

pub(super) async fn send(site: &Site, line: &str, headers: &str) -> Response {
    request(site.address, line, &format!("host: localhost\r\n{headers}"), "").await
}

/// Logs in, and returns the header with the session.
pub(super) async fn log_in(site: &Site, token: &str) -> String {
    let response = site.submit("/login", &format!("token={token}")).await;
    let (_, cookie) = response.head.split_once("set-cookie: ").expect("a session");
    format!("cookie: {}\r\n", cookie.split_once(';').expect("attributes").0)
}

/// Returns the paths in the source text of a module with routes, so that new ones are tested too.
fn paths(source: &str) -> impl Iterator<Item = String> {
    let literals = source.split("\"/").skip(1).filter_map(|rest| Some(rest.split_once('"')?.0));
    literals.filter(|path| !path.contains(' ')).map(|path| format!("/{}", path.replace(['{', '}'], "")))
}

#[tokio::test]
async fn no_route_accepts_a_change() {
    let site = site(Secret::literal("reader")).await;
    let session = log_in(&site, "reader").await;
    let sources = [
        include_str!("../../../src/alertmanager.rs"),
        include_str!("../../../src/alertmanager/management.rs"),
        include_str!("../../../src/api.rs"),
        include_str!("../../../src/cloud.rs"),
        include_str!("../../../src/intake.rs"),
        include_str!("../../../src/page.rs"),
    ];
    let logins = ["/login", "/logout", "/oauth/token"];
    let mut refused = Vec::new();
    for path in sources.into_iter().flat_map(paths).filter(|path| !logins.contains(&path.as_str())) {
        for line in ["POST", "PUT", "PATCH", "DELETE"].map(|method| format!("{method} {path}")) {
            for headers in [BEARER, &session] {
                let response = send(&site, &line, headers).await;
                let is_no_route = response.code == 405 || response.body.contains("unknown path");
                assert!(is_no_route || matches!(response.code, 401 | 403), "{line}: {response:?}");
                if response.body.contains("this token is read-only") {
                    refused.push(line.clone());
                }
            }
        }
    }
    for line in [
        "POST /mutes",
        "POST /mutes/plan",
        "POST /mutes/id/extend",
        "DELETE /api/v1/mutes/id",
        "POST /api/v2/silences",
        "POST /-/reload",
        "POST /issues/episode/close",
        "POST /api/v1/issues/episode/close",
    ] {
        assert!(refused.iter().any(|found| found == line), "{line}");
    }
}

#[tokio::test]
async fn pages_offer_changes_only_to_operators() {
    let site = site(Secret::literal("reader")).await;
    site.open_issues(["a"]).await;
    let reader = log_in(&site, "reader").await;
    let operator = log_in(&site, "operator").await;
    let issue = site.handle.snapshot().await.expect("the router runs").issues.first().map(|issue| issue.episode);
    let issue = format!("/issues/{}", issue.expect("an open issue"));
    let forms =
        ["/mutes", "/mutes/plan?cluster=orders", "/mutes/new?cluster=orders", "/selection/ack", "/selection/mute"];
    for path in ["/", "/clusters", "/integrations", &issue].into_iter().chain(forms) {
        let page = send(&site, &format!("GET {path}"), &reader).await.body;
        assert!(page.contains("Read-only"), "{path}: {page}");
        assert_eq!(page.matches(r#"method="post""#).count(), 1, "{path} may only have the form to log out: {page}");
        assert!(!page.contains("/mutes/new"), "{path}: {page}");
    }
    let page = send(&site, "GET /integrations", &operator).await.body;
    assert!(!page.contains("Read-only") && page.contains("/integrations/ops/test"), "{page}");
    let guide = send(&site, "GET /guide", &operator).await.body;
    assert!(guide.contains("<nav") && !guide.contains(">Read-only<"), "{guide}");
    let issues: Value = serde_json::from_str(&send(&site, "GET /api/v1/issues", BEARER).await.body).expect("JSON");
    assert_eq!(issues["total"], 1);
    assert_eq!(send(&site, "POST /logout", &reader).await.head.matches("max-age=0").count(), 2);
}

#[tokio::test]
async fn an_unreadable_read_token_does_not_lock_operators_out() {
    let folder = tempfile::tempdir().expect("a folder");
    let site = site(Secret::from_file(folder.path().join("missing"))).await;
    assert_eq!(site.get("/").await.code, 401);
    assert_eq!(send(&site, "GET /", &log_in(&site, "operator").await).await.code, 200);
    assert_eq!(send(&site, "GET /api/v1/issues", BEARER).await.code, 503);
}
