//! Proxy variables that cannot be used.

use rustix::process::Signal;

use crate::common::site::Site;
use crate::common::{Ended, Process, assert_contains};

const PROXY: [(&str, &str); 3] =
    [("HTTPS_PROXY", "socks5://ops:s3cret@127.0.0.1:1"), ("NO_PROXY", ""), ("no_proxy", "")];
const ERROR: &str = "the variable HTTPS_PROXY is invalid: SOCKS proxies are not supported";
const CONSOLE: &str = "[[integration]]\nname = \"screen\"\nsink = \"console\"\n";
const WEBHOOK: &str = "[[integration]]\nname = \"ops\"\nsink = \"webhook\"\nurl = \"https://hooks.invalid\"\n";

#[test]
fn check_fails_unless_nothing_is_sent_over_the_network() {
    let check = |config| Ended::of(Site::new(config).command(&["check"]).envs(PROXY));
    assert_contains(&check(WEBHOOK).stderr, &[ERROR]);
    assert_contains(&check(CONSOLE).stdout, &["is valid"]);
}

#[test]
fn the_agent_starts_with_a_warning() {
    let source =
        "[[source]]\ntype = \"host\"\ninterval = \"100ms\"\n[detector.memory-usage]\nopen = { above = 0.000001 }\n";
    let site = Site::new(&format!("{source}{WEBHOOK}"));
    let mut command = site.command(&["run", "--log-format", "json"]);
    let mut process = Process::of(command.envs(PROXY).spawn().expect("started"));
    let mut log = process.read_log_until("requests that need the proxy will fail");
    assert_contains(&log, &[ERROR]);
    log += &process.read_log_until("\"integration\":\"ops\"");
    process.signal(Signal::TERM);
    log += &process.wait().stderr;
    assert_contains(&log, &["Stopped by SIGTERM"]);
    assert!(!log.contains("s3cret"), "{log}");
}
