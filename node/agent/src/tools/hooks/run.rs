//! Runs one hook in its own process group, with captured output and a timeout.
//!
//! The hook also holds its pipes open for reading, so it gets no SIGPIPE if the agent dies. At worst it blocks until
//! the next agent reads its output ([`wait_for_survivor`](super::wait_for_survivor)).

use std::path::PathBuf;
use std::process::Stdio;
use std::time::{Duration, Instant};

use rollcall_steps::{Hook, RunToken};
use rustix::process::Signal;
use tokio::time::timeout;

use super::UNATTENDED;
use super::output::{Collector, Stream};
use super::pipes::Pipes;
use super::stuck::{HOOK_LOG, describe, kill_leftovers, mark_stuck, stuck_process};
use super::{HookEnd, HookEnvironment, HookOutput};
use crate::host::process::{Account, Exit, Process, members_of_group, open_pipe};
use crate::tools::releases::hook_command;

/// Environment variable that identifies all processes of one hook run.
pub const HOOK_TOKEN: &str = "ROLLCALL_HOOK_TOKEN";

/// The wait between SIGTERM and SIGKILL, and the wait for the exit after SIGKILL.
pub(super) const KILL_GRACE: Duration = Duration::from_secs(2);

/// A shorter grace period for periodic checks, so that unknown health is reported sooner.
const CHECK_GRACE: Duration = Duration::from_millis(500);

/// How long to keep reading after the hook exits. Its children may hold the pipes open.
const PIPE_GRACE: Duration = Duration::from_millis(100);

/// One run of a hook.
#[derive(Debug)]
pub struct HookRun {
    /// The hook to run.
    pub hook: Hook,
    /// The executable.
    pub path: PathBuf,
    /// The working directory.
    pub folder: PathBuf,
    /// The environment variables.
    pub environment: HookEnvironment,
    /// The hook is killed after this time.
    pub timeout: Duration,
    /// The user to run as, or `None` for the agent's user. `Err` if the lookup failed.
    pub user: Result<Option<Account>, String>,
    /// The log path, unique to this hook of this service.
    pub log: PathBuf,
    /// Identifies the run's processes after an agent restart.
    pub token: RunToken,
    /// Present if `path` is a program that does some work first, and then becomes the hook.
    pub worker: Option<Worker>,
}

/// What such a program gets beside the hook's environment.
#[derive(Debug)]
pub struct Worker {
    /// Its arguments.
    pub arguments: Vec<String>,
    /// Its standard input.
    pub input: Option<std::fs::File>,
}

impl HookRun {
    /// Runs the hook to completion.
    pub async fn run(self) -> HookEnd {
        self.run_unless(std::future::pending()).await
    }

    /// Runs the hook until it ends or `cancel` completes. Does not start it while a process of an earlier run is stuck.
    pub async fn run_unless(self, cancel: impl Future<Output = ()>) -> HookEnd {
        let begun = Instant::now();
        if self.is_periodic_check() || self.hook == Hook::Preflight {
            kill_leftovers(&self.log).await;
        }
        let (exit, output) = match stuck_process(&self.log) {
            Some(pid) => (Exit::TimedOut(self.timeout), HookOutput { tail: describe(pid), ..HookOutput::default() }),
            None => match self.start().await {
                Ok((process, pipes)) => self.wait_for_exit(process, pipes, cancel).await,
                Err(why) => (Exit::NotStarted(why), HookOutput::default()),
            },
        };
        let took = begun.elapsed();
        tracing::debug!(hook = self.hook.name(), group = %self.environment.group, %exit, ?took, "hook");
        HookEnd { exit, output, took }
    }

    pub(super) async fn start(&self) -> Result<(Process, Pipes), String> {
        let account = self.user.as_ref().map_err(Clone::clone)?.as_ref();
        let (out, out_end) = open_pipe(account).map_err(|error| error.to_string())?;
        let (err, err_end) = open_pipe(account).map_err(|error| error.to_string())?;
        let pipes = Pipes::new(out, err).map_err(|error| error.to_string())?;
        let mut command = hook_command(&self.path);
        command.current_dir(&self.folder).stdin(Stdio::null()).stdout(out_end).stderr(err_end);
        if let Some(Worker { arguments, input }) = &self.worker {
            let input = input.as_ref().and_then(|input| input.try_clone().ok());
            command.args(arguments).stdin(input.map_or_else(Stdio::null, Stdio::from));
        }
        self.environment.apply(&mut command).map_err(|error| error.to_string())?;
        if self.environment.unit.is_some() {
            command.envs(UNATTENDED);
        }
        command.env("ROLLCALL_TIME_LIMIT", self.timeout.as_secs().to_string());
        self.environment.hand_over_config(account);
        command.env(HOOK_TOKEN, self.token.to_string()).env(HOOK_LOG, &self.log);
        let process = Process::spawn_as(&mut command, account).await.map_err(|error| error.to_string())?;
        Ok((process, pipes))
    }

    async fn wait_for_exit(
        &self,
        mut process: Process,
        mut pipes: Pipes,
        cancel: impl Future<Output = ()>,
    ) -> (Exit, HookOutput) {
        let mut collector = Collector::open(&self.log, &headline(self.hook, &self.environment));
        let ended = async {
            tokio::select! {
                () = process.exited() => None,
                () = tokio::time::sleep(self.timeout) => Some(Exit::TimedOut(self.timeout)),
                () = cancel => Some(Exit::CutOff),
            }
        };
        let ended = pipes.drain_until(&mut collector, ended).await;
        let grace = if self.is_periodic_check() { CHECK_GRACE } else { KILL_GRACE };
        if ended.is_some() {
            process.signal_group(Signal::TERM);
            let _ = pipes.drain_until(&mut collector, timeout(grace, process.exited())).await;
        }
        // Kill the rest of the process group. The leader is not reaped yet, so the group id cannot have been reused.
        process.signal_group(Signal::KILL);
        let has_exited = timeout(grace, process.exited()).await.is_ok();
        let status = if has_exited { process.reap() } else { None };
        let is_gone = has_exited && (process.is_group_empty() || timeout(grace, process.group_gone()).await.is_ok());
        let _ = timeout(PIPE_GRACE, pipes.drain_to_end(&mut collector)).await;
        if !is_gone {
            let pid = members_of_group(process.pid()).first().copied().unwrap_or(process.pid());
            collector.push(Stream::Err, format!("\n{}\n", describe(pid)).as_bytes());
            mark_stuck(&self.log, pid, async move {
                process.group_gone().await;
                process.reap();
            });
        }
        let exit = match (ended, status) {
            (Some(ended), _) => ended,
            (None, Some(status)) => Exit::from(status),
            (None, None) => Exit::NotStarted("its exit status is lost".to_owned()),
        };
        (exit, collector.finish())
    }

    /// Whether this hook runs periodically and is not journalled.
    fn is_periodic_check(&self) -> bool {
        matches!(self.hook, Hook::HealthCheck | Hook::Suitability)
    }
}

#[allow(clippy::disallowed_methods, reason = "the time is only displayed")]
fn headline(hook: Hook, environment: &HookEnvironment) -> String {
    format!("{} of {} at {:.0}", hook.name(), environment.release, jiff::Timestamp::now())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::host::process::{find_by_environment, read_stat};
    use crate::tools::hooks::{HookReason, wait_for_survivor};
    use crate::tools::releases::HookConfig;

    fn hook(dir: &std::path::Path, script: &str, limit: Duration) -> HookRun {
        let path = dir.join("hook");
        fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        HookRun {
            hook: Hook::Install,
            path,
            folder: dir.to_owned(),
            environment: HookEnvironment {
                group: "app.default".parse().unwrap(),
                node: "n1".parse().unwrap(),
                data_dir: dir.join("data"),
                config: HookConfig {
                    file: dir.join("config.toml"),
                    table: toml::Table::from_iter([("max-clients".to_owned(), toml::Value::Integer(7))]),
                },
                config_types: Default::default(),
                status_file: dir.join("status.toml"),
                package_path: dir.to_owned(),
                release: "acme/app/1.0/20260101000000".to_owned(),
                reason: HookReason::Start,
                step: None,
                is_in_turn: false,
                unit: None,
                unit_command: Default::default(),
                pid: None,
            },
            timeout: limit,
            user: Ok(None),
            log: dir.join("hook.log"),
            token: RunToken(*uuid::Uuid::new_v4().as_bytes()),
            worker: None,
        }
    }

    const LONG: Duration = Duration::from_secs(30);

    #[tokio::test]
    async fn hook_gets_its_environment_and_returns_code_and_output() {
        let dir = tempfile::tempdir().unwrap();
        let script = "echo \"$ROLLCALL_GROUP $ROLLCALL_REASON $ROLLCALL_CONFIG_MAX_CLIENTS\"; echo oops >&2; exit 3";
        let end = hook(dir.path(), script, LONG).run().await;
        assert_eq!(end.exit, Exit::Code(3));
        assert_eq!(end.output.stdout, "app.default start 7\n");
        assert!(end.output.tail.contains("oops"));
        assert!(fs::read_to_string(dir.path().join("hook.log")).unwrap().contains("oops"));
    }

    #[tokio::test]
    async fn a_hook_that_hangs_is_killed_with_its_whole_group() {
        let dir = tempfile::tempdir().unwrap();
        let script = "trap '' TERM; sleep 600 & echo $! > child; while :; do sleep 600; done";
        let end = hook(dir.path(), script, Duration::from_millis(300)).run().await;
        assert_eq!(end.exit, Exit::TimedOut(Duration::from_millis(300)));
        let child: u32 = fs::read_to_string(dir.path().join("child")).unwrap().trim().parse().unwrap();
        assert!(read_stat(child).is_none_or(|stat| stat.is_zombie), "the hook's child is still running");
    }

    #[tokio::test]
    async fn children_holding_the_pipes_do_not_block_the_agent() {
        let dir = tempfile::tempdir().unwrap();
        let begun = Instant::now();
        let end = hook(dir.path(), "setsid sleep 60 & echo done", LONG).run().await;
        assert_eq!(end.exit, Exit::Code(0));
        assert_eq!(end.output.stdout, "done\n");
        assert!(begun.elapsed() < Duration::from_secs(30));
    }

    #[tokio::test]
    async fn a_hundred_megabytes_are_bounded() {
        let dir = tempfile::tempdir().unwrap();
        let end = hook(dir.path(), "head -c 100000000 /dev/zero | tr '\\0' x; echo; echo end", LONG).run().await;
        assert_eq!(end.exit, Exit::Code(0));
        assert!(end.output.tail.ends_with("end\n"));
        assert!(fs::metadata(dir.path().join("hook.log")).unwrap().len() < 1 << 20);
    }

    #[tokio::test]
    async fn a_survivor_is_found_by_its_token_and_waited_for() {
        let dir = tempfile::tempdir().unwrap();
        let run = hook(dir.path(), "head -c 1000000 /dev/zero; echo late > late", LONG);
        let (mut process, pipes) = run.start().await.unwrap();
        // The environment is unreadable during exec. A real agent restart takes longer than that.
        let begun = Instant::now();
        while find_by_environment(HOOK_TOKEN, &run.token.to_string()).is_empty() {
            assert!(begun.elapsed() < LONG, "the hook never began");
            tokio::task::yield_now().await;
        }
        drop(pipes);
        wait_for_survivor(run.token, LONG, &run.log, std::future::pending()).await;
        assert!(dir.path().join("late").exists(), "it was drained, not killed by SIGPIPE");
        process.exited().await;
        process.reap();
    }
}
