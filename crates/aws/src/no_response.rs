//! Classification of requests without a response.

use std::error::Error;

use aws_credential_types::provider::error::CredentialsError;
use aws_smithy_async::future::timeout::TimedOutError;
use aws_smithy_runtime_api::client::result::ConnectorError;
use hyper_util::client::legacy;
use tidegate_base::SecretError;
use tidegate_base::error::describe;
use tidegate_http::{TransportError, TransportReason};
use tidegate_sink::SinkErrorKind::{self, Misconfigured, Unauthorized, Unreachable};

use crate::chain::{chain, find, innermost};
use crate::failure::FailedRequest;

/// Returns the kind and the message of `error`. `unsent`: the SDK could not construct the request.
pub(crate) fn classify(
    request: &FailedRequest<'_>,
    error: &(dyn Error + 'static),
    unsent: bool,
) -> (SinkErrorKind, String) {
    if let Some(credentials) = find::<CredentialsError>(error) {
        return classify_credentials(request, credentials);
    }
    let (service, cause) = (request.service(), innermost(error));
    if let Some(error) = find::<TransportError>(error).filter(|error| !error.kind().may_have_been_sent()) {
        let problem = match error.reason() {
            Some(TransportReason::Dns) => format!("{cause}; check `region` and `endpoint`"),
            Some(TransportReason::Connection) => cause,
            _ => describe(error),
        };
        return (error.kind().sink_kind(), format!("cannot connect to {service}: {problem}"));
    }
    let connector = find::<ConnectorError>(error);
    let client = find::<legacy::Error>(error);
    let timed_out = find::<TimedOutError>(error).is_some() || connector.is_some_and(ConnectorError::is_timeout);
    // The errors of a client from `with_http_client`.
    if client.is_some_and(legacy::Error::is_connect) {
        let is_dns = || chain(error).any(|error| error.to_string().contains("dns error"));
        return match find::<rustls::Error>(error) {
            Some(rustls::Error::InvalidCertificate(_)) => {
                (Misconfigured, format!("the certificate of {service} is not trusted: {cause}"))
            }
            _ if timed_out => (Unreachable, format!("cannot connect to {service}: timed out")),
            Some(tls) => (Unreachable, format!("the TLS handshake with {service} failed: {tls}")),
            None if is_dns() => {
                (Unreachable, format!("cannot connect to {service}: {cause}; check `region` and `endpoint`"))
            }
            None => (Unreachable, format!("cannot connect to {service}: {cause}")),
        };
    }
    // The SDK reports requests that it cannot construct, sign or address in several ways.
    let invalid = connector.map_or(unsent, |connector| {
        connector.is_user() || !connector.is_io() && connector.as_other().is_none() && client.is_none()
    });
    if timed_out {
        (request.unconfirmed(), format!("no complete response from {service} within the time limit"))
    } else if invalid {
        (Misconfigured, format!("cannot send the request to {service}: {cause}"))
    } else {
        (request.unconfirmed(), format!("no complete response from {service}: {cause}"))
    }
}

fn classify_credentials(request: &FailedRequest<'_>, error: &CredentialsError) -> (SinkErrorKind, String) {
    let cause = innermost(error);
    if request.has_keys {
        return (Unauthorized, find::<SecretError>(error).map_or(cause, ToString::to_string));
    }
    match error {
        CredentialsError::CredentialsNotLoaded(_) => {
            let sources = match request.profile {
                Some(profile) => format!("the profile ({profile})"),
                None => "the environment (AWS_ACCESS_KEY_ID), the profile (AWS_PROFILE, or `default`), a web identity \
                         (AWS_WEB_IDENTITY_TOKEN_FILE)"
                    .to_owned(),
            };
            let message = format!(
                "no AWS credentials found in {sources}, the container or the machine; set `access_key_id` and \
                 `secret_access_key`, or give this machine a role"
            );
            (Unauthorized, message)
        }
        CredentialsError::ProviderTimedOut(_) => {
            let message =
                "loading AWS credentials timed out: STS, `credential_process` or the metadata service did not respond";
            (Unreachable, message.to_owned())
        }
        _ if find::<ConnectorError>(error).is_some() || find::<TimedOutError>(error).is_some() => {
            let cause = find::<TransportError>(error).map_or(cause, |error| describe(error));
            (Unreachable, format!("cannot reach the source of the AWS credentials: {cause}"))
        }
        _ => (Unauthorized, format!("cannot load AWS credentials: {cause}")),
    }
}
