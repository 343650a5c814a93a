//! `tidegate manual-page`: prints one manual page with all commands, in roff.

use std::io::{self, Write as _};

use clap_mangen::Man;

use crate::args::Args;
use crate::failure::Failure;

pub(crate) fn run() -> Result<String, Failure> {
    render().map_err(|error| Failure::failed(&error))
}

fn render() -> io::Result<String> {
    let mut program = Args::definition().disable_help_subcommand(true);
    program.build();
    let manual = Man::new(program.clone());
    let mut page = Vec::new();
    manual.render_title(&mut page)?;
    manual.render_name_section(&mut page)?;
    manual.render_synopsis_section(&mut page)?;
    manual.render_options_section(&mut page)?;
    writeln!(page, ".SH COMMANDS")?;
    render_commands(&program, &mut page)?;
    Ok(String::from_utf8_lossy(&page).into_owned())
}

/// Adds a subsection for each command below `parent`.
fn render_commands(parent: &clap::Command, page: &mut Vec<u8>) -> io::Result<()> {
    for command in parent.get_subcommands().filter(|command| !command.is_hide_set()) {
        let manual = Man::new(command.clone());
        let mut sections = Vec::new();
        manual.render_synopsis_section(&mut sections)?;
        manual.render_description_section(&mut sections)?;
        manual.render_options_section(&mut sections)?;

        let name = command.get_bin_name().unwrap_or_else(|| command.get_name());
        writeln!(page, ".SS \"{name}\"")?;
        for line in String::from_utf8_lossy(&sections).lines() {
            // A heading would end the subsection.
            let line = if line.starts_with(".SH") { ".PP" } else { line };
            writeln!(page, "{line}")?;
        }
        render_commands(command, page)?;
    }
    Ok(())
}
