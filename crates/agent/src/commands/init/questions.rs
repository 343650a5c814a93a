//! The questions of `tidegate init`. Each is repeated until the configuration is valid with its answer.

use std::io;

use tidegate::base::expand_home;
use tidegate::config::Registry;
use tidegate::sinks::console::escape;

use super::integration::{Integration, sink_names};
use super::settings::{APP_TOKEN_FILE, HEARTBEAT_FILE, PASSWORD_FILE, Settings, path_in};
use crate::prompt;

/// Asks for all settings.
pub(super) async fn ask(settings: &mut Settings, registry: &Registry) -> io::Result<()> {
    let mut dialogue = Dialogue { settings, registry };
    let question = "Addresses of your KurrentDB nodes, such as https://node1:2113 (empty: only monitor this machine)";
    dialogue.ask(question, |settings, answer| {
        settings.nodes = nodes(answer);
        Ok(())
    })?;
    let default = if dialogue.settings.nodes.is_empty() { "none" } else { "kurrentdb" };
    dialogue.ask_text(&format!("Name of the cluster (empty: {default})"), |settings| &mut settings.cluster)?;
    if !dialogue.settings.nodes.is_empty() {
        dialogue.ask_about_nodes().await?;
    }
    while dialogue.ask_for_integration()? {}
    dialogue.ask_for_heartbeat()
}

/// Splits a list of addresses. A connection string has commas of its own.
fn nodes(answer: &str) -> Vec<String> {
    if answer.matches("://").count() == 1 && !answer.to_ascii_lowercase().contains("http") {
        return vec![answer.to_owned()];
    }
    answer.split([',', ' ']).filter(|node| !node.is_empty()).map(str::to_owned).collect()
}

fn is_yes(answer: &str) -> Result<bool, String> {
    match answer.to_ascii_lowercase().as_str() {
        "y" | "yes" => Ok(true),
        "n" | "no" => Ok(false),
        _ => Err(format!("{answer:?} is neither yes nor no")),
    }
}

struct Dialogue<'a> {
    settings: &'a mut Settings,
    registry: &'a Registry,
}

impl Dialogue<'_> {
    async fn ask_about_nodes(&mut self) -> io::Result<()> {
        if !self.settings.has_user_in_nodes() {
            self.ask_text("Database user (empty: none)", |settings| &mut settings.user)?;
        }
        if self.settings.user.is_some() {
            self.ask_secret("Password", PASSWORD_FILE)?;
        }
        if !self.settings.nodes.iter().all(|node| node.starts_with("http://")) {
            let question = "CA certificate file for the nodes (leave empty to use the system's CAs)";
            self.ask(question, |settings, answer| {
                settings.ca_file = Some(path_in(&settings.file, &expand_home(answer)?)?);
                Ok(())
            })?;
        }
        self.settings.inspect_cluster(self.registry).await;
        if self.settings.size.is_none() {
            self.ask("Number of voting nodes, the server's ClusterSize (empty: estimate it)", |settings, answer| {
                settings.size =
                    Some(answer.parse().map_err(|_| format!("{answer:?} is not a number of nodes, such as 3"))?);
                Ok(())
            })?;
        }
        self.ask("Physical cores of each node's machine (empty: high load is not detected)", |settings, answer| {
            let cores = answer.parse().map_err(|_| format!("{answer:?} is not a number of cores, such as 4"))?;
            settings.cores = Some(cores);
            Ok(())
        })?;
        let question = "Memory of each node's machine or container, such as 16GiB (empty: unknown)";
        self.ask_text(question, |settings| &mut settings.memory)?;
        self.ask("Also monitor this machine? (yes or no; empty: no)", |settings, answer| {
            settings.host = is_yes(answer)?;
            Ok(())
        })
    }

    /// Returns false if the user adds no more integrations.
    fn ask_for_integration(&mut self) -> io::Result<bool> {
        let registry = self.registry;
        let names = sink_names(registry);
        let number = self.settings.integrations.len();
        let default = if number == 0 { "console" } else { "no more" };
        let mut chosen = None;
        self.ask(&format!("Send alerts to ({names}; empty: {default})"), |_, answer| {
            chosen = Some(Integration::find(answer, registry).ok_or_else(|| format!("unknown service {answer:?}"))?);
            Ok(())
        })?;
        let Some(integration) = chosen else { return Ok(false) };
        let secret = integration.setup.secret;
        match integration.setup.destination {
            None => self.settings.integrations.push(integration),
            Some(question) => self.ask(&format!("{question} (empty: back)"), |settings, answer| {
                settings.integrations.push(Integration { destination: answer.to_owned(), ..integration.clone() });
                Ok(())
            })?,
        }
        if let Some((secret, file)) = secret.zip(self.settings.secret_file(number)) {
            self.ask_secret(secret.question, &file)?;
        }
        if self.settings.integrations.iter().position(Integration::is_slack) == Some(number) {
            self.ask_about_buttons()?;
        }
        Ok(true)
    }

    fn ask_for_heartbeat(&mut self) -> io::Result<()> {
        if self.settings.secret_path(HEARTBEAT_FILE).exists() {
            eprintln!("Using the heartbeat URL in the file {HEARTBEAT_FILE}.");
            self.settings.has_heartbeat = true;
            return Ok(());
        }
        let question =
            "Heartbeat URL of a service that alerts you if the agent stops, such as healthchecks.io (empty: none)";
        self.repeat(question, prompt::optional_line, |settings, answer| {
            settings.secrets.insert(HEARTBEAT_FILE.to_owned(), answer.to_owned());
            settings.has_heartbeat = true;
            Ok(())
        })
    }

    fn ask_about_buttons(&mut self) -> io::Result<()> {
        let question = "Add an Acknowledge button to the messages? It needs an app-level token (yes or no; empty: no)";
        self.ask(question, |settings, answer| {
            settings.has_slack_buttons = is_yes(answer)?;
            Ok(())
        })?;
        if self.settings.has_slack_buttons {
            self.ask_secret(
                "App-level token with the scope connections:write, which starts with xapp-",
                APP_TOKEN_FILE,
            )?;
        }
        Ok(())
    }

    fn ask_text(&mut self, question: &str, field: fn(&mut Settings) -> &mut Option<String>) -> io::Result<()> {
        self.ask(question, |settings, answer| {
            *field(settings) = Some(answer.to_owned());
            Ok(())
        })
    }

    fn ask_secret(&mut self, question: &str, file: &str) -> io::Result<()> {
        if self.settings.secrets.contains_key(file) || self.settings.secret_path(file).exists() {
            eprintln!("Using the secret in the file {file}.");
            return Ok(());
        }
        let question = format!("{question} (not shown; empty: save it in the file {file} later)");
        self.repeat(&question, prompt::hidden_line, |settings, answer| {
            settings.secrets.insert(file.to_owned(), answer.to_owned());
            Ok(())
        })
    }

    fn ask(&mut self, question: &str, apply: impl FnMut(&mut Settings, &str) -> Result<(), String>) -> io::Result<()> {
        self.repeat(question, prompt::line, apply)
    }

    /// Asks until the answer is valid or empty. An empty answer changes nothing.
    fn repeat(
        &mut self,
        question: &str,
        read: impl Fn(&str) -> io::Result<Vec<u8>>,
        mut apply: impl FnMut(&mut Settings, &str) -> Result<(), String>,
    ) -> io::Result<()> {
        loop {
            let line = read(question)?;
            let mut changed = self.settings.clone();
            let result = match str::from_utf8(&line).map(str::trim) {
                Ok("") => return Ok(()),
                Ok(answer) if !answer.contains(char::is_control) => apply(&mut changed, answer),
                _ => Err("the answer has a control character, such as of an arrow key, or is not UTF-8".to_owned()),
            };
            match result.and_then(|()| changed.validate(self.registry)) {
                Ok(warnings) => {
                    let earlier = self.settings.validate(self.registry).unwrap_or_default();
                    for warning in warnings.iter().filter(|warning| !earlier.contains(warning)) {
                        eprintln!("warning: {}", escape(warning));
                    }
                    *self.settings = changed;
                    return Ok(());
                }
                Err(errors) => errors.lines().for_each(|error| eprintln!("error: {}", escape(error))),
            }
        }
    }
}
