//! Options of the `rollcall-node` program.

use std::env;
use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};
use rollcall_ident::{GroupName, NodeName};

use crate::config::Overrides;

/// The Rollcall agent: installs releases, runs hooks and the service, reports to the coordinator.
#[derive(Debug, Parser)]
#[command(
    name = "rollcall-node",
    version,
    subcommand_negates_reqs = true,
    after_help = "\
Examples:
  rollcall-node --config /etc/rollcall/node.toml --log-format json
  rollcall-node check ./acme-redis-7.4"
)]
pub struct Args {
    /// A command to run instead of the agent
    #[command(subcommand)]
    pub command: Option<Command>,

    /// The config file (TOML)
    #[arg(long, env = "ROLLCALL_CONFIG", value_name = "FILE", required = true)]
    pub config: Option<PathBuf>,

    /// The node's name (overrides the config)
    #[arg(long, env = "ROLLCALL_NAME")]
    pub name: Option<NodeName>,

    /// The peers' gRPC addresses (overrides the config)
    #[arg(long, env = "ROLLCALL_ENDPOINTS", value_name = "HOST:PORT,…", value_delimiter = ',')]
    pub endpoints: Option<Vec<String>>,

    /// The data folder (overrides the config)
    #[arg(long, env = "ROLLCALL_DATA_DIR", value_name = "DIR")]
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
    /// Check a release without a cluster; print all findings and exit with 1 if nodes would refuse it
    Check {
        /// A folder or an archive
        release: PathBuf,
    },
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
        Self::from_arg_matches(&command.get_matches()).unwrap_or_else(|error| error.exit())
    }

    /// The options that override the config file.
    #[must_use]
    pub fn overrides(&self) -> Overrides {
        Overrides {
            name: self.name.clone(),
            endpoints: self.endpoints.clone(),
            data_dir: self.data_dir.clone(),
            http: self.http,
            machine_id: self.machine_id.clone(),
        }
    }
}
