//! Each test sets up its source and the later ones, and then renews the credentials. No test opens a socket.

use std::fs;
use std::process::Command;
use std::time::Duration;

use aws_smithy_runtime_api::client::http::{HttpConnector, HttpConnectorFuture, SharedHttpConnector, http_client_fn};
use aws_smithy_runtime_api::client::orchestrator::{HttpRequest, HttpResponse};
use aws_smithy_types::body::SdkBody;
use tidegate_base::{Clock, Secret};
use tidegate_testkit::ManualClock;

use super::*;
use crate::chain::innermost;
use crate::{AwsBuilder, AwsConnection};

type Variables = &'static [(&'static str, &'static str)];

const KEYS: Variables = &[("AWS_ACCESS_KEY_ID", "environment"), ("AWS_SECRET_ACCESS_KEY", "secret")];
const WEB: Variables = &[("AWS_WEB_IDENTITY_TOKEN_FILE", "token"), ("AWS_ROLE_ARN", "arn:aws:iam::1:role/web")];
const CONTAINER: Variables = &[
    ("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1/container"),
    ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "token"),
];

/// STS and the metadata services. The ID of a key names its source and the token or key of the request.
#[derive(Debug, Clone)]
struct Services(ManualClock);

impl HttpConnector for Services {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let end = (self.0.system_time() + Duration::from_hours(1)).format("%Y-%m-%dT%H:%M:%SZ").to_string();
        let json =
            |id: String| format!(r#"{{"AccessKeyId":"{id}","SecretAccessKey":"s","Token":"t","Expiration":"{end}"}}"#);
        let xml = |action: &str, source: &str, rest: &str| {
            let id = rest.split(['&', '/']).next().expect("a value");
            format!(
                "<{action}Response><{action}Result><Credentials><AccessKeyId>{source}-{id}</AccessKeyId>\
                 <SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>{end}</Expiration>\
                 </Credentials></{action}Result></{action}Response>"
            )
        };
        let form = String::from_utf8_lossy(request.body().bytes().unwrap_or_default());
        let authorization = request.headers().get("authorization").unwrap_or_default();
        let body = if let Some((_, rest)) = form.split_once("WebIdentityToken=") {
            xml("AssumeRoleWithWebIdentity", "web", rest)
        } else if let Some((_, rest)) = authorization.split_once("Credential=") {
            xml("AssumeRole", "role", rest)
        } else if request.uri().ends_with("/container") {
            json(format!("container-{authorization}"))
        } else if request.uri().ends_with("/machine") {
            json(format!("machine-{}", fs::read_to_string("token").expect("a token")))
        } else {
            "machine".to_owned()
        };
        let mut response = HttpResponse::new(200_u16.try_into().expect("a status"), SdkBody::from(body));
        response.headers_mut().insert("x-aws-ec2-metadata-token-ttl-seconds", "21600");
        HttpConnectorFuture::ready(Ok(response))
    }
}

/// Runs the current test in a process with its own folder and variables. Returns `true` in that process.
fn isolated(variables: &[Variables]) -> bool {
    if variable("ISOLATED_AWS_TEST").is_some() {
        return true;
    }
    let name = std::thread::current().name().expect("the name of the test").to_owned();
    let folder = env::temp_dir().join(format!("tidegate-aws-{}-{name}", std::process::id()));
    fs::create_dir_all(&folder).expect("a folder");
    let output = Command::new(env::current_exe().expect("the test program"))
        .args(["--exact", name.as_str()])
        .current_dir(&folder)
        .env_clear()
        .envs(env::vars().filter(|(name, _)| !name.starts_with("AWS_")))
        .env("ISOLATED_AWS_TEST", "1")
        .envs([("AWS_SHARED_CREDENTIALS_FILE", "credentials"), ("AWS_CONFIG_FILE", "config")])
        .envs(["AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_ENDPOINT_URL_STS"].map(|name| (name, "http://127.0.0.1")))
        .envs(variables.concat())
        .output()
        .expect("a process");
    fs::remove_dir_all(&folder).expect("removed");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains(" 1 passed"), "{text}");
    false
}

fn keys(profile: &str, id: &str) -> String {
    format!("[{profile}]\naws_access_key_id = {id}\naws_secret_access_key = secret\n")
}

/// Returns the key ID or the error of two searches, an hour apart. `@` in the files is 1 and then 2.
async fn found(builder: AwsBuilder, credentials: &str, config: &str) -> Vec<String> {
    let clock = ManualClock::new();
    let services = Services(clock.clone());
    let client = http_client_fn(move |_, _| SharedHttpConnector::new(services.clone()));
    let aws =
        builder.with_region("eu-west-1").with_clock(clock.clone()).with_http_client(client).build().expect("valid");
    let output = r#"{"Version":1,"AccessKeyId":"process-@","SecretAccessKey":"s"}"#;
    let mut ids = Vec::new();
    for round in ["1", "2"] {
        for (file, text) in [("credentials", credentials), ("config", config), ("token", "@"), ("output", output)] {
            fs::write(file, text.replace('@', round).replace("default1", "default")).expect("written");
        }
        let source = Box::pin(aws.config()).await.expect("a region").credentials_provider().expect("a source");
        let result = source.provide_credentials().await;
        ids.push(result.map_or_else(|error| innermost(&error), |key| key.access_key_id().to_owned()));
        clock.advance(Duration::from_hours(1));
    }
    ids
}

fn unnamed() -> AwsBuilder {
    AwsConnection::builder()
}

fn audit() -> AwsBuilder {
    unnamed().with_profile("audit")
}

const ROLE: &str = "[default]\nrole_arn = arn:aws:iam::1:role/a\nsource_profile = base\n";
const PROCESS: &str = "[default]\ncredential_process = cat output\n";

#[tokio::test]
async fn configured_keys_come_first() {
    if isolated(&[KEYS, WEB, CONTAINER]) {
        let builder = unnamed().with_keys(Secret::from_file("token"), Secret::literal("secret"));
        assert_eq!(found(builder, &keys("default", "file-@"), "").await, ["1", "2"]);
    }
}

#[tokio::test]
async fn named_profile_ignores_the_environment() {
    if isolated(&[KEYS, WEB, CONTAINER]) {
        assert_eq!(found(audit(), &keys("audit", "audit-@"), "").await, ["audit-1", "audit-2"]);
        assert_eq!(found(audit(), "", "[profile audit]\nregion = eu-west-1\n").await, ["container-1", "container-2"]);
    }
}

#[tokio::test]
async fn environment_precedes_profiles() {
    if isolated(&[KEYS, WEB, CONTAINER, &[("AWS_PROFILE", "base")]]) {
        assert_eq!(found(unnamed(), &keys("base", "file-@"), ROLE).await, ["environment", "environment"]);
    }
}

#[tokio::test]
async fn role_precedes_web_identity() {
    if isolated(&[WEB, CONTAINER]) {
        assert_eq!(found(unnamed(), &keys("base", "file-@"), ROLE).await, ["role-file-1", "role-file-2"]);
    }
}

#[tokio::test]
async fn web_identity_precedes_credentials_file() {
    if isolated(&[WEB, CONTAINER]) {
        assert_eq!(found(unnamed(), &keys("default", "file-@"), PROCESS).await, ["web-1", "web-2"]);
    }
}

#[tokio::test]
async fn credentials_file_precedes_process() {
    if isolated(&[CONTAINER]) {
        assert_eq!(found(unnamed(), &keys("default", "file-@"), PROCESS).await, ["file-1", "file-2"]);
    }
}

#[tokio::test]
async fn process_precedes_config_file() {
    if isolated(&[CONTAINER]) {
        let config = keys("default", "config-@") + "credential_process = cat output\n";
        assert_eq!(found(unnamed(), "", &config).await, ["process-1", "process-2"]);
    }
}

#[tokio::test]
async fn config_file_precedes_container() {
    if isolated(&[CONTAINER]) {
        assert_eq!(found(unnamed(), "", &keys("default", "config-@")).await, ["config-1", "config-2"]);
    }
}

#[tokio::test]
async fn container_precedes_machine() {
    if isolated(&[CONTAINER]) {
        assert_eq!(found(unnamed(), "", "").await, ["container-1", "container-2"]);
    }
}

#[tokio::test]
async fn machine_comes_last() {
    if isolated(&[]) {
        assert_eq!(found(unnamed(), "", "").await, ["machine-1", "machine-2"]);
    }
}

#[tokio::test]
async fn missing_profile_never_selects_another_account() {
    if isolated(&[CONTAINER]) {
        assert!(found(audit(), "", "").await[0].contains("`audit` does not exist"));
        assert!(found(unnamed(), "", ROLE).await[0].contains("`base` was not defined"));
        // The profile `default` exists only in the first search.
        assert_eq!(found(unnamed(), &keys("default@", "file-@"), "").await, ["file-1", "file-1"]);
    }
}
