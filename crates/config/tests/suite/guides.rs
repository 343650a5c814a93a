//! Every TOML block in the README and in `docs` is a valid configuration.

use std::fs;
use std::path::Path;

use tidegate_config::Config;
use tidegate_harness::manual::pages;

use crate::pager::registry;

/// Valid secrets for the keys in the documentation, which refer to variables and files that do not exist here.
const SECRETS: [(&str, &str); 12] = [
    ("access_key_id", "AKIA0123456789ABCDEF"),
    ("secret_access_key", "0123456789/0123456789+0123456789"),
    ("session_token", "0123456789"),
    ("token", "xoxb-0123456789abcdef"),
    ("url", "https://hooks.slack.com/services/T0/B0/x"),
    ("api_key", "eb243592-faa2-4ba2-a551-1afdf565c889"),
    ("routing_key", "0123456789abcdef0123456789abcdef"),
    ("secret", "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3"),
    ("password", "changeit"),
    ("postgres", "postgres://tidegate:changeit@localhost/orders"),
    ("pin", "1234"),
    ("service_account_key", r#"{\"client_email\":\"\",\"private_key\":\"\",\"token_uri\":\"\"}"#),
];

/// The source for a block that starts with a consumer.
const SOURCE: &str = "[[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\nnodes = [\"http://localhost:2113\"]\n";

/// Returns the TOML blocks of a page. Blocks that belong into a `Cargo.toml` are left out.
fn blocks(page: &str) -> impl Iterator<Item = &str> {
    let blocks = page.split("\n```toml\n").skip(1).filter_map(|rest| rest.split("\n```").next());
    blocks.filter(|block| !block.contains("dependencies]") && !block.contains("[package]"))
}

/// Replaces `{ env = "…" }` and `{ file = "…" }` by a secret that is valid for the key before it.
fn with_secrets(block: &str) -> String {
    let mut text = String::new();
    let mut rest = block;
    while let Some(start) = ["{ env = ", "{ file = "].iter().filter_map(|reference| rest.find(reference)).min() {
        let (before, reference) = rest.split_at(start);
        text.push_str(before);
        let key = |(key, _): &&(&str, &str)| text.rfind(&format!("{key} = "));
        let (_, secret) = SECRETS.iter().max_by_key(key).expect("there are secrets");
        // The tokens of the status page and of node agents must differ from the others.
        let (name, after) = reference.split_once('}').expect("a closing brace");
        let is_own = text.ends_with("read_token = ") || text.contains("[status.users]") || name.contains("node-token");
        let secret = if is_own { name.split('"').nth(1).expect("a name") } else { secret };
        text.extend(["\"", secret, "\""]);
        rest = after;
    }
    text + rest
}

#[test]
fn examples_in_the_documentation_are_valid() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut checked = 0;
    for path in pages(&root.join("docs")).into_iter().chain([root.join("README.md")]) {
        let page = fs::read_to_string(&path).expect("UTF-8");
        for block in blocks(&page) {
            let mut text = with_secrets(block);
            if text.starts_with("[[source.consumer]]") {
                text.insert_str(0, SOURCE);
            }
            if !text.contains("[[integration]]") {
                text.push_str("\n[[integration]]\nname = \"example\"\nsink = \"console\"\n");
            }
            let plan = Config::parse(&path.display().to_string(), text).and_then(|config| config.build(&registry()));
            assert!(plan.is_ok(), "{}", plan.err().map(|errors| errors.to_string()).unwrap_or_default());
            checked += 1;
        }
    }
    assert!(checked >= 10, "only {checked} examples found");
}
