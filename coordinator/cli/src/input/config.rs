//! Merges options, environment, config file and defaults.

use std::ffi::OsStr;
use std::io::IsTerminal;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::ArgMatches;
use clap::parser::ValueSource;
use rollcall_ident::{Endpoint, EndpointError, Millis};
use rollcall_toml::TomlSource;
use serde::{Deserialize, Deserializer};

use crate::input::args::{Format, GlobalArgs, LogFormat, OutputChoice};
use crate::input::contexts::ContextName;
use crate::input::failure::Failure;
use crate::input::transport::{Transport, TransportOptions, inline_secret};

const DEFAULT_ENDPOINT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 7400);
const DEFAULT_TIMEOUT: Millis = Millis::from_secs(10);

/// The settings of one run.
#[derive(Debug, Clone)]
pub struct Config {
    pub endpoints: Vec<Endpoint>,
    /// The endpoints from the option, the environment or the file.
    pub given_endpoints: Vec<Endpoint>,
    pub transport: Transport,
    /// `--context`
    pub context: Option<ContextName>,
    /// Whether a setting, and not a default, selects the cluster.
    pub names_cluster: bool,
    pub wait_for_peers: bool,
    /// Whether the user passed `--request-id`.
    pub has_request_id: bool,
    pub format: Format,
    pub is_wide: bool,
    pub is_csv: bool,
    /// The limit for one call, including all retries.
    pub timeout: Duration,
    /// The limit for a watch. Only the command line sets it.
    pub watch_timeout: Option<Duration>,
    /// The limit for a job on one machine, which `--timeout` means on the command line of `patch`, `run` and `schedule set`.
    pub job_timeout: Option<Millis>,
    pub log_format: LogFormat,
    pub colour: bool,
}

/// The file of `rollcall --config`. Each key is also an option. After `rollcall login`, the CLI needs no file.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    /// The gRPC addresses of the peers. Default: those of the login, or `["127.0.0.1:7400"]`.
    endpoints: Option<Vec<FromText<EndpointList>>>,
    /// `table` or `wide` for people, and `json` or `yaml` for scripts. Default: `"table"`.
    output: Option<OutputChoice>,
    /// How long a command keeps trying to get an answer from the cluster. Default: `"10s"`.
    timeout: Option<FromText<Millis>>,
    /// A PEM file with the cluster's CA certificate, to use instead of a login.
    ca: Option<PathBuf>,
    /// A PEM file with this client's certificate.
    cert: Option<PathBuf>,
    /// A file with the private key of `cert`, or with a bearer key.
    key: Option<PathBuf>,
    /// The format of the CLI's own log on stderr: `text` or `json`. Default: `"text"`.
    log_format: Option<LogFormat>,
}

/// One item of `endpoints`, which may itself be a comma-separated list.
#[derive(Debug)]
struct EndpointList(Vec<Endpoint>);

impl std::str::FromStr for EndpointList {
    type Err = EndpointError;

    fn from_str(text: &str) -> Result<Self, EndpointError> {
        Endpoint::parse_list([text]).map(Self)
    }
}

/// A value that a config or group file writes as a string.
#[derive(Debug, Clone)]
pub struct FromText<T>(pub T);

impl<'de, T> Deserialize<'de> for FromText<T>
where
    T: std::str::FromStr,
    T::Err: std::fmt::Display,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map(Self).map_err(serde::de::Error::custom)
    }
}

impl Config {
    /// Merges the settings. `matches` tells which of them were given on the command line.
    pub fn load(args: &GlobalArgs, matches: &ArgMatches) -> Result<Self, Failure> {
        let file = match config_path(args) {
            Some(path) => load_file(&path)?,
            None => File::default(),
        };
        let options = transport_options(args, &file, matches)?;
        let mut endpoints = Endpoint::parse_list(&args.endpoints)
            .map_err(|error| Failure::Usage(format!("--endpoints (ROLLCALL_ENDPOINTS): {error}")))?;
        if endpoints.is_empty() {
            endpoints.extend(file.endpoints.into_iter().flatten().flat_map(|FromText(EndpointList(list))| list));
        }
        if is_on_command_line(matches, "context") && !is_on_command_line(matches, "endpoints") {
            endpoints.clear();
        }
        let (transport, stored) = Transport::choose(&options, &endpoints);
        let chosen = [endpoints.clone(), stored].into_iter().find(|list| !list.is_empty());
        let output = args.output.or(file.output).unwrap_or(OutputChoice::Table);
        if output == OutputChoice::Csv && matches.subcommand_name() != Some("updates") {
            return Err(Failure::Usage(
                "-o csv: only `rollcall updates` has it; use table, wide, json or yaml".to_owned(),
            ));
        }
        let typed_timeout = args.timeout.filter(|_| is_on_command_line(matches, "timeout"));
        let command = matches.subcommand().map(|(name, rest)| (name, rest.subcommand_name()));
        let job_timeout =
            typed_timeout.filter(|_| matches!(command, Some(("patch" | "run", _) | ("schedule", Some("set")))));
        let given_timeout = args.timeout.filter(|_| job_timeout.is_none());
        let timeout = given_timeout.or(file.timeout.map(|timeout| timeout.0)).unwrap_or(DEFAULT_TIMEOUT);
        if job_timeout.unwrap_or(timeout).0 == 0 {
            return Err(Failure::Usage("--timeout 0s: expected a duration above zero, like 10s".to_owned()));
        }
        Ok(Self {
            endpoints: chosen.unwrap_or_else(|| vec![DEFAULT_ENDPOINT.into()]),
            names_cluster: !endpoints.is_empty()
                || options.local.is_some()
                || options.context.is_some()
                || options.key.is_some(),
            given_endpoints: endpoints,
            transport,
            context: options.context,
            wait_for_peers: args.wait_for_peers,
            has_request_id: is_on_command_line(matches, "request_id"),
            format: match output {
                OutputChoice::Table | OutputChoice::Wide | OutputChoice::Csv => Format::Table,
                OutputChoice::Json => Format::Json,
                OutputChoice::Yaml => Format::Yaml,
            },
            is_wide: output == OutputChoice::Wide,
            is_csv: output == OutputChoice::Csv,
            timeout: Duration::from_millis(timeout.0),
            watch_timeout: typed_timeout.and(given_timeout).map(|limit| Duration::from_millis(limit.0)),
            job_timeout,
            log_format: args.log_format.or(file.log_format).unwrap_or(LogFormat::Text),
            colour: is_colour_wanted(),
        })
    }
}

fn is_on_command_line(matches: &ArgMatches, id: &str) -> bool {
    match matches.subcommand() {
        Some((_, inner)) => is_on_command_line(inner, id),
        None => matches.ids().any(|known| known == id) && matches.value_source(id) == Some(ValueSource::CommandLine),
    }
}

fn config_path(args: &GlobalArgs) -> Option<PathBuf> {
    args.config.clone().filter(|path| !is_hook_variable("ROLLCALL_CONFIG", path.as_os_str()))
}

/// Whether a value comes from a variable that the agent set for a hook. Such variables describe the service, not the
/// CLI.
pub fn is_hook_variable(variable: &str, value: &OsStr) -> bool {
    std::env::var_os("ROLLCALL_PKG_PATH").is_some() && std::env::var_os(variable).is_some_and(|found| found == value)
}

fn load_file(path: &Path) -> Result<File, Failure> {
    let text = std::fs::read_to_string(path)
        .map_err(|error| Failure::Usage(format!("the config file {}: {error}", path.display())))?;
    Ok(TomlSource::new(path, &text).parse()?)
}

/// Selects the credentials. A choice on the command line overrides all choices in the environment and the file.
fn transport_options(args: &GlobalArgs, file: &File, matches: &ArgMatches) -> Result<TransportOptions, Failure> {
    let typed = |id| is_on_command_line(matches, id);
    if typed("key") && args.key.as_deref().and_then(inline_secret).is_some() {
        return Err(Failure::Usage(
            "--key takes an existing file; pass a bearer key itself in ROLLCALL_KEY".to_owned(),
        ));
    }
    for (one, other) in [("local", "context"), ("local", "key"), ("local", "endpoints"), ("context", "key")] {
        if typed(one) && typed(other) {
            return Err(Failure::Usage(format!("--{one} can't be used with --{other}")));
        }
    }
    let path = |option: &Option<PathBuf>, written: &Option<PathBuf>| {
        option.clone().filter(|_| !typed("context")).or(written.clone().filter(|_| args.context.is_none()))
    };
    Ok(TransportOptions {
        local: args.local.clone().filter(|_| !["context", "key", "endpoints"].into_iter().any(typed)),
        context: args.context.clone(),
        ca: path(&args.ca, &file.ca),
        cert: path(&args.cert, &file.cert),
        key: path(&args.key, &file.key),
    })
}

/// Only a terminal gets colour, and `NO_COLOR` turns it off (<https://no-color.org>).
fn is_colour_wanted() -> bool {
    let objects = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    is_capable_terminal() && !objects
}

/// Whether stdout is a terminal that can show colour and move its cursor.
pub fn is_capable_terminal() -> bool {
    std::io::stdout().is_terminal() && std::env::var_os("TERM").is_none_or(|value| value != "dumb")
}
