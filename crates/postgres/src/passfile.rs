//! libpq's password file, with lines of the form `host:port:database:user:password`.

use std::env;
use std::path::PathBuf;

use tidegate_base::text;
use tidegate_store::StoreError;

use crate::url::invalid;

/// Reads the file at `path`, or the default file if there is one.
pub(crate) fn read(path: Option<&str>) -> Result<String, StoreError> {
    // A comment in another encoding must not hide the passwords.
    let decode = |bytes: Vec<u8>| text::decode(&bytes).text.into_owned();
    if let Some(path) = path {
        let unreadable = |error| invalid(&format!("has `passfile={path}`, which cannot be read: {error}"));
        return std::fs::read(path).map(decode).map_err(unreadable);
    }
    let path = env::var_os("PGPASSFILE")
        .filter(|path| !path.is_empty())
        .map(PathBuf::from)
        .or_else(|| Some(env::home_dir()?.join(".pgpass")));
    Ok(path.and_then(|path| std::fs::read(path).ok()).map(decode).unwrap_or_default())
}

/// Returns the password of the first line that matches the host, port, database and user in `login`.
pub(crate) fn find(text: &str, login: [&str; 4]) -> Option<String> {
    text.lines().filter(|line| !line.starts_with('#')).find_map(|line| {
        let mut fields = split(line).into_iter();
        let matches = login.iter().all(|value| fields.next().is_some_and(|field| field == "*" || field == *value));
        fields.next().filter(|_| matches)
    })
}

fn split(line: &str) -> Vec<String> {
    let mut fields = Vec::new();
    let mut field = String::new();
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        match character {
            ':' => fields.push(std::mem::take(&mut field)),
            '\\' => field.push(characters.next().unwrap_or('\\')),
            _ => field.push(character),
        }
    }
    fields.push(field);
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_matching_line_has_the_password() {
        let text = "#db:*:*:*:comment\ndb:1:d\ndb:1:d:u:a\\:b\\\\\r\n\\:\\:1:*:*:*:six\n*:*:*:u:any";
        assert_eq!(find(text, ["db", "1", "d", "u"]).as_deref(), Some("a:b\\"));
        assert_eq!(find(text, ["::1", "1", "d", "v"]).as_deref(), Some("six"));
        assert_eq!(find(text, ["db", "2", "d", "u"]).as_deref(), Some("any"));
        assert_eq!(find(text, ["#db", "1", "d", "v"]), None);
    }

    #[test]
    fn invalid_bytes_are_an_error_only_in_the_password() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, b"\xef\xbb\xbfa:*:*:*:one\r\n# caf\xe9\r\nb:*:*:*:caf\xe9\r\n").expect("written");
        let parse = |host| crate::url::parse(&format!("postgres://u@{host}/d?passfile={}", file.path().display()));
        assert_eq!(parse("a").expect("valid").0[0].config.get_password(), Some(&b"one"[..]));
        let error = parse("b").err().expect("an invalid password").to_string();
        assert!(error.contains("not UTF-8 text; save the file as UTF-8"), "{error}");
    }
}
