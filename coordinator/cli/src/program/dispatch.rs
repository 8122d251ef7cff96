//! The composition root: parses the arguments, runs the command and returns the exit code.

use std::io::Write as _;
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{ArgMatches, FromArgMatches};
use rollcall_tls::secret_input::{redact, wipe_from_process};

use crate::commands::{
    access, adopt, alertmanager, audit, channel, cluster, dashboard, deploy, dev, discover, doctor, events, explain,
    finalize, freeze, group, logs, node, notify, pack, package, quarantine, rollback, rollout, schedule, snapshot,
    status, task, token, updates, upgrade, version, window,
};
use crate::display::output::{escape_lines, wrap};
use crate::input::config::Config;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::logging;
use crate::program::command_line::{Cli, Command, command, help, plain_command};
use crate::remote::app::App;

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
    crate::display::output::print_note(redact(&text).trim_end());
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
        Command::Status(args) => status::run(args, app).await,
        Command::Discover(args) => discover::run(args, app).await,
        Command::Finalize(args) => finalize::run(args, app).await,
        Command::Adopt(args) => adopt::run(*args, app).await,
        Command::Upgrade(args) => upgrade::run(*args, app).await,
        Command::Patch(args) => task::patch::run(args, app).await,
        Command::Updates(args) => updates::run(args, app).await,
        Command::Run(args) => task::run::run(args, app).await,
        Command::Deploy(args) => deploy::run(args, app).await,
        Command::Restart(args) => rollout::start::restart_or_reload(args, app).await,
        Command::Rollback(args) => rollback::run(args, app).await,
        Command::Group(command) => group::run(command, app).await,
        Command::Rollout(command) => rollout::run(command, app).await,
        Command::Node(command) => node::run(command, app).await,
        Command::Token(command) => token::run(command, app).await,
        Command::Channel(command) => channel::run(command, app).await,
        Command::Package(command) => package::run(command, app).await,
        Command::Quarantine(command) => quarantine::run(command, app).await,
        Command::Schedule(command) => schedule::run(command, app).await,
        Command::Window(command) => window::run(command, app).await,
        Command::Freeze(command) => freeze::run(command, app).await,
        Command::Alertmanager(command) => alertmanager::run(command, app).await,
        Command::Notify(command) => notify::run(command, app).await,
        Command::Explain(args) => explain::run(args, app).await,
        Command::Logs(args) => logs::run(args, app).await,
        Command::Events(args) => events::run(args, app).await,
        Command::Audit(args) => audit::run(args, app).await,
        Command::Cluster(command) => cluster::run(command, app).await,
        Command::Snapshot(command) => snapshot::run(command, app).await,
        Command::Login(args) => access::login::run(args, app).await,
        Command::Whoami => access::login::whoami(app).await,
        Command::Context(command) => access::context::run(command, app),
        Command::Invite(command) => access::invite::run(command, app).await,
        Command::User(command) => access::user::run(command, app).await,
        Command::Key(command) => access::key::run(command, app).await,
        Command::Dashboard(args) => dashboard::run(args, app).await,
        Command::Doctor(args) => doctor::run(args, app).await,
        Command::Pack(args) => pack::run(&args, app),
        Command::Dev(args) => dev::run(args, app).await,
        Command::Completions(args) => crate::program::command_line::completions::run(&args).await,
        Command::Version => version::run(app),
        Command::Man(args) => crate::program::command_line::man::run(&args).map(|()| Exit::Done),
    }
}
