//! The state of a unit, and the reasons why a unit can't be rolled.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Read;
use std::path::Path;
use std::time::Duration;

use rollcall_ident::Starter;
use rollcall_packages::STOPPED_WITH_IT;
use rollcall_packages::systemd_socket::PROPERTIES;
use rustix::process::Signal;
use zbus::{OwnedObjectPath, OwnedVariant};

use super::{Bus, BusError, UnitName};
use crate::host::process::{Account, Exit};
use crate::host::selinux;

/// `ExecMainCode` for a normal exit. Higher values mean a signal.
const EXITED: i32 = 1;

/// The exit code with which systemd says that it could not execute the program.
const NOT_EXECUTED: i32 = 203;

/// One entry of `ExecStart`: the program, its arguments, and the times and the result of its last run.
type ExecEntry = (String, Vec<String>, bool, u64, u64, u64, u64, u32, i32, i32);

/// How a unit starts its server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UnitCommand {
    /// The program and the arguments of `ExecStart=`. Variables are not expanded.
    pub words: Vec<String>,
    /// `WorkingDirectory=`, or empty.
    pub folder: String,
    /// `User=`, or empty.
    pub user: String,
    /// `DynamicUser=`.
    pub has_dynamic_user: bool,
    /// `Group=` and `SupplementaryGroups=`.
    pub groups: Vec<String>,
    /// The kind of `StandardOutput=`, such as `journal` or `append`.
    pub output: String,
    /// `LogNamespace=`, or empty.
    pub log_namespace: String,
}

impl UnitCommand {
    /// As whom the unit starts its server. systemd prefers a lasting user of that name to a dynamic one.
    #[must_use]
    pub fn starter(&self) -> Starter {
        match self.user.as_str() {
            user if self.has_dynamic_user && Account::find_lasting(user).is_none() => Starter::DynamicUnit,
            "" | "root" | "0" => Starter::RootUnit,
            _ => Starter::UserUnit,
        }
    }
}

/// A consistent reading of a unit's properties.
#[derive(Debug, Clone, Default)]
pub struct UnitState {
    /// The unit's name, with aliases resolved.
    pub id: String,
    /// That name and all aliases.
    names: Vec<String>,
    /// `InvocationID` in hexadecimal. Each start has a new one.
    pub invocation: String,
    /// The main process, or 0.
    pub main_pid: u32,
    /// The id of the queued or running job, if any.
    pub job: Option<u32>,
    /// Restarts through `Restart=` since the last explicit start.
    pub restart_count: u32,
    /// The unit's files have changed since systemd read them.
    pub needs_reload: bool,
    /// The drop-in files that systemd has read.
    pub drop_ins: Vec<String>,
    /// How the unit starts its server.
    pub command: UnitCommand,
    /// The unit has started at least once since systemd loaded it.
    pub has_started: bool,
    /// It has an `ExecReload=`, or reloads on a signal.
    pub can_reload: bool,
    /// A job of the unit has ended since the previous reading.
    pub has_job_ended: bool,
    /// The units to which systemd passes a stop of this one.
    pub(super) stops: Vec<String>,
    /// The sockets, paths and timers that start it.
    pub(super) triggers: Vec<String>,
    pub(super) refuses_manual_jobs: bool,
    /// When the unit last entered and left the state `active`, by the monotonic clock.
    pub(super) active_since_us: u64,
    pub(super) active_until_us: u64,
    /// When it last ended or failed, by that clock.
    pub inactive_since_us: u64,
    /// `RuntimeMaxSec=`.
    pub(super) runtime_limit_us: Option<u64>,
    file_state: String,
    part_of: Vec<String>,
    /// A generator has enabled it for units that are all disabled, as with Debian's `postgresql@.service`.
    has_disabled_parents: bool,
    kill_signal: i32,
    /// `SuccessExitStatus=`: exit codes and signals.
    success: (Vec<i32>, Vec<i32>),
    load: String,
    pub(super) active: String,
    pub(super) sub: String,
    pub(super) result: String,
    kind: String,
    pid_file: String,
    exit_code: i32,
    exit_status: i32,
    has_failed_condition: bool,
    /// Why SELinux has kept the program from starting.
    selinux_refusal: Option<String>,
}

struct Properties(BTreeMap<String, OwnedVariant>);

impl Properties {
    fn take<T: TryFrom<OwnedVariant> + Default>(&mut self, name: &str) -> T {
        self.0.remove(name).and_then(|value| value.try_into().ok()).unwrap_or_default()
    }

    fn take_command(&mut self) -> UnitCommand {
        let (program, arguments, ..) = self.take::<Vec<ExecEntry>>("ExecStart").pop().unwrap_or_default();
        // The first argument is the name under which the program runs. `!` marks a folder that may be missing.
        let words = std::iter::once(program).chain(arguments.into_iter().skip(1)).collect();
        let folder = self.take::<String>("WorkingDirectory").trim_start_matches('!').to_owned();
        let mut groups: Vec<String> = self.take("SupplementaryGroups");
        groups.extend(Some(self.take::<String>("Group")).filter(|group| !group.is_empty()));
        let (output, log_namespace) = (self.take("StandardOutput"), self.take("LogNamespace"));
        UnitCommand {
            words,
            folder,
            user: self.take("User"),
            has_dynamic_user: self.take("DynamicUser"),
            groups,
            output,
            log_namespace,
        }
    }
}

impl Bus {
    /// Reads a unit, and makes it the subject of [`Self::changed`].
    ///
    /// # Errors
    /// [`BusError`]. A missing unit is not an error.
    pub async fn read(&mut self, unit: &str) -> Result<UnitState, BusError> {
        let (path, mut state) = self.load(unit).await?;
        if state.file_state == "enabled-runtime" && !state.part_of.is_empty() {
            // Reading the parents may receive signals that the reply above does not cover, so read the unit last.
            let mut are_disabled = true;
            for parent in state.part_of {
                are_disabled &= self.peek(&parent).await?.is_disabled();
            }
            state = UnitState { has_disabled_parents: are_disabled, ..self.peek(unit).await? };
        }
        // Messages arrive in order, so the reply covers every signal before it.
        (self.watched_path, self.watched_id, self.has_changed) = (path.to_string(), state.id.clone(), false);
        Ok(UnitState { has_job_ended: std::mem::take(&mut self.has_job_ended), ..state })
    }

    /// Reads a unit, and leaves the subject of [`Self::changed`] as it is.
    ///
    /// # Errors
    /// [`BusError`]. A missing unit is not an error.
    pub async fn peek(&mut self, unit: &str) -> Result<UnitState, BusError> {
        Ok(self.load(unit).await?.1)
    }

    async fn load(&mut self, unit: &str) -> Result<(OwnedObjectPath, UnitState), BusError> {
        let path: OwnedObjectPath = self.call("LoadUnit", &unit).await?.body().deserialize()?;
        let reply = self.call_object(path.as_str(), PROPERTIES, "GetAll", &"").await?;
        let mut all = Properties(reply.body().deserialize()?);
        let (job, _): (u32, OwnedObjectPath) = all.take("Job");
        let mut state = UnitState {
            id: all.take("Id"),
            invocation: all.take::<Vec<u8>>("InvocationID").iter().map(|byte| format!("{byte:02x}")).collect(),
            main_pid: all.take("MainPID"),
            job: (job != 0).then_some(job),
            restart_count: all.take("NRestarts"),
            needs_reload: all.take("NeedDaemonReload"),
            drop_ins: all.take("DropInPaths"),
            command: all.take_command(),
            names: all.take("Names"),
            has_started: all.take::<u64>("InactiveExitTimestamp") > 0,
            can_reload: all.take("CanReload"),
            has_job_ended: false,
            stops: STOPPED_WITH_IT.into_iter().flat_map(|name| all.take::<Vec<String>>(name)).collect(),
            triggers: all.take("TriggeredBy"),
            active_since_us: all.take("ActiveEnterTimestampMonotonic"),
            active_until_us: all.take("ActiveExitTimestampMonotonic"),
            inactive_since_us: all.take("InactiveEnterTimestampMonotonic"),
            runtime_limit_us: Some(all.take("RuntimeMaxUSec")).filter(|limit| ![0, u64::MAX].contains(limit)),
            file_state: all.take("UnitFileState"),
            part_of: all.take("PartOf"),
            has_disabled_parents: false,
            kill_signal: all.take("KillSignal"),
            success: all.take("SuccessExitStatus"),
            load: all.take("LoadState"),
            active: all.take("ActiveState"),
            sub: all.take("SubState"),
            result: all.take("Result"),
            kind: all.take("Type"),
            pid_file: all.take("PIDFile"),
            exit_code: all.take("ExecMainCode"),
            exit_status: all.take("ExecMainStatus"),
            has_failed_condition: all.take::<u64>("ConditionTimestamp") > 0 && !all.take::<bool>("ConditionResult"),
            refuses_manual_jobs: all.take("RefuseManualStart") || all.take("RefuseManualStop"),
            selinux_refusal: None,
        };
        if (state.exit_code, state.exit_status) == (EXITED, NOT_EXECUTED) {
            state.selinux_refusal = state.command.words.first().and_then(|it| selinux::why_refused(Path::new(it)));
        }
        Ok((path, state))
    }
}

/// Reads a unit that is to be rolled.
///
/// # Errors
/// Why it can't be rolled, and how to fix that.
pub(super) async fn check_unit(bus: &mut Bus, name: &UnitName) -> Result<UnitState, String> {
    let state = bus.read(name.as_str()).await.map_err(|error| format!("{name}: {error}"))?;
    state.problem().map_or(Ok(state), Err)
}

impl UnitState {
    /// Whether this is its name or one of its aliases.
    #[must_use]
    pub fn is_called(&self, name: &UnitName) -> bool {
        self.names.iter().any(|own| own == name.as_str())
    }

    /// Whether the start has completed and no stop has begun.
    #[must_use]
    pub fn is_active(&self) -> bool {
        matches!(self.active.as_str(), "active" | "reloading" | "refreshing")
    }

    /// Whether systemd knows of a reload that has not ended.
    #[must_use]
    pub fn is_reloading(&self) -> bool {
        self.active == "reloading"
    }

    /// Whether the unit is down, and systemd has no plan to change that.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        matches!(self.active.as_str(), "inactive" | "failed") && self.job.is_none() && !self.awaits_restart()
    }

    /// How long it has been active, at this monotonic time. `None` if it is at rest, or its runs end by `RuntimeMaxSec=`.
    #[must_use]
    pub fn uptime(&self, now: Duration) -> Option<Duration> {
        let since = if self.active == "active" { Duration::from_micros(self.active_since_us) } else { now };
        (self.runtime_limit_us.is_none() && !self.is_at_rest()).then_some(now.saturating_sub(since))
    }

    /// Whether the unit waits for `RestartSec=`.
    #[must_use]
    pub fn awaits_restart(&self) -> bool {
        self.sub.contains("auto-restart")
    }

    /// Whether a stop is under way.
    #[must_use]
    pub fn is_stopping(&self) -> bool {
        self.active == "deactivating"
    }

    /// Whether it is down after a failure.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.active == "failed"
    }

    /// Whether a person has told systemd not to start it at boot.
    #[must_use]
    pub fn is_disabled(&self) -> bool {
        self.file_state == "disabled" || self.has_disabled_parents
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.file_state == "enabled"
    }

    /// The unit that a person must enable if this one is disabled.
    #[must_use]
    pub fn unit_to_enable(&self) -> &str {
        self.part_of.first().filter(|_| self.has_disabled_parents).unwrap_or(&self.id)
    }

    /// Whether its start job lasts until its command has ended.
    #[must_use]
    pub fn is_oneshot(&self) -> bool {
        self.kind == "oneshot"
    }

    /// Whether its last stop timed out, or its main process ended uncleanly. `Result=` alone does not tell, because it
    /// keeps the first failure, which may be that of `ExecStop=`.
    #[must_use]
    pub fn has_stopped_uncleanly(&self) -> bool {
        let (status, (codes, signals)) = (self.exit_status, &self.success);
        let (exit, is_accepted) = match self.exit_code {
            0 | EXITED => (Exit::Code(status), codes.contains(&status) || self.result == "success"),
            _ => (Exit::Signal(status), signals.contains(&status) && status != Signal::KILL.as_raw()),
        };
        self.result == "timeout" || !(is_accepted || exit.is_clean_stop(self.kill_signal))
    }

    /// Whether its file is gone or masked, as after a package has dropped it.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        matches!(self.load.as_str(), "not-found" | "masked")
    }

    /// Whether somebody has forbidden its start.
    #[must_use]
    pub fn is_masked(&self) -> bool {
        self.load == "masked"
    }

    /// Why the unit can't be rolled, and how to fix that.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        let id = &self.id;
        let problem = match self.load.as_str() {
            "not-found" => {
                "does not exist: install its package, or correct `unit` in the group's [members] or the agent's config"
                    .to_owned()
            }
            "masked" => format!("is masked: run `systemctl unmask {id}`"),
            "loaded" => self.problem_with_settings()?,
            other => format!("can't be loaded ({other}): see `systemctl status {id}`"),
        };
        Some(format!("{id} {problem}"))
    }

    fn problem_with_settings(&self) -> Option<String> {
        let problem = if self.refuses_manual_jobs {
            "sets RefuseManualStart or RefuseManualStop, so the agent can't restart it"
        } else if self.main_pid == std::process::id() {
            "is the agent's own unit: name the unit that runs the server"
        } else if self.is_oneshot() {
            "is Type=oneshot and has no lasting process: name the unit that runs the server"
        } else if self.is_active() && self.main_pid == 0 {
            "is active without a main process: set PIDFile= in the unit, and restart it"
        } else {
            return self.stale_pid_file();
        };
        Some(problem.to_owned())
    }

    /// `ExecStop=` may signal the process that this file names, and a daemon may refuse to start while it exists.
    fn stale_pid_file(&self) -> Option<String> {
        let Self { pid_file, main_pid, .. } = self;
        if self.kind != "forking" || !Path::new(pid_file).is_file() {
            return None;
        }
        let mut head = Vec::new();
        std::fs::File::open(pid_file).ok()?.take(32).read_to_end(&mut head).ok()?;
        let written = String::from_utf8_lossy(&head).split_whitespace().next().and_then(|pid| pid.parse::<u32>().ok());
        let advice = if self.is_at_rest() {
            "the unit is down. Make sure that the server does not run outside systemd, and remove the file".to_owned()
        } else if self.active == "active" && written != Some(*main_pid) {
            format!("the main process is {main_pid}. Write that number into the file")
        } else {
            return None;
        };
        let named = written.map_or_else(|| "no process".to_owned(), |pid| format!("process {pid}"));
        Some(format!("has a stale PID file: {pid_file} names {named}, but {advice}"))
    }
}

impl fmt::Display for UnitState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is {}", self.id, self.active)?;
        if self.sub != self.active {
            write!(f, " ({})", self.sub)?;
        }
        if self.has_failed_condition {
            write!(f, ", a start condition was not met")?;
        }
        if matches!(self.result.as_str(), "success" | "") {
            return Ok(());
        }
        write!(f, ", result {}", self.result)?;
        match self.exit_code {
            0 => Ok(()),
            EXITED => write!(f, ": the process exited with {}", self.exit_status),
            _ => write!(f, ": the process was ended by signal {}", self.exit_status),
        }?;
        self.selinux_refusal.as_ref().map_or(Ok(()), |refusal| write!(f, "; {refusal}"))
    }
}
