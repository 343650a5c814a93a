//! SMTP authentication with PLAIN, LOGIN or XOAUTH2.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tidegate_base::{Clock, Secret};
use tidegate_http::reveal;
use tidegate_sink::{SinkError, SinkErrorKind};

use crate::connection::Connection;
use crate::oauth::OAuth;
use crate::reply::Reply;

/// The code of a reply that requests the next part of the credentials.
const CHALLENGE: u16 = 334;
/// The longest command, without its line ending (RFC 5321, 4.5.3.1.4).
const MAX_COMMAND_BYTES: usize = 510;

pub(crate) struct Login {
    pub(crate) username: String,
    pub(crate) credential: Credential,
}

pub(crate) enum Credential {
    Password(Secret),
    OAuth(Box<OAuth>),
}

impl Login {
    /// Logs in. `extensions` is the reply to `EHLO`.
    pub(crate) async fn run(
        &self,
        connection: &mut Connection,
        extensions: &Reply,
        clock: &dyn Clock,
    ) -> Result<(), SinkError> {
        let (reply, advice) = match &self.credential {
            Credential::Password(password) => {
                let password = reveal(password, "the `password` of the mail server")?;
                (self.send_password(connection, extensions, &password).await?, "check `username` and `password`")
            }
            Credential::OAuth(oauth) => {
                let reply = self.send_token(connection, &oauth.token(clock).await?).await?;
                if !reply.is_success() {
                    oauth.discard_token().await;
                }
                (reply, "check `username`, and the client's permission to send from this mailbox")
            }
        };
        reply.require_success("the login", advice).map(drop)
    }

    /// Returns whether an access token is saved from an earlier login.
    pub(crate) async fn has_token(&self) -> bool {
        match &self.credential {
            Credential::Password(_) => false,
            Credential::OAuth(oauth) => oauth.has_token().await,
        }
    }

    async fn send_password(
        &self,
        connection: &mut Connection,
        extensions: &Reply,
        password: &str,
    ) -> Result<Reply, SinkError> {
        connection.mask(password);
        if offers(extensions, "PLAIN") {
            return authenticate(connection, "PLAIN", &format!("\0{}\0{password}", self.username)).await;
        }
        if !offers(extensions, "LOGIN") {
            let context = "the mail server offers neither AUTH PLAIN nor AUTH LOGIN; check `port` and `tls`, or remove \
                           `username` and `password`";
            return Err(SinkError::new(SinkErrorKind::Misconfigured, context));
        }
        let mut reply = connection.command("AUTH LOGIN").await?;
        for response in [STANDARD.encode(&self.username), encode(connection, password)] {
            if reply.code == CHALLENGE {
                reply = connection.command(&response).await?;
            }
        }
        Ok(reply)
    }

    async fn send_token(&self, connection: &mut Connection, token: &str) -> Result<Reply, SinkError> {
        connection.mask(token);
        let credentials = format!("user={}\x01auth=Bearer {token}\x01\x01", self.username);
        let reply = authenticate(connection, "XOAUTH2", &credentials).await?;
        // Gmail refuses a token with a challenge, and sends the error after an empty line.
        if reply.code == CHALLENGE { connection.command("").await } else { Ok(reply) }
    }
}

/// Sends `credentials` in the `AUTH` command, or after it if the command would be too long (RFC 4954, 4).
async fn authenticate(connection: &mut Connection, mechanism: &str, credentials: &str) -> Result<Reply, SinkError> {
    let response = encode(connection, credentials);
    let command = format!("AUTH {mechanism} {response}");
    if command.len() <= MAX_COMMAND_BYTES {
        return connection.command(&command).await;
    }
    let reply = connection.command(&format!("AUTH {mechanism}")).await?;
    if reply.code == CHALLENGE { connection.command(&response).await } else { Ok(reply) }
}

/// Encodes a secret for the server, and masks the result in replies.
fn encode(connection: &mut Connection, secret: &str) -> String {
    let encoded = STANDARD.encode(secret);
    connection.mask(&encoded);
    encoded
}

fn offers(extensions: &Reply, mechanism: &str) -> bool {
    extensions.lines.iter().any(|line| {
        let mut words = line.split([' ', '=']);
        words.next().is_some_and(|word| word.eq_ignore_ascii_case("AUTH"))
            && words.any(|word| word.eq_ignore_ascii_case(mechanism))
    })
}
