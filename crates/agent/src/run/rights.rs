//! The differences between the rights of root and those of the agent, for the commands that test a configuration.

use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

use tidegate::detect::internal::shell_word;
use tidegate::sinks::console::escape;

use crate::run::configuration::Configuration;
use crate::run::control;
use crate::service;
use crate::user::{self, User};

impl Configuration {
    /// Returns a warning for each file that root can read, but the service cannot. It is empty for another configuration.
    pub(crate) async fn unreadable_for_service(&self) -> String {
        let Some((file, user)) = self.file.as_ref().zip(self.service_user().await) else { return String::new() };
        let files: Vec<&Path> = std::iter::once(&*file.path).chain(self.plan.files()).collect();
        let denied = || files.iter().filter(|path| is_denied(path)).map(|path| warning(path, user.name())).collect();
        // In a container, root may be unable to change its user.
        user.run(denied).unwrap_or_default()
    }

    /// Returns the user of the service, if root has read the service's file, and the service is not root.
    pub(crate) async fn service_user(&self) -> Option<User> {
        if !service::is_file(&self.file.as_ref()?.path) {
            return None;
        }
        if let Some(dir) = self.plan.storage().dir().filter(|dir| dir.exists()) {
            // A drop-in file can set another user, and more groups.
            if let Some((user, process)) = control::ids_of_agent(dir).await {
                return User::of_process(user, process);
            }
            user::of_state(dir)?;
        }
        // The owner of the directory can be a person who has copied it. systemd corrects that at the start.
        User::named(service::USER)
    }
}

fn is_denied(path: &Path) -> bool {
    // Opening a named pipe would block.
    let opened =
        path.metadata().and_then(|found| (found.is_file() || found.is_dir()).then(|| File::open(path)).transpose());
    opened.is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
}

fn warning(path: &Path, user: &str) -> String {
    let word = shell_word(&path.display().to_string());
    // Other programs may use a file in another directory, and need its group.
    let is_own = path.parent() == Some(service::DIRECTORY.as_ref())
        && path.symlink_metadata().is_ok_and(|found| found.is_file());
    let advice = if is_own && user == service::USER {
        format!("run: sudo chgrp {user} {word} && sudo chmod 0640 {word}")
    } else {
        format!("allow the user {user} to read it")
    };
    format!("warning: {}\n", escape(&format!("the service's user cannot read {}; {advice}", path.display())))
}
