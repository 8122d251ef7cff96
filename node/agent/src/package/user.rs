//! Whom a service runs as: whether there is such a user, and whether it gets to its release.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use nix::unistd::User;

use super::finding::Problem;
use crate::process::{Account, launch};

/// Prints the first of its arguments that the user can't enter. Asking the system, as that user, knows of access lists and
/// whatever else decides.
const FIND_CLOSED: &str = r#"for folder; do test -x "$folder" || { printf %s "$folder"; exit 1; }; done"#;

/// Whether there is such a user on this machine.
pub(super) fn find_user(name: &str) -> Result<User, Problem> {
    match User::from_name(name) {
        Ok(Some(user)) => Ok(user),
        Ok(None) => Err(Problem::NoUser(name.to_owned())),
        Err(error) => Err(Problem::UserKeptOut { user: name.to_owned(), why: error.to_string() }),
    }
}

/// What keeps a user from running what lies in `folder`, which everybody may read.
pub(super) fn inspect_user(name: &str, folder: &Path) -> Option<Problem> {
    let user = match find_user(name) {
        Ok(user) => user,
        Err(problem) => return Some(problem),
    };
    if user.uid == nix::unistd::geteuid() {
        return None;
    }
    let mut folders: Vec<_> = folder.ancestors().collect();
    folders.reverse();
    let mut command = Command::new("/bin/sh");
    command.args(["-c", FIND_CLOSED, "sh"]).args(folders).current_dir("/").stdin(Stdio::null()).env_clear();
    let answer = launch(command.stdout(Stdio::piped()), Some(&Account::from(user))).and_then(Child::wait_with_output);
    let why = match answer {
        Ok(answer) if answer.status.success() => return None,
        Ok(answer) => {
            let closed = String::from_utf8_lossy(&answer.stdout).into_owned();
            format!("it can't enter {closed}, on the way to the release: chmod o+x {closed}")
        }
        Err(error) => {
            format!("the agent can't start anything as that user ({error}): run the agent as root, or leave `user` out")
        }
    };
    Some(Problem::UserKeptOut { user: name.to_owned(), why })
}

/// Lets others pass through a folder that a strict umask has closed: what the agent writes into it is closed by the same
/// umask. One that was closed on purpose, under a umask that is open, stays closed.
pub(super) fn let_through(folder: &Path) {
    const OTHERS_ENTER: u32 = 0o001;
    let Ok(metadata) = fs::metadata(folder) else { return };
    let mode = metadata.permissions().mode();
    let is_ours = metadata.uid() == nix::unistd::geteuid().as_raw();
    if is_ours && mode & OTHERS_ENTER == 0 && umask().is_some_and(|umask| umask & OTHERS_ENTER != 0) {
        // Where it can't be done the user is told what is closed.
        let _ = fs::set_permissions(folder, Permissions::from_mode(mode | 0o011));
    }
}

/// Read, as asking the system for it changes it for a moment.
fn umask() -> Option<u32> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let umask = status.lines().find_map(|line| line.strip_prefix("Umask:"))?;
    u32::from_str_radix(umask.trim(), 8).ok()
}
