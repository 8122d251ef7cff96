//! The command line.

use clap::{Parser, Subcommand};
use rollcall_jepsen::power::first::FirstProcess;

/// Cuts the power of nodes at the phase boundaries of a rollout, and of each peer in turn, and checks the result.
#[derive(Debug, Parser)]
#[command(
    name = "rollcall-powercut",
    version,
    after_help = "\
Examples:
  rollcall-powercut                     a few cuts, with a random seed
  rollcall-powercut --full              every node at every boundary
  rollcall-powercut --seed 7 --keep     repeat the cuts of seed 7 and keep the logs

Needs root, /dev/fuse, iproute2 and redis-server; everything happens in namespaces of its own.
Exit codes: 0 every promise held, 1 one was broken, 2 not enough evidence, 3 the run itself failed."
)]
pub struct Args {
    /// Cut every node at every boundary
    #[arg(long)]
    pub full: bool,

    /// Number of power cuts of nodes
    #[arg(long, value_name = "N", default_value_t = 6, conflicts_with = "full")]
    pub sample: usize,

    /// Random seed
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,

    /// Lose a new file name in a power cut unless its folder was synced (strict POSIX)
    #[arg(long)]
    pub strict: bool,

    /// Keep the run's folder with all logs
    #[arg(long)]
    pub keep: bool,

    /// What this program does inside of a machine
    #[command(subcommand)]
    pub part: Option<Part>,
}

/// Internal commands that run inside a machine.
#[derive(Debug, Subcommand)]
#[command(disable_help_subcommand = true)]
pub enum Part {
    /// Run as a machine's init process
    #[command(hide = true)]
    FirstProcess(FirstProcess),
    /// Reboot the machine at once
    #[command(hide = true)]
    Reboot,
}
