//! The addresses to which the sink of a tenant connects.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tidegate_config::Registry;
use tidegate_router::{Integration, send_test};
use tidegate_testkit::server::{Server, text};

fn build(registry: &Registry, settings: &Value) -> Integration {
    registry.tenant_integration("acme.ops", "acme", ["orders"], settings).expect("valid settings")
}

/// Returns the errors of a test message.
async fn test(integration: &Integration) -> String {
    let mut errors = String::new();
    send_test(integration, None, |_, result| errors.extend(result.err().map(|error| error.to_string()))).await;
    errors
}

#[tokio::test]
async fn each_kind_of_connection_passes_the_filter() {
    let server = Server::start(|_| text(200, "{}")).await;
    let (port, seen) = (server.address().port(), Arc::new(Mutex::new(Vec::new())));
    let record = Arc::clone(&seen);
    let registry = Registry::standard().with_address_filter(move |address| {
        record.lock().expect("a lock").push(address);
        false
    });
    let url = format!("http://localhost:{port}");
    let was_asked = || std::mem::take(&mut *seen.lock().expect("a lock")).contains(&server.address());
    for settings in [
        json!({ "sink": "webhook", "url": url }),
        json!({ "sink": "webhook", "url": format!("http://[::ffff:127.0.0.1]:{port}"), "allow_http": true }),
        json!({ "sink": "email", "host": "localhost", "port": port, "tls": "none", "from": "a@b.example", "to": ["c@b.example"] }),
        json!({ "sink": "cloudwatch-logs", "endpoint": url, "region": "eu-west-1", "group_name": "a", "access_key_id": "AKIA1", "secret_access_key": "k3y" }),
    ] {
        let errors = test(&build(&registry, &settings)).await;
        assert!(errors.contains("not allowed") && was_asked(), "{settings}: {errors}");
    }
    let buttons = json!({ "sink": "telegram", "chat_id": "-100", "token": "42:a", "buttons": true, "endpoint": url });
    let listener = build(&registry, &buttons).sink().listener().expect("a listener");
    assert!(listener.probe().await.is_err() && was_asked());
    let by_default = test(&build(&Registry::standard(), &json!({ "sink": "webhook", "url": url }))).await;
    assert!(by_default.contains("not allowed"), "{by_default}");
    assert_eq!(server.connections(), 0);

    let allowed: SocketAddr = server.address();
    let registry = Registry::standard().with_address_filter(move |address| address == allowed);
    assert_eq!(test(&build(&registry, &json!({ "sink": "webhook", "url": url }))).await, "");
}

#[tokio::test]
async fn a_webhook_follows_only_the_redirects_within_its_service() {
    let other = Server::start(|_| text(200, "")).await;
    let other_url = other.url();
    let own = Server::start(move |request| {
        let location = match request.uri().path() {
            "/moved" => "/new",
            "/away" => &other_url,
            _ => return text(200, ""),
        };
        let mut response = text(307, "");
        response.headers_mut().insert("location", location.parse().expect("a header"));
        response
    })
    .await;
    let registry = Registry::standard().with_address_filter(|_| true);
    let webhook = |path| build(&registry, &json!({ "sink": "webhook", "url": format!("{}{path}", own.url()) }));
    assert_eq!(test(&webhook("/moved")).await, "");
    assert!(test(&webhook("/away")).await.contains("redirects to another host"));
    assert_eq!(other.connections(), 0);
}
