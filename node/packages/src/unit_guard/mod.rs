//! Stands between the packages' scripts and systemd.
//!
//! The scripts get another `systemctl` first in their `PATH`. Debian's `invoke-rc.d`, `deb-systemd-invoke` and `service`,
//! and rpm's macros, all call it by that name.
//!
//! # Invariants
//! - A stop that returns to a script has happened, unless the operator has spared the unit. So has the start after it.
//! - A stop that would reach a service which is not drained ends the installation instead.
//! - A restart that is suppressed is owed.

mod bypass;
mod command;
mod ignored;
mod notes;
mod stand_in;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

pub(crate) use bypass::{Bypass, DirectCall};
pub use ignored::StopsAtRisk;
pub(crate) use ignored::{IgnoredCalls, Offline};
pub(crate) use notes::Notes;
pub use notes::ScriptEffects;
use serde::{Deserialize, Serialize};
pub use stand_in::run_guarded_systemctl;
use tempfile::TempDir;

use crate::error::{Error, Result};
use crate::plan::Plan;
use crate::tool::{SYSTEM_PATH, find_program};

/// What the packages' scripts may do to the machine's units.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GuardedUnits {
    /// The units that are down, and that only the agent starts.
    pub held_down: Vec<String>,
    /// Those of the drained services. The transaction stops them first, and starts them when it is complete.
    pub restarted: Vec<String>,
    /// Those of the services that are not drained.
    pub kept_running: Vec<String>,
    /// The unit that keeps running, and that the agent switches over once the new files have passed their checks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub switched_later: Option<String>,
    /// Shell patterns of the units that the operator has spared.
    pub spared: Vec<String>,
    /// The records of the machine's patches, which keep the restarts that are owed.
    pub owed_in: Option<PathBuf>,
    /// Every restart of a running unit is only owed. A patch sets this itself.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub defers_restarts: bool,
}

/// What the stand-in for `systemctl` knows.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Guard {
    units: GuardedUnits,
    /// Those of the transaction.
    records: PathBuf,
    /// The process that runs the package manager.
    installer: u32,
}

impl GuardedUnits {
    /// Whether a call of `systemctl` past the stand-in must do nothing. That also hits a stop which no reading of the
    /// scripts shows, so it needs a reason: a unit to protect, or a restart to defer.
    pub(crate) fn ignore_direct_calls(&self, plan: &Plan) -> bool {
        let has_deferrals = self.defers_restarts && (plan.has_direct_calls || !self.held_down.is_empty());
        plan.unguarded_units.is_none()
            && (has_deferrals
                || self.switched_later.is_some()
                || !self.kept_running.is_empty()
                || !self.spared.is_empty())
    }

    /// Writes the stand-in into a new folder in `records`. It calls this program with the argument `guarded-systemctl`.
    pub(crate) fn install(&self, records: &Path) -> Result<TempDir> {
        let folder = tempfile::Builder::new().prefix("guard-").tempdir_in(records).map_err(Error::at(records))?;
        if find_program("systemctl").is_none() {
            return Ok(folder);
        }
        let guard = Guard { units: self.clone(), records: records.to_owned(), installer: std::process::id() };
        let json = serde_json::to_string(&guard).expect("the agent's paths are text");
        let path = std::env::var("PATH").unwrap_or_else(|_| SYSTEM_PATH.to_owned());
        let [json, path] = [&json, &path].map(|text| shlex::try_quote(text).expect("neither has a NUL"));
        // The installation may replace the program's file.
        let program = format!("/proc/{}/exe", guard.installer);
        let script = format!(
            "#!/bin/sh\nunset SYSTEMD_OFFLINE SYSTEMD_LOG_TARGET\nexport PATH={path}\nexec {program} guarded-systemctl {json} \"$@\"\n"
        );
        write_program(&folder.path().join("systemctl"), &script)?;
        if let Some((unit, real)) = self.switched_later.as_ref().zip(find_program("invoke-rc.d")) {
            write_program(&folder.path().join("invoke-rc.d"), &init_script_guard(unit, &real))?;
        }
        Ok(folder)
    }
}

fn write_program(file: &Path, script: &str) -> Result<()> {
    let written = fs::write(file, script).and_then(|()| fs::set_permissions(file, Permissions::from_mode(0o755)));
    written.map_err(Error::at(file))
}

/// An `invoke-rc.d` that lets only `stop` and `status` reach the unit's init script. An action of that script's own, such as nginx's
/// `upgrade`, sends signals and never calls `systemctl`.
fn init_script_guard(unit: &str, real: &Path) -> String {
    let [name, real] = [unit.trim_end_matches(".service"), &real.to_string_lossy()]
        .map(|text| shlex::try_quote(text).expect("neither has a NUL").into_owned());
    format!(
        "#!/bin/sh\ncase \" $* \" in *\" \"{name}\" stop \"* | *\" status \"*) ;; *\" \"{name}\" \"*)\n\
         echo \"Rollcall switches\" {name} \"over, so invoke-rc.d $* leaves it alone.\" >&2; exit 0 ;;\nesac\nexec {real} \"$@\"\n"
    )
}
