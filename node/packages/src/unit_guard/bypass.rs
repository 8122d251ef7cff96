//! Finds the scripts that stop or start a unit past the stand-in: by the full path of `systemctl`, through an init script,
//! with a `PATH` of their own, or through an installed script that does one of these.
//!
//! `SYSTEMD_OFFLINE` makes such calls do nothing, which is right for a restart and wrong for a stop. An installation with
//! such a stop therefore runs without that variable, and takes down the units that the script may mean.

use std::io::Read as _;

use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::manager::Manager;
use crate::plan::{Plan, Protected};
use crate::shelf::Shelf;
use crate::systemd;
use crate::tool::find_program;
use crate::units::Units;

/// The programs through which a script reaches systemd.
const TOOLS: [&str; 4] = ["systemctl", "invoke-rc.d", "deb-systemd-invoke", "service"];

const VERBS: [&str; 5] = ["stop", "start", "restart", "try-restart", "condrestart"];

/// The verbs that still have their effect if they follow the installation, each with its form that starts no unit.
const REPEATABLE: [(&str, &str); 8] = [
    ("restart", "try-restart"),
    ("try-restart", "try-restart"),
    ("condrestart", "try-restart"),
    ("reload", "reload"),
    ("force-reload", "try-reload-or-restart"),
    ("reload-or-restart", "try-reload-or-restart"),
    ("try-reload-or-restart", "try-reload-or-restart"),
    ("reload-or-try-restart", "try-reload-or-restart"),
];

/// BOUND: how much is read of a program that a script calls.
const MAX_HELPER_BYTES: u64 = 256 * 1024;

/// A restart or a reload past the stand-in.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct DirectCall {
    pub verb: String,
    pub unit: String,
}

impl DirectCall {
    /// The arguments with which the stand-in repeats it.
    pub fn arguments(&self) -> [&str; 2] {
        let verb = REPEATABLE.iter().find(|(verb, _)| *verb == self.verb).map_or("try-restart", |(_, later)| later);
        [verb, &self.unit]
    }
}

/// What the scripts of an installation do past the stand-in.
#[derive(Debug, Default)]
pub(crate) struct Bypass {
    /// One of them stops a unit, and the stand-in would miss that stop or the start after it.
    has_stop: bool,
    /// The words of the lines that it would miss, and the values that those scripts assign.
    words: Vec<String>,
    /// Such a line names its units by a variable, a pattern or a target.
    is_vague: bool,
    /// The repeatable verb of each command that it would miss, with each word of that command.
    calls: Vec<(String, String)>,
}

fn words_of(line: &str) -> impl Iterator<Item = &str> {
    line.split(|it: char| it.is_whitespace() || "\"';&|()`=".contains(it)).filter(|word| !word.is_empty())
}

/// Whether the line puts other folders before that of the stand-in.
fn replaces_path(line: &str) -> bool {
    let value = line.trim_start().trim_start_matches("export ").strip_prefix("PATH=");
    value.is_some_and(|value| !value.trim_start_matches(['"', '$', '{']).starts_with("PATH"))
}

/// Whether the word names an installed script that reaches `systemctl` past the stand-in.
fn is_direct_helper(word: &str) -> bool {
    let mut start = Vec::new();
    let file = find_program(word).and_then(|path| std::fs::File::open(path).ok());
    if file.is_none_or(|file| file.take(MAX_HELPER_BYTES).read_to_end(&mut start).is_err()) || !start.starts_with(b"#!")
    {
        return false;
    }
    let text = String::from_utf8_lossy(&start);
    let lines = || text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let has_own_path = lines().any(replaces_path);
    lines().flat_map(words_of).any(|word| word.ends_with("/systemctl") || (has_own_path && word == "systemctl"))
}

fn is_name_of(word: &str, unit: &str) -> bool {
    let [word, stem] = [word, unit].map(|name| name.trim_end_matches(".service"));
    word == stem || word.split_once('@').is_some_and(|(template, _)| stem.starts_with(&format!("{template}@")))
}

impl Bypass {
    /// Reads the old and new scripts of a downloaded plan, and marks the plan if it must reach systemd directly.
    /// That would also reach a spared unit that the scripts name, so the operator's wish comes first.
    pub fn mark(plan: &mut Plan, protected: &Protected, manager: &dyn Manager, shelf: &Shelf) -> Result<()> {
        let mut bypass = Self::default();
        if systemd::is_running() {
            manager.scripts_of(&plan.changes, shelf)?.iter().for_each(|scripts| bypass.read(scripts));
        }
        plan.has_direct_calls = !bypass.words.is_empty();
        if !bypass.has_stop && bypass.calls.is_empty() {
            return Ok(());
        }
        let mut named = systemd::running_among(&["*.service".to_owned()])?;
        plan.repeatable_calls = bypass.calls_on(&named);
        if !bypass.has_stop {
            return Ok(());
        }
        named.retain(|unit| bypass.names(unit));
        if bypass.is_vague {
            named.extend(systemd::running_among(&protected.of_groups)?);
            named = Vec::from_iter(std::collections::BTreeSet::from_iter(named));
        }
        let units = Units::load(&named, &protected.spared)?;
        if !named.iter().flat_map(|unit| units.reach_of(unit)).any(|unit| units.is_spared(unit)) {
            plan.unguarded_units = Some(named);
        }
        Ok(())
    }

    /// Adds the scripts of one package.
    fn read(&mut self, scripts: &str) {
        let lines = || scripts.lines().filter(|line| !line.trim_start().starts_with('#'));
        let has_own_path = lines().any(replaces_path);
        let is_direct = |word: &str| word.ends_with("/systemctl") || word.starts_with("/etc/init.d/");
        let assignments =
            || lines().filter(|line| line.trim_start().split_once('=').is_some_and(|it| !it.0.contains(' ')));
        let has_variable_tool = assignments().flat_map(words_of).any(is_direct);
        let has_word = |line: &str, wanted: &[&str]| words_of(line).any(|word| wanted.contains(&word));
        let is_hidden = |word: &str| match TOOLS.contains(&word.rsplit('/').next().unwrap_or(word)) {
            true => has_own_path,
            false => (has_variable_tool && word.starts_with('$')) || is_direct_helper(word),
        };
        let passes_by = |line: &str| words_of(line).any(|word| is_direct(word) || is_hidden(word));
        let is_missed = |line: &&str| has_word(line, &VERBS) && passes_by(line);
        let repeatable = REPEATABLE.map(|(verb, _)| verb);
        let commands = lines().flat_map(|line| line.split([';', '|', '&']));
        for command in commands.filter(|command| has_word(command, &repeatable) && passes_by(command)) {
            let verb = words_of(command).find(|word| repeatable.contains(word)).unwrap_or_default();
            let names = words_of(command).map(|word| word.trim_start_matches("/etc/init.d/"));
            self.calls.extend(names.map(|name| (verb.to_owned(), name.to_owned())));
        }
        let missed: Vec<&str> = lines().filter(is_missed).collect();
        let stops = |line: &str| has_word(line, &["stop"]) && (has_word(line, &TOOLS) || is_missed(&line));
        self.has_stop |= lines().any(stops) && missed.iter().any(|line| has_word(line, &["stop", "start"]));
        let mut operands = missed.iter().flat_map(|line| words_of(line).skip_while(|word| !VERBS.contains(word)));
        self.is_vague |= operands.any(|word| word.contains(['$', '*']) || word.ends_with(".target"));
        let named = missed.iter().copied().chain(assignments().filter(|_| !missed.is_empty())).flat_map(words_of);
        self.words.extend(named.map(|word| word.trim_start_matches("/etc/init.d/").to_owned()));
    }

    fn names(&self, unit: &str) -> bool {
        self.words.iter().any(|word| is_name_of(word, unit))
    }

    fn calls_on(&self, running: &[String]) -> Vec<DirectCall> {
        let mut calls = std::collections::BTreeSet::new();
        for (verb, word) in &self.calls {
            let named = running.iter().filter(|unit| is_name_of(word, unit));
            calls.extend(named.map(|unit| DirectCall { verb: verb.clone(), unit: unit.clone() }));
        }
        calls.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_stop_or_its_start_past_the_stand_in_counts() {
        for (scripts, expected) in [
            ("/bin/systemctl stop db.service; mv a b", true),
            ("systemctl stop db\n/usr/bin/systemctl start 'db'", true),
            ("/etc/init.d/db stop", true),
            ("TOOL=/bin/systemctl\n$TOOL stop db >/dev/null", true),
            ("UNIT=db\n/bin/systemctl stop $UNIT", true),
            ("export PATH=/sbin:/bin\ninvoke-rc.d db stop || true", true),
            ("PATH=$PATH:/sbin\ninvoke-rc.d db stop", false),
            ("if [ -x /etc/init.d/db ]; then\ninvoke-rc.d db stop\nfi", false),
            ("/bin/systemctl try-restart db", false),
            ("/bin/systemctl start db", false),
            ("# /bin/systemctl stop db", false),
        ] {
            let mut bypass = Bypass::default();
            bypass.read(scripts);
            assert_eq!(bypass.has_stop, expected, "{scripts}");
            assert_eq!(bypass.is_vague, scripts.contains("$UNIT"), "{scripts}");
            assert!(!expected || (bypass.names("db.service") && !bypass.names("dbus.service")), "{scripts}");
        }
    }

    #[test]
    fn direct_restarts_and_reloads_of_running_units_can_be_repeated() {
        let mut bypass = Bypass::default();
        bypass.read("/bin/systemctl reload web || true; systemctl restart db; /bin/systemctl restart app gone");
        let calls = bypass.calls_on(&["app", "db", "web"].map(|name| format!("{name}.service")));
        let commands: Vec<String> = calls.iter().map(|call| call.arguments().join(" ")).collect();
        assert_eq!(commands, ["reload web.service", "try-restart app.service"]);
    }
}
