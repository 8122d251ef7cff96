//! Whether the packages have asked for a reboot, or are known to.

use std::collections::BTreeSet;
use std::path::Path;

use super::Apt;
use crate::error::Result;
use crate::plan::Change;
use crate::store::{metadata_of, text_of};

/// Debian's and Ubuntu's packages create it when they need a reboot.
pub(super) const REBOOT_FILE: &str = "/run/reboot-required";

/// An update of these always creates it, because the bus can't be restarted.
const ASKING_PACKAGES: [&str; 2] = ["dbus", "dbus-broker"];

/// These ask through a helper, where that is installed.
const HELPER: &str = "/usr/share/update-notifier/notify-reboot-required";
const ASKING_THROUGH_HELPER: [&str; 2] = ["libc6", "network-manager"];

/// The packages that have asked for a reboot, and those among `changes` that will. `None` if no reboot is due.
pub(super) fn reboot_signal(apt: &Apt, changes: &[Change]) -> Result<Option<Vec<String>>> {
    let has_asked = metadata_of(Path::new(REBOOT_FILE))?.is_some();
    let named = if has_asked { text_of(format!("{REBOOT_FILE}.pkgs"))? } else { String::new() };
    let mut names: BTreeSet<&str> = named.split_whitespace().collect();
    for Change { name, .. } in changes.iter().filter(|change| change.from.is_some() && change.to.is_some()) {
        let is_known = ASKING_PACKAGES.contains(&name.as_str())
            || (ASKING_THROUGH_HELPER.contains(&name.as_str()) && Path::new(HELPER).exists());
        if is_known || asks_for_reboot(&text_of(apt.info_file(name, "postinst"))?) {
            names.insert(name);
        }
    }
    Ok((has_asked || !names.is_empty()).then(|| names.into_iter().map(str::to_owned).collect()))
}

/// Whether the script creates the file itself. That of the next version will most likely do the same.
fn asks_for_reboot(script: &str) -> bool {
    let mut lines = script.lines().filter(|line| !line.trim_start().starts_with('#'));
    lines.any(|line| line.contains(REBOOT_FILE) && line.contains("touch "))
}
