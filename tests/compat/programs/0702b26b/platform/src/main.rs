//! A managed cloud: tenants, their KurrentDB clusters and their integrations come and go on one router.
//!
//! Run it with `cargo run -p tidegate-example-platform`. It needs no outside service. Copy `platform.rs` and `tenant.rs`
//! for your own program.

mod mocks;
mod platform;
mod tenant;

use tidegate::base::Secret;
use tidegate::event::ControlPlaneEvent;
use tidegate::{Event, EventKind, Integration, Subscription, sink_fn};

use crate::commit_0702b26b::platform::platform::Platform;
use crate::commit_0702b26b::platform::tenant::{Service, Tenant};

type Result<T = (), E = Box<dyn std::error::Error + Send + Sync>> = std::result::Result<T, E>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let state = tempfile::tempdir()?;
    let platform = Platform::start(state.path(), operator(), &[]).await?;

    println!("Two customers sign up. Each gets a cluster, and overloads it.");
    let (mut acme, at_acme) = mocks::customer("acme").await;
    let (mut bolt, at_bolt) = mocks::customer("bolt").await;
    for (tenant, cluster) in [(&mut acme, "acme-orders"), (&mut bolt, "bolt-rides")] {
        platform.add_tenant(tenant).await?;
        platform.add_cluster(tenant, mocks::overloaded_cluster(cluster).await?).await?;
    }
    mocks::wait_until(|| !at_acme.opsgenie.alerts().is_empty() && !at_bolt.opsgenie.alerts().is_empty()).await?;
    println!("  {}", platform.health("acme-orders").await?.summary());

    println!("The second cluster of bolt fails to provision.");
    platform.add_cluster(&mut bolt, mocks::unprovisioned_cluster("bolt-billing")).await?;
    platform.notify("job-17", "bolt-billing", ControlPlaneEvent::InstancesProvisionFailed).await?;
    mocks::wait_until(|| at_bolt.slack.messages().len() >= 2).await?;

    println!("The second attempt succeeds, and bolt overloads that cluster too.");
    platform.finish_provisioning(&mut bolt, "job-18", mocks::overloaded_cluster("bolt-billing").await?).await?;
    mocks::wait_until(|| at_bolt.opsgenie.alerts().len() >= 2).await?;

    println!("A third customer enters an invalid address.");
    let pager = Service::Opsgenie { url: "opsgenie".to_owned(), key: Secret::literal("key") };
    let crux = Tenant { name: "crux".to_owned(), clusters: Vec::new(), services: vec![pager] };
    platform.add_tenant(&crux).await?;

    println!("The platform restarts. The services show:");
    platform.stop().await?;
    let platform = Platform::start(state.path(), operator(), &[&crux, &acme, &bolt]).await?;
    at_acme.print();
    at_bolt.print();

    println!("acme leaves, and bolt deletes its first cluster. The services show:");
    platform.remove_tenant(acme).await?;
    platform.remove_cluster(&mut bolt, "bolt-rides").await?;
    platform.stop().await?;
    at_acme.print();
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
