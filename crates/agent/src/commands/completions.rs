//! `tidegate completions`: prints the completion script for a shell.

use std::io;

use clap_complete::Shell;

use crate::args::Args;
use crate::program::PROGRAM;

pub(crate) fn run(shell: Shell) {
    clap_complete::generate(shell, &mut Args::definition(), PROGRAM.name(), &mut io::stdout());
}
