//! Signals that do not stop the program.

use rustix::fs::{Mode, OFlags};
use rustix::process::Signal;
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};

use crate::common::{Ended, Process, tidegate};

const RUN: [&str; 3] = ["run", "--disk-limit", "0.999999"];

#[test]
fn signals_without_a_purpose_are_ignored_and_logged() {
    let mut process = Process::start(&RUN);
    process.read_log_until("Press Ctrl-C to stop.");
    for (signal, message) in [
        (Signal::HUP, "tidegate runs without a configuration file"),
        (Signal::USR1, "SIGUSR1 is ignored; `tidegate reload` applies a changed configuration"),
        (Signal::USR2, "SIGUSR2 is ignored"),
    ] {
        process.signal(signal);
        process.read_log_until(message);
    }
    process.signal(Signal::TERM);
    let Ended { code, stderr, .. } = process.wait();
    assert!(code == Some(0) && stderr.contains("Stopped by SIGTERM."), "{stderr}");
}

#[test]
fn the_end_of_its_terminal_stops_the_program() {
    let terminal = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC).expect("a terminal");
    grantpt(&terminal).expect("granted");
    unlockpt(&terminal).expect("unlocked");
    let name = ptsname(&terminal, Vec::new()).expect("a name");
    let input = rustix::fs::open(&*name, OFlags::RDWR | OFlags::NOCTTY, Mode::empty()).expect("opened");
    let mut command = tidegate(&RUN);
    let mut process = Process::of(command.stdin(input.try_clone().expect("cloned")).spawn().expect("started"));
    drop(command); // closes the terminal in this process
    process.read_log_until("Press Ctrl-C to stop.");
    drop(terminal);
    // A child of another test can still hold the terminal. The kernel, too, sends the signal only after the last close.
    while rustix::termios::isatty(&input) {
        std::thread::yield_now();
    }
    process.signal(Signal::HUP);
    let Ended { code, stderr, .. } = process.wait();
    assert!(code == Some(0) && stderr.contains("Stopped by SIGHUP."), "{stderr}");
}
