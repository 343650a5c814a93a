use tidegate_sink::{Registration, Setup};

const CREDENTIALS: &str = r#"# Without these, the role of this machine or the AWS environment variables are used.
# access_key_id = { file = "aws-key-id" }
# secret_access_key = { file = "aws-secret" }
"#;

/// Adds the form of an access key, and a setup with `keys` whose destination is the region. A tenant must set the region
/// and both keys, and cannot set a profile.
pub fn with_aws_setup<C>(mut registration: Registration<C>, keys: &str) -> Registration<C> {
    registration.metadata.machine_defaults = &["region", "access_key_id", "secret_access_key"];
    registration.metadata.machine_keys = &["profile"];
    let setup = Setup::new(format!("{keys}{CREDENTIALS}")).with_destination("AWS region, such as eu-west-1");
    let is_key_id = |text: &str| text.starts_with("AKIA") || text.starts_with("ASIA");
    registration.with_credential("access_key_id", "the ID of an AWS access key", is_key_id).with_setup(setup)
}
