//! The global options, and those that several commands share.
//!
//! Precedence of a setting: option, environment, config file, default.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use rollcall_ident::{Acceptance, Digest, GroupName, Millis, ParseError, RequestId, RolloutId};

use crate::input::contexts::ContextName;

/// The data folder of a packaged peer.
pub const DEFAULT_PEER_DATA: &str = "/var/lib/rollcall-coordinator";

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

    /// From [`AcceptArgs`], in the commands that have it.
    #[arg(skip)]
    pub accepted: Vec<Acceptance>,
}

/// The option of the commands that start work, or let it go on.
#[derive(Debug, Clone, Default, Args)]
pub struct AcceptArgs {
    /// Go ahead in spite of a risk such as no-autostart, of suspect-versions, or of loss:UNIT; the refusal names the value
    #[arg(long, value_name = "KIND", value_delimiter = ',')]
    pub accept: Vec<Acceptance>,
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

/// A digest that a release must have.
#[derive(Debug, Clone, Args)]
pub struct DigestArgs {
    /// The digest that the release must have: as `rollcall-node check` prints it, or sha256:HEX for an archive
    #[arg(long, value_name = "DIGEST")]
    pub digest: Option<Digest>,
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
