//! Starts a program with its user's groups, with no signal ignored or blocked, and without the agent's secrets.
//!
//! On Linux, a new process inherits its groups, capabilities and signal mask from the *thread* that starts it. A
//! start that must change them uses a temporary thread, which leaves the other threads unchanged.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::thread;

use nix::sys::signal::SigSet;
use rollcall_tls::secret_input::secret_variables;
use rustix::process::{dumpable_behavior, set_dumpable_behavior};
use rustix::thread::{
    CapabilitiesSecureBits, CapabilitySet, capabilities, configure_capability_in_ambient_set, set_capabilities,
    set_capabilities_secure_bits, set_no_new_privs, set_thread_groups, set_thread_res_gid,
};

use super::Account;
use super::open_files::with_original_limit;

/// Starts the program as `account`, or as the agent's user if `None`.
pub(crate) fn launch(command: &mut Command, account: Option<&Account>) -> io::Result<Child> {
    withhold_secrets(command);
    let account = account.filter(|account| !account.is_own());
    if account.is_none() && SigSet::thread_get_mask()? == SigSet::empty() {
        return with_original_limit(|| command.spawn());
    }
    let start = || {
        // Unblocking delivers the agent's pending signals to this thread. `inherited.rs` installed handlers for them.
        SigSet::empty().thread_set_mask()?;
        with_original_limit(|| match account {
            Some(account) => launch_as(command, account),
            None => command.spawn(),
        })
    };
    thread::scope(|scope| {
        let starting = thread::Builder::new().name("start".to_owned()).spawn_scoped(scope, start)?;
        starting.join().unwrap_or_else(|_| Err(io::Error::other("the thread that starts it has panicked")))
    })
}

/// Removes the inherited variables that held an invitation or a bearer key. The agent has overwritten their values.
fn withhold_secrets(command: &mut Command) {
    for (name, _) in secret_variables() {
        if !command.get_envs().any(|(set, _)| set == name) {
            command.env_remove(name);
        }
    }
}

/// Permanently changes this thread's groups, then starts the program.
fn launch_as(command: &mut Command, account: &Account) -> io::Result<Child> {
    let dumpable = dumpable_behavior();
    take_groups_or_explain(account)?;
    pass_on_capabilities(account.ambient_capabilities)?;
    let child = command.uid(account.uid).spawn();
    // Changing the group id disabled core dumps for the whole agent. Restore the setting.
    if let Ok(dumpable) = dumpable {
        let _ = set_dumpable_behavior(dumpable);
    }
    child
}

/// Permanently changes this thread, so that a program of another user gets these capabilities, as far as the agent has them.
fn pass_on_capabilities(wanted: CapabilitySet) -> io::Result<()> {
    let mut own = capabilities(None)?;
    let passed = wanted & own.permitted;
    if passed.is_empty() {
        return Ok(());
    }
    own.inheritable |= passed;
    set_capabilities(None, own)?;
    for capability in passed.iter() {
        configure_capability_in_ambient_set(capability, true)?;
    }
    // The change of the user would clear them. The program's start still drops all others.
    set_capabilities_secure_bits(CapabilitiesSecureBits::NO_SETUID_FIXUP)?;
    // The program inherits that bit, with which a setuid program could not give up its rights.
    Ok(set_no_new_privs(true)?)
}

/// Replaces this process with the program. Returns only if that fails.
pub(crate) fn execute(command: &mut Command, account: Option<&Account>) -> io::Error {
    match account.filter(|account| !account.is_own()) {
        Some(account) => take_groups_or_explain(account).err().unwrap_or_else(|| command.uid(account.uid).exec()),
        None => command.exec(),
    }
}

fn take_groups_or_explain(account: &Account) -> io::Result<()> {
    take_groups(account).map_err(|error| match error.kind() {
        io::ErrorKind::PermissionDenied => io::Error::other(format!(
            "it is to run as {}, and only root may start programs as another user: run the agent as root, or as {0}",
            account.name
        )),
        _ => error,
    })
}

fn take_groups(account: &Account) -> io::Result<()> {
    let groups: Vec<_> = account.groups()?.into_iter().map(rustix::process::Gid::from_raw).collect();
    let gid = rustix::process::Gid::from_raw(account.gid);
    set_thread_groups(&groups)?;
    set_thread_res_gid(gid, gid, gid)?;
    // `Command::uid` clears the supplementary groups unless the thread lacks `CAP_SETGID`, so drop that capability.
    // `Command::groups` would be simpler but is not stable yet.
    let mut own = capabilities(None)?;
    own.effective.remove(CapabilitySet::SETGID);
    Ok(set_capabilities(None, own)?)
}
