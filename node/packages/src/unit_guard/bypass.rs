//! Finds the scripts that stop or start a unit past the stand-in: by the full path of `systemctl`, through an init script,
//! or with a `PATH` of their own.
//!
//! `SYSTEMD_OFFLINE` makes such calls do nothing, which is right for a restart and wrong for a stop. An installation with
//! such a stop therefore runs without that variable, and takes down the units that the script may mean.

use crate::error::Result;
use crate::manager::Manager;
use crate::plan::{Plan, Protected};
use crate::shelf::Shelf;
use crate::systemd;
use crate::units::Units;

/// The programs through which a script reaches systemd.
const TOOLS: [&str; 4] = ["systemctl", "invoke-rc.d", "deb-systemd-invoke", "service"];

const VERBS: [&str; 5] = ["stop", "start", "restart", "try-restart", "condrestart"];

/// What the scripts of an installation do past the stand-in.
#[derive(Debug, Default)]
pub(crate) struct Bypass {
    /// One of them stops a unit, and the stand-in would miss that stop or the start after it.
    has_stop: bool,
    /// The words of the lines that it would miss, and the values that those scripts assign.
    words: Vec<String>,
    /// Such a line names its units by a variable, a pattern or a target.
    is_vague: bool,
}

fn words_of(line: &str) -> impl Iterator<Item = &str> {
    line.split(|it: char| it.is_whitespace() || "\"';&|()`=".contains(it)).filter(|word| !word.is_empty())
}

/// Whether the line puts other folders before that of the stand-in.
fn replaces_path(line: &str) -> bool {
    let value = line.trim_start().trim_start_matches("export ").strip_prefix("PATH=");
    value.is_some_and(|value| !value.trim_start_matches(['"', '$', '{']).starts_with("PATH"))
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
        if !bypass.has_stop {
            return Ok(());
        }
        let mut named = systemd::running_among(&["*.service".to_owned()])?;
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
        let is_missed = |line: &&str| {
            let is_hidden =
                |word: &str| (has_own_path && TOOLS.contains(&word)) || (has_variable_tool && word.starts_with('$'));
            has_word(line, &VERBS) && words_of(line).any(|word| is_direct(word) || is_hidden(word))
        };
        let missed: Vec<&str> = lines().filter(is_missed).collect();
        let stops = |line: &str| has_word(line, &["stop"]) && (has_word(line, &TOOLS) || is_missed(&line));
        self.has_stop |= lines().any(stops) && missed.iter().any(|line| has_word(line, &["stop", "start"]));
        let mut operands = missed.iter().flat_map(|line| words_of(line).skip_while(|word| !VERBS.contains(word)));
        self.is_vague |= operands.any(|word| word.contains(['$', '*']) || word.ends_with(".target"));
        let named = missed.iter().copied().chain(assignments().filter(|_| !missed.is_empty())).flat_map(words_of);
        self.words.extend(named.map(|word| word.trim_start_matches("/etc/init.d/").to_owned()));
    }

    fn names(&self, unit: &str) -> bool {
        let stem = unit.trim_end_matches(".service");
        let is_name = |word: &String| {
            let word = word.trim_end_matches(".service");
            word == stem || word.split_once('@').is_some_and(|(template, _)| stem.starts_with(&format!("{template}@")))
        };
        self.words.iter().any(is_name)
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
}
