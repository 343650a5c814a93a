//! Receives tidegate webhooks and prints new events.
//!
//! | variable | value |
//! |---|---|
//! | `WEBHOOK_SECRET` | the secret, or several separated by spaces |
//! | `LISTEN` | the address to listen on, default `127.0.0.1:8080` |
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

use std::error::Error;

use crate::programs::webhook_receiver::{Verifier, app};
use tokio::net::TcpListener;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let secrets = std::env::var("WEBHOOK_SECRET").map_err(|_| "set WEBHOOK_SECRET to the secret (whsec_…)")?;
    let verifier = Verifier::new(secrets.split_whitespace())?;
    let address = std::env::var("LISTEN").unwrap_or_else(|_| "127.0.0.1:8080".to_owned());
    let listener = TcpListener::bind(&address).await?;
    println!("listening on http://{}/hook", listener.local_addr()?);
    axum::serve(listener, app(verifier, |line| println!("{line}"))).await?;
    Ok(())
}
