//! The two forms of a connection string: a URL, and `key=value` with spaces between the pairs.

use percent_encoding::percent_decode_str;
use tidegate_store::StoreError;

use crate::url::{FORM, invalid};

/// The parameters in which an `@` is not taken for the end of an unencoded password.
const WITH_AT_SIGN: [&str; 9] =
    ["user", "password", "dbname", "application_name", "options", "passfile", "sslrootcert", "sslcert", "sslkey"];

/// The usual keys of a .NET connection string, in lower case and without spaces.
const DOTNET_KEYS: [&str; 12] =
    ["host", "server", "port", "database", "db", "user", "username", "userid", "uid", "password", "pwd", "psw"];

/// A connection string in parts. All but `parameters` are still percent-encoded.
#[derive(Default)]
pub(crate) struct Parts<'a> {
    pub(crate) credentials: &'a str,
    pub(crate) hosts: &'a str,
    pub(crate) path: &'a str,
    pub(crate) parameters: Vec<(String, Vec<u8>)>,
}

pub(crate) fn split(text: &str) -> Result<Parts<'_>, StoreError> {
    let text = text.trim_start_matches('\u{feff}').trim();
    // Its password would become a part of the host name, which errors show.
    let mut keys = text.split(';').skip(1).filter_map(|pair| pair.split_once('='));
    if keys.any(|(key, _)| DOTNET_KEYS.contains(&&*key.replace(char::is_whitespace, "").to_ascii_lowercase())) {
        return Err(invalid(&format!("is a .NET connection string, which is not supported; {FORM}")));
    }
    match text.split_once("://").filter(|(scheme, _)| !scheme.contains('=')) {
        Some((scheme, rest)) if matches!(scheme.to_ascii_lowercase().as_str(), "postgres" | "postgresql") => {
            split_url(rest)
        }
        None if text.contains('=') => Ok(Parts { parameters: split_pairs(text)?, ..Parts::default() }),
        _ => Err(invalid(&format!("does not start with postgres://; {FORM}"))),
    }
}

fn split_url(text: &str) -> Result<Parts<'_>, StoreError> {
    let (authority, rest) = text.split_at(text.find(['/', '?']).unwrap_or(text.len()));
    let (credentials, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    let may_have_at_sign = |pair: &str| pair.split_once('=').is_some_and(|(key, _)| WITH_AT_SIGN.contains(&key));
    if path.contains('@') || pairs.clone().any(|pair| pair.contains('@') && !may_have_at_sign(pair)) {
        return Err(invalid("has an `@` after a `/` or `?`; in a password, write them as %40, %2F and %3F"));
    }
    let parameters = pairs.map(|pair| {
        let (key, value) = pair.split_once('=').ok_or_else(|| invalid("has a parameter without `=`"))?;
        Ok((decode(key), percent_decode_str(value).collect()))
    });
    Ok(Parts { credentials, hosts, path, parameters: parameters.collect::<Result<_, StoreError>>()? })
}

fn split_pairs(mut text: &str) -> Result<Vec<(String, Vec<u8>)>, StoreError> {
    let mut pairs = Vec::new();
    while !text.is_empty() {
        let pair = text.split_once('=').filter(|(key, _)| !key.trim_end().contains(char::is_whitespace));
        let (key, rest) = pair.ok_or_else(|| invalid("has a parameter without `=`; put a value with spaces in '…'"))?;
        let (value, rest) = split_value(rest.trim_start())?;
        pairs.push((key.trim_end().to_owned(), value.into_bytes()));
        text = rest.trim_start();
    }
    Ok(pairs)
}

/// Returns the value at the start of `text`, without quotes and escapes, and the rest.
fn split_value(text: &str) -> Result<(String, &str), StoreError> {
    let quoted = text.strip_prefix('\'');
    let mut characters = quoted.unwrap_or(text).chars();
    let mut value = String::new();
    loop {
        match (characters.next(), quoted) {
            (None, Some(_)) => return Err(invalid("has a value without its closing `'`")),
            (None, None) | (Some('\''), Some(_)) => break,
            (Some(character), None) if character.is_whitespace() => break,
            (Some('\\'), _) => value.extend(characters.next()),
            (Some(character), _) => value.push(character),
        }
    }
    Ok((value, characters.as_str()))
}

pub(crate) fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::split;

    #[test]
    fn dotnet_string_is_refused_without_its_password() {
        for text in
            ["host=db;password=hunter22", "Server=db; User ID=a; Pwd=hunter22;", "postgres://db/a;Password=hunter22"]
        {
            let error = split(text).err().expect(text).to_string();
            assert!(error.contains(".NET") && !error.contains("hunter22"), "{error}");
        }
        assert!(split("host=db password=a;b=c").is_ok());
    }
}
