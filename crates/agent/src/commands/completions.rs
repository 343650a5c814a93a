//! `tidegate completions`: prints the completion script for a shell.

use clap_complete::Shell;

use crate::args::Args;
use crate::program::PROGRAM;

pub(crate) fn run(shell: Shell) -> String {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Args::definition(), PROGRAM.name(), &mut script);
    String::from_utf8_lossy(&script).into_owned()
}
