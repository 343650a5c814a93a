//! The record with the integrations of the API in a shared state. It is encrypted, because it holds their secrets.
//!
//! Its value is the format (one byte), a salt, and the text of `integrations.toml` in ChaCha20-Poly1305.

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SecureRandom as _, SystemRandom};
use tidegate::base::Secret;
use tidegate::store::{Change, Space, StateStore};

use crate::failure::chain;

const KEY: &str = "api-integrations";
const FORMAT: u8 = 1;
const SALT_BYTES: usize = 32;

/// Returns the change that saves `text`.
pub(crate) fn seal(text: &str, token: &Secret) -> Result<Change, String> {
    let failed = |_| "cannot encrypt the integrations of the API".to_owned();
    let mut salt = [0; SALT_BYTES];
    SystemRandom::new().fill(&mut salt).map_err(failed)?;
    let mut sealed = text.as_bytes().to_vec();
    key(token, &salt)?.seal_in_place_append_tag(nonce(), Aad::from([FORMAT]), &mut sealed).map_err(failed)?;
    Ok(Change::put(Space::Catalog, KEY, [&[FORMAT][..], &salt, &sealed].concat()))
}

/// Returns the text in `state`; `None` if it has no record.
pub(crate) async fn load(state: &dyn StateStore, token: &Secret) -> Result<Option<String>, String> {
    find(state).await?.map(|value| open(&value, token)).transpose()
}

/// Returns the encrypted value.
pub(crate) async fn find(state: &dyn StateStore) -> Result<Option<bytes::Bytes>, String> {
    let records = state.load(Space::Catalog, KEY).await;
    let records = records.map_err(|error| format!("cannot read the integrations of the API: {}", chain(&error)))?;
    Ok(records.into_iter().find(|(key, _)| key == KEY).map(|(_, value)| value))
}

pub(crate) fn open(value: &[u8], token: &Secret) -> Result<String, String> {
    let Some((salt, sealed)) = value.strip_prefix(&[FORMAT]).and_then(|rest| rest.split_at_checked(SALT_BYTES)) else {
        return Err("the integrations of the API are damaged, or a newer version has saved them".to_owned());
    };
    let mut sealed = sealed.to_vec();
    let text = key(token, salt)?.open_in_place(nonce(), Aad::from([FORMAT]), &mut sealed).map_err(|_| {
        "cannot decrypt the integrations of the API; `token` of [shared_state] must be the one with which they were saved"
            .to_owned()
    })?;
    Ok(String::from_utf8_lossy(text).into_owned())
}

fn key(token: &Secret, salt: &[u8]) -> Result<LessSafeKey, String> {
    let token = token.reveal().map_err(|error| format!("cannot read `token` of [shared_state]: {}", chain(&error)))?;
    let secret = Salt::new(HKDF_SHA256, salt).extract(token.as_bytes());
    let key = secret.expand(&[b"tidegate integrations"], &CHACHA20_POLY1305);
    Ok(LessSafeKey::new(key.map_err(|_| "cannot derive the key for the integrations of the API")?.into()))
}

/// Each value has its own salt, so no key is used twice.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_token_opens_an_unchanged_value() {
        let token = Secret::literal("one");
        let value = || seal("key = 's3cret'", &token).expect("sealed").value.expect("a value").to_vec();
        let mut sealed = value();
        assert!(sealed != value() && !String::from_utf8_lossy(&sealed).contains("s3cret"));
        assert_eq!(open(&sealed, &token).as_deref(), Ok("key = 's3cret'"));
        assert!(open(&sealed, &Secret::literal("two")).is_err_and(|error| error.contains("`token` of [shared_state]")));
        assert!(open(&sealed[..9], &token).is_err() && open(&[], &token).is_err());
        sealed[40] ^= 1;
        assert!(open(&sealed, &token).is_err());
    }
}
