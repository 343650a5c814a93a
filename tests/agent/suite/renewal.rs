//! Renews the file of each path setting in the schema while its component is in use.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use rcgen::{CertifiedKey, KeyPair, generate_simple_self_signed};
use rustls::crypto::ring::default_provider;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig, ServerConnection};
use serde_json::Value;
use tidegate::base::Secret;
use tidegate::config::{Config, Plan, Registry};
use tidegate::status::Peers;

use crate::common::site::Site;

/// A server that only counts successful handshakes. It and its clients have the same self-signed certificate.
struct Server {
    port: u16,
    state: Arc<Mutex<(Option<Arc<ServerConfig>>, usize)>>,
}

impl Server {
    fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let server = Self { port: listener.local_addr().expect("an address").port(), state: Arc::default() };
        let state = Arc::clone(&server.state);
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let mut state = state.lock().expect("no panic");
                let mut tls = ServerConnection::new(state.0.clone().expect("a certificate")).expect("valid");
                let _ = tls.complete_io(&mut stream);
                state.1 += usize::from(!tls.is_handshaking());
            }
        });
        server
    }

    fn renew(&self, needs_client: bool) -> CertifiedKey<KeyPair> {
        let issued = generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
        let mut roots = RootCertStore::empty();
        roots.add(issued.cert.der().clone()).expect("valid");
        let clients = WebPkiClientVerifier::builder_with_provider(roots.into(), default_provider().into());
        let clients = if needs_client { clients } else { clients.allow_unauthenticated() };
        let config = ServerConfig::builder_with_provider(default_provider().into())
            .with_safe_default_protocol_versions()
            .expect("supported versions")
            .with_client_cert_verifier(clients.build().expect("valid"))
            .with_single_cert(
                vec![issued.cert.der().clone()],
                PrivateKeyDer::Pkcs8(issued.signing_key.serialize_der().into()),
            );
        self.state.lock().expect("no panic").0 = Some(config.expect("valid").into());
        issued
    }

    async fn is_reached_by(&self, client: &Client) -> bool {
        client.connect(self.port).await;
        std::mem::take(&mut self.state.lock().expect("no panic").1) > 0
    }
}

enum Client {
    Component(Box<Plan>),
    Agent(Peers),
}

impl Client {
    fn new(component: &str, keys: &BTreeSet<String>, port: u16, site: &Site) -> Self {
        let url = format!("'https://127.0.0.1:{port}'");
        let source = format!("[[source]]\ntype = '{component}'\n");
        let sink = format!("[[integration]]\nname = 'tested'\nsink = '{component}'\n");
        let section = match component {
            "check" => format!("[[check]]\nname = 'page'\nhttp = {url}"),
            "kurrentdb" => format!("{source}cluster = 'orders'\nnodes = {url}"),
            "prometheus" => format!("{source}cluster = 'orders'\ntargets = [{url}]"),
            "email" => format!(
                "{sink}host = '127.0.0.1'\nport = {port}\ntls = 'implicit'\nfrom = 'a@b.test'\nto = ['c@b.test']"
            ),
            "otlp" => format!("{sink}endpoint = {url}"),
            "tidegate" => format!("{sink}urls = [{url}]\ntoken = 'a-token'"),
            "webhook" => format!("{sink}url = {url}"),
            "shared_state" => {
                let peers = Peers::from_ca_file("a", Secret::literal("a-token"), Some(&site.path("ca_file")));
                return Self::Agent(peers.expect("valid"));
            }
            _ => panic!("{component} has the file settings {keys:?}; test their renewal here"),
        };
        let files = keys.iter().map(|key| format!("{key} = '{key}'")).collect::<Vec<_>>().join("\n");
        let path = site
            .write("tidegate.toml", format!("{section}\n{files}\n[[integration]]\nname = 'print'\nsink = 'console'\n"));
        let plan = Config::read(path).and_then(|config| config.build(&Registry::standard()));
        Self::Component(Box::new(plan.unwrap_or_else(|errors| panic!("{errors}"))))
    }

    async fn connect(&self, port: u16) {
        match self {
            Self::Agent(peers) => {
                _ = peers.role_of(&format!("https://127.0.0.1:{port}"), crate::common::TIME_LIMIT).await;
            }
            Self::Component(plan) => {
                for source in plan.sources() {
                    source.inspect().await;
                }
                let _ = plan.integrations()[0].integration().sink().probe().await;
            }
        }
    }
}

/// Returns each table with path settings: its type or name, and these keys.
fn path_settings(name: &str, schema: &Value) -> Vec<(String, BTreeSet<String>)> {
    let mut found = Vec::new();
    let mut keys = BTreeSet::new();
    for (key, inner) in schema["properties"].as_object().into_iter().flatten() {
        keys.extend(
            inner["description"].as_str().is_some_and(|text| text.contains("a path in quotes")).then(|| key.clone()),
        );
        found.extend(path_settings(key, inner));
    }
    for inner in schema["anyOf"].as_array().into_iter().flatten().chain(schema.get("items")) {
        found.extend(path_settings(name, inner));
    }
    let kind = ["type", "sink"].into_iter().find_map(|key| schema["properties"][key]["anyOf"][0]["enum"][0].as_str());
    found.extend((!keys.is_empty()).then(|| (kind.unwrap_or(name).to_owned(), keys)));
    found
}

/// Writes a share of each file, in percent.
fn install(site: &Site, issued: &CertifiedKey<KeyPair>, keys: &BTreeSet<String>, share: usize) {
    for key in keys {
        let pem = if key == "client_key" { issued.signing_key.serialize_pem() } else { issued.cert.pem() };
        site.write(key, &pem[..pem.len() * share / 100]);
    }
}

#[tokio::test]
async fn each_client_uses_renewed_files_and_outlives_unfinished_ones() {
    let mut settings = path_settings("", &Registry::standard().schema());
    // `tls.rs` and `node_setup.rs` renew the servers' certificates, and the path of `tail` leads to logs.
    settings.retain(|(component, _)| !["status", "agents", "tail"].contains(&component.as_str()));
    assert!(settings.len() >= 8, "{settings:?}");
    for (component, keys) in settings {
        let (site, server) = (Site::new(""), Server::start());
        let needs_client = keys.contains("client_key");
        let first = server.renew(needs_client);
        install(&site, &first, &keys, 100);
        let client = Client::new(&component, &keys, server.port, &site);
        for share in [0, 50, 100] {
            install(&site, &first, &keys, share);
            assert!(server.is_reached_by(&client).await, "{component} with {share} % of its files");
        }
        let second = server.renew(needs_client);
        assert!(!server.is_reached_by(&client).await, "{component} trusts an unknown certificate");
        install(&site, &second, &keys, 100);
        assert!(server.is_reached_by(&client).await, "{component} after the renewal");
        site.write("ca_file", "");
        let reloaded = Client::new(&component, &keys, server.port, &site);
        assert!(server.is_reached_by(&reloaded).await, "{component} after a reload with an empty file");
        fs::remove_file(site.path("ca_file")).expect("removed");
        assert!(server.is_reached_by(&client).await, "{component} without its file");
    }
}
