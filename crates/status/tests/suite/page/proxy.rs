//! The page below a sub-path of a reverse proxy.

use std::net::SocketAddr;

use tidegate_base::Secret;
use tidegate_router::Router;
use tidegate_status::{Status, StatusPage};
use tokio::net::TcpListener;

use super::site::Site;
use crate::client::{Response, request};

const TOKEN: &str = "authorization: Bearer s3cret\r\n";

fn page() -> StatusPage {
    StatusPage::new().with_token(Secret::literal("s3cret"))
}

async fn send(site: &Site, line: &str, headers: &str, body: &str) -> Response {
    request(site.address, line, &format!("host: localhost\r\n{headers}"), body).await
}

#[tokio::test]
async fn links_redirects_and_the_cookie_stay_below_the_sub_path() {
    let configured = page().with_external_url("https://a.example/ops/tg/");
    let overridden = page().with_external_url("https://a.example/other");
    let header = "x-forwarded-prefix: /ops/tg/\r\n";
    for (page, header) in [(configured, ""), (page(), header), (overridden, header)] {
        let site = Site::with(page).await;
        let logged_in = format!("{header}{TOKEN}");
        // A proxy may remove the sub-path or keep it.
        for kept in ["", "/ops/tg"] {
            for path in ["/", "/clusters", "/rules", "/integrations", "/notifications", "/guide", "/issues/unknown"] {
                for headers in [header, &logged_in] {
                    let body = send(&site, &format!("GET {kept}{path}"), headers, "").await.body;
                    assert!(body.contains(r#"data-root="/ops/tg""#), "{kept}{path}: {body}");
                    let mut links = ["href=\"/", "src=\"/", "action=\"/"].iter().flat_map(|at| body.split(at).skip(1));
                    assert_eq!(links.find(|link| !link.starts_with("ops/tg/")), None, "{kept}{path}");
                }
            }
            let form = send(&site, &format!("GET {kept}/clusters?limit=5"), header, "").await;
            assert!(form.body.contains(r#"value="/clusters?limit=5""#), "{form:?}");
            let login = send(&site, &format!("POST {kept}/login"), header, "token=s3cret&path=/clusters").await;
            assert!(login.head.contains("location: /ops/tg/clusters\r\n"), "{login:?}");
            assert!(login.head.contains("; path=/ops/tg;"), "{login:?}");
            let logout = send(&site, &format!("POST {kept}/logout"), header, "").await;
            assert!(logout.head.contains("location: /ops/tg/\r\n"), "{logout:?}");
            assert!(logout.head.contains("max-age=0; path=/ops/tg;"), "{logout:?}");
            assert_eq!(send(&site, &format!("GET {kept}/api/v1/mutes/a"), &logged_in, "").await.code, 405);
        }
        for (path, code) in [("/ops/tg", 200), ("/ops/tg?limit=5", 200), ("/ops/tgclusters", 404), ("/ops", 404)] {
            assert_eq!(send(&site, &format!("GET {path}"), &logged_in, "").await.code, code, "{path}");
        }
    }
}

#[tokio::test]
async fn an_invalid_prefix_is_ignored() {
    let site = Site::with(page()).await;
    let long = format!("/{}", "a".repeat(256));
    for prefix in ["//a.example", "https://a.example", "/\\a", "/a;Domain=a", "/a\"b", "/a/../b", "/a, /b", "a", &long]
    {
        let login = send(&site, "POST /login", &format!("x-forwarded-prefix: {prefix}\r\n"), "token=s3cret").await;
        assert!(login.head.contains("location: /\r\n") && login.head.contains("; path=/;"), "{prefix}: {login:?}");
    }
}

#[tokio::test]
async fn the_header_opens_no_path_that_a_proxy_blocks() {
    let header = "x-forwarded-prefix: /health\r\n";
    assert_eq!(send(&Site::start().await, "GET /health/api/v1/issues", header, "").await.code, 404);
    let site = Site::with(page()).await;
    assert_eq!(send(&site, "GET /health/api/v1/issues", header, "").await.code, 401);
    assert_eq!(send(&site, "GET /health/metrics", header, "").await.code, 404);
}

#[tokio::test]
async fn only_the_page_and_its_api_are_served_below_the_sub_path() {
    let site = Site::with(StatusPage::new().with_external_url("https://a.example/tg")).await;
    for (path, code) in [("/metrics", 200), ("/tg/api/v1/issues", 200), ("/tg/metrics", 404), ("/tg/health/live", 404)]
    {
        assert_eq!(site.get(path).await.code, code, "{path}");
    }
}

#[tokio::test]
async fn forms_work_if_the_proxy_replaces_the_host() {
    let site = Site::with(page().with_external_url("http://a.example:80/tg")).await;
    for (headers, code) in [
        ("origin: http://a.example\r\n", 303),
        ("origin: http://b.example\r\nx-forwarded-host: b.example\r\n", 303),
        ("origin: http://b.example\r\nx-forwarded-host: a.example\r\n", 403),
        ("origin: http://a.example:81\r\n", 403),
    ] {
        assert_eq!(send(&site, "POST /login", headers, "token=s3cret").await.code, code, "{headers}");
    }
}

#[tokio::test]
async fn the_cookie_is_secure_if_the_browser_uses_https() {
    let site = Site::with(page()).await;
    for (headers, is_secure) in [
        ("origin: http://localhost\r\n", false),
        ("origin: https://localhost\r\n", true),
        ("x-forwarded-proto: https\r\n", true),
    ] {
        let login = send(&site, "POST /login", headers, "token=s3cret").await;
        assert_eq!(login.head.contains("; secure"), is_secure, "{headers}");
    }
}

#[tokio::test]
async fn links_and_redirects_work_below_nest() {
    let configured = page().with_external_url("http://localhost/ops/");
    for (home, page) in [("/ops", page()), ("/ops/", page()), ("/ops", configured)] {
        let router = Router::builder().build().expect("a valid router");
        let app = axum::Router::new().nest(home, Status::new(router.handle()).with_page(page).into_service());
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("an address");
        tokio::spawn(router.run());
        tokio::spawn(axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).into_future());

        let headers = format!("host: localhost\r\n{TOKEN}");
        let body = request(address, &format!("GET {home}"), &headers, "").await.body;
        let links: Vec<&str> = body.split("href=\"/").skip(1).filter_map(|rest| rest.split('"').next()).collect();
        assert!(links.len() > 5, "{body}");
        for link in links {
            assert_eq!(request(address, &format!("GET /{link}"), &headers, "").await.code, 200, "{link}");
        }
        let login = request(address, "POST /ops/login", "host: localhost\r\n", "token=s3cret&path=/").await;
        assert!(login.head.contains(&format!("location: {home}\r\n")), "{login:?}");
    }
}

#[tokio::test]
async fn installed_manual_needs_no_login_and_the_guide_links_to_it() {
    let directory = tempfile::tempdir().expect("created");
    std::fs::create_dir_all(directory.path().join("html/sinks")).expect("created");
    for file in ["private.html", "html/index.html", "html/sinks/slack.html"] {
        std::fs::write(directory.path().join(file), file).expect("written");
    }
    let site =
        Site::with(page().with_external_url("https://a.example/tg").with_manual(directory.path().join("html"))).await;
    assert!(send(&site, "GET /tg/docs", "", "").await.head.contains("location: /tg/docs/\r\n"));
    for (path, file) in [("/docs/", "html/index.html"), ("/tg/docs/sinks/slack.html?search=x", "html/sinks/slack.html")]
    {
        let response = send(&site, &format!("GET {path}"), "", "").await;
        assert!(response.body == file && response.head.contains("content-type: text/html"), "{response:?}");
    }
    for path in ["../private.html", "%2e%2e%2fprivate.html", "sinks", "other.html"] {
        assert_eq!(send(&site, &format!("GET /docs/{path}"), "", "").await.code, 404, "{path}");
    }
    let guide = send(&site, "GET /guide", "", "").await.body;
    assert!(guide.contains("href=\"/tg/docs/reference/configuration.html") && !guide.contains("(see docs/"), "{guide}");

    let without = Site::with(page()).await;
    assert!(send(&without, "GET /docs/", "", "").await.body.contains("manual is not installed"));
    assert!(!send(&without, "GET /guide", "", "").await.body.contains("href=\"/docs"));
}
