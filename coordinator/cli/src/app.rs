//! The composition root: parses the arguments, runs the command and returns the exit code.

use std::io::Write as _;
use std::process::ExitCode;
use std::time::Duration;

use clap::error::ErrorKind;
use clap::{ArgMatches, CommandFactory, FromArgMatches};
use rollcall_tls::secret_input::{redact, wipe_from_process};

use crate::args::{Cli, Command, DEFAULT_PEER_DATA};
use crate::client::{Client, Transport};
use crate::commands;
use crate::config::Config;
use crate::failure::{Exit, Failure, Outcome};
use crate::help;
use crate::logging;
use crate::output::{Output, escape_lines, wrap};

/// The client, output and settings that commands use.
pub struct App {
    pub client: Client,
    pub output: Output,
    pub config: Config,
}

impl App {
    pub fn new(config: Config) -> Self {
        Self { client: Client::new(&config), output: Output::new(&config), config }
    }

    /// Returns a copy that uses the default local socket, unless the settings name a cluster.
    pub fn local_by_default(&self) -> Self {
        let mut config = self.config.clone();
        if !config.names_cluster {
            config.transport = Transport::local(DEFAULT_PEER_DATA.as_ref());
        }
        Self::new(config)
    }

    /// Returns a copy whose calls may take this much longer, unless `--timeout` is on the command line.
    pub fn with_more_time(&self, extra: Duration) -> Self {
        let mut config = self.config.clone();
        if config.watch_timeout.is_none() {
            config.timeout += extra;
        }
        Self::new(config)
    }

    /// Returns a copy that uses another client.
    pub fn with_client(&self, client: Client) -> Self {
        Self { client, output: Output::new(&self.config), config: self.config.clone() }
    }
}

/// Runs the command that the process's arguments name.
pub fn run() -> ExitCode {
    if help::asks_for_all(std::env::args_os()) {
        // If stdout is closed, nobody reads the help.
        drop(help::with_all_commands(plain_command()).print_help());
        return ExitCode::SUCCESS;
    }
    let matches = command().try_get_matches().unwrap_or_else(|error| exit_without_secrets(&error));
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| exit_without_secrets(&error));
    // Completion reads the environment a second time.
    if !matches!(cli.command, Command::Completions(_)) {
        wipe_from_process();
    }
    match start(cli, &matches) {
        Ok(exit) => ExitCode::from(exit.code()),
        Err(failure) => {
            let text = escape_lines(&redact(&failure.to_string()));
            if !text.is_empty() {
                // If stderr is closed, there is nowhere to report that.
                drop(writeln!(std::io::stderr(), "{}", for_stderr(&text)));
            }
            ExitCode::from(failure.code())
        }
    }
}

/// A usage error quotes the wrong argument, which may be an invitation.
fn exit_without_secrets(error: &clap::Error) -> ! {
    let is_unknown_command = error.kind() == ErrorKind::InvalidSubcommand;
    let hint = is_unknown_command.then(|| help::hint_for(&command(), std::env::args_os())).flatten();
    let text = hint.clone().unwrap_or_else(|| error.to_string());
    if hint.is_none() && redact(&text) == text {
        error.exit();
    }
    crate::output::print_note(redact(&text).trim_end());
    std::process::exit(error.exit_code())
}

/// Wraps text between words. A terminal would break inside words, which makes commands hard to copy.
fn for_stderr(text: &str) -> String {
    let Some((_, columns)) = console::Term::stderr().size_checked() else { return text.to_owned() };
    let room = usize::from(columns).saturating_sub(2).max(20);
    let wrapped = text.lines().map(|line| {
        let words = line.trim_start();
        let indent = &line[..line.len() - words.len()];
        format!("{indent}{}", wrap(words, room.saturating_sub(indent.len())).join(&format!("\n{indent}  ")))
    });
    wrapped.collect::<Vec<_>>().join("\n")
}

/// Builds the command line parser.
pub fn command() -> clap::Command {
    help::with_everyday_commands(plain_command())
}

fn plain_command() -> clap::Command {
    help::with_synonyms(ignore_empty_variables(Cli::command()))
}

/// Treats an empty variable as unset. CI systems and unit files often define variables without a value.
fn ignore_empty_variables(command: clap::Command) -> clap::Command {
    let is_empty = |arg: &clap::Arg| arg.get_env().and_then(std::env::var_os).is_some_and(|value| value.is_empty());
    command.mut_args(|arg| if is_empty(&arg) { arg.env(None) } else { arg }).mut_subcommands(ignore_empty_variables)
}

fn start(cli: Cli, matches: &ArgMatches) -> Outcome {
    let config = Config::load(&cli.global, matches)?;
    logging::start(config.log_format)?;
    console::set_colors_enabled(config.colour);
    let app = App::new(config);
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().map_err(Failure::failed)?;
    let outcome = runtime.block_on(dispatch(cli.command, &app));
    // Only connections or a read of stdin can still be running, so do not wait.
    runtime.shutdown_background();
    outcome
}

async fn dispatch(command: Command, app: &App) -> Outcome {
    match command {
        Command::Status(args) => commands::status::run(args, app).await,
        Command::Discover(args) => commands::discover::run(args, app).await,
        Command::Finalize(args) => commands::finalize::run(args, app).await,
        Command::Adopt(args) => commands::adopt::run(*args, app).await,
        Command::Upgrade(args) => commands::upgrade::run(*args, app).await,
        Command::Patch(args) => commands::task::patch::run(args, app).await,
        Command::Updates(args) => commands::updates::run(args, app).await,
        Command::Run(args) => commands::task::run::run(args, app).await,
        Command::Deploy(args) => commands::deploy::run(args, app).await,
        Command::Restart(args) => commands::rollout_start::restart_or_reload(args, app).await,
        Command::Rollback(args) => commands::rollback::run(args, app).await,
        Command::Group(command) => commands::group::run(command, app).await,
        Command::Rollout(command) => commands::rollout::run(command, app).await,
        Command::Node(command) => commands::node::run(command, app).await,
        Command::Token(command) => commands::token::run(command, app).await,
        Command::Channel(command) => commands::channel::run(command, app).await,
        Command::Package(command) => commands::package::run(command, app).await,
        Command::Quarantine(command) => commands::quarantine::run(command, app).await,
        Command::Window(command) => commands::window::run(command, app).await,
        Command::Freeze(command) => commands::freeze::run(command, app).await,
        Command::Alertmanager(command) => commands::alertmanager::run(command, app).await,
        Command::Notify(command) => commands::notify::run(command, app).await,
        Command::Explain(args) => commands::explain::run(args, app).await,
        Command::Logs(args) => commands::logs::run(args, app).await,
        Command::Events(args) => commands::events::run(args, app).await,
        Command::Audit(args) => commands::audit::run(args, app).await,
        Command::Cluster(command) => commands::cluster::run(command, app).await,
        Command::Snapshot(command) => commands::snapshot::run(command, app).await,
        Command::Login(args) => commands::access::login::run(args, app).await,
        Command::Whoami => commands::access::login::whoami(app).await,
        Command::Context(command) => commands::access::context::run(command, app),
        Command::Invite(command) => commands::access::invite::run(command, app).await,
        Command::User(command) => commands::access::user::run(command, app).await,
        Command::Key(command) => commands::access::key::run(command, app).await,
        Command::Dashboard(args) => commands::dashboard::run(args, app).await,
        Command::Doctor(args) => commands::doctor::run(args, app).await,
        Command::Pack(args) => commands::pack::run(&args, app),
        Command::Dev(args) => crate::dev::run(args, app).await,
        Command::Completions(args) => commands::completions::run(&args).await,
        Command::Version => commands::version::run(app),
        Command::Man(args) => commands::man::run(&args).map(|()| Exit::Done),
    }
}
