//! Keeps the packages' scripts away from the units that the cluster manages. All other units see a plain installation.
//!
//! The scripts get another `systemctl` first in their `PATH`. Debian's `invoke-rc.d`, `deb-systemd-invoke` and `service`,
//! and rpm's macros, all call it by that name.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitCode};

use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::error::{Error, Result};
use crate::systemd;
use crate::tool::find_program;

const STARTING_VERBS: [&str; 4] = ["start", "restart", "reload-or-restart", "force-reload"];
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
}

/// What the stand-in for `systemctl` knows. The sets have all names of each unit.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Guard {
    systemctl: String,
    not_started: BTreeSet<String>,
    not_stopped: BTreeSet<String>,
}

impl GuardedUnits {
    /// Writes the stand-in into a new folder. It calls this program with the argument `guarded-systemctl`.
    pub(crate) fn install(&self, parent: &Path) -> Result<TempDir> {
        let folder = tempfile::Builder::new().prefix("guard-").tempdir_in(parent).map_err(Error::at(parent))?;
        let Some(systemctl) = find_program("systemctl") else { return Ok(folder) };
        let not_started = names_of(&[&self.held_down[..], &self.restarted].concat(), 0);
        let not_stopped = names_of(&self.kept_running, MAX_DEPTH);
        let guard = Guard { systemctl: systemctl.to_string_lossy().into_owned(), not_started, not_stopped };
        let json = serde_json::to_string(&guard).expect("strings always serialise");
        let quoted = shlex::try_quote(&json).expect("JSON has no NUL");
        // The installation may replace the program's file.
        let script = format!("#!/bin/sh\nexec /proc/{}/exe guarded-systemctl {quoted} \"$@\"\n", std::process::id());
        let file = folder.path().join("systemctl");
        let written = fs::write(&file, script).and_then(|()| fs::set_permissions(&file, Permissions::from_mode(0o755)));
        written.map_err(Error::at(&file))?;
        Ok(folder)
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
    let expand = |pattern: &String| {
        let mut command = Command::new(&guard.systemctl);
        command.args(["list-units", "--plain", "--all", "--no-legend", "--full", "--", pattern]);
        let rows = crate::tool::read(command.env_remove("SYSTEMD_OFFLINE")).unwrap_or_default();
        rows.lines().filter_map(|row| row.split_whitespace().next()).map(str::to_owned).collect()
    };
    let (passed, left_out) = guard.filter(arguments, expand);
    if !left_out.is_empty() {
        eprintln!("Rollcall manages {}, so `systemctl {}` leaves it alone.", left_out.join(" "), arguments.join(" "));
    }
    let Some(passed) = passed else { return ExitCode::SUCCESS };
    eprintln!(
        "{}: {}",
        guard.systemctl,
        Command::new(&guard.systemctl).args(passed).env_remove("SYSTEMD_OFFLINE").exec()
    );
    ExitCode::FAILURE
}

impl Guard {
    /// Returns the arguments for the real `systemctl`, unless nothing is left to do, and the units that they lack.
    fn filter(
        &self,
        arguments: &[String],
        expand: impl Fn(&String) -> Vec<String>,
    ) -> (Option<Vec<String>>, Vec<String>) {
        let is_value = |index: usize| index > 0 && OPTIONS_WITH_VALUE.contains(&arguments[index - 1].as_str());
        let is_word = |index: &usize| !arguments[*index].starts_with('-') && !is_value(*index);
        let words: Vec<usize> = (0..arguments.len()).filter(is_word).collect();
        let Some((verb, operands)) = words.split_first() else { return (Some(arguments.to_vec()), Vec::new()) };
        let verb = arguments[*verb].as_str();
        let has = |text: &str| arguments.iter().any(|argument| argument.contains(text));
        // rpm's macros mark a unit, and restart all marked units at the end.
        let is_marking = verb == "set-property" && has("needs-restart");
        let starts = STARTING_VERBS.contains(&verb) || (verb == "enable" && has("--now"));
        let stops =
            STOPPING_VERBS.contains(&verb) || is_marking || (matches!(verb, "disable" | "mask") && has("--now"));
        let is_guarded = |unit: &String| {
            let names = [unit.clone(), format!("{unit}.service")];
            names.iter().any(|it| (starts && self.not_started.contains(it)) || (stops && self.not_stopped.contains(it)))
        };
        let (mut passed, mut left_out) = (Vec::new(), Vec::new());
        let mut has_unit = false;
        for (index, argument) in arguments.iter().enumerate() {
            if !(starts || stops) || !operands.contains(&index) || argument.contains('=') {
                passed.push(argument.clone());
                continue;
            }
            let matched = if argument.contains(['*', '?', '[']) { expand(argument) } else { Vec::new() };
            for unit in if matched.iter().any(is_guarded) { matched } else { vec![argument.clone()] } {
                has_unit |= !is_guarded(&unit);
                if is_guarded(&unit) { &mut left_out } else { &mut passed }.push(unit);
            }
        }
        if has("--now") && !left_out.is_empty() {
            return (Some(arguments.iter().filter(|argument| *argument != "--now").cloned().collect()), left_out);
        }
        ((has_unit || left_out.is_empty()).then_some(passed), left_out)
    }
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
        guard.filter(&arguments, expand).0.map(|passed| passed.join(" "))
    }

    #[test]
    fn guarded_units_are_taken_out_of_a_command() {
        for (command, expected) in [
            ("restart db@a", None),
            ("--quiet --system try-restart db@a.service", None),
            ("kill -s HUP db@a", None),
            ("set-property db@a.service Markers=+needs-restart", None),
            ("start own", None),
            ("restart own.service other.service", Some("restart other.service")),
            ("stop db@*", Some("stop db@b.service")),
            ("disable --now db@a", Some("disable db@a")),
        ] {
            assert_eq!(passed(command).as_deref(), expected, "{command}");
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
