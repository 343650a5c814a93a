//! The cluster at the addresses on the command line, with the default detectors.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, IsTerminal, Read as _};
use std::path::Path;

use serde_json::json;
use tidegate::base::{Secret, text};
use tidegate::config::{Config, ConfigErrors, Plan, Registry};
use tidegate::sources::kurrentdb::KurrentDb;

use crate::args::HealthArgs;
use crate::failure::{Failure, chain};
use crate::prompt;

const PASSWORD_VARIABLE: &str = "TIDEGATE_PASSWORD";
/// The most bytes that are read from a pipe.
const LONGEST_PASSWORD: u64 = 4096;

/// A URL or a connection string.
struct Address<'a> {
    scheme: &'a str,
    /// The user, and after `:` the password.
    login: Option<&'a str>,
    rest: &'a str,
}

impl<'a> Address<'a> {
    fn parse(text: &'a str) -> Self {
        let (scheme, rest) = text.split_once("://").unwrap_or(("https", text));
        let (login, rest) = rest.rsplit_once('@').map_or((None, rest), |(login, rest)| (Some(login), rest));
        Self { scheme, login, rest }
    }

    fn has_password(&self) -> bool {
        self.login.is_some_and(|login| login.contains(':'))
    }

    fn uses_tls(&self) -> bool {
        !self.scheme.eq_ignore_ascii_case("http") && !self.rest.to_ascii_lowercase().contains("tls=false")
    }

    fn first_host(&self) -> &str {
        self.rest.split([',', '/', '?']).next().unwrap_or_default()
    }

    /// Returns the value for `nodes`, which accepts no user without a password.
    fn for_file(&self) -> String {
        let login = self.login.filter(|_| self.has_password()).map(|login| format!("{login}@"));
        format!("{}://{}{}", self.scheme, login.unwrap_or_default(), self.rest)
    }
}

pub(super) fn read(args: &HealthArgs, registry: &Registry) -> Result<(Plan, Vec<KurrentDb>), Failure> {
    let addresses: Vec<Address<'_>> = args.addresses.iter().map(|text| Address::parse(text)).collect();
    let config = Config::parse("the command line", file(args, &addresses));
    let plan = config.and_then(|config| config.build(registry)).map_err(|errors| usage(&errors))?;
    if let Some(empty) = plan.warnings().iter().find(|warning| warning.message().starts_with("`ca_file`")) {
        eprintln!("warning: {}", with_flags(empty.message().split(';').next().unwrap_or_default()));
    }
    let mut clusters = super::clusters_of(&plan);
    if let Some((user, password)) = login(args, &addresses)? {
        password.reveal().map_err(|error| Failure::Usage(format!("cannot use the password: {error}")))?;
        clusters = clusters.into_iter().map(|cluster| cluster.with_login(user.clone(), password.clone())).collect();
    }
    Ok((plan, clusters))
}

/// Replaces the keys of the file in a text by their flags.
pub(super) fn with_flags(text: &str) -> String {
    let replacements = [
        ("`ca_file`", "--ca-file"),
        ("set `credentials`", "set --user"),
        ("`credentials`", "credentials"),
        ("`expected_nodes`", "--expected-nodes"),
        ("physical_cores", "--cores"),
        ("physical_memory", "--memory"),
        ("List all nodes in `nodes`, or set `discover = true`", "List the addresses of all nodes"),
        ("to `nodes`", "to the addresses"),
        ("from `nodes`", "from the addresses"),
        (", and reload.", "."),
    ];
    replacements.into_iter().fold(text.to_owned(), |text, (key, flag)| text.replace(key, flag))
}

/// Returns the equivalent configuration file. A file needs an integration, which the command does not use.
fn file(args: &HealthArgs, addresses: &[Address<'_>]) -> String {
    let settings = [
        ("cluster", json!(args.cluster.as_deref().or(addresses.first().map(Address::first_host)))),
        ("nodes", addresses.iter().map(Address::for_file).collect()),
        // Several addresses are the complete list, such as forwarded ports.
        ("discover", json!(addresses.len() == 1)),
        ("ca_file", json!(args.ca_file)),
        ("expected_nodes", json!(args.expected_nodes)),
        ("physical_cores", json!(args.cores)),
        ("physical_memory", json!(args.memory)),
    ];
    let given = settings.iter().filter(|(_, value)| !value.is_null());
    let keys = given.map(|(key, value)| format!("{key} = {value}")).collect::<Vec<_>>().join("\n");
    format!(
        "[[integration]]\nname = 'unused'\nsink = 'console'\n[[source]]\ntype = 'kurrentdb'\nname = 'kurrentdb'\n{keys}"
    )
}

fn usage(errors: &ConfigErrors) -> Failure {
    let message = errors.iter().next().map_or("", |error| error.message());
    // The message ends with the name of the table in parentheses.
    Failure::Usage(with_flags(message.rsplit_once(" (").map_or(message, |(message, _)| message)))
}

/// Returns the user and the password, unless the address has both or none is needed.
fn login(args: &HealthArgs, addresses: &[Address<'_>]) -> Result<Option<(String, Secret)>, Failure> {
    if addresses.iter().any(Address::has_password) {
        let has_flags = args.user.is_some() || args.password_file.is_some();
        let conflict = "the address has a user and a password; remove them, or --user and --password-file";
        return if has_flags { Err(Failure::Usage(conflict.to_owned())) } else { Ok(None) };
    }
    let user = args.user.clone().or_else(|| addresses.iter().find_map(|address| address.login).map(str::to_owned));
    let variable = || std::env::var_os(PASSWORD_VARIABLE).map(|_| Secret::from_env(PASSWORD_VARIABLE));
    if let Some(password) = args.password_file.as_deref().map(password_from).transpose()?.or_else(variable) {
        return Ok(Some((user.unwrap_or_else(|| "admin".to_owned()), password)));
    }
    let user = match (user, io::stdin().is_terminal()) {
        (Some(user), true) => user,
        (Some(_), false) => {
            return Err(Failure::Usage(format!(
                "the password is missing; use --password-file or set {PASSWORD_VARIABLE}"
            )));
        }
        (None, true) if addresses.iter().any(Address::uses_tls) => answer(prompt::line("Database user (empty: none)"))?,
        (None, _) => String::new(),
    };
    if user.is_empty() {
        return Ok(None);
    }
    let password = answer(prompt::hidden_line(&format!("Password of {user} (not shown)")))?;
    Ok(Some((user, Secret::literal(password))))
}

/// Returns the password in a file, or the first line of a pipe, which can be read only once.
fn password_from(path: &Path) -> Result<Secret, Failure> {
    if !path.metadata().is_ok_and(|file| !file.is_file() && !file.is_dir()) {
        return Ok(Secret::from_file(path));
    }
    let unusable = |reason: &str| {
        Failure::Usage(format!(
            "cannot read the password from {}: {reason}; you can also set {PASSWORD_VARIABLE}",
            path.display()
        ))
    };
    let mut line = Vec::new();
    let read =
        File::open(path).and_then(|pipe| BufReader::new(pipe.take(LONGEST_PASSWORD)).read_until(b'\n', &mut line));
    read.map_err(|error| unusable(&chain(&error)))?;
    match text::decode(&line).valid().map_err(|error| unusable(&error.to_string()))?.trim() {
        "" => Err(unusable("it is empty")),
        password => Ok(Secret::literal(password)),
    }
}

fn answer(line: io::Result<Vec<u8>>) -> Result<String, Failure> {
    let line = line.map_err(|_| Failure::Failed("cancelled".to_owned()))?;
    Ok(String::from_utf8_lossy(&line).trim_end_matches(['\r', '\n']).to_owned())
}
