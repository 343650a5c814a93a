//! The printed steps that create the database user, and that copy a configuration to the service.

use std::path::Path;

use tidegate::config::Plan;
use tidegate::detect::internal::shell_word;

use super::settings::{PASSWORD_FILE, Settings};
use crate::args::DEFAULT_FILE;
use crate::service::{DIRECTORY, FILE, USER};

/// The users that each server has.
const BUILT_IN_USERS: [&str; 2] = ["admin", "ops"];
/// The start of a further line of a step.
const INDENT: &str = "\n       ";

pub(super) fn list(steps: Vec<String>) -> String {
    let numbered = (1..).zip(steps).map(|(number, step)| format!("  {number}. {step}\n"));
    format!("Next:\n{}", numbered.collect::<String>())
}

/// Returns the step that creates the database user; `None` if the file needs no new one.
pub(super) fn create_user(settings: &Settings, plan: &Plan) -> Option<String> {
    let user = settings.user.as_deref().filter(|user| !BUILT_IN_USERS.contains(user))?;
    let nodes = plan.sources().iter().find_map(|source| source.kurrentdb())?.resources();
    let url = shell_word(&format!("https://{}/users", nodes.iter().find_map(|one| one.node.as_ref())?));
    let path = |name: &str| word(&settings.secret_path(name));
    let ca = settings.ca_file.as_deref().map(|name| format!(" --cacert {}", path(name))).unwrap_or_default();
    let name = serde_json::Value::from(user);
    let start = shell_word(&format!(r#"{{"loginName":{name},"fullName":{name},"groups":[],"password":"#));
    // The password stays out of the arguments of other processes. `sed` escapes it for JSON.
    let password = format!(r#""$(sed 's/[\"]/\\&/g' {})""#, path(PASSWORD_FILE));
    Some(format!(
        "create the database user, unless it exists; curl prompts for the password of admin:\
         {INDENT}printf '%s\"%s\"}}' {start} {password} \\\
         {INDENT}  | curl -fsS{ca} -u admin -H 'Content-Type: application/json' -d @- {url}"
    ))
}

/// Returns the step that gives a configuration `file` to the service. `names`: the relative paths of its other files.
pub(super) fn copy_to_service<'a>(file: &Path, names: impl IntoIterator<Item = &'a Path>) -> String {
    let is_in_place = file.with_file_name(".").canonicalize().is_ok_and(|directory| directory == Path::new(DIRECTORY));
    let has_default_name = file.file_name().is_some_and(|name| name == DEFAULT_FILE);
    let (mut flat, nested): (Vec<&Path>, Vec<&Path>) = names.into_iter().partition(|name| name.iter().count() == 1);
    flat.splice(..0, has_default_name.then_some(Path::new(DEFAULT_FILE)));
    let source = |name: &Path| word(&file.with_file_name(name));
    let install = format!("sudo install -m 0640 -g {USER}");
    let mut commands = Vec::new();
    if is_in_place {
        let all: Vec<String> = flat.into_iter().chain(nested).map(source).collect();
        commands
            .extend((!all.is_empty()).then(|| format!("sudo chgrp {USER} {0} && sudo chmod 0640 {0}", all.join(" "))));
    } else {
        let flat: Vec<String> = flat.into_iter().map(source).collect();
        commands.extend((!flat.is_empty()).then(|| format!("{install} {} {DIRECTORY}/", flat.join(" "))));
        let target = |name: &Path| word(&Path::new(DIRECTORY).join(name));
        commands.extend(nested.into_iter().map(|name| format!("{install} -D {} {}", source(name), target(name))));
    }
    commands.extend((!has_default_name).then(|| format!("{install} {} {FILE}", word(file))));
    commands.push("sudo systemctl restart tidegate".to_owned());
    format!(
        "to run it as a service, stop any trial, install the package, and replace its configuration:{INDENT}{}",
        commands.join(INDENT)
    )
}

/// Returns a path as one argument.
fn word(path: &Path) -> String {
    let text = path.display().to_string();
    shell_word(&if text.starts_with('-') { format!("./{text}") } else { text })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_gets_the_file_under_its_own_name_and_each_other_file_at_its_relative_path() {
        let commands = |file: &str, names: &[&str]| {
            let step = copy_to_service(file.as_ref(), names.iter().map(Path::new));
            step.split(INDENT)
                .skip(1)
                .collect::<Vec<_>>()
                .join("; ")
                .replace("sudo install -m 0640 -g tidegate", "copy")
        };
        assert_eq!(
            commands("tidegate.toml", &["ca.crt", "slack-token"]),
            "copy tidegate.toml ca.crt slack-token /etc/tidegate/; sudo systemctl restart tidegate"
        );
        assert_eq!(
            commands("my files/a.toml", &["key", "tls/ca.crt"]),
            "copy 'my files/key' /etc/tidegate/; copy -D 'my files/tls/ca.crt' /etc/tidegate/tls/ca.crt; \
             copy 'my files/a.toml' /etc/tidegate/tidegate.toml; sudo systemctl restart tidegate"
        );
    }
}
