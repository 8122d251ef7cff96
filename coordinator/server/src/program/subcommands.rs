//! The subcommands of `rollcall-coordinator`.

use std::path::PathBuf;

use clap::{Args as ClapArgs, Subcommand};
use rollcall_daemon::output::Output;
use rollcall_ident::UserName;

use crate::consensus::storage::ExportedKey;

/// The commands that run instead of the peer.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Make the running, blank peer the first of a secure cluster, and print invitations.
    #[command(after_help = "\
Examples:
  sudo rollcall-coordinator init --join-agent    a whole cluster on this machine; others can join later
  sudo rollcall-coordinator init --admin ann     prints the lines to paste on the other machines")]
    Init(InitArgs),
    /// Make the running peer a voter of a secure cluster. Without arguments, it asks for the invitation.
    #[command(after_help = "Example:\n  sudo rollcall-coordinator join --file peer.invitation")]
    Join {
        /// An invitation for one use. Pass any other on standard input or with --file.
        invitation: Option<String>,
        /// A file with the invitation.
        #[arg(long, value_name = "FILE", conflicts_with = "invitation")]
        file: Option<PathBuf>,
        /// How to print the result.
        #[arg(short, long, value_enum, value_name = "FORMAT", default_value = "text")]
        output: Output,
    },
    /// Inspect and restore snapshots.
    #[command(subcommand)]
    Snapshot(SnapshotCommand),
    /// Recover after a majority of the peers is permanently lost.
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// `man` and `completions`.
    #[command(flatten)]
    Describe(rollcall_daemon::help::HelpCommand),
}

/// The options of `init`.
#[derive(Debug, ClapArgs)]
pub struct InitArgs {
    /// Also join this machine's agent, and log sudo's caller in as the admin. It prints no invitations, and is safe to repeat.
    #[arg(long, conflicts_with_all = ["peers", "nodes", "out"])]
    pub join_agent: bool,
    /// The name of the first admin [default: admin, or with --join-agent the name of sudo's caller]
    #[arg(long, value_name = "NAME")]
    pub admin: Option<UserName>,
    /// How many further peers the printed invitation admits.
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub peers: u32,
    /// How many nodes the printed invitation admits.
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub nodes: u32,
    /// Write the invitations to this folder instead of printing them. A repeated `init` keeps them.
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// How to print the result.
    #[arg(short, long, value_enum, value_name = "FORMAT", default_value = "text")]
    pub output: Output,
    /// For the audit trail.
    #[command(flatten)]
    pub origin: Origin,
}

/// Commands on the data directory of a stopped peer.
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Create a new cluster of one peer from this peer's data.
    #[command(after_help = "\
Example: preview the recovery, then run it
  rollcall-coordinator cluster recover --data-dir /var/lib/rollcall
  rollcall-coordinator cluster recover --data-dir /var/lib/rollcall --force")]
    Recover {
        /// Recover instead of showing a preview. The other peers' data becomes unusable.
        #[arg(long)]
        force: bool,
        /// The file from `rollcall cluster export-ca-key`. Without a CA key, all nodes and people must join again.
        #[arg(long, value_name = "FILE")]
        ca_key: Option<PathBuf>,
        /// For the audit trail.
        #[command(flatten)]
        origin: Origin,
    },
}

/// The actor and reason for the audit trail.
#[derive(Debug, Clone, ClapArgs)]
pub struct Origin {
    /// The name to record in the audit trail.
    #[arg(long, value_name = "NAME", default_value = "rollcall-coordinator", env = "ROLLCALL_ACTOR")]
    pub actor: String,
    /// The reason to record in the audit trail.
    #[arg(long, value_name = "TEXT", env = "ROLLCALL_REASON")]
    pub reason: Option<String>,
}

/// The options for a recovered or restored cluster.
#[derive(Debug, Clone)]
pub struct RefoundArgs {
    /// The peer's new address; `None` keeps the old one.
    pub advertise: Option<String>,
    /// The exported CA key.
    pub ca_key: Option<ExportedKey>,
    /// For the audit trail.
    pub origin: Origin,
}

/// Commands on a snapshot file. They need no running peer.
#[derive(Debug, Subcommand)]
pub enum SnapshotCommand {
    /// Verify a snapshot and print a summary as JSON; `rollcall snapshot inspect` prints it as a table.
    #[command(after_help = "Example:\n  rollcall-coordinator snapshot inspect /var/lib/rollcall/snapshots/*.snap")]
    Inspect {
        /// The file.
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
    /// Make a new cluster of one peer from a file, in an empty data directory.
    #[command(after_help = "\
Example:
  rollcall-coordinator snapshot restore /backup/rollcall.snap --data-dir /var/lib/rollcall --advertise 10.0.0.1:7400")]
    Restore {
        /// The file.
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// The folder from `rollcall snapshot save --releases`, or a former peer's folder `releases`.
        #[arg(long, value_name = "DIR")]
        releases: Option<PathBuf>,
        /// The file from `rollcall cluster export-ca-key`. Without a CA key, all nodes and people must join again.
        #[arg(long, value_name = "FILE")]
        ca_key: Option<PathBuf>,
        /// For the audit trail.
        #[command(flatten)]
        origin: Origin,
    },
}
