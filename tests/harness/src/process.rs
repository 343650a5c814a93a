//! Runs a test in a process of its own, for a global log subscriber or other environment variables.

use std::ffi::OsStr;
use std::process::Command;

/// Set in the child process.
const CHILD: &str = "TIDEGATE_TEST_CHILD";

/// Returns true in the child process, which runs the body of the test. The parent process starts the child for the test
/// with the full name `test`, checks that it passes, and returns false.
pub fn is_child<K: AsRef<OsStr>, V: AsRef<OsStr>>(test: &str, environment: impl IntoIterator<Item = (K, V)>) -> bool {
    if std::env::var_os(CHILD).is_some() {
        return true;
    }
    let mut child = Command::new(std::env::current_exe().expect("the path of this binary"));
    let output = child.args(["--exact", test]).envs(environment).env(CHILD, "1").output().expect("the child runs");
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && stdout.contains("1 passed"), "{stdout}");
    false
}

/// Like [`is_child`] for the calling test, in a process without the machine's certificate authorities.
///
/// Each new sink reads them, which doubles the time of a test that builds hundreds of sinks.
pub fn is_child_without_authorities() -> bool {
    let thread = std::thread::current();
    is_child(thread.name().expect("the name of the test"), [("SSL_CERT_FILE", ""), ("SSL_CERT_DIR", "")])
}
