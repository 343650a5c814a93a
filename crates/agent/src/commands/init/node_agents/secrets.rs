//! The token of the node agents, and the certificate of their central agent.

use std::path::Path;

use rcgen::{CertificateParams, DnType, KeyPair};
use tidegate::base::{Revealed, Secret, SecretErrorKind};
use tidegate::config::{ConfiguredSource, Plan};
use tidegate::http::tls::plain_pem;

use super::address::Address;
use super::changes::Changes;
use super::owner::Owner;
use crate::failure::Failure;
use crate::own_token::random_token;
use crate::run::certificate;
use crate::run::socket::ServerKind;

pub(super) const TOKEN_FILE: &str = "node-token";
pub(super) const CERTIFICATE_FILE: &str = "node-agents.crt";
pub(super) const KEY_FILE: &str = "node-agents.key";

/// Creates the secrets that are missing next to `config`, unless it uses others. Returns the names of their files.
pub(super) fn create_missing(
    config: &Path,
    plan: &Plan,
    address: &Address,
    changes: &mut Changes,
) -> Result<Vec<&'static str>, Failure> {
    let [token, certificate, key] = [TOKEN_FILE, CERTIFICATE_FILE, KEY_FILE].map(|name| config.with_file_name(name));
    let mut files = Vec::new();
    let has_token =
        plan.agents_source().and_then(ConfiguredSource::agents).is_some_and(|(_, own)| own.reveal().is_ok());
    let is_revoked =
        Secret::from_file(&token).reveal_current().is_err_and(|error| error.kind() == SecretErrorKind::Empty);
    if !has_token && (is_revoked || !token.exists()) {
        files.push((TOKEN_FILE, random_token().map_err(|error| Failure::failed(&error))?));
    }
    let are_ours = plan.node_listener().is_none_or(|own| own.certificate == certificate && own.key == key);
    if are_ours && !(certificate.exists() && key.exists()) {
        let pair = new_certificate(&address.host).map_err(|error| Failure::failed(&error))?;
        files.extend([CERTIFICATE_FILE, KEY_FILE].into_iter().zip(pair));
    }
    let owner = Owner::of(config).map_err(|error| Failure::failed(&error))?;
    files
        .into_iter()
        .map(|(name, text)| changes.write(&config.with_file_name(name), text, owner).map(|()| name))
        .collect()
}

/// Returns a self-signed certificate and its key. It is valid until the year 4096, because nothing would renew it.
fn new_certificate(host: &str) -> Result<[String; 2], rcgen::Error> {
    let (key, mut params) = (KeyPair::generate()?, CertificateParams::new([host.to_owned()])?);
    params.distinguished_name.push(DnType::CommonName, "tidegate central agent");
    Ok([params.self_signed(&key)?.pem(), key.serialize_pem()])
}

/// The secrets for all nodes.
pub(super) struct Shared {
    /// A node gets only the token of its cluster, which is derived from this one.
    pub(super) token: Revealed,
    pub(super) certificate: Vec<u8>,
}

impl Shared {
    /// Reads those of the source `agents`. Its certificate must be valid for `address`.
    pub(super) fn read(plan: &Plan, address: &Address) -> Result<Self, Failure> {
        let agents = plan.agents_source().and_then(ConfiguredSource::agents);
        let (Some((_, token)), Some(listener), Some(tls)) =
            (agents, plan.node_listener(), certificate::read_valid(ServerKind::NodeAgents, plan)?)
        else {
            return Err(Failure::Failed("the source `agents` has no `listen`".to_owned()));
        };
        let refuse = |problem: &str| Err(Failure::Failed(format!("{} {problem}", listener.certificate.display())));
        if !tls.is_for_host(&address.host) {
            return refuse(&format!(
                "is not valid for {}; use the same host as before, or delete the file and install every node again",
                address.host
            ));
        }
        let certificate = plain_pem(&std::fs::read(&listener.certificate).map_err(|error| Failure::failed(&error))?);
        if String::from_utf8_lossy(&certificate).contains("PRIVATE KEY") {
            return refuse("contains a private key, which the nodes must not get; move it to a file of its own");
        }
        Ok(Self { token: token.reveal().map_err(|error| Failure::failed(&error))?, certificate })
    }
}
