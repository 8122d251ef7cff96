//! The global options and the list of commands. Each command has its own file in [`commands`].
//!
//! Precedence of a setting: option, environment, config file, default.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{Args, Parser, Subcommand, ValueEnum};
use rollcall_ident::{Digest, GroupName, Millis, ParseError, RequestId, RolloutId};

use crate::commands;
use crate::contexts::ContextName;
use crate::release_arg::ReleaseArg;

/// The data folder of a packaged peer.
pub const DEFAULT_PEER_DATA: &str = "/var/lib/rollcall-coordinator";

const AFTER_HELP: &str = "\
Examples:
  rollcall dev                                        try Rollcall on this machine
  rollcall login                                      log in with an invitation
  rollcall cluster status                             show the peers
  rollcall discover                                   find the services, and print how to adopt them
  rollcall upgrade redis                              roll out the newest package version
  rollcall patch                                      install all other updates, machine by machine
  rollcall deploy app ./build                         roll out your own program
  rollcall rollout status redis.default --watch       watch it, node by node
  rollcall explain redis.default                      see what it is waiting for

Exit codes: 0 done, 1 refused or failed, 2 usage, 3 unreachable or no leader, 4 timed out.";

/// Rolls out a release to the nodes of a service group, checking each node's health before the next.
#[derive(Debug, Parser)]
#[command(name = "rollcall", version = rollcall_ident::version_text(), after_help = AFTER_HELP, max_term_width = 100)]
pub struct Cli {
    #[command(flatten)]
    pub global: GlobalArgs,
    #[command(subcommand)]
    pub command: Command,
}

/// The options of every command.
#[derive(Debug, Args)]
#[command(next_help_heading = "Global options")]
pub struct GlobalArgs {
    /// Peer addresses, tried in order [default: those of the context, or 127.0.0.1:7400]
    #[arg(long, global = true, env = "ROLLCALL_ENDPOINTS", hide_env_values = true, value_name = "HOST:PORT,…")]
    pub endpoints: Vec<String>,

    /// Keep trying until --timeout when every endpoint refuses the connection, for peers that are still starting
    #[arg(long, global = true, env = "ROLLCALL_WAIT_FOR_PEERS", hide_env_values = true)]
    #[arg(value_parser = clap::builder::BoolishValueParser::new())]
    pub wait_for_peers: bool,

    /// Output format; wide shows all columns, json is stable for scripts [default: table]
    #[arg(long, short, global = true, env = "ROLLCALL_OUTPUT", hide_env_values = true)]
    #[arg(value_name = "table|wide|json|yaml", hide_possible_values = true)]
    pub output: Option<OutputChoice>,

    /// Time limit for a request, including retries; with --watch, for the watch [default: 10s; no limit for a watch]
    #[arg(long, global = true, env = "ROLLCALL_TIMEOUT", hide_env_values = true, value_name = "DURATION")]
    pub timeout: Option<Millis>,

    /// The login to use [default: the one for --endpoints, or the current one]
    #[arg(long, global = true, env = "ROLLCALL_CONTEXT", hide_env_values = true, value_name = "CONTEXT")]
    pub context: Option<ContextName>,

    /// Act as admin through the local socket of the peer on this machine [default folder: /var/lib/rollcall-coordinator]
    #[arg(long, global = true, env = "ROLLCALL_LOCAL", hide_env_values = true, value_name = "DATA_DIR")]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = DEFAULT_PEER_DATA)]
    pub local: Option<PathBuf>,

    /// The cluster's CA certificate (PEM), for use with --key
    #[arg(long, global = true, env = "ROLLCALL_CA", hide_env_values = true, value_name = "FILE")]
    pub ca: Option<PathBuf>,

    /// This client's certificate (PEM)
    #[arg(long, global = true, env = "ROLLCALL_CERT", hide_env_values = true, value_name = "FILE")]
    pub cert: Option<PathBuf>,

    /// A file with a bearer key, or with the private key of --cert; the variable may hold the bearer key itself
    #[arg(long, global = true, env = "ROLLCALL_KEY", hide_env_values = true, value_name = "FILE")]
    pub key: Option<PathBuf>,

    /// A TOML file with `endpoints`, `output`, `timeout` and `log_format`
    #[arg(long, global = true, env = "ROLLCALL_CONFIG", hide_env_values = true, value_name = "FILE")]
    pub config: Option<PathBuf>,

    /// Format of the logs on stderr; ROLLCALL_LOG sets the level [default: text]
    #[arg(long, global = true, env = "ROLLCALL_LOG_FORMAT", hide_env_values = true)]
    #[arg(value_name = "text|json", hide_possible_values = true)]
    pub log_format: Option<LogFormat>,
}

/// The values of `--output`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OutputChoice {
    /// A table that fits the terminal.
    Table,
    /// A table with all columns.
    Wide,
    /// For programs: a stable contract.
    Json,
    /// The same as json, as YAML.
    Yaml,
    /// For spreadsheets. Only `updates` has it.
    Csv,
}

/// The output format. A wide table is a table without a width limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Table,
    Json,
    Yaml,
}

/// How logs are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogFormat {
    /// Lines for people.
    Text,
    /// One JSON object per line.
    Json,
}

/// The command families. Each has a place in [`crate::help`]'s headings.
#[derive(Debug, Subcommand)]
pub enum Command {
    #[command(aliases = ["health", "ps"])]
    Status(commands::status::StatusArgs),
    Discover(commands::discover::DiscoverArgs),
    Adopt(Box<commands::adopt::AdoptArgs>),
    Upgrade(Box<commands::upgrade::UpgradeArgs>),
    Finalize(commands::finalize::FinalizeArgs),
    Patch(commands::task::patch::PatchArgs),
    Updates(commands::updates::UpdatesArgs),
    Run(commands::task::run::RunArgs),
    Deploy(commands::deploy::DeployArgs),
    /// Restart a group's members in turn, with the release that they run
    #[command(after_help = "Example:\n  rollcall restart redis --watch --reason 'new libssl'")]
    Restart(commands::rollout_start::ReloadableRestartArgs),
    /// Take back a group's latest update, whether it still runs or has ended
    #[command(after_help = "\
Examples:
  rollcall rollback redis --dry-run
  rollcall rollback redis --watch --reason 'slower than before'
  rollcall rollback redis --to-revision r42")]
    Rollback(commands::rollback::RollbackArgs),
    /// Declare service groups: the nodes that run one package under one policy
    #[command(subcommand)]
    Group(commands::group::GroupCommand),
    /// Start, watch, pause, retry or stop an update, a patch or a run
    #[command(subcommand)]
    Rollout(commands::rollout::RolloutCommand),
    /// List, hold, drain, take out and remove the machines that run the agent
    #[command(subcommand)]
    Node(commands::node::NodeCommand),
    /// List and revoke tokens, which allow nodes to be down
    #[command(subcommand)]
    Token(commands::token::TokenCommand),
    /// Manage channels: named sets of releases that groups follow
    #[command(subcommand)]
    Channel(commands::channel::ChannelCommand),
    /// List releases, and add them to or remove them from channels
    #[command(subcommand)]
    Package(commands::package::PackageCommand),
    /// Keep releases from being started
    #[command(subcommand)]
    Quarantine(commands::quarantine::QuarantineCommand),
    /// Manage maintenance windows, in which groups may be updated
    #[command(subcommand)]
    Window(commands::window::WindowCommand),
    /// Manage change freezes, which block updates for a period
    #[command(subcommand)]
    Freeze(commands::freeze::FreezeCommand),
    /// Send a webhook or a Slack message when a rollout needs a person
    #[command(subcommand)]
    Notify(commands::notify::NotifyCommand),
    /// Connect Alertmanager, so that turns are silenced and alerts hold or fail rollouts
    #[command(subcommand)]
    Alertmanager(commands::alertmanager::AlertmanagerCommand),
    Explain(commands::explain::ExplainArgs),
    #[command(alias = "tail")]
    Logs(commands::logs::LogsArgs),
    Events(commands::events::EventsArgs),
    Audit(commands::audit::AuditArgs),
    /// Create a cluster and manage its peers
    #[command(subcommand)]
    Cluster(commands::cluster::ClusterCommand),
    /// Save, inspect and restore snapshots of the cluster
    #[command(subcommand, alias = "backup")]
    Snapshot(commands::snapshot::SnapshotCommand),
    Login(commands::access::login::LoginArgs),
    /// Show your name and roles in the cluster
    #[command(after_help = "Example:\n  rollcall whoami")]
    Whoami,
    /// List, select and remove the logins on this machine
    #[command(subcommand)]
    Context(commands::access::context::ContextCommand),
    /// Invite nodes, peers and people to a secure cluster
    #[command(subcommand)]
    Invite(commands::access::invite::InviteCommand),
    /// Manage people and their roles
    #[command(subcommand)]
    User(commands::access::user::UserCommand),
    /// Create bearer keys, and list and revoke all keys
    #[command(subcommand)]
    Key(commands::access::key::KeyCommand),
    Dashboard(commands::dashboard::DashboardArgs),
    Doctor(commands::doctor::DoctorArgs),
    Pack(commands::pack::PackArgs),
    Dev(crate::dev::DevArgs),
    Completions(commands::completions::CompletionsArgs),
    Man(commands::man::ManArgs),
    /// Print the version of this command; `cluster status` shows those of the peers
    #[command(after_help = "Example:\n  rollcall version")]
    Version,
}

/// The options of every write.
#[derive(Debug, Clone, Default, Args)]
pub struct WriteArgs {
    /// Reason, for the audit trail
    #[arg(long, env = "ROLLCALL_REASON", hide_env_values = true, value_name = "TEXT")]
    pub reason: Option<String>,

    /// Your name in an open cluster, for the audit trail and approvals (default: user@host)
    #[arg(long, env = "ROLLCALL_ACTOR", hide_env_values = true, value_name = "NAME")]
    pub actor: Option<String>,

    /// Request id; repeating it within ten minutes returns the first outcome [default: a new id]
    #[arg(long, value_name = "ID")]
    pub request_id: Option<RequestId>,

    /// Refuse if the object has changed after this revision
    #[arg(long, value_name = "REVISION")]
    pub expected_revision: Option<u64>,
}

/// The options of every read.
#[derive(Debug, Clone, Default, Args)]
pub struct ReadArgs {
    /// Read one peer's local state; works without a leader, but may be out of date
    #[arg(long)]
    pub stale: bool,
}

/// The options of every list.
#[derive(Debug, Clone, Default, Args)]
pub struct ListArgs {
    #[command(flatten)]
    pub read: ReadArgs,

    /// Print at most N items
    #[arg(long, value_name = "N")]
    pub limit: Option<usize>,
}

/// The options for creating a new cluster from one peer's local files.
#[derive(Debug, Clone, Args)]
pub struct RefoundArgs {
    /// The peer's data folder
    #[arg(long, value_name = "DIR")]
    pub data_dir: PathBuf,

    /// Address at which others reach the peer [default: unchanged; after a restore, set it here or at start]
    #[arg(long, value_name = "HOST:PORT")]
    pub advertise: Option<String>,

    /// The file from `cluster export-ca-key`; without a CA key, all nodes and people must join again
    #[arg(long, value_name = "FILE")]
    pub ca_key: Option<PathBuf>,

    /// Reason, for the audit trail
    #[arg(long, env = "ROLLCALL_REASON", hide_env_values = true, value_name = "TEXT")]
    pub reason: Option<String>,

    /// Your name, for the audit trail (default: user@host)
    #[arg(long, env = "ROLLCALL_ACTOR", hide_env_values = true, value_name = "NAME")]
    pub actor: Option<String>,
}

/// The target of a rollout.
#[derive(Debug, Clone, Args)]
pub struct TargetArgs {
    /// The group to update
    #[arg(value_name = "GROUP", value_parser = parse_group)]
    pub group: GroupName,

    /// The target release: origin/name/version/release, or a unique short form like 7.2.1
    #[arg(long, value_name = "IDENT")]
    pub to: ReleaseArg,
}

/// A digest that a release must have.
#[derive(Debug, Clone, Args)]
pub struct DigestArgs {
    /// The digest that the release must have: as `rollcall-node check` prints it, or sha256:HEX for an archive
    #[arg(long, value_name = "DIGEST")]
    pub digest: Option<Digest>,
}

impl RefoundArgs {
    /// Converts them to arguments of `rollcall-coordinator`.
    pub fn into_arguments(self) -> Vec<OsString> {
        let mut arguments = vec!["--data-dir".into(), self.data_dir.into_os_string()];
        arguments.extend(self.ca_key.into_iter().flat_map(|file| ["--ca-key".into(), file.into_os_string()]));
        let actor = self.actor.filter(|actor| !actor.is_empty()).unwrap_or_else(crate::client::operator);
        for (option, value) in [("--advertise", self.advertise), ("--reason", self.reason), ("--actor", Some(actor))] {
            if let Some(value) = value {
                arguments.extend([option.into(), value.into()]);
            }
        }
        arguments
    }
}

impl DigestArgs {
    /// Returns the digest, or an empty string if it is not checked.
    pub fn into_wire(self) -> String {
        self.digest.map(|digest| digest.to_string()).unwrap_or_default()
    }
}

/// Parses a group's name, in which `redis` stands for `redis.default`.
pub fn parse_group(text: &str) -> Result<GroupName, ParseError> {
    let text = text.trim();
    text.parse().or_else(|error| format!("{text}.default").parse().map_err(|_| error))
}

/// A rollout by its id, or a group for its active or else latest rollout.
#[derive(Debug, Clone)]
pub enum RolloutSubject {
    Id(RolloutId),
    Group(GroupName),
}

impl RolloutSubject {
    /// Returns the id and the group for a request. One of them is empty.
    pub fn to_wire(&self) -> (String, String) {
        match self {
            Self::Id(id) => (id.to_string(), String::new()),
            Self::Group(group) => (String::new(), group.to_string()),
        }
    }
}

impl std::str::FromStr for RolloutSubject {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Ok(id) = text.parse() {
            return Ok(Self::Id(id));
        }
        // A number is a rollout's id without its letter, not a short name.
        let group = parse_group(text).ok().filter(|_| text.parse::<u64>().is_err());
        group
            .map(Self::Group)
            .ok_or_else(|| format!("{text:?} is neither a rollout id (like r42) nor a group (like redis.default)"))
    }
}
