//! A pseudo-terminal for commands that prompt.

use std::fs::File;
use std::io::{Read, Write};
use std::process::Command;

use rustix::fs::{Mode, OFlags};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, tcgetattr};

use super::{Ended, assert_contains};

/// Runs a command at a terminal, and types each answer after its question. `stderr` has all that the terminal showed.
pub(crate) fn run_at_terminal(mut command: Command, dialogue: &[(&str, &str)]) -> Ended {
    let terminal = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC).expect("a terminal");
    grantpt(&terminal).expect("granted");
    unlockpt(&terminal).expect("unlocked");
    let name = ptsname(&terminal, Vec::new()).expect("a name");
    let open = || rustix::fs::open(&*name, OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC, Mode::empty());
    let child = command.stdin(open().expect("open")).stderr(open().expect("open")).spawn();
    // It would keep the terminal open.
    drop(command);
    let mut terminal = File::from(terminal);
    let mut shown = Vec::new();
    for (question, answer) in dialogue {
        let start = shown.len();
        while !shown[start..].ends_with(b"\n> ") {
            let mut byte = [0];
            terminal.read_exact(&mut byte).unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&shown)));
            shown.extend(byte);
        }
        assert_contains(&String::from_utf8_lossy(&shown[start..]), &[question]);
        terminal.write_all(answer.as_bytes()).expect("typed");
    }
    // Reading fails once the program has closed the terminal.
    let _ = terminal.read_to_end(&mut shown);
    let output = child.expect("started").wait_with_output().expect("ended");
    assert!(tcgetattr(&terminal).expect("modes").local_modes.contains(LocalModes::ECHO | LocalModes::ISIG));
    let text = |bytes| String::from_utf8(bytes).expect("UTF-8");
    Ended { code: output.status.code(), stdout: text(output.stdout), stderr: text(shown) }
}
