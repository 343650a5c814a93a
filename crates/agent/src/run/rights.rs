//! The differences between the rights of root and those of the agent, for the commands that test a configuration.

use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

use tidegate::detect::internal::shell_word;
use tidegate::sinks::console::escape;

use crate::failure::Failure;
use crate::run::configuration::Configuration;
use crate::service;
use crate::user::Owner;

impl Configuration {
    /// Returns a warning for each file that root can read, but the service cannot. It is empty for another configuration.
    pub(crate) fn unreadable_for_service(&self) -> Result<String, Failure> {
        let Some((file, user)) = self.file.as_ref().zip(self.service_user()) else { return Ok(String::new()) };
        let _rights = user.borrow_rights()?;
        let denied = std::iter::once(&*file.path).chain(self.plan.files()).filter(|path| is_denied(path));
        Ok(denied.map(|path| warning(path, user.name())).collect())
    }

    /// Returns the user of the service, if root has read the service's file.
    pub(crate) fn service_user(&self) -> Option<Owner> {
        let is_of_service = self.file.as_ref().is_some_and(|file| service::is_file(&file.path));
        is_of_service.then(|| Owner::of_service(self.plan.storage().dir()))?
    }

    /// Makes root the owner of the state directory, if integrations come from there. That user may have written them, so
    /// they must not send the files of root.
    pub(crate) fn prepare_to_send(&self) -> Result<(), Failure> {
        let has_created = self.file.as_ref().is_some_and(|file| !file.created.integrations.is_empty());
        let owner = self.plan.storage().dir().filter(|_| has_created).and_then(Owner::of);
        owner.map(|owner| owner.switch()).transpose().map(drop)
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
