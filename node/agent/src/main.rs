//! `rollcall-node`: parses its options and runs the agent.

use std::process::ExitCode;

use anyhow::{Context, Result, anyhow};
use clap::CommandFactory as _;
use rollcall_daemon::log::{self, Format};
use rollcall_ident::normalize_log_filter;
use rollcall_node::context::config::Config;
use rollcall_node::duties::lock;
use rollcall_node::duties::task::run_keeper_if_called;
use rollcall_node::host::process::{raise_open_file_limit, withhold_inherited_files};
use rollcall_node::program::cli::{Args, Command, LogFormat};
use rollcall_node::program::{app, check, init, join, retire, survey};
use rollcall_node::tools::contain::run_launcher_if_called;
use rollcall_node::tools::logs::run_log_reader_if_called;
use rollcall_node::tools::package_worker::run_worker_if_called;
use rollcall_tls::secret_input::{redact, secret_variables, wipe_from_process};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tracing_subscriber::EnvFilter;

fn main() -> ExitCode {
    let helpers = [run_launcher_if_called, run_worker_if_called, run_log_reader_if_called, run_keeper_if_called];
    if let Some(code) = helpers.into_iter().find_map(|run_if_called| run_if_called()) {
        return code;
    }
    let args = Args::read();
    let outcome = match args.command {
        None if init::is_needed() => init::run().context("can't start the agent below process 1"),
        _ => run(&args),
    };
    match outcome {
        Ok(code) => code,
        Err(error) => {
            log::print_fatal(&format!("rollcall-node: {}", redact(&explain(&error))));
            ExitCode::FAILURE
        }
    }
}

/// Joins an error and its causes, skipping causes that the text already contains.
fn explain(error: &anyhow::Error) -> String {
    error.chain().map(ToString::to_string).fold(String::new(), |text, cause| match text.as_str() {
        "" => cause,
        said if said.contains(&cause) => text,
        said => format!("{said}: {cause}"),
    })
}

fn run(args: &Args) -> Result<ExitCode> {
    let secrets = secret_variables();
    wipe_from_process();
    init::unblock_signals()?;
    if let Some(Command::Check { release: Some(release) }) = &args.command {
        return check::run(release);
    }
    if let Some(Command::Describe(command)) = &args.command {
        command.run(Args::command())?;
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(Command::Survey { output }) = &args.command {
        withhold_inherited_files();
        return survey::run(args.config.as_deref(), args.overrides(), *output);
    }
    if let Some(Command::Lock(options)) = &args.command {
        // ORDER: before the config is read. In a hook, ROLLCALL_CONFIG names the service's config.
        lock::command::refuse_in_hook()?;
        if let Some(data_dir) = lock::command::data_dir_of_task() {
            return lock::command::run(&data_dir, options, secrets);
        }
    }
    let path = args.config.as_ref().context("--config FILE (ROLLCALL_CONFIG) is missing")?;
    let config = Config::load(path, args.overrides())?;
    if let Some(Command::Join { invitation, file, unmanaged, output }) = &args.command {
        return join::run(&config, invitation.as_deref(), file.as_deref(), *unmanaged, *output);
    }
    if let Some(Command::Lock(options)) = &args.command {
        return lock::command::run(&config.data_dir, options, secrets);
    }
    // ORDER: after `lock`, whose command keeps its caller's descriptors.
    withhold_inherited_files();
    start_logging(args)?;
    if let Some(Command::Check { release: None }) = &args.command {
        return check::services(&config);
    }
    if let Some(Command::Retire { group, delete_data }) = &args.command {
        return retire::run(&config, group, *delete_data);
    }
    if let Err(error) = raise_open_file_limit() {
        tracing::warn!(%error, "can't raise the limit of open files");
    }
    // One thread is plenty for an agent and keeps it small; files are copied on the blocking pool.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().max_blocking_threads(4).build()?;
    let outcome = runtime.block_on(async {
        let shutdown = CancellationToken::new();
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let stop = shutdown.clone();
        tokio::spawn(async move {
            tokio::select! {
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
            stop.cancel();
        });
        app::run(config, shutdown).await.map_err(anyhow::Error::from)
    });
    runtime.shutdown_background();
    outcome.map(|()| ExitCode::SUCCESS)
}

fn start_logging(args: &Args) -> Result<()> {
    let filter = normalize_log_filter(&args.log, "info").map_err(|error| anyhow!("--log (ROLLCALL_LOG): {error}"))?;
    let filter = EnvFilter::try_new(filter).with_context(|| {
        format!("--log (ROLLCALL_LOG) {:?}: a level, or a filter like info,rollcall_node=debug", args.log)
    })?;
    let format = match args.log_format {
        LogFormat::Text => Format::Text,
        LogFormat::Json => Format::Json { flatten: false },
    };
    log::init(filter, format)?;
    Ok(())
}
