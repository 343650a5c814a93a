//! The errors for invalid settings.

use std::time::Duration;

use tidegate_base::Secret;
use tidegate_sink::Sink as _;
use tidegate_sink_email::EmailConfig;

fn refused_key(change: impl FnOnce(&mut EmailConfig)) -> Option<&'static str> {
    let mut config = crate::config(25);
    change(&mut config);
    config.build_sink().err().map(|error| error.key())
}

#[test]
fn no_setting_adds_a_command_or_a_header() {
    for separator in ["\r\n", "\n", "\r", "\0", "\u{b}", "\u{c}", "\u{1c}", "\u{85}", "\u{2028}"] {
        let text = format!("a{separator}b");
        assert_eq!(refused_key(|config| config.hello = Some(text.clone())), Some("hello"));
        assert_eq!(refused_key(|config| config.headers = [(text.clone(), "a".into())].into()), Some("headers"));
        assert_eq!(refused_key(|config| config.headers = [("A".into(), text.clone())].into()), Some("headers"));
        assert_eq!(refused_key(|config| config.to = vec![format!("{text}@example.com")]), Some("to"));
    }
    assert_eq!(refused_key(|config| config.from = Some("\"a\nb\" <a@example.com>".into())), Some("from"));
}

#[test]
fn addresses_are_plain() {
    for address in ["", "ops", "\"d \"@example.com", "\"d\"@example.com", "a@[x]", "a@bücher.example", "a@b c@d"] {
        assert_eq!(refused_key(|config| config.to = vec![address.into()]), Some("to"), "{address}");
    }
    for address in ["root@localhost", "a+b@example.com, c@example.com", "\"Ops, DB\" <o'neil@example.com>"] {
        assert_eq!(refused_key(|config| config.to = vec![address.into()]), None, "{address}");
    }
}

#[test]
fn an_error_names_its_setting() {
    assert_eq!(refused_key(|config| config.host = None), Some("host"));
    assert_eq!(refused_key(|config| config.host = Some("smtp.example.com:587".into())), Some("host"));
    assert_eq!(refused_key(|config| config.host = Some("smtp.example.com".into())), Some("tls"));
    assert_eq!(refused_key(|config| config.port = Some(0)), Some("port"));
    assert_eq!(refused_key(|config| config.from = Some("a@example.com, b@example.com".into())), Some("from"));
    assert_eq!(refused_key(|config| config.to.clear()), Some("to"));
    assert_eq!(refused_key(|config| config.username = None), Some("username"));
    assert_eq!(refused_key(|config| config.password = None), Some("password"));
    assert_eq!(refused_key(|config| config.oauth_client_secret = Some(Secret::literal("a"))), Some("oauth_token_url"));
    assert_eq!(refused_key(|config| config.headers = [("subject".into(), "a".into())].into()), Some("headers"));
    assert_eq!(refused_key(|config| config.ca_file = Some("Cargo.toml".into())), Some("ca_file"));
    assert_eq!(refused_key(|config| config.timeout = Some(Duration::ZERO)), Some("timeout"));
}

#[test]
fn the_destination_changes_with_the_recipients_but_not_with_their_order() {
    let destination = |to: &str| {
        let mut config = crate::config(25);
        config.to = vec![to.into()];
        config.build_sink().expect("a sink").profile().destination().to_string()
    };
    assert_eq!(destination("Ops <a@example.com>"), "email:a@example.com");
    assert_eq!(destination("a@example.com,b@example.com"), destination("b@example.com, a@example.com"));
    assert_ne!(destination("a@example.com,b@example.com"), destination("a@example.com,c@example.com"));
}

#[test]
fn the_setup_has_the_server_the_sender_and_the_recipients() {
    let setup = tidegate_sink_email::registration().metadata.setup.expect("a setup");
    let keys = setup.keys_for_answer("h,f@h,a@h,b@h", |text| format!("'{text}'"), "'p'");
    assert_eq!(keys, "host = 'h'\nusername = 'f@h'\npassword = 'p'\nfrom = 'f@h'\nto = ['a@h,b@h']\n");
}
