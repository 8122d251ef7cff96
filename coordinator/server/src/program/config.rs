//! A peer's configuration. Flags override the environment, which overrides the file.

use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::{env, fs};

use clap::{CommandFactory as _, FromArgMatches as _, Parser, ValueEnum};
use rollcall_ident::{Endpoint, EndpointError, MachineId, Millis, NodeName, refuse_shell_words};
use rollcall_tls::secret_input::{redact, wipe_from_process};
use rustls::pki_types::ServerName;
use serde::Deserialize;

use crate::consensus::raft::Tuning;
use crate::consensus::tls::{Adopt, SecurityConfig};
use crate::program::advertise::AUTO;
pub use crate::program::subcommands::{ClusterCommand, Command, InitArgs, Origin, RefoundArgs, SnapshotCommand};

/// `init` and `join` read this file to find the peer, unless an option names it.
const PACKAGED_CONFIG: &str = "/etc/rollcall/coordinator.toml";
const DEFAULT_DATA_DIR: &str = "/var/lib/rollcall-coordinator";
const DEFAULT_GRPC: &str = "127.0.0.1:7400";
const DEFAULT_HTTP: &str = "127.0.0.1:7480";

/// A permanent peer of a Rollcall cluster.
#[derive(Debug, Parser)]
#[command(name = "rollcall-coordinator", version = rollcall_ident::version_text(), about, long_about = None, after_help = EXAMPLE)]
pub struct Args {
    /// TOML file with any of: data_dir, grpc, advertise, http, machine_id, history_revisions, snapshot_every,
    /// heartbeat_interval, leader_timeout, election_timeout, adopt, san, http_cert, http_key, notify_key_file.
    #[arg(long, global = true, value_name = "FILE", env = "ROLLCALL_CONFIG")]
    pub config: Option<PathBuf>,
    /// This peer's own folder: its log, its snapshots, its identity [default: /var/lib/rollcall-coordinator].
    #[arg(long, global = true, value_name = "DIR", env = "ROLLCALL_DATA_DIR")]
    pub data_dir: Option<PathBuf>,
    /// Where to listen for gRPC: agents, operators and the other peers [default: 127.0.0.1:7400].
    #[arg(long, value_name = "HOST:PORT", env = "ROLLCALL_GRPC")]
    pub grpc: Option<String>,
    /// The address at which other peers and agents reach it, or `auto` [default: the address of --grpc].
    #[arg(long, global = true, value_name = "HOST:PORT", env = "ROLLCALL_ADVERTISE")]
    pub advertise: Option<String>,
    /// The new addresses of the peers, if all of them have moved.
    #[arg(long, value_name = "HOST:PORT,...", env = "ROLLCALL_FIND_PEERS")]
    pub find_peers: Vec<String>,
    /// Where to listen for HTTP: status page, metrics, probes [default: 127.0.0.1:7480].
    #[arg(long, value_name = "HOST:PORT", env = "ROLLCALL_HTTP")]
    pub http: Option<String>,
    /// Who may make this peer part of a cluster while it is blank: `network` is anybody who reaches it, and `local` only `init`
    /// and `join` on its machine [default: network].
    #[arg(long, value_enum, ignore_case = true, env = "ROLLCALL_ADOPT")]
    pub adopt: Option<Adopt>,
    /// Up to 24 further DNS names or IP addresses for this peer's certificate, and for browsers.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', env = "ROLLCALL_SAN")]
    pub san: Vec<String>,
    /// Your own PEM certificate chain for the HTTP port; reloaded when it changes [default: the peer's certificate].
    #[arg(long, value_name = "FILE", env = "ROLLCALL_HTTP_CERT")]
    pub http_cert: Option<PathBuf>,
    /// The private key for --http-cert.
    #[arg(long, value_name = "FILE", env = "ROLLCALL_HTTP_KEY")]
    pub http_key: Option<PathBuf>,
    /// In an open cluster: a file with random text that encrypts the URLs of `rollcall notify`; the same on every peer.
    #[arg(long, value_name = "FILE", env = "ROLLCALL_NOTIFY_KEY_FILE")]
    pub notify_key_file: Option<PathBuf>,
    /// The machine's id; an agent on the same machine must use the same [default: from /etc/machine-id].
    #[arg(long, value_name = "ID", env = "ROLLCALL_MACHINE_ID")]
    pub machine_id: Option<String>,
    /// Revisions of event history to keep for watches and the audit trail [default: 100000].
    #[arg(long, value_name = "N", env = "ROLLCALL_HISTORY_REVISIONS", value_parser = clap::value_parser!(u64).range(1..))]
    pub history_revisions: Option<u64>,
    /// Log entries between two snapshots [default: 100000].
    #[arg(long, value_name = "N", env = "ROLLCALL_SNAPSHOT_EVERY")]
    pub snapshot_every: Option<NonZeroU64>,
    /// Interval between the leader's heartbeats; at least twice the round trip between peers [default: 150ms].
    #[arg(long, value_name = "DURATION", env = "ROLLCALL_HEARTBEAT_INTERVAL")]
    pub heartbeat_interval: Option<Millis>,
    /// Silence of the leader after which followers elect another [default: three heartbeat intervals].
    #[arg(long, value_name = "DURATION", env = "ROLLCALL_LEADER_TIMEOUT")]
    pub leader_timeout: Option<Millis>,
    /// Time for one election; must cover two disk syncs [default: 1500ms, or the leader timeout if that is longer].
    #[arg(long, value_name = "DURATION", env = "ROLLCALL_ELECTION_TIMEOUT")]
    pub election_timeout: Option<Millis>,
    /// How log lines look on stderr.
    #[arg(long, value_enum, default_value_t = LogFormat::Text, env = "ROLLCALL_LOG_FORMAT")]
    pub log_format: LogFormat,
    /// Log level: off, error, warn, info, debug, or per module like info,rollcall_coordinator=debug. Libraries log only
    /// warnings unless they are named: info,openraft=info.
    #[arg(long, value_name = "FILTER", default_value = "info", env = "ROLLCALL_LOG")]
    pub log: String,
    /// A command to run instead of the peer.
    #[command(subcommand)]
    pub command: Option<Command>,
}

const EXAMPLE: &str = "\
Example: three peers on three machines
  rollcall-coordinator --grpc 0.0.0.0:7400 --advertise 10.0.0.1:7400 --adopt local
  … and so on the other two; then, on the first:
  rollcall-coordinator init
  … which prints the line to paste on the others

For an open cluster without authentication, leave out --adopt and run `rollcall cluster init`.";

/// How log lines look.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// For people.
    Text,
    /// One JSON object a line.
    Json,
}

/// A peer's resolved configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// Its own folder.
    pub data_dir: PathBuf,
    /// Where it listens for gRPC.
    pub grpc: String,
    /// The advertised address; `None` means the gRPC address.
    pub advertise: Option<String>,
    /// Where to look for the other peers after this one has moved.
    pub find_peers: Vec<Endpoint>,
    /// Where it listens for HTTP.
    pub http: String,
    /// The machine it runs on.
    pub machine_id: MachineId,
    /// The machine's host name, if it has a usable one.
    pub host_name: Option<NodeName>,
    /// Timeouts and sizes.
    pub tuning: Tuning,
    /// Adoption and certificates.
    pub security: SecurityConfig,
}

/// The peer's file, `/etc/rollcall/coordinator.toml`. Each key is also an option. Restart the peer after a change.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    data_dir: Option<PathBuf>,
    grpc: Option<String>,
    advertise: Option<String>,
    #[serde(default)]
    find_peers: Vec<String>,
    http: Option<String>,
    adopt: Option<Adopt>,
    #[serde(default)]
    san: Vec<String>,
    http_cert: Option<PathBuf>,
    http_key: Option<PathBuf>,
    notify_key_file: Option<PathBuf>,
    machine_id: Option<String>,
    history_revisions: Option<NonZeroU64>,
    snapshot_every: Option<NonZeroU64>,
    #[serde(default, deserialize_with = "duration")]
    heartbeat_interval: Option<Millis>,
    #[serde(default, deserialize_with = "duration")]
    leader_timeout: Option<Millis>,
    #[serde(default, deserialize_with = "duration")]
    election_timeout: Option<Millis>,
}

fn duration<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<Millis>, D::Error> {
    let parsed = match toml::Value::deserialize(from)? {
        toml::Value::String(text) => text.parse::<Millis>().map_err(|error| error.to_string()),
        _ => Err(String::from("write a duration in quotes and with a unit, like \"500ms\" or \"2s\"")),
    };
    parsed.map(Some).map_err(serde::de::Error::custom)
}

/// Why the configuration is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file can't be read.
    #[error("can't read the configuration {}: {source}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// The file isn't TOML, or has a key that is unknown or of the wrong type.
    #[error(transparent)]
    Malformed(#[from] rollcall_toml::Mistake),
    /// The file's content is invalid.
    #[error("{}: {what}", path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// Line, key, and what was expected.
        what: String,
    },
    /// An option's value is invalid.
    #[error("{option}: {what}")]
    InvalidOption {
        /// The option, and its environment variable.
        option: &'static str,
        /// What was expected.
        what: String,
    },
}

impl Config {
    /// Merges flags, environment and file.
    ///
    /// # Errors
    /// Names the file, and the line and key in it.
    pub fn load(args: &Args) -> Result<Self, ConfigError> {
        let seeks_peer =
            args.data_dir.is_none() && matches!(args.command, Some(Command::Init(_) | Command::Join { .. }));
        let packaged = Some(Path::new(PACKAGED_CONFIG)).filter(|path| seeks_peer && path.exists());
        let file = args.config.as_deref().or(packaged).map(File::read).transpose()?.unwrap_or_default();
        args.check()?;
        let tuning = tuning(args, &file)?;
        let security = security(args, &file)?;
        let pick = |flag: &Option<String>, file: Option<String>| flag.clone().or(file);
        let address = |flag, file| pick(flag, file).map(|text| text.trim().to_owned());
        let find_peers = if args.find_peers.is_empty() { &file.find_peers } else { &args.find_peers };
        Ok(Self {
            find_peers: Endpoint::parse_list(find_peers).expect("the flag and the file were checked"),
            data_dir: args.data_dir.clone().or(file.data_dir).unwrap_or_else(|| DEFAULT_DATA_DIR.into()),
            grpc: address(&args.grpc, file.grpc).unwrap_or_else(|| DEFAULT_GRPC.to_owned()),
            advertise: address(&args.advertise, file.advertise)
                .map(|text| if is_auto(&text) { AUTO.to_owned() } else { text }),
            http: address(&args.http, file.http).unwrap_or_else(|| DEFAULT_HTTP.to_owned()),
            machine_id: pick(&args.machine_id, file.machine_id).map_or_else(machine_id, MachineId::Given),
            host_name: host_name(),
            tuning,
            security,
        })
    }
}

/// BOUND: names of the greatest length still fit into a certificate of 8 KiB.
const MAX_SAN: usize = 24;

fn security(args: &Args, file: &File) -> Result<SecurityConfig, ConfigError> {
    let invalid = |option, what| Err(ConfigError::InvalidOption { option, what });
    let given = if args.san.is_empty() { &file.san } else { &args.san };
    let names = given.iter().map(|name| name.trim().trim_matches(['[', ']']).trim_end_matches('.').to_lowercase());
    let san: Vec<_> = names.filter(|name| !name.is_empty()).collect();
    if let Some(name) = san.iter().find(|name| ServerName::try_from(name.strip_prefix("*.").unwrap_or(name)).is_err()) {
        return invalid("san", format!("{name:?} is not a DNS name or an IP address; leave out any scheme and port"));
    }
    if san.len() > MAX_SAN {
        return invalid("san", format!("has {} names; at most {MAX_SAN}", san.len()));
    }
    let certificate = args.http_cert.clone().or_else(|| file.http_cert.clone());
    let key = args.http_key.clone().or_else(|| file.http_key.clone());
    if certificate.is_some() != key.is_some() {
        return invalid("http_cert and http_key", String::from("only one is set; set both or neither"));
    }
    let notify_key_file = args.notify_key_file.clone().or_else(|| file.notify_key_file.clone());
    if let Some(Err(what)) = notify_key_file.as_ref().map(|path| refuse_shell_words(path, env::home_dir().as_deref())) {
        return invalid("notify_key_file", what);
    }
    let adopt = args.adopt.or(file.adopt).unwrap_or_default();
    Ok(SecurityConfig { adopt, san, http_files: certificate.zip(key), notify_key_file })
}

/// BOUND: the leader must hear from a follower well within the 2 s after which it counts as silent.
const MAX_HEARTBEAT_MS: u64 = 1_000;

/// BOUND: a longer timeout is a typing error.
const MAX_TIMEOUT_MS: u64 = 600_000;

fn tuning(args: &Args, file: &File) -> Result<Tuning, ConfigError> {
    let within = |option, given: Option<Millis>, default: u64, (least, most): (u64, u64)| match given {
        None => Ok(default.max(least)),
        Some(Millis(given)) if (least..=most).contains(&given) => Ok(given),
        Some(given) => {
            let what = format!("{given} is not between {} and {}", Millis(least), Millis(most));
            Err(ConfigError::InvalidOption { option, what })
        }
    };
    let defaults = Tuning::default();
    let heartbeat_ms = within(
        "heartbeat_interval",
        args.heartbeat_interval.or(file.heartbeat_interval),
        defaults.heartbeat_ms,
        (5, MAX_HEARTBEAT_MS),
    )?;
    let leader_timeout_ms = within(
        "leader_timeout (at least three times heartbeat_interval)",
        args.leader_timeout.or(file.leader_timeout),
        3 * heartbeat_ms,
        (3 * heartbeat_ms, MAX_TIMEOUT_MS),
    )?;
    let election_min_ms = within(
        "election_timeout (at least leader_timeout)",
        args.election_timeout.or(file.election_timeout),
        defaults.election_min_ms,
        (leader_timeout_ms, MAX_TIMEOUT_MS),
    )?;
    let snapshot_every = args.snapshot_every.or(file.snapshot_every).map_or(defaults.snapshot_every, NonZeroU64::get);
    let history_revisions = args.history_revisions.or(file.history_revisions.map(NonZeroU64::get));
    Ok(Tuning {
        heartbeat_ms,
        leader_timeout_ms,
        election_min_ms,
        election_max_ms: election_min_ms * 3 / 2,
        snapshot_every,
        keep_entries: defaults.keep_entries.min(snapshot_every / 2),
        purge_batch: defaults.purge_batch.min(snapshot_every.div_ceil(10)),
        history_revisions: history_revisions.unwrap_or(defaults.history_revisions),
        ..defaults
    })
}

impl Args {
    /// Parses the command line, or exits with a usage error. Empty environment variables count as unset.
    pub fn from_process() -> Self {
        let matches = ignore_empty_variables(Self::command()).try_get_matches();
        wipe_from_process();
        matches.and_then(|matches| Self::from_arg_matches(&matches)).unwrap_or_else(|error| {
            if !error.use_stderr() {
                error.exit();
            }
            // A usage error may quote an invitation.
            eprint!("{}", redact(&error.to_string()));
            std::process::exit(error.exit_code())
        })
    }

    /// Applies the config file's checks to the flags.
    fn check(&self) -> Result<(), ConfigError> {
        let invalid = |option| move |what| ConfigError::InvalidOption { option, what };
        if let Some(data_dir) = &self.data_dir {
            refuse_shell_words(data_dir, env::home_dir().as_deref())
                .map_err(invalid("--data-dir (ROLLCALL_DATA_DIR)"))?;
        }
        for (option, checked) in [
            ("--grpc (ROLLCALL_GRPC)", check_listen(&self.grpc)),
            ("--advertise (ROLLCALL_ADVERTISE)", check_advertise(&self.advertise)),
            ("--find-peers (ROLLCALL_FIND_PEERS)", Endpoint::parse_list(&self.find_peers).map(drop)),
            ("--http (ROLLCALL_HTTP)", check_listen(&self.http)),
        ] {
            checked.map_err(|error| invalid(option)(error.to_string()))?;
        }
        Ok(())
    }
}

fn check_listen(address: &Option<String>) -> Result<(), EndpointError> {
    address.iter().try_for_each(|text| Endpoint::parse_listen(text).map(drop))
}

fn is_auto(address: &str) -> bool {
    address.trim().eq_ignore_ascii_case(AUTO)
}

fn check_advertise(address: &Option<String>) -> Result<(), EndpointError> {
    address.iter().filter(|text| !is_auto(text)).try_for_each(|text| text.parse::<Endpoint>().map(drop))
}

fn ignore_empty_variables(command: clap::Command) -> clap::Command {
    let is_empty = |arg: &clap::Arg| arg.get_env().and_then(env::var_os).is_some_and(|value| value.is_empty());
    command.mut_args(|arg| if is_empty(&arg) { arg.env(None) } else { arg }).mut_subcommands(ignore_empty_variables)
}

/// Reads `/etc/machine-id`.
fn machine_id() -> MachineId {
    MachineId::System(fs::read_to_string("/etc/machine-id").map(|text| text.trim().to_owned()).unwrap_or_default())
}

fn host_name() -> Option<NodeName> {
    rustix::system::uname().nodename().to_str().ok().filter(|name| !name.starts_with("localhost"))?.parse().ok()
}

impl File {
    fn read(path: &Path) -> Result<Self, ConfigError> {
        let text =
            fs::read_to_string(path).map_err(|source| ConfigError::Unreadable { path: path.to_owned(), source })?;
        let invalid = |what| ConfigError::Invalid { path: path.to_owned(), what };
        let file: Self = rollcall_toml::TomlSource::new(path, &text).parse()?;
        for (key, checked) in [
            ("grpc", check_listen(&file.grpc)),
            ("advertise", check_advertise(&file.advertise)),
            ("find_peers", Endpoint::parse_list(&file.find_peers).map(drop)),
            ("http", check_listen(&file.http)),
        ] {
            checked.map_err(|what| invalid(format!("`{key}`: {what}")))?;
        }
        if let Some(data_dir) = &file.data_dir {
            refuse_shell_words(data_dir, env::home_dir().as_deref())
                .map_err(|what| invalid(format!("`data_dir`: {what}")))?;
        }
        Ok(file)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(text: &str, flags: &[&str]) -> Result<Config, ConfigError> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("peer.toml");
        fs::write(&path, text).unwrap();
        let path = path.to_str().unwrap().to_owned();
        let argv = ["rollcall-coordinator", "--config", &path].into_iter().chain(flags.iter().copied());
        Config::load(&Args::parse_from(argv))
    }

    #[test]
    fn flags_win_over_the_file_and_the_file_over_defaults() {
        let config = load("grpc = \"10.0.0.1:1\"\nhttp = \"10.0.0.1:2\"", &["--http", "10.0.0.1:3"]).unwrap();
        assert_eq!((config.grpc.as_str(), config.http.as_str()), ("10.0.0.1:1", "10.0.0.1:3"));
        assert_eq!(config.data_dir, Path::new(DEFAULT_DATA_DIR));
    }

    #[test]
    fn security_settings_are_normalised_or_refused() {
        let config = load("advertise = \" Auto\"", &["--san", "Peer.Example., [::1],"]).unwrap();
        assert_eq!(config.advertise.as_deref(), Some(AUTO));
        assert_eq!(config.security.san, ["peer.example", "::1"]);
        for (text, advice) in [("san = [\"a:1\"]", "port"), ("http_cert = \"/c\"", "set both")] {
            let error = load(text, &[]).unwrap_err().to_string();
            assert!(error.contains(advice), "{error}");
        }
    }

    #[test]
    fn retention_is_configurable_and_not_zero() {
        let retained = |file: &str, flags: &[&str]| load(file, flags).map(|config| config.tuning.history_revisions);
        assert_eq!(retained("", &[]).unwrap(), Tuning::default().history_revisions);
        assert_eq!(retained("history_revisions = 5000", &[]).unwrap(), 5000);
        assert_eq!(retained("history_revisions = 5000", &["--history-revisions", "7"]).unwrap(), 7);
        let error = retained("history_revisions = 0", &[]).unwrap_err().to_string();
        assert!(error.contains("peer.toml:1: ") && error.contains("a whole number from 1"), "{error}");
    }

    #[test]
    fn timeouts_follow_each_other_and_contradictions_are_named() {
        assert_eq!(load("", &[]).unwrap().tuning, Tuning::default());
        let slow = load("heartbeat_interval = \"1s\"", &[]).unwrap().tuning;
        assert_eq!((slow.leader_timeout_ms, slow.election_min_ms), (3_000, 3_000));
        assert_eq!(load("", &["--election-timeout", "6s"]).unwrap().tuning.election_max_ms, 9_000);
        for (text, advice) in [
            ("leader_timeout = \"200ms\"", "between 450ms"),
            ("election_timeout = \"100ms\"", "at least leader_timeout"),
            ("election_timeout = 3", "with a unit"),
        ] {
            let error = load(text, &[]).unwrap_err().to_string();
            assert!(error.contains(advice), "{error}");
        }
    }

    #[test]
    fn a_wrong_key_is_named_with_its_line_and_what_was_expected() {
        let error = load("grpc = \"10.0.0.1:1\"\ndatadir = \"/x\"", &[]).unwrap_err().to_string();
        for part in ["peer.toml:2: ", "datadir", "data_dir"] {
            assert!(error.contains(part), "{part} isn't in: {error}");
        }
        let error = load("grpc = 7400", &[]).unwrap_err().to_string();
        assert!(error.contains("peer.toml:1: ") && error.contains("text in quotes"), "{error}");
        for line in ["history_revisions = \"5000\"", "history_revisions =\u{a0}5000"] {
            let error = load(line, &[]).unwrap_err().to_string();
            assert!(error.ends_with("write: history_revisions = 5000"), "{error}");
        }
    }

    #[test]
    fn shell_words_and_urls_are_refused_with_what_to_write() {
        for (text, key, advice) in [
            ("data_dir = \"~/peer\"", "`data_dir`", "write \"/"),
            ("data_dir = \"$HOME/peer\"", "`data_dir`", "write \"/"),
            ("grpc = \"::1:7400\"", "`grpc`", "\"[::1]:7400\""),
            ("advertise = \"a:1,\"", "`advertise`", "write \"a:1\""),
            ("adopt = \"nobody\"", "adopt", "`local`"),
            ("advertise = \"http://10.0.0.1:7400\"", "`advertise`", "\"10.0.0.1:7400\""),
        ] {
            let error = load(text, &[]).unwrap_err().to_string();
            assert!(error.contains("peer.toml") && error.contains(key) && error.contains(advice), "{error}");
        }
        let error = load("", &["--grpc", "http://10.0.0.1:7400"]).unwrap_err().to_string();
        assert!(error.contains("--grpc") && error.contains("\"10.0.0.1:7400\""), "{error}");
    }
}
