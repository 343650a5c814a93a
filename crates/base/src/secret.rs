mod recording;

use std::fmt;
use std::fs::File;
use std::io::Read;
use std::ops::Deref;
use std::panic::AssertUnwindSafe;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use zeroize::Zeroizing;

pub use self::recording::SecretFiles;
use crate::author::Author;
use crate::exhaustion::Exhaustion;
use crate::renewal::{InUse, LastGood};

/// The maximum size of a secret in a file: 64 KiB, far more than any token, key or certificate needs.
const MAX_BYTES: u64 = 64 * 1024;

/// A reference to a secret: a token, a key or a password.
///
/// The secret is read each time it is used, so a changed file or variable takes effect without a restart. `Debug` and
/// `Display` show only where it is stored. The text that [`reveal`](Secret::reveal) returns is wiped from memory when
/// dropped.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret {
    origin: Origin,
}

#[derive(Clone, PartialEq, Eq)]
enum Origin {
    Literal(Arc<Zeroizing<String>>),
    Env(Arc<str>),
    File(Arc<SecretFile>),
    /// It was created for another user or from a recording, and is never read again.
    Fixed(Arc<Fixed>),
}

struct Fixed {
    /// Where it was read, for messages.
    origin: String,
    /// It never changes, so a panic cannot leave it invalid.
    text: AssertUnwindSafe<Result<Arc<Zeroizing<String>>, SecretError>>,
}

impl PartialEq for Fixed {
    fn eq(&self, other: &Self) -> bool {
        self.origin == other.origin && self.text.as_ref().ok() == other.text.as_ref().ok()
    }
}

impl Eq for Fixed {}

struct SecretFile {
    path: PathBuf,
    last_good: OnceLock<LastGood<Arc<Zeroizing<String>>>>,
    /// Whether the last call of [`Secret::reveal_current`] has found no secret.
    is_revoked: AtomicBool,
}

impl SecretFile {
    fn new(path: PathBuf) -> Self {
        Self { path, last_good: OnceLock::new(), is_revoked: AtomicBool::new(false) }
    }
}

impl PartialEq for SecretFile {
    fn eq(&self, other: &Self) -> bool {
        self.path == other.path
    }
}

impl Eq for SecretFile {}

impl Secret {
    /// Creates a secret from its text.
    pub fn literal(value: impl Into<String>) -> Self {
        Self { origin: Origin::Literal(Arc::new(Zeroizing::new(value.into()))) }
    }

    /// Creates a secret that is stored in an environment variable. What a file may have around it is ignored here too.
    pub fn from_env(name: impl Into<Arc<str>>) -> Self {
        let secret = Self { origin: Origin::Env(name.into()) };
        if Author::current().is_other_user() { secret.refused() } else { secret }
    }

    /// Creates a secret that is stored in a file. Blanks, line breaks and quotes around it are ignored, and so are the
    /// `NAME=` and the comments of an environment file.
    ///
    /// The file is also read now. While a renewal has left it empty or with incomplete JSON, the last valid secret stays in use.
    pub fn from_file(path: impl Into<PathBuf>) -> Self {
        static FILES: InUse<SecretFile> = InUse::empty();
        let path = path.into();
        if Author::current().is_other_user() {
            let secret = Self { origin: Origin::File(Arc::new(SecretFile::new(path))) };
            // A later use would read the file with the rights of the process.
            let has_rights = matches!(Author::current(), Author::UserOfThread);
            return if has_rights {
                secret.fixed(secret.reveal().map(|Revealed(text)| text))
            } else {
                secret.refused()
            };
        }
        let new = || FILES.add(&path, SecretFile::new(path.clone()));
        let secret = Self { origin: Origin::File(FILES.find(&path).unwrap_or_else(new)) };
        if let Some(text) = recording::replayed(&path) {
            return secret.fixed(Ok(text));
        }
        // The first use of a pager's key can be weeks later. It reports any error.
        if let Ok(Revealed(text)) = secret.reveal() {
            recording::add(&path, text);
        }
        secret
    }

    fn refused(&self) -> Self {
        let reason = std::io::Error::other(Author::current().refusal());
        self.fixed(Err(self.error(SecretErrorKind::Unreadable, Some(Arc::new(reason)))))
    }

    fn fixed(&self, text: Result<Arc<Zeroizing<String>>, SecretError>) -> Self {
        Self { origin: Origin::Fixed(Arc::new(Fixed { origin: self.to_string(), text: AssertUnwindSafe(text) })) }
    }

    /// Reads the secret.
    ///
    /// # Errors
    /// If the variable is not set, the file is missing, unreadable, over 64 KiB or not a regular file, or the secret is
    /// empty or not text. The error names the variable or file and never contains the secret.
    pub fn reveal(&self) -> Result<Revealed, SecretError> {
        let text = match &self.origin {
            Origin::Literal(value) => Arc::clone(value),
            Origin::Env(name) => {
                let text = Zeroizing::new(std::env::var(&**name).map_err(|error| match error {
                    std::env::VarError::NotPresent => self.error(SecretErrorKind::Missing, None),
                    std::env::VarError::NotUnicode(_) => self.error(SecretErrorKind::NotText, None),
                })?);
                Arc::new(Zeroizing::new(bare(&text).to_owned()))
            }
            Origin::File(file) => self.read_renewed(file)?,
            Origin::Fixed(fixed) => fixed.text.0.clone()?,
        };
        if text.is_empty() {
            return Err(self.error(SecretErrorKind::Empty, None));
        }
        Ok(Revealed(text))
    }

    /// Like [`reveal`](Self::reveal), but an emptied file is an error. Use it for a token that your program accepts, so that
    /// emptying the file revokes the token.
    ///
    /// # Errors
    /// Those of `reveal`.
    pub fn reveal_current(&self) -> Result<Revealed, SecretError> {
        let Origin::File(file) = &self.origin else { return self.reveal() };
        let result = match self.read(&file.path) {
            Err(error) if error.is_exhaustion() && !file.is_revoked.load(Ordering::Relaxed) => return self.reveal(),
            Ok(text) if text.is_empty() => Err(self.error(SecretErrorKind::Empty, None)),
            result => result.map(Arc::new),
        };
        file.is_revoked.store(result.is_err(), Ordering::Relaxed);
        let text = result?;
        let last_good = file.last_good.get_or_init(|| LastGood::new(Arc::clone(&text)));
        Ok(Revealed(last_good.update(Ok::<_, SecretError>(text))))
    }

    /// Reads the file. A deleted one is an error.
    fn read_renewed(&self, file: &SecretFile) -> Result<Arc<Zeroizing<String>>, SecretError> {
        let text = match (self.read(&file.path), file.last_good.get()) {
            (Err(error), Some(last)) if error.is_exhaustion() => return Ok(last.get()),
            (result, _) => Arc::new(result?),
        };
        let is_cut_json =
            text.strip_prefix('{').is_some_and(|rest| rest.trim_start().starts_with('"') && !rest.ends_with('}'));
        let result = match file.last_good.get() {
            _ if text.is_empty() => Err(self.error(SecretErrorKind::Empty, None)),
            Some(last) if is_cut_json && last.get() != text => Err(self.error(SecretErrorKind::Incomplete, None)),
            _ => Ok(text),
        };
        match file.last_good.get() {
            Some(last) => Ok(last.update(result)),
            None => result.inspect(|text| _ = file.last_good.set(LastGood::new(Arc::clone(text)))),
        }
    }

    fn read(&self, path: &Path) -> Result<Zeroizing<String>, SecretError> {
        let unreadable = |source: std::io::Error| {
            let kind = match source.kind() {
                std::io::ErrorKind::NotFound => SecretErrorKind::Missing,
                _ => SecretErrorKind::Unreadable,
            };
            self.error(kind, Some(Arc::new(source)))
        };
        // Check before opening: opening a named pipe would block until another process writes to it.
        let metadata = std::fs::metadata(path).map_err(unreadable)?;
        if !metadata.is_file() {
            return Err(self.error(SecretErrorKind::NotAFile, None));
        }
        // A sink reads its secret for each request, and wiping the largest buffer would take as long as the request.
        let expected = metadata.len().min(MAX_BYTES);
        let mut bytes = read_start(path, expected + 1).map_err(unreadable)?;
        // The file has grown, or its filesystem reports no sizes.
        if bytes.len() as u64 > expected {
            bytes = read_start(path, MAX_BYTES + 1).map_err(unreadable)?;
        }
        if bytes.len() as u64 > MAX_BYTES {
            return Err(self.error(SecretErrorKind::TooLarge, None));
        }
        decode(&bytes).ok_or_else(|| self.error(SecretErrorKind::NotText, None))
    }

    fn error(&self, kind: SecretErrorKind, source: Option<Arc<std::io::Error>>) -> SecretError {
        SecretError { kind, origin: self.to_string(), source }
    }
}

/// Reads up to `limit` bytes of a file.
fn read_start(path: &Path, limit: u64) -> std::io::Result<Zeroizing<Vec<u8>>> {
    // Allocate the full size: a growing buffer would leave unwiped copies in memory.
    let mut bytes = Zeroizing::new(Vec::with_capacity(usize::try_from(limit).unwrap_or_default()));
    File::open(path)?.take(limit).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Returns the secret in the bytes of a file; `None` if they are not text.
#[cfg(feature = "encodings")]
fn decode(bytes: &[u8]) -> Option<Zeroizing<String>> {
    let crate::text::Decoded { text, error } = crate::text::decode(bytes);
    let secret = error.is_none().then(|| Zeroizing::new(content(&text).to_owned()));
    if let std::borrow::Cow::Owned(copy) = text {
        drop(Zeroizing::new(copy));
    }
    secret
}

#[cfg(not(feature = "encodings"))]
fn decode(bytes: &[u8]) -> Option<Zeroizing<String>> {
    Some(Zeroizing::new(content(str::from_utf8(bytes).ok()?).to_owned()))
}

/// Returns the secret without the text that editors, shells and environment files add around it.
fn bare(text: &str) -> &str {
    let is_blank = |letter: char| letter.is_whitespace() || matches!(letter, '\u{feff}' | '\u{200b}');
    let text = text.trim_matches(is_blank);
    let quoted = |quote: char| text.strip_prefix(quote)?.strip_suffix(quote);
    quoted('"').or_else(|| quoted('\'')).unwrap_or(text).trim_matches(is_blank)
}

/// Returns the secret in the text of a file.
fn content(text: &str) -> &str {
    let text = bare(text);
    assigned(text).map_or(text, bare)
}

/// Returns the value of a line such as `export SLACK_TOKEN=xoxb-1`. A password can contain `=`, but does not begin like the
/// name of a secret.
fn assigned(text: &str) -> Option<&str> {
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let line = lines.next()?;
    let (name, value) = line.strip_prefix("export ").unwrap_or(line).split_once('=')?;
    // AWS writes its `credentials` file in lower case, with blanks.
    let is_of_aws = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"].contains(&name.trim_end());
    let is_name = name.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_')
        && ["KEY", "KEY_ID", "PASSWORD", "SECRET", "TOKEN", "URL"].iter().any(|end| name.ends_with(end));
    ((is_name || is_of_aws) && lines.next().is_none()).then(|| without_comment(value))
}

/// Removes a comment, which starts at a `#` after a blank and outside of quotes, as in a shell.
fn without_comment(value: &str) -> &str {
    let is_in_quotes = |before: &str| {
        ['"', '\'']
            .into_iter()
            .any(|quote| before.trim().strip_prefix(quote).is_some_and(|rest| !rest.ends_with(quote)))
    };
    let mut candidates = value.match_indices('#').filter_map(|(at, _)| value.get(..at));
    candidates.find(|before| before.ends_with([' ', '\t']) && !is_in_quotes(before)).unwrap_or(value)
}

impl fmt::Display for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.origin {
            Origin::Literal(_) => f.write_str("a literal"),
            Origin::Env(name) => write!(f, "the environment variable {name}"),
            Origin::File(file) => write!(f, "the file {}", file.path.display()),
            Origin::Fixed(fixed) => f.write_str(&fixed.origin),
        }
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.origin {
            Origin::Literal(_) => f.write_str("Secret(literal, ***)"),
            Origin::Env(name) => write!(f, "Secret(env {name}, ***)"),
            Origin::File(file) => write!(f, "Secret(file {}, ***)", file.path.display()),
            Origin::Fixed(fixed) => write!(f, "Secret({}, ***)", fixed.origin),
        }
    }
}

/// The text of a secret, wiped from memory when dropped. `Debug` masks it, and there is no `Display`.
pub struct Revealed(Arc<Zeroizing<String>>);

impl Deref for Revealed {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Revealed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Revealed(***)")
    }
}

/// An error while reading a [`Secret`].
#[derive(Debug, Clone, thiserror::Error)]
#[error("cannot read the secret from {origin}: {kind}")]
pub struct SecretError {
    kind: SecretErrorKind,
    origin: String,
    #[source]
    source: Option<Arc<std::io::Error>>,
}

impl SecretError {
    /// Returns whether the process could not open any file, so that this one may be intact.
    fn is_exhaustion(&self) -> bool {
        self.source.as_deref().is_some_and(|error| Exhaustion::of(error).is_some())
    }

    /// Returns the kind of error.
    pub fn kind(&self) -> SecretErrorKind {
        self.kind
    }
}

/// The kinds of [`SecretError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SecretErrorKind {
    /// The variable is not set, or the file does not exist.
    #[error("it does not exist")]
    Missing,
    /// The path is a folder, a named pipe or a device.
    #[error("it is not a regular file")]
    NotAFile,
    /// The file exists but cannot be read.
    #[error("it cannot be read")]
    Unreadable,
    /// The secret is larger than 64 KiB.
    #[error("it is larger than 64 KiB")]
    TooLarge,
    /// The secret is not UTF-8 or, with the feature `encodings`, UTF-16 with a byte order mark.
    #[error("it is not UTF-8 text; save it as UTF-8")]
    NotText,
    /// The secret is empty.
    #[error("it is empty")]
    Empty,
    /// The file has only the start of a JSON object.
    #[error("it is incomplete")]
    Incomplete,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_file_each_time() {
        let folder = tempfile::tempdir().expect("a folder for the test");
        let path = folder.path().join("token");
        let secret = Secret::from_file(&path);
        assert_eq!(secret.reveal().expect_err("no file").kind(), SecretErrorKind::Missing);
        for content in ["one", "two"] {
            std::fs::write(&path, content).expect("written");
            assert_eq!(&*secret.reveal().expect("readable"), content);
        }
        for unfinished in ["{\n  \"type\": \"serv", "", "TOKEN=", "\n"] {
            std::fs::write(&path, unfinished).expect("written");
            assert_eq!(&*secret.reveal().expect("the last valid one"), "two");
        }
        assert_eq!(&*Secret::from_file(&path).reveal().expect("as in a reload"), "two");
        drop(secret);
        let secret = Secret::from_file(&path);
        assert_eq!(secret.reveal().expect_err("empty").kind(), SecretErrorKind::Empty);
        std::fs::write(&path, b"caf\xe9").expect("written");
        assert_eq!(secret.reveal().expect_err("not text").kind(), SecretErrorKind::NotText);
        std::fs::write(&path, vec![b'x'; 65 * 1024]).expect("written");
        assert_eq!(secret.reveal().expect_err("too large").kind(), SecretErrorKind::TooLarge);
    }

    #[test]
    #[cfg(feature = "encodings")]
    fn decodes_a_file_exactly_or_not_at_all() {
        for bytes in [&b"\xef\xbb\xbfa\xc3\xa9\r\n"[..], b"\xff\xfea\0\xe9\0\r\0\n\0", b"\xfe\xff\0a\0\xe9"] {
            assert_eq!(*decode(bytes).expect("text"), "aé");
        }
        for bytes in [&b"a\xe9"[..], b"a\0b\0", b"\xff\xfea\0b", b"\xff\xfea\0\0\xd8"] {
            assert!(decode(bytes).is_none(), "{bytes:?}");
        }
    }

    #[test]
    fn ignores_what_editors_and_shells_add() {
        for text in [
            "xoxb-1",
            "xoxb-1\n",
            "xoxb-1\r\n",
            "\u{feff}xoxb-1\r\n",
            "  xoxb-1\t \n\n",
            "\u{a0}xoxb-1\u{200b}",
            "\"xoxb-1\"\n",
            "'xoxb-1'",
            "SLACK_TOKEN=xoxb-1\n",
            "TOKEN=xoxb-1\n",
            "AWS_ACCESS_KEY_ID=xoxb-1\n",
            "aws_access_key_id = xoxb-1\n",
            "export SLACK_TOKEN=\"xoxb-1\"\n",
        ] {
            assert_eq!(content(text), "xoxb-1", "{text:?}");
        }
        for text in
            ["QUJDRA==", "K7=mPq9x", "a=b", "Ab=c", "th ree", "\"", "a\"", "-----BEGIN KEY-----\nA=b\nend", "a\nB=c"]
        {
            assert_eq!(content(text), text);
        }
        assert_eq!((content("SLACK_TOKEN=\n"), content("\"\"")), ("", ""));
        assert_eq!(bare("TOKEN=x"), "TOKEN=x", "a variable contains no names");
    }

    #[test]
    #[cfg(unix)]
    fn opens_only_regular_files() {
        let folder = tempfile::tempdir().expect("a folder for the test");
        let pipe = folder.path().join("pipe");
        assert!(std::process::Command::new("mkfifo").arg(&pipe).status().expect("mkfifo").success());
        for path in [folder.path(), &pipe, Path::new("/dev/zero")] {
            let error = Secret::from_file(path).reveal().expect_err("no file");
            assert_eq!(error.kind(), SecretErrorKind::NotAFile, "{error}");
        }
        if cfg!(target_os = "linux") {
            // Its metadata reports 0 bytes, but it has megabytes. Some machines restrict access to it.
            let error = Secret::from_file("/proc/kallsyms").reveal().expect_err("too large");
            assert!(matches!(error.kind(), SecretErrorKind::TooLarge | SecretErrorKind::Unreadable), "{error}");
        }
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn reads_a_file_that_is_longer_than_its_reported_size() {
        assert_eq!(&*Secret::from_file("/proc/sys/kernel/ostype").reveal().expect("readable"), "Linux");
    }

    #[test]
    fn ignores_the_comments_of_an_environment_file() {
        for (text, secret) in [
            ("TOKEN=a # renewed # in May\n", "a"),
            ("export TOKEN=\"a # b\"\t# the \"bot\"\r\n", "a # b"),
            ("TOKEN='a # b'", "a # b"),
            ("# Slack\r\n\r\nTOKEN=a\r\n# TOKEN=old\r\n", "a"),
            ("TOKEN=#a#b", "#a#b"),
            ("TOKEN= # missing", ""),
            ("a # b", "a # b"),
            ("#a", "#a"),
            ("TOKEN=a\nKEY=b", "TOKEN=a\nKEY=b"),
        ] {
            assert_eq!(content(text), secret, "{text:?}");
        }
    }

    #[test]
    fn names_a_missing_variable() {
        let error = Secret::from_env("TIDEGATE_NO_SUCH_VARIABLE").reveal().expect_err("not set");
        assert_eq!(error.kind(), SecretErrorKind::Missing);
        assert_eq!(
            error.to_string(),
            "cannot read the secret from the environment variable TIDEGATE_NO_SUCH_VARIABLE: it does not exist"
        );
    }

    #[test]
    fn masks_the_secret_when_printed() {
        let secret = Secret::literal("hunter2");
        let shown = format!("{secret} {secret:?} {secret:#?} {:?}", secret.reveal().expect("literal"));
        assert!(!shown.contains("hunter2"), "{shown}");
    }
}
