//! A managed cloud: tenants, their KurrentDB clusters and their integrations come and go on one router.
//!
//! Run it with `cargo run -p tidegate-example-platform`. It needs no outside service. Copy all files but this one and
//! `mocks.rs` for your own program.

mod console;
mod integrations;
mod mocks;
mod offer;
mod platform;
mod tenant;

use std::sync::Arc;

use axum::http::Method;
use tidegate::event::ControlPlaneEvent;
use tidegate::serde_json::{Value, json};
use tidegate::{Event, EventKind, Integration, Subscription, sink_fn};

use crate::programs::platform::mocks::{Accounts, Browser};
use crate::programs::platform::offer::Offer;
use crate::programs::platform::platform::Platform;
use crate::programs::platform::tenant::Database;

type Result<T = (), E = Box<dyn std::error::Error + Send + Sync>> = std::result::Result<T, E>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let state = tempfile::tempdir()?;
    let database = Database::default();

    let (at_acme, at_bolt, at_branch) =
        (mocks::accounts("acme").await, mocks::accounts("bolt").await, mocks::accounts("branch").await);
    let urls: Vec<String> = [&at_acme, &at_bolt, &at_branch].into_iter().flat_map(Accounts::urls).collect();
    let offer =
        Arc::new(Offer::new([&at_acme, &at_bolt, &at_branch].into_iter().flat_map(Accounts::addresses).collect()));
    let platform = Platform::start(state.path(), operator(), database.clone(), Arc::clone(&offer)).await?;
    let browser = Browser::open(platform.console(urls.clone())).await?;

    println!("Two customers sign up, and create their integrations. Each gets a cluster, and overloads it.");
    for (name, accounts, cluster) in [("acme", &at_acme, "acme-orders"), ("bolt", &at_bolt, "bolt-rides")] {
        database.insert(name).await;
        for (id, settings) in &accounts.settings {
            browser.send(Method::POST, &format!("/tenants/{name}/integrations/{id}"), settings).await?;
        }
        platform.add_cluster(name, mocks::overloaded_cluster(cluster).await?).await?;
    }
    mocks::wait_until(|| !at_acme.opsgenie.alerts().is_empty() && !at_bolt.opsgenie.alerts().is_empty()).await?;
    println!("  {}", platform.health("acme-orders").await?.summary());

    println!("The second cluster of bolt fails to provision.");
    platform.add_cluster("bolt", mocks::unprovisioned_cluster("bolt-billing")).await?;
    platform.notify("job-17", "bolt-billing", ControlPlaneEvent::InstancesProvisionFailed).await?;
    mocks::wait_until(|| at_bolt.slack.messages().len() >= 2).await?;

    println!("The second attempt succeeds, and bolt overloads that cluster too.");
    platform.finish_provisioning("bolt", "job-18", mocks::overloaded_cluster("bolt-billing").await?).await?;
    mocks::wait_until(|| at_bolt.opsgenie.alerts().len() >= 2).await?;

    println!("A third customer tries to read a file, an internal service and another tenant's cluster.");
    database.insert("crux").await;
    let settings = json!({
        "sink": "opsgenie", "api_key": { "file": "/etc/passwd" }, "endpoint": "https://vault.internal", "cluster_ids": ["bolt-rides"],
    });
    browser.send(Method::POST, "/tenants/crux/integrations/pager", &settings).await?;

    println!("The platform restarts, and finds settings for a sink that it no longer offers. The services show:");
    database.lock("crux").await?.integrations.insert("fax".to_owned(), json!({ "sink": "fax" }));
    drop(browser);
    platform.stop().await?;
    let platform = Platform::start(state.path(), operator(), database, offer).await?;
    let browser = Browser::open(platform.console(urls)).await?;
    at_acme.print();
    at_bolt.print();

    println!(
        "acme moves its pager to the account of a branch, edits and tests its chat, retries its dead letters, and deletes the chat."
    );
    let (pager, chat) = ("/tenants/acme/integrations/pager", "/tenants/acme/integrations/chat");
    browser.send(Method::PUT, pager, &at_branch.settings["pager"]).await?;
    mocks::wait_until(|| !at_branch.opsgenie.alerts().is_empty()).await?;
    browser.send(Method::GET, &format!("{pager}/status"), &Value::Null).await?;
    let mut edited = at_acme.settings["chat"].clone();
    (edited["token"], edited["min_severity"]) = ("".into(), "warning".into());
    browser.send(Method::PUT, chat, &edited).await?;
    browser.send(Method::GET, chat, &Value::Null).await?;
    browser.send(Method::POST, &format!("{chat}/test"), &Value::Null).await?;
    browser.send(Method::POST, &format!("{chat}/retry"), &Value::Null).await?;
    browser.send(Method::DELETE, chat, &Value::Null).await?;
    at_acme.print();
    at_branch.print();

    println!(
        "acme leaves, bolt deletes its first cluster, and crux deletes its invalid integration. The services show:"
    );
    browser.send(Method::DELETE, "/tenants/crux/integrations/fax", &Value::Null).await?;
    platform.remove_tenant("acme").await?;
    platform.remove_cluster("bolt", "bolt-rides").await?;
    platform.stop().await?;
    at_acme.print();
    at_branch.print();
    at_bolt.print();
    Ok(())
}

/// Returns the integration of the platform's own team. Replace its sink with your pager.
fn operator() -> Integration {
    let print = sink_fn("operator", |event| async move {
        if let Event::Issue(issue) = &*event {
            println!("  operator: {:?}: {}", issue.state, issue.summary);
        }
        Ok(())
    });
    Integration::new("operator", print, Subscription::new([EventKind::Issue]))
}
