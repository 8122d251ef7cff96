//! Finds the programs that install or restart on their own, and so bypass every budget.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::snaps;
use super::updater_block::UpdaterBlock;
use crate::dnf::Generation;
use crate::error::Result;
use crate::store::{entries_of, text_of};
use crate::tool::{read, tool};
use crate::{needrestart, systemd};

const APT_JOB_FOLDER: &str = "/etc/systemd/system/apt-daily-upgrade.service.d";
const DNF_AUTOMATIC_FILE: &str = "/etc/dnf/automatic.conf";

/// dnf5 reads these in this order, and the last value of a setting counts. dnf 4 reads only the last file.
const DNF5_AUTOMATIC_FILES: [&str; 3] =
    ["/usr/share/dnf5/dnf5-plugins/automatic.conf", "/etc/dnf/dnf5-plugins/automatic.conf", DNF_AUTOMATIC_FILE];

/// With this setting, unattended-upgrades installs without its timer, whatever `APT::Periodic` says.
const ON_SHUTDOWN: &str = "Unattended-Upgrade::InstallOnShutdown";

/// Where they are switched on and off.
pub(super) const SETTINGS: [&str; 8] = [
    "/etc/systemd/system/timers.target.wants",
    "/etc/apt/apt.conf.d",
    APT_JOB_FOLDER,
    DNF_AUTOMATIC_FILE,
    DNF5_AUTOMATIC_FILES[1],
    needrestart::CONFIG_FILE,
    needrestart::CONFIG_FOLDER,
    snaps::STATE_FILE,
];

/// Another updater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Updater {
    /// apt's timer runs it.
    UnattendedUpgrades,
    /// Its timer installs updates.
    DnfAutomatic,
    /// It restarts services after each run of apt, without asking.
    Needrestart,
    /// It refreshes snaps, and restarts their services.
    Snapd,
}

impl Updater {
    /// The name of its package.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::UnattendedUpgrades => "unattended-upgrades",
            Self::DnfAutomatic => "dnf-automatic",
            Self::Needrestart => "needrestart",
            Self::Snapd => "snapd",
        }
    }
}

pub(super) fn active() -> Result<Vec<Updater>> {
    let timers = systemd::running_among(&["apt-daily-upgrade.timer".to_owned(), "dnf*-automatic*.timer".to_owned()])?;
    let runs = |name: &str| timers.iter().any(|timer| timer.strip_suffix(".timer") == Some(name));
    let works = |name: &str| UpdaterBlock::holds_for(name).map(|is_blocked| runs(name) && !is_blocked);
    let mut active = Vec::new();
    let drop_ins = entries_of(APT_JOB_FOLDER)?.into_iter().filter(|it| it.extension().is_some_and(|end| end == "conf"));
    let stands_back = drop_ins.map(text_of).collect::<Result<Vec<String>>>()?.iter().any(|text| is_skipped(text));
    if Path::new("/usr/bin/unattended-upgrade").exists() {
        let settings = read(&mut tool("apt-config", ["dump", "APT::Periodic", ON_SHUTDOWN]))?;
        let has_timer = works("apt-daily-upgrade")? && !stands_back && upgrades_unattended(&settings);
        active.extend((has_timer || is_on(&settings, ON_SHUTDOWN)).then_some(Updater::UnattendedUpgrades));
    }
    let has_plain_timer = works("dnf-automatic")? || works("dnf5-automatic")?;
    if works("dnf-automatic-install")? || (has_plain_timer && applies_updates(&dnf_automatic_settings()?)) {
        active.push(Updater::DnfAutomatic);
    }
    if Path::new("/usr/sbin/needrestart").exists() {
        let hook = text_of("/etc/apt/apt.conf.d/99needrestart")?;
        active.extend(restarts_unasked(&needrestart::settings()?, &hook).then_some(Updater::Needrestart));
    }
    active.extend(snaps::are_refreshed()?.then_some(Updater::Snapd));
    Ok(active)
}

fn dnf_automatic_settings() -> Result<String> {
    let files: &[&str] = match Generation::installed() {
        Generation::Four => &[DNF_AUTOMATIC_FILE],
        Generation::Five => &DNF5_AUTOMATIC_FILES,
    };
    Ok(files.iter().map(text_of).collect::<Result<Vec<String>>>()?.join("\n"))
}

/// The value of the last line that begins with `key`, without the punctuation around it.
fn last_value<'a>(settings: &'a str, key: &str) -> Option<&'a str> {
    let mut rests = settings.lines().rev().filter_map(|line| line.trim_start().strip_prefix(key));
    let rest = rests.find(|rest| rest.starts_with([' ', '\t', '=']))?;
    rest.split(|it: char| !it.is_ascii_alphanumeric()).find(|word| !word.is_empty())
}

fn upgrades_unattended(settings: &str) -> bool {
    last_value(settings, "APT::Periodic::Enable") != Some("0")
        && last_value(settings, "APT::Periodic::Unattended-Upgrade").is_some_and(|interval| interval != "0")
}

/// Whether a drop-in makes its unit skip its work because a file exists.
fn is_skipped(drop_in: &str) -> bool {
    let mut files = drop_in.lines().filter_map(|line| line.trim().strip_prefix("ConditionPathExists=!"));
    files.any(|file| Path::new(file).exists())
}

fn applies_updates(settings: &str) -> bool {
    is_on(settings, "apply_updates")
}

fn is_on(settings: &str, key: &str) -> bool {
    last_value(settings, key).is_some_and(|value| ["yes", "true", "on", "1"].contains(&&*value.to_lowercase()))
}

/// Ubuntu's hook for apt passes `-m u`, which restarts unless a setting says otherwise.
fn restarts_unasked(settings: &str, hook: &str) -> bool {
    let calls: Vec<&str> = hook.lines().filter(|line| line.starts_with("DPkg::Post-Invoke")).collect();
    match last_value(settings, "$nrconf{restart}") {
        Some(mode) => mode == "a" && !calls.is_empty(),
        None => calls.iter().any(|call| call.contains("-m u")),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_updater_counts_only_if_it_is_switched_on() {
        let on = "APT::Periodic::Unattended-Upgrade \"1\";\n";
        assert!(upgrades_unattended(on));
        assert!(!upgrades_unattended(&format!("{on}APT::Periodic::Enable \"0\";")));
        assert!(!upgrades_unattended("APT::Periodic::Unattended-Upgrade \"0\";") && !upgrades_unattended(""));
        assert!(is_skipped("[Unit]\nConditionPathExists=!/proc") && !is_skipped("ConditionPathExists=!/proc/none"));
        assert!(applies_updates("[commands]\napply_updates = True") && !applies_updates("apply_updates = no"));
        let (debian, ubuntu) = ("DPkg::Post-Invoke {\"apt-pinvoke\"};", "DPkg::Post-Invoke {\"apt-pinvoke -m u\"};");
        assert!(restarts_unasked("#$nrconf{restart} = 'i';", ubuntu) && !restarts_unasked("", debian));
        assert!(restarts_unasked("$nrconf{restart} = 'a';", debian));
        assert!(!restarts_unasked("$nrconf{restart} = 'l';", ubuntu));
    }

    proptest! {
        #[test]
        fn the_last_setting_counts(noise in "(\\PC{0,30}\n){0,4}", value in "[a-z0-9]{1,5}", form in "( |=| = )['\"]?") {
            let settings = format!("{noise}key{form}{value}';\n#key = other\nkey_more = other\n");
            prop_assert_eq!(last_value(&settings, "key"), Some(value.as_str()));
        }
    }
}
