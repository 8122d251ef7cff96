//! Keeps the packages' scripts away from the units that the cluster manages. All other units see a plain installation.
//!
//! The scripts get another `systemctl` first in their `PATH`. Debian's `invoke-rc.d`, `deb-systemd-invoke` and `service`,
//! and rpm's macros, all call it by that name.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::error::{Error, Result};
use crate::systemd;
use crate::tool::find_program;

/// The stand-in notes the running units that it stops in this file, beside itself.
const STOPPED_FILE: &str = "stopped";

/// A reload of a stopped unit fails, and so would the script.
const STARTING_VERBS: [&str; 5] = ["start", "restart", "reload", "reload-or-restart", "force-reload"];
const STOPPING_VERBS: [&str; 9] = [
    "stop",
    "kill",
    "restart",
    "try-restart",
    "condrestart",
    "reload-or-restart",
    "try-reload-or-restart",
    "reload-or-try-restart",
    "force-reload",
];

/// Options whose value is the next argument.
const OPTIONS_WITH_VALUE: [&str; 6] = ["-s", "--signal", "--kill-who", "--kill-whom", "--job-mode", "--root"];

/// BOUND: how far the dependencies of a running unit are followed.
const MAX_DEPTH: usize = 8;

/// The units that the packages' scripts must leave alone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GuardedUnits {
    /// The service's own unit and those that have stopped with it. The agent starts them.
    pub held_down: Vec<String>,
    /// Those of the drained services. The transaction stops them first, and starts them when it is complete.
    pub restarted: Vec<String>,
    /// Those of the services that are not drained.
    pub kept_running: Vec<String>,
    /// With this file, every running unit keeps running, and the stand-in notes there which ones a script would have stopped.
    /// A patch sets it itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deferred_in: Option<PathBuf>,
}

/// What the stand-in for `systemctl` knows. The sets have all names of each unit.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Guard {
    systemctl: String,
    stopped_file: PathBuf,
    not_started: BTreeSet<String>,
    not_stopped: BTreeSet<String>,
    deferred_in: Option<PathBuf>,
}

/// The folder with the stand-in. It is removed when this is dropped.
pub(crate) struct StandIn(TempDir);

impl StandIn {
    pub fn path(&self) -> &Path {
        self.0.path()
    }

    /// Starts the enabled units that a script has stopped and that are still down. A script with its own `PATH` does not
    /// reach the stand-in, so its start has had no effect while systemd counted as offline.
    pub fn start_units_left_stopped(&self) {
        let noted = fs::read_to_string(self.path().join(STOPPED_FILE)).unwrap_or_default();
        let stopped: Vec<String> = noted.lines().map(str::to_owned).collect();
        let units = systemd::show("Id,ActiveState,UnitFileState", &stopped).unwrap_or_default();
        let is_owed = |unit: &systemd::Properties| {
            let has = |property: &str, values: &[&str]| unit.get(property).is_some_and(|it| values.contains(&&**it));
            has("ActiveState", &["inactive"]) && has("UnitFileState", &["enabled", "static", "generated"])
        };
        let owed: Vec<String> = units.into_iter().filter(is_owed).filter_map(|mut unit| unit.remove("Id")).collect();
        if !owed.is_empty() {
            systemd::start(&owed);
        }
    }
}

impl GuardedUnits {
    /// Writes the stand-in into a new folder. It calls this program with the argument `guarded-systemctl`.
    pub(crate) fn install(&self, parent: &Path) -> Result<StandIn> {
        let folder = tempfile::Builder::new().prefix("guard-").tempdir_in(parent).map_err(Error::at(parent))?;
        let Some(systemctl) = find_program("systemctl") else { return Ok(StandIn(folder)) };
        let not_started = names_of(&[&self.held_down[..], &self.restarted].concat(), 0);
        let not_stopped = names_of(&self.kept_running, MAX_DEPTH);
        let systemctl = systemctl.to_string_lossy().into_owned();
        let stopped_file = folder.path().join(STOPPED_FILE);
        let guard = Guard { systemctl, stopped_file, not_started, not_stopped, deferred_in: self.deferred_in.clone() };
        let json = serde_json::to_string(&guard).expect("the agent's paths are text");
        let quoted = shlex::try_quote(&json).expect("JSON has no NUL");
        // The installation may replace the program's file.
        let script = format!("#!/bin/sh\nexec /proc/{}/exe guarded-systemctl {quoted} \"$@\"\n", std::process::id());
        let file = folder.path().join("systemctl");
        let written = fs::write(&file, script).and_then(|()| fs::set_permissions(&file, Permissions::from_mode(0o755)));
        written.map_err(Error::at(&file))?;
        Ok(StandIn(folder))
    }
}

/// The names and aliases of the units, and up to `depth` levels of the units whose stop would stop them.
fn names_of(units: &[String], depth: usize) -> BTreeSet<String> {
    let mut names: BTreeSet<String> = units.iter().cloned().collect();
    let mut level = units.to_vec();
    for levels_left in (0..=depth).rev() {
        let shown = systemd::show("Names,Requires,Requisite,BindsTo,PartOf,StopPropagatedFrom", &level);
        level.clear();
        for (property, values) in shown.unwrap_or_default().into_iter().flatten() {
            let is_alias = property == "Names";
            for name in values.split_whitespace().filter(|_| is_alias || levels_left > 0) {
                if names.insert(name.to_owned()) && !is_alias {
                    level.push(name.to_owned());
                }
            }
        }
    }
    names
}

/// Acts as `systemctl` without the guarded units. `guard` is the first argument that the stand-in passes.
#[must_use]
pub fn run_guarded_systemctl(guard: &str, arguments: &[String]) -> ExitCode {
    let Ok(guard) = serde_json::from_str::<Guard>(guard) else { return ExitCode::FAILURE };
    let expand = |pattern: &String| guard.list_units("--all", std::slice::from_ref(pattern));
    let filtered = guard.filter(arguments, expand, |unit| guard.running_as(unit));
    if let Err(error) = guard.note_deferred(&filtered.deferred) {
        eprintln!("Rollcall can't note the restart of {}: {error}", filtered.deferred.join(" "));
        return ExitCode::FAILURE;
    }
    if !filtered.left_out.is_empty() {
        let units = filtered.left_out.join(" ");
        eprintln!("Rollcall manages {units}, so `systemctl {}` leaves it alone.", arguments.join(" "));
    }
    guard.note_stops(&filtered.stopped);
    for call in &filtered.calls {
        match guard.real_systemctl().args(call).status() {
            Ok(status) if status.success() => {}
            Ok(status) => return status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(1).into(),
            Err(error) => {
                eprintln!("{}: {error}", guard.systemctl);
                return ExitCode::FAILURE;
            }
        }
    }
    ExitCode::SUCCESS
}

/// What becomes of one command of a script.
#[derive(Default)]
struct Filtered {
    /// The arguments of each call of the real `systemctl`.
    calls: Vec<Vec<String>>,
    /// The guarded units that the command has named.
    left_out: Vec<String>,
    /// The units that the calls stop, as the script has named them.
    stopped: Vec<String>,
    /// The units that are owed a restart instead, by their real names.
    deferred: Vec<String>,
}

impl Guard {
    fn real_systemctl(&self) -> Command {
        let mut command = Command::new(&self.systemctl);
        command.env_remove("SYSTEMD_OFFLINE");
        command
    }

    fn list_units(&self, selection: &str, patterns: &[String]) -> Vec<String> {
        let mut command = self.real_systemctl();
        command.args(["list-units", "--plain", selection, "--no-legend", "--full", "--"]).args(patterns);
        let rows = crate::tool::read(&mut command).unwrap_or_default();
        rows.lines().filter_map(|row| row.split_whitespace().next()).map(str::to_owned).collect()
    }

    fn note_stops(&self, units: &[String]) {
        if units.is_empty() {
            return;
        }
        let patterns: Vec<String> = units.iter().flat_map(|unit| full_names(unit)).collect();
        let lines: String = self.list_units("--state=active", &patterns).into_iter().map(|unit| unit + "\n").collect();
        let file = fs::OpenOptions::new().create(true).append(true).open(&self.stopped_file);
        // The script's command must run all the same.
        let _ = file.and_then(|mut file| file.write_all(lines.as_bytes()));
    }

    /// The real name of a service, socket or target that is up.
    fn running_as(&self, unit: &str) -> Option<String> {
        let mut command = self.real_systemctl();
        let shown = crate::tool::read(command.args(["show", "--property=Id,ActiveState", "--", unit])).ok()?;
        let value = |key: &str| shown.lines().find_map(|line| line.strip_prefix(key));
        let id = value("Id=").filter(|id| [".service", ".socket", ".target"].iter().any(|kind| id.ends_with(kind)))?;
        matches!(value("ActiveState=")?, "active" | "activating" | "reloading").then(|| id.to_owned())
    }

    /// CRASH: the note is on disk before the script goes on.
    fn note_deferred(&self, units: &[String]) -> std::io::Result<()> {
        let Some(path) = self.deferred_in.as_ref().filter(|_| !units.is_empty()) else { return Ok(()) };
        let mut file = fs::OpenOptions::new().create(true).append(true).open(path)?;
        file.write_all((units.join("\n") + "\n").as_bytes())?;
        file.sync_all()?;
        fs::File::open(path.with_file_name(""))?.sync_all()
    }

    fn filter(
        &self,
        arguments: &[String],
        expand: impl Fn(&String) -> Vec<String>,
        running_as: impl Fn(&str) -> Option<String>,
    ) -> Filtered {
        let is_value = |index: usize| index > 0 && OPTIONS_WITH_VALUE.contains(&arguments[index - 1].as_str());
        let is_word = |index: &usize| !arguments[*index].starts_with('-') && !is_value(*index);
        let words: Vec<usize> = (0..arguments.len()).filter(is_word).collect();
        let Some((verb, operands)) = words.split_first() else {
            return Filtered { calls: vec![arguments.to_vec()], ..Filtered::default() };
        };
        let verb = arguments[*verb].as_str();
        let has = |text: &str| arguments.iter().any(|argument| argument.contains(text));
        // rpm's macros mark a unit, and restart all marked units at the end.
        let is_marking = verb == "set-property" && has("needs-restart");
        let starts = STARTING_VERBS.contains(&verb) || (verb == "enable" && has("--now"));
        let stops =
            STOPPING_VERBS.contains(&verb) || is_marking || (matches!(verb, "disable" | "mask") && has("--now"));
        // A unit that is disabled for good needs no restart.
        let defers = self.deferred_in.is_some() && (STOPPING_VERBS.contains(&verb) || is_marking);
        let deferred = |unit: &String| defers.then(|| running_as(unit)).flatten();
        let is_guarded = |unit: &String| {
            let guards =
                |it: &String| (starts && self.not_started.contains(it)) || (stops && self.not_stopped.contains(it));
            full_names(unit).iter().any(guards)
        };
        let mut filtered = Filtered::default();
        let mut passed = Vec::new();
        let mut passed_units = Vec::new();
        for (index, argument) in arguments.iter().enumerate() {
            if !(starts || stops) || !operands.contains(&index) || argument.contains('=') {
                passed.push(argument.clone());
                continue;
            }
            let matched = if argument.contains(['*', '?', '[']) { expand(argument) } else { Vec::new() };
            let is_split = matched.iter().any(|unit| defers || is_guarded(unit));
            for unit in if is_split { matched } else { vec![argument.clone()] } {
                if let Some(id) = deferred(&unit) {
                    filtered.deferred.push(id);
                    filtered.left_out.push(unit);
                } else if is_guarded(&unit) {
                    filtered.left_out.push(unit);
                } else {
                    passed.push(unit.clone());
                    passed_units.push(unit);
                }
            }
        }
        // A guarded unit is still enabled, disabled or masked.
        if has("--now") && !filtered.left_out.is_empty() {
            filtered.calls.push(arguments.iter().filter(|argument| *argument != "--now").cloned().collect());
        }
        if !passed_units.is_empty() || filtered.left_out.is_empty() {
            filtered.calls.push(passed);
        }
        if verb == "stop" {
            filtered.stopped = passed_units;
        }
        filtered
    }
}

/// The names that `systemctl` may mean by this one.
fn full_names(unit: &str) -> [String; 2] {
    [unit.to_owned(), format!("{unit}.service")]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passed(command: &str) -> Option<String> {
        let guard = Guard {
            not_started: ["own.service".to_owned()].into(),
            not_stopped: ["db@a.service".to_owned()].into(),
            ..Guard::default()
        };
        let arguments: Vec<String> = command.split(' ').map(str::to_owned).collect();
        let expand = |_: &String| vec!["db@a.service".to_owned(), "db@b.service".to_owned()];
        let calls: Vec<String> =
            guard.filter(&arguments, expand, |_| None).calls.iter().map(|call| call.join(" ")).collect();
        (!calls.is_empty()).then(|| calls.join("; "))
    }

    #[test]
    fn guarded_units_are_taken_out_of_a_command() {
        for (command, expected) in [
            ("restart db@a", None),
            ("--quiet --system try-restart db@a.service", None),
            ("kill -s HUP db@a", None),
            ("set-property db@a.service Markers=+needs-restart", None),
            ("start own", None),
            ("reload own", None),
            ("enable --now own helper", Some("enable own helper; enable --now helper")),
            ("restart own.service other.service", Some("restart other.service")),
            ("stop db@*", Some("stop db@b.service")),
            ("disable --now db@a", Some("disable db@a")),
        ] {
            assert_eq!(passed(command).as_deref(), expected, "{command}");
        }
    }

    #[test]
    fn a_patch_defers_the_restarts_of_running_units() {
        let guard = Guard { deferred_in: Some(PathBuf::new()), ..Guard::default() };
        for (command, calls, deferred) in [
            ("restart up down", "restart down", "up.service"),
            ("stop u*", "", "up.service"),
            ("set-property up Markers=+needs-restart", "", "up.service"),
            ("reload up", "reload up", ""),
            ("disable --now up", "disable --now up", ""),
        ] {
            let arguments: Vec<String> = command.split(' ').map(str::to_owned).collect();
            let running_as = |unit: &str| (unit == "up").then(|| "up.service".to_owned());
            let filtered = guard.filter(&arguments, |_| vec!["up".to_owned()], running_as);
            assert_eq!((&*filtered.calls.concat().join(" "), &*filtered.deferred.join(" ")), (calls, deferred));
        }
    }

    #[test]
    fn other_commands_pass_unchanged() {
        for command in
            ["daemon-reload", "--version", "is-active db@a", "start db@a", "reload db@a", "stop own", "restart x"]
        {
            assert_eq!(passed(command).as_deref(), Some(command));
        }
    }
}
