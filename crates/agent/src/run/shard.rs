//! The life cycle of an agent with `[shared_state]`: standby, active, and standby again when the lease is lost.

mod contact;
mod machine;
mod member;
mod outage;
mod requests;
mod roster;
mod standby_watch;
mod term;

use std::sync::Arc;
use std::time::Duration;

use tidegate::config::SharedState;
use tidegate::postgres::{Database, Shard};
use tidegate::status::Bound;
use tokio::task::JoinSet;

pub(crate) use self::member::Member;
pub(crate) use self::outage::{Recipients, unfinished_outage};
pub(crate) use self::requests::{
    IS_STANDBY, agents_json, answer_on_standby, answer_when_stopped, describe_agents, probe, with_command_for_active,
};
pub(crate) use self::roster::{forget_folder, is_shard_folder};
use self::term::HeldLease;
pub(crate) use self::term::Term;
use crate::context::Context;
use crate::failure::{Failure, chain};
use crate::run::configuration::Configuration;
use crate::run::monitor;
use crate::run::reload::Reloader;
use crate::run::session::{Server, or_stopped};
use crate::run::stop::Stop;

/// How long a stop waits for the release of the lease, which otherwise expires.
const RELEASE: Duration = Duration::from_secs(3);

/// Returns the database of a configuration. It connects at the first use.
pub(crate) fn database(settings: &SharedState) -> Result<Database, Failure> {
    let invalid = |reason: String| Failure::Failed(format!("`shared_state.postgres`: {reason}"));
    Database::from_secret(settings.postgres().clone()).map_err(|error| invalid(chain(&error)))
}

/// Returns the shard of a configuration.
pub(crate) fn open(settings: &SharedState) -> Result<Shard, Failure> {
    Ok(database(settings)?.shard(settings.shard()).with_lease(settings.lease()))
}

/// Validates the URL of the database and the authorities, without a connection.
pub(crate) fn check(settings: &SharedState) -> Result<(), Failure> {
    database(settings).and(roster::peers(settings)).map(drop)
}

/// Fails if the agents would send tokens across the network unencrypted, without `allow_http`.
pub(crate) fn check_encryption(settings: &SharedState) -> Result<(), String> {
    let Some(authority) = settings.advertise().strip_prefix("http://") else { return Ok(()) };
    let host = authority.rsplit_once(':').filter(|_| !authority.ends_with(']')).map_or(authority, |(host, _)| host);
    if settings.allows_http() || tidegate::http::is_loopback(host) {
        return Ok(());
    }
    Err(format!(
        "`advertise` uses plain HTTP to {host}, which shows the tokens of the agents and their users to the network; set \
         `tls_certificate` and `tls_key` in `[status]` and write https://, or set `allow_http = true` in `[shared_state]`"
    ))
}

/// Runs until stopped. Returns a summary of the end.
pub(crate) async fn run(
    configuration: Configuration,
    member: Arc<Member>,
    watches_file: bool,
    has_status_line: bool,
    mut stop: Stop,
    context: &Context,
) -> Result<String, Failure> {
    // A hung router can block the main thread.
    let outage_thread = crate::run::threads::start("tidegate-outage")?;
    let start = configuration.start(context, async |reloader, plan| reloader.join(Arc::clone(&member), &plan).await);
    let (mut server, mut reloader) = match or_stopped(start, stop.signal()).await {
        Ok(started) => started?,
        Err(signal) => return Ok(format!("Stopped by {signal} before monitoring began.\n")),
    };
    let mut helpers = reloader.accept_requests(&mut stop, watches_file);
    member.spawn(&mut helpers, Arc::clone(&member).watch_peers());
    member.spawn(&mut helpers, contact::call_active(Arc::clone(&member)));
    helpers.spawn_on(outage::report(Arc::clone(&member)), &outage_thread);
    let end = loop {
        let (lease, standby) = match stand_by(&member, server, &mut reloader, &mut stop, context).await {
            Ok(acquired) => acquired,
            Err(end) => {
                member.leave(RELEASE).await;
                break end;
            }
        };
        let end = lead(&lease.term, standby, &mut reloader, &mut stop, has_status_line, context).await;
        lease.release(RELEASE, !matches!(end, Err(Failure::Router(_)))).await;
        match end {
            Err(Failure::Router(reason)) => member.report_loss(&reason),
            end => break end,
        }
        server = reloader.step_down()?;
    };
    helpers.shutdown().await;
    end
}

/// Serves as a standby until this agent has the lease. The error is the result of the program, if it ends first.
async fn stand_by(
    member: &Arc<Member>,
    server: Bound,
    reloader: &mut Reloader,
    stop: &mut Stop,
    context: &Context,
) -> Result<(HeldLease, Server), Result<String, Failure>> {
    let mut server = Server::start(Some(server));
    #[cfg(unix)]
    let mut watchdog = JoinSet::new();
    #[cfg(unix)]
    watchdog.spawn(crate::run::systemd::report_standby());
    let mut acquire = std::pin::pin!(member.acquire());
    let end = loop {
        tokio::select! {
            lease = &mut acquire => return Ok((lease, server)),
            next = reloader.next_on_standby() => server = Server::start(Some(next)),
            signal = stop.signal() => break Ok(format!("Stopped by {signal}. This agent was a standby.\n")),
            () = context.screen.gone() => break Err(Failure::Failed("standard output was closed; stopped".to_owned())),
        }
    };
    #[cfg(unix)]
    crate::run::systemd::report_stop();
    server.stop().await;
    Err(end)
}

/// Runs the router until the program stops, or until the term ends with [`Failure::Router`].
async fn lead(
    term: &Term,
    standby: Server,
    reloader: &mut Reloader,
    stop: &mut Stop,
    has_status_line: bool,
    context: &Context,
) -> Result<String, Failure> {
    let session = match Box::pin(or_stopped(reloader.take_over(term.clone()), stop.signal())).await {
        Ok(session) => session.map_err(|failure| Failure::Router(failure.to_string()))?,
        Err(signal) => return Ok(format!("Stopped by {signal} during a takeover.\n")),
    };
    // Its open requests may wait for the router, so they end in the background.
    drop(standby);
    let mut tests = JoinSet::new();
    tests.spawn(reloader.run_tests());
    Ok(monitor(session, reloader, stop, has_status_line, &context.screen).await?.summary())
}
