//! The header in which a standby describes the client of a forwarded request.
//!
//! Its first value is empty for a client on the standby's machine, and otherwise the reason why it is not. The second value has
//! the account. Version 0.1.7 reads only the first, and replaces all values of its client.

use axum::http::header::Entry;
use axum::http::{HeaderMap, HeaderName, HeaderValue};

use crate::access::local::Client;

const CLIENT: HeaderName = HeaderName::from_static("tidegate-client");
const TRUSTED: &str = "trusted";
const LOGGED_IN: &str = "logged-in";
const UNIDENTIFIED: &str = "unidentified";
/// The prefix for another account. The command that prints the standby's token follows, if there is one.
const OTHER: &str = "other:";

/// Sets the header. Both values are URL-encoded.
pub(crate) fn insert(headers: &mut HeaderMap, client: &Client) {
    let values = match client {
        Client::Trusted => [String::new(), TRUSTED.to_owned()],
        Client::LoggedIn => [String::new(), LOGGED_IN.to_owned()],
        Client::OtherAccount(command) => [String::new(), OTHER.to_owned() + command.as_deref().unwrap_or_default()],
        Client::Unidentified => [String::new(), UNIDENTIFIED.to_owned()],
        Client::Remote(reason) => [reason.clone(), String::new()],
    };
    headers.remove(CLIENT);
    for value in values {
        let value: String = form_urlencoded::byte_serialize(value.as_bytes()).collect();
        headers.append(CLIENT, HeaderValue::try_from(value).unwrap_or(HeaderValue::from_static("unknown")));
    }
}

/// Removes the header, and returns its client.
pub(crate) fn take(headers: &mut HeaderMap) -> Option<Client> {
    let Entry::Occupied(entry) = headers.entry(CLIENT) else { return None };
    let decode =
        |value: HeaderValue| form_urlencoded::parse(value.as_bytes()).next().map(|(text, _)| text.into_owned());
    let mut values = entry.remove_entry_mult().1.map(decode);
    Some(match (values.next().flatten(), values.next().flatten().as_deref()) {
        (Some(reason), _) => Client::Remote(reason),
        (None, Some(TRUSTED)) => Client::Trusted,
        (None, Some(LOGGED_IN)) => Client::LoggedIn,
        (None, account) => match account.and_then(|it| it.strip_prefix(OTHER)) {
            Some(command) => Client::OtherAccount((!command.is_empty()).then(|| command.to_owned())),
            None => Client::Unidentified,
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_client_arrives_and_replaces_its_own_claim() {
        let command = Some("sudo cat '/a b=&'".to_owned());
        let others = [Client::OtherAccount(None), Client::OtherAccount(command), Client::Remote("a proxy".to_owned())];
        for client in [Client::Trusted, Client::LoggedIn].into_iter().chain(others) {
            let mut headers = HeaderMap::new();
            insert(&mut headers, &Client::Trusted);
            insert(&mut headers, &client);
            assert_eq!([take(&mut headers), take(&mut headers)], [Some(client), None]);
        }
    }

    #[test]
    fn local_client_of_an_earlier_standby_is_not_trusted() {
        let mut headers = HeaderMap::from_iter([(CLIENT, HeaderValue::from_static(""))]);
        assert_eq!(take(&mut headers), Some(Client::Unidentified));
    }
}
