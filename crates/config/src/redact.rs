//! Masks secrets in unexpected places, such as a token under `channel_id` or a password in an address.

use tidegate_event::address::Address;

/// Prefixes of the secrets of Slack, Standard Webhooks and AWS.
const PREFIXES: [&str; 7] = ["xoxb-", "xoxp-", "xoxa-", "xoxe", "xapp-", "whsec_", "AKIA"];

/// The minimum length of a generated key. Names chosen by people that mix letters and digits are shorter.
const KEY_LENGTH: usize = 24;

/// Returns whether `text` contains something that looks like a secret.
pub(crate) fn holds_secret(text: &str) -> bool {
    // A password may contain the letters at which `redact` splits the text.
    redact(text) != text || Address::split(text).is_some_and(|address| address.rest.contains('@'))
}

/// Replaces everything in `text` that looks like a secret by `***`.
pub(crate) fn redact(text: &str) -> String {
    mask(text, words)
}

/// Replaces the passwords in the addresses and connection strings of `text` by `***`.
#[doc(hidden)]
pub fn without_passwords(text: &str) -> String {
    mask(text, str::to_owned)
}

/// Masks the addresses in `text`, and passes its other pieces through `other`.
fn mask(text: &str, other: fn(&str) -> String) -> String {
    let mask = |piece: &str| address(piece).or_else(|| login(piece)).unwrap_or_else(|| other(piece));
    without_password_options(text).split_inclusive(is_end).map(mask).collect()
}

/// The endings of the options that hold a password in a connection string. The former TCP client's option may have spaces
/// before its `=`.
const PASSWORD_OPTIONS: [&str; 7] =
    ["password=", "passwd=", "pwd=", "credentials=", "secret=", "usercredentials ", "user credentials ="];

/// Masks the value of such an option. A password can contain any separator, so the mask ends only at a quote or a line break.
fn without_password_options(text: &str) -> String {
    let (lower, mut masked, mut start) = (text.to_ascii_lowercase(), String::new(), 0);
    let next = |from: usize| {
        let rest = lower.get(from..)?;
        PASSWORD_OPTIONS.iter().filter_map(|name| Some(from + rest.find(name)? + name.len())).min()
    };
    while let Some(option) = next(start) {
        let rest = text.get(option..).unwrap_or_default().trim_start_matches(['=', ' ', '\\', '"']);
        let (value, length) = (text.len() - rest.len(), rest.find(['"', '`', '\n']).unwrap_or(rest.len()));
        masked.extend([text.get(start..value).unwrap_or_default(), if length > 0 { "***" } else { "" }]);
        start = value + length;
    }
    masked + text.get(start..).unwrap_or_default()
}

/// Masks a password that stands where the port belongs, because its `@` is missing or encoded.
fn without_false_port(hosts: &str) -> String {
    let is_port = |text: &str| {
        let text = text.trim_end_matches(|letter: char| !letter.is_alphanumeric());
        text.bytes().all(|byte| byte.is_ascii_digit()) || text.eq_ignore_ascii_case("port")
    };
    let has_password =
        |host: &str| !host.starts_with('[') && host.split_once(':').is_some_and(|(_, port)| !is_port(port));
    match hosts.split_once(':') {
        Some((user, _)) if hosts.split([',', ';']).any(has_password) => {
            format!("{user}:***{}", hosts.get(hosts.trim_end_matches(is_end).len()..).unwrap_or_default())
        }
        _ => hosts.to_owned(),
    }
}

/// Masks `user:password@` in an address without a scheme.
fn login(piece: &str) -> Option<String> {
    let (login, host) = piece.rsplit_once('@')?;
    let is_address = login.starts_with("mailto:") || login.starts_with("email:");
    (login.split_once(':').is_some_and(|(_, password)| !password.is_empty()) && !is_address)
        .then(|| format!("***@{}", words(host)))
}

/// Parts of the addresses of webhooks, after the host.
const WEBHOOK_PARTS: [&str; 4] = ["/webhooks/", "/hooks/", "sig=", "token="];

fn is_end(letter: char) -> bool {
    letter.is_whitespace() || matches!(letter, '"' | '\'' | '`')
}

/// Masks the user and password of an address, and the path of a chat's webhook, which is a secret as a whole.
fn address(piece: &str) -> Option<String> {
    let Address { scheme, rest } = Address::split(piece)?;
    // A password in a connection string may contain `/` or `?`.
    let is_http = scheme.get(..4).is_some_and(|start| start.eq_ignore_ascii_case("http"));
    let user = if is_http { 0 } else { rest.rfind('@').unwrap_or(0) };
    let is_path = |(at, letter): (usize, char)| at >= user && (is_end(letter) || "/?#".contains(letter));
    let start = rest.char_indices().find(|one| is_path(*one)).map_or(rest.len(), |(at, _)| at);
    let (authority, path) = rest.split_at(start);
    let (user, host) = authority.rsplit_once('@').map_or(("", authority), |(_, host)| ("***@", host));
    let is_webhook =
        host.eq_ignore_ascii_case("hooks.slack.com") || WEBHOOK_PARTS.iter().any(|part| path.contains(part));
    let path = if is_webhook && path.len() > 1 {
        format!("/***{}", path.get(path.trim_end_matches(is_end).len()..).unwrap_or_default())
    } else {
        words(path)
    };
    let host = if user.is_empty() { without_false_port(host) } else { host.to_owned() };
    Some(format!("{scheme}://{user}{host}{path}"))
}

fn words(text: &str) -> String {
    let mut words = String::with_capacity(text.len());
    let mut rest = text;
    while !rest.is_empty() {
        let word = rest.split(|letter: char| !is_of_key(letter)).next().unwrap_or_default();
        let is_marked = PREFIXES.iter().any(|prefix| word.len() > prefix.len() && word.starts_with(prefix));
        // A known prefix may be followed by base64, of which no part may be printed.
        let secret =
            if is_marked { rest.split(|letter| !is_of_base64(letter)).next().unwrap_or_default() } else { word };
        words.push_str(if is_marked || looks_secret(word) { "***" } else { word });
        let mut after = rest.get(secret.len()..).unwrap_or_default().chars();
        words.extend(after.next());
        rest = after.as_str();
    }
    words
}

fn is_of_base64(letter: char) -> bool {
    is_of_key(letter) || matches!(letter, '+' | '/' | '=')
}

fn is_of_key(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_')
}

fn looks_secret(word: &str) -> bool {
    let all = |is: fn(&char) -> bool| word.chars().all(|letter| is(&letter));
    let any = |is: fn(&char) -> bool| word.chars().any(|letter| is(&letter));
    let mixed = any(char::is_ascii_digit) && any(char::is_ascii_alphabetic);
    (word.len() >= KEY_LENGTH && mixed && all(char::is_ascii_alphanumeric))
        || (word.len() == 36 && all(|letter| letter.is_ascii_hexdigit() || *letter == '-'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn masks_secrets_and_keeps_other_text() {
        for (text, shown) in [
            ("found `xoxb-1-abc`; expected", "found `***`; expected"),
            ("the file /etc/xoxb-1: it does not exist", "the file /etc/***: it does not exist"),
            ("https://hooks.slack.com/services/T0/B0/x\n", "https://hooks.slack.com/***\n"),
            ("\"https://HOOKS.slack.com?a=b\"", "\"https://HOOKS.slack.com/***\""),
            ("https://ops:pass@proxy.example:8080/a", "https://***@proxy.example:8080/a"),
            ("esdb://ops:pa/s?@a,b:2113?tls=false", "esdb://***@a,b:2113?tls=false"),
            ("https://a.example/v1/0123456789abcdef0123456789abcdef", "https://a.example/v1/***"),
            ("`whsec_dGlkZW/dhdGUt+0YW5jZS1zZWNyZXQ=`, a", "`***`, a"),
            ("`ops:pass@node1:2113` is", "`***@node1:2113` is"),
            (
                "`GossipSeeds=a:1; DefaultUserCredentials=ops:p; w;x=1` is",
                "`GossipSeeds=a:1; DefaultUserCredentials=***` is",
            ),
            ("\"host=a PASSWORD='p w'\" or \"https://a/?pwd=p\"", "\"host=a PASSWORD=***\" or \"https://a/?pwd=***\""),
            ("a:1; DefaultUserCredentials = ops:p", "a:1; DefaultUserCredentials = ***"),
            ("a:1;DefaultUserCredentials=\"ops:p\";x=1", "a:1;DefaultUserCredentials=\"***\";x=1"),
            ("`esdb://ops:pass` or http://ops:pass%40a:2113/x", "`esdb://ops:***` or http://ops:***/x"),
            ("whsec_a/b, xoxb-1 and AKIA2", "***, *** and ***"),
            ("eb243592-faa2-4ba2-a551-1afdf565c889", "***"),
        ] {
            assert_eq!(redact(text), shown);
            assert!(holds_secret(text));
        }
        for text in [
            "",
            "unknown sink `slak`; did you mean `slack`?",
            "https://slack.com/api/chat.postMessage",
            "plain http to a.example would show secrets to the network; use https, or set `allow_http`",
            "it must begin with whsec_, followed by base64",
            "my-cluster-of-production-2026-in-europe",
            "found 123456789012345678901234567890",
            "/var/lib/tidegate/state — ß",
            "anna@example.com, mailto:anna@example.com and password=\"",
            "esdb://a:1,b:2, http://[::1]:2113: or https://HOST:PORT.",
            "TIDEGATE_SLACK_TOKEN_OF_OPS_2",
        ] {
            assert_eq!(redact(text), text);
        }
    }

    #[test]
    fn masks_the_path_and_query_of_webhooks() {
        for rest in ["api/webhooks/1/s3c-r_et", "invoke?sig=s3c-r_et", "v1/spaces/A/messages?key=k&token=s3c-r_et"] {
            assert_eq!(redact(&format!("https://chat.example/{rest}")), "https://chat.example/***");
        }
    }
}
