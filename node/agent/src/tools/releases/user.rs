//! Checks that the service's user exists and can reach the release.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rollcall_release::{Problem, find_user};

use crate::host::process::{Account, launch};

/// Prints the first argument that the user cannot enter. Running the test as that user also covers access control
/// lists.
const FIND_CLOSED: &str = r#"for folder; do test -x "$folder" || { printf %s "$folder"; exit 1; }; done"#;

/// Returns the problem, if any, that keeps a user from running programs in the world-readable `folder`.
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

/// Lets other users traverse a folder that a strict umask closed. The same umask still protects the files in it. Under
/// a permissive umask the folder must have been closed deliberately, and stays closed.
pub(crate) fn allow_traversal(folder: &Path) {
    const OTHERS_ENTER: u32 = 0o001;
    let Ok(metadata) = fs::metadata(folder) else { return };
    let mode = metadata.permissions().mode();
    let is_ours = metadata.uid() == nix::unistd::geteuid().as_raw();
    if is_ours && mode & OTHERS_ENTER == 0 && umask().is_some_and(|umask| umask & OTHERS_ENTER != 0) {
        // If this fails, `inspect_user` reports the closed folder.
        let _ = fs::set_permissions(folder, Permissions::from_mode(mode | 0o011));
    }
}

/// Reads the umask from `/proc`, because the `umask` system call also sets it.
fn umask() -> Option<u32> {
    rollcall_os::proc::load::<procfs::process::Status>("self/status").ok()?.umask
}
