//! Passes the commit to the program: `TIDEGATE_COMMIT`, else that of the checkout, else an empty text.

use std::env;
use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=TIDEGATE_COMMIT");
    let given = env::var("TIDEGATE_COMMIT").ok().filter(|commit| !commit.trim().is_empty());
    let commit = given.or_else(checked_out_commit).unwrap_or_default();
    println!("cargo::rustc-env=TIDEGATE_BUILD_COMMIT={}", commit.trim());
}

fn checked_out_commit() -> Option<String> {
    // A source archive may be unpacked inside another repository.
    if rev_parse(&["--show-prefix"])? != "examples/agent/" {
        return None;
    }
    for name in ["HEAD", "logs/HEAD"] {
        let path = rev_parse(&["--git-path", name])?;
        // A missing file would make Cargo rebuild every time.
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    rev_parse(&["--short=8", "HEAD"])
}

fn rev_parse(args: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("rev-parse").args(args).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
