//! The errors that end the program, with their messages and exit codes.

use std::error::Error;
use std::fmt;
use std::process::ExitCode;

use clap::error::ErrorKind;
use tidegate::base::error::describe;
use tidegate::config::{ConfigErrors, without_passwords};
use tidegate::sinks::console::escape;

use crate::args::Args;
use crate::hint;
use crate::program::PROGRAM;

#[derive(Debug)]
pub(crate) enum Failure {
    /// An invalid argument.
    Usage(String),
    /// An invalid environment variable.
    Variable(String),
    /// An invalid configuration file.
    Config(ConfigErrors),
    /// The router has ended, or could not start, although no stop was requested.
    Router(String),
    /// A negative result that the command has already printed.
    Reported,
    /// Any other error.
    Failed(String),
}

/// Writes the reason, without advice for a command.
impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Config(errors) => errors.fmt(f),
            Self::Reported => Ok(()),
            Self::Usage(message) | Self::Variable(message) | Self::Router(message) | Self::Failed(message) => {
                f.write_str(message)
            }
        }
    }
}

impl Failure {
    pub(crate) fn failed(error: &dyn Error) -> Self {
        Self::Failed(chain(error))
    }

    /// Returns 2 for invalid arguments and configurations, otherwise 1.
    pub(crate) fn code(&self) -> ExitCode {
        match self {
            Self::Usage(_) | Self::Variable(_) | Self::Config(_) => ExitCode::from(2),
            Self::Router(_) | Self::Reported | Self::Failed(_) => ExitCode::FAILURE,
        }
    }

    /// Returns the message for the subcommand of this name.
    pub(crate) fn message(&self, subcommand: &str) -> String {
        match self {
            Self::Usage(message) => usage(subcommand, message),
            Self::Reported => String::new(),
            Self::Config(errors) => {
                let advice = match subcommand {
                    "dead" | "explain" | "mute" | "repair" => {
                        "To use the stored state without this file: --state-dir FOLDER\n"
                    }
                    "replay" => &format!("If {PROGRAM} is running, this works without the file: --state-dir FOLDER\n"),
                    _ => "",
                };
                let hint = errors.iter().next().and_then(|error| hint::unreadable_file(error.file().as_ref()));
                format!("{errors}\n{}{advice}", hint.unwrap_or_default())
            }
            Self::Variable(message) | Self::Router(message) | Self::Failed(message) => {
                format!("{PROGRAM}: {message}\n")
            }
        }
    }
}

/// Masks the password of each command-line argument that `message` quotes, such as a connection string in place of a file.
pub(crate) fn without_typed_passwords(message: String) -> String {
    let arguments = std::env::args_os().skip(1).map(|argument| argument.to_string_lossy().into_owned());
    arguments.fold(message, |message, argument| {
        // A message can quote only the value of `--flag=value`.
        let value = argument.strip_prefix("--").and_then(|flag| Some(flag.split_once('=')?.1)).unwrap_or(&argument);
        message.replace(value, &without_passwords(value))
    })
}

/// Formats a message like clap's errors, with the usage of the subcommand.
fn usage(subcommand: &str, message: &str) -> String {
    let mut command = Args::definition();
    command.build();
    let mut command = command.find_subcommand(subcommand).cloned().unwrap_or(command);
    command.error(ErrorKind::ValueValidation, message).render().to_string()
}

/// Formats an error with all its causes on one line.
pub(crate) fn chain(error: &dyn Error) -> String {
    escape(&describe(error)).into_owned()
}
