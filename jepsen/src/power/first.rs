//! A machine's init process, and the command that reboots the machine.
//!
//! A program that creates machines re-executes itself for both, so it must offer [`FirstProcess`] and `reboot` as
//! subcommands.

use std::io::Read;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use clap::Args;
use nix::mount::{MsFlags, mount};
use nix::sys::reboot::{RebootMode, reboot as ask_to_reboot};
use nix::sys::wait::{WaitStatus, wait};
use nix::unistd::{sethostname, setsid};

use crate::power::network::bring_up_machine_end;

/// Arguments of the init process.
#[derive(Debug, Args)]
pub struct FirstProcess {
    /// The machine's name
    #[arg(long)]
    name: String,
    /// The machine's address, with its prefix length
    #[arg(long)]
    address: String,
    /// The folder that holds `boot-id` and `machine-id`
    #[arg(long)]
    folder: PathBuf,
    /// The program that starts with the machine, and its arguments
    #[arg(required = true, last = true)]
    command: Vec<String>,
}

/// Sets the host name, ids and network, starts the program, and reaps orphans. The program's exit is an error, because
/// a machine stops only by a power cut or a reboot.
pub fn first_process(machine: &FirstProcess) -> Result<()> {
    // The parent closes stdin once it has attached the network interface.
    std::io::stdin().read_to_end(&mut Vec::new())?;
    sethostname(&machine.name)?;
    bind_mount(&machine.folder.join("boot-id"), Path::new("/proc/sys/kernel/random/boot_id"))?;
    let machine_id = Path::new("/etc/machine-id");
    if machine_id.exists() {
        bind_mount(&machine.folder.join("machine-id"), machine_id)?;
    }
    bring_up_machine_end(&machine.address)?;
    let (program, arguments) = machine.command.split_first().context("no program")?;
    // Leave the session and process group that were inherited from outside the machine.
    setsid()?;
    let child = Command::new(program)
        .args(arguments)
        .process_group(0)
        .spawn()
        .with_context(|| format!("can't start {program}"))?;
    loop {
        match wait()? {
            WaitStatus::Exited(pid, _) | WaitStatus::Signaled(pid, _, _)
                if u32::try_from(pid.as_raw()).is_ok_and(|pid| pid == child.id()) =>
            {
                bail!("{program} ended by itself")
            }
            _orphan => {}
        }
    }
}

/// Reboots the machine at once, without a sync, from any process in it.
pub fn reboot() -> Result<()> {
    match ask_to_reboot(RebootMode::RB_AUTOBOOT)? {}
}

fn bind_mount(file: &Path, place: &Path) -> Result<()> {
    mount(Some(file), place, None::<&str>, MsFlags::MS_BIND, None::<&str>)
        .with_context(|| format!("can't bind-mount {} over {}", file.display(), place.display()))
}
