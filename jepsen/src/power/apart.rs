//! Isolates a whole run in namespaces, so that an aborted run leaves no process, mount or network behind.

use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context, Result, bail};
use nix::mount::{MsFlags, mount};

/// The environment variable that marks the re-executed process.
const INSIDE: &str = "ROLLCALL_APART";

/// Re-executes this program with the same arguments in new namespaces, and returns only there. All its children end
/// with it. Requires root.
pub fn live_apart() -> Result<()> {
    if std::env::var_os(INSIDE).is_some() {
        // Propagate mounts and unmounts to the machines' namespaces. They do not reach the host.
        return Ok(mount(None::<&str>, "/", None::<&str>, MsFlags::MS_REC | MsFlags::MS_SHARED, None::<&str>)?);
    }
    if !nix::unistd::geteuid().is_root() {
        bail!("only root may cut a machine's power here: start it with sudo");
    }
    let own = std::env::current_exe().context("can't find this program's executable")?;
    let error = Command::new("unshare")
        .args(["--mount", "--net", "--pid", "--fork", "--kill-child=KILL", "--mount-proc"])
        .arg(own)
        .args(std::env::args_os().skip(1))
        .env(INSIDE, "1")
        .exec();
    Err(error).context("can't start unshare (Debian's package util-linux brings it)")
}
