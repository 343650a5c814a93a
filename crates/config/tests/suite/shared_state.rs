//! `[shared_state]`.

use std::time::Duration;

use tidegate_config::{Config, Registry, SharedState};

fn build(status: &str, advertise: &str) -> Result<SharedState, String> {
    let text = format!(
        "[status]\nlisten = \"127.0.0.1:2115\"\n{status}\n[shared_state]\npostgres = \"postgres://db\"\n\
         token = \"0123456789abcdef\"\nadvertise = {advertise:?}\n[[integration]]\nname = \"ops\"\nsink = \"console\"\n"
    );
    let config = Config::parse("tidegate.toml", text).expect("valid TOML");
    let plan = config.build(&Registry::standard()).map_err(|errors| errors.to_string())?;
    Ok(plan.shared_state().expect("configured").clone())
}

#[test]
fn the_name_follows_from_the_address() {
    for (written, address, name) in [
        ("HTTPS://agent1:2115/", "https://agent1:2115", "agent1:2115"),
        ("http://[::1]:2115", "http://[::1]:2115", "[::1]:2115"),
        ("https://agent1", "https://agent1", "agent1"),
    ] {
        let shared = build("", written).expect("valid");
        assert_eq!((shared.advertise(), shared.name()), (address, name));
        assert_eq!((shared.shard(), shared.lease()), ("default", Duration::from_secs(10)));
    }
}

#[test]
fn rejects_settings_with_which_agents_cannot_reach_or_trust_each_other() {
    for (status, advertise, expected) in [
        ("", "agent1:2115", "does not start with"),
        ("", "https://agent1/tidegate", "only a host and a port"),
        ("", "https://agent1:70000", "invalid port"),
        ("", "https://[::]:2115", "names no machine"),
        ("tls_certificate = \"a.pem\"\ntls_key = \"a.key\"", "http://agent1", "write https://"),
        ("token = \"other\"\nread_token = \"0123456789abcdef\"", "http://agent1", "readers could act as agents"),
    ] {
        let error = build(status, advertise).expect_err("invalid");
        assert!(error.contains(expected), "{advertise}: {error}");
    }
}
