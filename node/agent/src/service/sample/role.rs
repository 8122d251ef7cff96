//! Reads whether the service is the primary, from its health check's output or its status file.
//!
//! # Invariants
//! - An unreadable role never defaults to "not the primary", because that node would be updated first.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use super::sets::names_sets;
use super::status_file::{Content, StatusFile, first_line, from_last_value};
use crate::host::process::Exit;
use crate::tools::hooks::{HookEnd, HookOutput};

/// The last known role of each service, keyed by its status file. Empty after an agent restart.
static KNOWN: Mutex<BTreeMap<PathBuf, Known>> = Mutex::new(BTreeMap::new());

/// The last role of a service.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Known {
    role: Option<bool>,
    /// Whether the role came from the status file.
    by_file: bool,
}

/// The result of reading the role from one source.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Reading {
    Role(bool),
    Nothing,
    /// The file is empty: it was never written, or is being rewritten.
    Empty,
    /// The source cannot be parsed, for this reason.
    Unreadable(String),
}

/// The service's role, and any problem in reading it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Role {
    pub is_primary: bool,
    pub problem: Option<String>,
}

/// Reads the role from the health check's output, if there is a check, or else from the status file.
pub(super) fn read_role(check: Option<&HookEnd>, file: &StatusFile) -> Role {
    let by_line = check.map_or(Reading::Nothing, |end| in_lines(&end.output));
    // A killed check may not have printed its role yet.
    let check_completed = check.is_none_or(|end| matches!(end.exit, Exit::Code(_)));
    let (reading, by_file) = match by_line {
        Reading::Nothing => (in_file(file), true),
        reading => (reading, false),
    };
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    known.entry(file.path.clone()).or_default().update(reading, by_file, check_completed)
}

/// Whether the last known role is primary.
pub(super) fn known_role(file: &Path) -> bool {
    let known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    known.get(file).and_then(|known| known.role).unwrap_or_default()
}

impl Known {
    fn update(&mut self, reading: Reading, by_file: bool, check_completed: bool) -> Role {
        let stays = match &reading {
            Reading::Empty => self.by_file,
            Reading::Nothing => !check_completed && !self.by_file,
            Reading::Role(_) | Reading::Unreadable(_) => false,
        };
        match reading {
            Reading::Role(role) => {
                *self = Self { role: Some(role), by_file };
                Role { is_primary: role, problem: None }
            }
            Reading::Nothing | Reading::Empty if stays => {
                Role { is_primary: self.role.unwrap_or_default(), problem: None }
            }
            Reading::Nothing | Reading::Empty => {
                *self = Self::default();
                Role { is_primary: false, problem: None }
            }
            Reading::Unreadable(why) => {
                // Assume primary if no role is known. Updating a replica last does no harm.
                let is_primary = self.role.unwrap_or(true);
                let counts = if is_primary { "counts as the primary" } else { "still doesn't count as the primary" };
                Role { is_primary, problem: Some(format!("{why}; this node {counts}")) }
            }
        }
    }
}

/// Reads the last `status primary=...` line of the health check's output.
fn in_lines(output: &HookOutput) -> Reading {
    output.status("primary").map_or(Reading::Nothing, |value| in_value("health-check", value))
}

/// Reads the role from TOML, JSON, or any text with a `primary` line.
fn in_file(file: &StatusFile) -> Reading {
    let name = file.name();
    match &file.content {
        Content::Missing => Reading::Nothing,
        Content::Empty => Reading::Empty,
        Content::Table(table) => {
            table.get("primary").map_or(Reading::Nothing, |value| in_value(&name, &value.to_string()))
        }
        Content::Lines { text, problem } => match from_last_value(text, |key| key == "primary") {
            Some(rest) => in_value(&name, first_line(rest)),
            None if names_sets(text) => Reading::Nothing,
            None => Reading::Unreadable(format!("{name}: {problem}")),
        },
        Content::Unreadable(problem) => Reading::Unreadable(format!("{name}: {problem}")),
    }
}

fn in_value(source: &str, value: &str) -> Reading {
    let value = value.trim();
    match value.trim_matches(['"', '\'']).trim().to_ascii_lowercase().as_str() {
        "true" | "1" | "yes" | "on" => Reading::Role(true),
        "false" | "0" | "no" | "off" => Reading::Role(false),
        _ => Reading::Unreadable(format!("{source}: primary is {value:.20}, and should be true or false")),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::Duration;

    use super::*;

    fn check(exit: Exit, stdout: &str) -> HookEnd {
        HookEnd { exit, output: HookOutput::of(stdout), took: Duration::ZERO }
    }

    #[test]
    fn common_spellings_of_a_role_are_accepted() {
        for text in [
            "primary = true\n",
            "primary = True",
            "primary=1",
            "primary = \"true\"",
            "primary: yes",
            "{\"primary\": true}",
            "{\"primary\": \"True\", \"zone\": [1]}\n",
            "\u{feff}primary = true\r\nzone = \"a\"\r\n",
            "\u{feff}primary = True\r\n",
            "primary = false\nprimary = true\n",
            "primary = True # since noon\n[labels]\nprimary = False\n",
        ] {
            assert_eq!(in_file(&StatusFile::of(text)), Reading::Role(true), "{text:?}");
        }
        for text in ["primary = false", "primary = False", "primary = 0", "{\"primary\": false}"] {
            assert_eq!(in_file(&StatusFile::of(text)), Reading::Role(false), "{text:?}");
        }
        for text in ["zone = \"a\"", "{\"zone\": 1}", "[labels]\nprimary = true"] {
            assert_eq!(in_file(&StatusFile::of(text)), Reading::Nothing, "{text:?}");
        }
        for text in ["prim", "primary = tr", "primary =", "{\"primary\": tr", "{\"primary\": null}", "primary = 2"] {
            assert!(matches!(in_file(&StatusFile::of(text)), Reading::Unreadable(_)), "{text:?}");
        }
    }

    #[test]
    fn the_last_status_line_tells_the_role() {
        let in_lines = |stdout| in_lines(&check(Exit::Code(0), stdout).output);
        assert_eq!(in_lines("status primary=true\nok\n"), Reading::Role(true));
        assert_eq!(in_lines("status primary=True\r\n"), Reading::Role(true));
        assert_eq!(in_lines("status primary = true\nstatus primary = false"), Reading::Role(false));
        assert_eq!(in_lines("primary=true\nstatus zone=a"), Reading::Nothing);
        assert!(matches!(in_lines("status primary=maybe"), Reading::Unreadable(_)));
    }

    #[test]
    fn unreadable_role_keeps_the_previous_role() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("status.toml");
        let ok = check(Exit::Code(0), "");
        let role_after = |text: &str| {
            fs::write(&file, text).unwrap();
            read_role(Some(&ok), &StatusFile::load(&file))
        };
        // With no earlier role, the node counts as the primary and is updated last.
        let role = role_after("prim");
        assert!(role.is_primary && role.problem.unwrap().contains("status.toml: not TOML"));
        assert!(!role_after("primary = false").is_primary);
        let role = role_after("primary = maybe");
        assert!(!role.is_primary && role.problem.unwrap().contains("primary is maybe"));
        assert!(role_after("primary = true").is_primary);
        assert!(role_after("primary = fals").is_primary);
        // The file is empty while it is being rewritten.
        assert_eq!(role_after(""), Role { is_primary: true, problem: None });
        fs::remove_file(&file).unwrap();
        assert!(!read_role(Some(&ok), &StatusFile::load(&file)).is_primary);
        assert!(!known_role(&file));
    }

    #[test]
    fn timed_out_check_keeps_the_previous_role() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("status.toml");
        let read = |exit, stdout| read_role(Some(&check(exit, stdout)), &StatusFile::load(&file)).is_primary;
        assert!(read(Exit::Code(0), "status primary=true"));
        assert!(read(Exit::TimedOut(Duration::from_secs(10)), ""));
        assert!(known_role(&file));
        assert!(!read(Exit::Code(0), ""));
    }
}
