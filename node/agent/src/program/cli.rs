//! Options of the `rollcall-node` program.

use std::env;
use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};
use rollcall_daemon::output::Output;
use rollcall_ident::{GroupName, NodeName};
use rollcall_tls::secret_input::redact;
use rollcall_tls::{Invitation, InvitationKind};

use crate::context::config::{DEFAULT_CONFIG, Overrides};
use crate::tools::peers::{JOIN_VARIABLE, JoinSource};

/// The Rollcall agent: installs releases, runs hooks and the service, reports to the coordinator.
#[derive(Debug, Parser)]
#[command(
    name = "rollcall-node",
    version = rollcall_ident::version_text(),
    after_help = "\
Examples:
  sudo rollcall-node survey
  rollcall-node --config /etc/rollcall/node.toml --log-format json
  rollcall-node check ./acme-redis-7.4"
)]
pub struct Args {
    /// A command to run instead of the agent
    #[command(subcommand)]
    pub command: Option<Command>,

    /// The config file (TOML) [default: /etc/rollcall/node.toml]
    #[arg(long, env = "ROLLCALL_CONFIG", value_name = "FILE", global = true)]
    pub config: Option<PathBuf>,

    /// The node's name (overrides the config)
    #[arg(long, env = "ROLLCALL_NAME", global = true)]
    pub name: Option<NodeName>,

    /// The peers' gRPC addresses (overrides the config)
    #[arg(long, env = "ROLLCALL_ENDPOINTS", value_name = "HOST:PORT,…", value_delimiter = ',')]
    pub endpoints: Option<Vec<String>>,

    /// A file with an invitation, with which the agent joins by itself; ROLLCALL_JOIN holds one directly
    #[arg(long, env = "ROLLCALL_JOIN_FILE", hide_env_values = true, value_name = "FILE")]
    pub join_file: Option<PathBuf>,

    /// The content of `ROLLCALL_JOIN`
    #[arg(skip)]
    pub join_variable: Option<JoinSource>,

    /// The data folder (overrides the config)
    #[arg(long, env = "ROLLCALL_DATA_DIR", value_name = "DIR", global = true)]
    pub data_dir: Option<PathBuf>,

    /// The agent's HTTP listen address (overrides the config)
    #[arg(long, env = "ROLLCALL_HTTP", value_name = "ADDRESS:PORT")]
    pub http: Option<SocketAddr>,

    /// The machine's id, instead of /etc/machine-id
    #[arg(long, env = "ROLLCALL_MACHINE_ID", value_name = "ID")]
    pub machine_id: Option<String>,

    /// The format of the log on stderr
    #[arg(long, env = "ROLLCALL_LOG_FORMAT", value_enum, default_value = "text")]
    pub log_format: LogFormat,

    /// A log level, or a filter like info,rollcall_node=debug
    #[arg(long, env = "ROLLCALL_LOG", value_name = "FILTER", default_value = "info")]
    pub log: String,
}

/// The program's subcommands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Join a secure cluster with an invitation from `rollcall invite node`; the agent may be running
    #[command(after_help = "\
Examples:
  sudo rollcall-node join                          asks for the invitation
  sudo rollcall-node join --file node.invitation")]
    Join {
        /// An invitation for one use [default: ROLLCALL_JOIN, or standard input]
        invitation: Option<String>,
        /// Read the invitation from this file
        #[arg(long, value_name = "FILE", conflicts_with = "invitation")]
        file: Option<PathBuf>,
        /// Do not let the cluster's admins assign services to this node
        #[arg(long)]
        unmanaged: bool,
        /// How to print the result
        #[arg(short, long, value_enum, value_name = "FORMAT", default_value = "text")]
        output: Output,
    },
    /// Show this machine's updates, services and risks; it needs no cluster, and changes nothing
    #[command(after_help = "\
Examples:
  sudo rollcall-node survey
  sudo rollcall-node survey -o json | jq -r '.risks[].cause'

It reads the present package lists, and refreshes none. Without root or without lists, it says what is unknown; in JSON,
that is null. The risks are those of a schedule without --accept. The exit code is 0 whatever it finds.")]
    Survey {
        /// How to print the result
        #[arg(short, long, value_enum, value_name = "FORMAT", default_value = "text")]
        output: Output,
    },
    /// Check a release without a cluster; print all findings and exit with 1 if nodes would refuse it
    Check {
        /// A folder or an archive. Without it, the config and its systemd units are checked
        release: Option<PathBuf>,
    },
    /// Wait for this node's turn, drain its services, run a command, and wait until they are healthy
    #[command(after_help = "\
Examples:
  sudo rollcall-node lock --timeout 2h -- unattended-upgrade
  sudo rollcall-node lock --reboot --reason 'new kernel' -- systemctl reboot

The exit code is the command's. If the command has not run: 1 refused, 3 no agent, 4 timed out, 127
can't be executed. It is 5 if the command has succeeded, but a group's service is not healthy, or
another unit, container, listener or site has not come back.

Run it as root or as the agent's user. --timeout limits only the wait before the command; with 0s,
the turn must be free now. If systemd has begun a shutdown, the node keeps the lock through the
reboot. Pass --reboot for any other delayed reboot.

If a service stays unhealthy, the node keeps its turn. Repair it under another lock, or roll out a
release. A lock inside the command runs at once, in the same turn. A hook can't take a lock.

A lock never expires, needs no approval, and ignores primary_last. It does not cover work that the
command leaves in the background. Nodes without a group take turns one at a time.")]
    Lock(crate::duties::lock::command::LockArgs),
    /// Stop and remove a service that is no longer in the config
    #[command(after_help = "\
Example (the other services keep running while the agent is stopped):
  systemctl stop rollcall-node
  rollcall-node --config /etc/rollcall/node.toml retire redis.default
  systemctl start rollcall-node")]
    Retire {
        /// The service's group
        group: GroupName,
        /// Delete the service's own data, too
        #[arg(long)]
        delete_data: bool,
    },
    /// `man` and `completions`.
    #[command(flatten)]
    Describe(rollcall_daemon::help::HelpCommand),
}

/// The log format.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum LogFormat {
    /// Plain text.
    Text,
    /// One JSON object per line.
    Json,
}

impl Args {
    /// Parses the command line and the environment, or exits with a usage error. Empty variables count as unset.
    #[must_use]
    pub fn read() -> Self {
        let is_empty = |arg: &clap::Arg| arg.get_env().and_then(env::var_os).is_some_and(|value| value.is_empty());
        let command = Self::command().mut_args(|arg| if is_empty(&arg) { arg.env(None) } else { arg });
        let parsed = command.try_get_matches().and_then(|matches| Self::from_arg_matches(&matches));
        let mut args = parsed.unwrap_or_else(|error| exit_without_secrets(&error));
        args.config = args
            .config
            .or_else(|| Some(PathBuf::from(DEFAULT_CONFIG)).filter(|path| path.try_exists().unwrap_or(true)));
        if args.config.is_none() && args.command.is_none() {
            let message = format!("--config <FILE> is required, because {DEFAULT_CONFIG} doesn't exist");
            Self::command().error(clap::error::ErrorKind::MissingRequiredArgument, message).exit();
        }
        let text = env::var_os(JOIN_VARIABLE).filter(|text| !text.is_empty());
        args.join_variable =
            text.map(|text| JoinSource::Variable(Invitation::parse_as(InvitationKind::Node, &text.to_string_lossy())));
        args
    }

    /// The options that override the config file.
    #[must_use]
    pub fn overrides(&self) -> Overrides {
        let join_file = self.join_file.as_ref().and_then(|file| std::path::absolute(file).ok());
        Overrides {
            join: self.join_variable.clone().or(join_file.map(JoinSource::File)),
            name: self.name.clone(),
            endpoints: self.endpoints.clone(),
            data_dir: self.data_dir.clone(),
            http: self.http,
            machine_id: self.machine_id.clone(),
        }
    }
}

/// A usage error quotes the wrong argument, which may be an invitation.
fn exit_without_secrets(error: &clap::Error) -> ! {
    let text = error.to_string();
    if redact(&text) == text {
        error.exit();
    }
    eprint!("{}", redact(&text));
    std::process::exit(error.exit_code())
}
