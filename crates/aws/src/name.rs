/// Shortens a name to `limit` bytes by replacing its end with `mark` and the SHA-256 of the whole name, so that
/// different names stay different.
pub fn shorten(name: &str, limit: usize, mark: &str) -> String {
    let digest = hmac_sha256::Hash::hash(name.as_bytes());
    let end = name.floor_char_boundary(limit.saturating_sub(mark.len() + 2 * digest.len()));
    format!("{}{mark}{}", &name[..end], hex::encode(digest))
}

#[cfg(test)]
mod tests {
    #[test]
    fn shortened_names_never_change() {
        assert_eq!(
            super::shorten("abcdef", 68, "%"),
            "abc%bef57ec7f53a6d40beb640a780a639c83bc29ac8a9816f1fc6c5c6dcd93c4721"
        );
    }
}
