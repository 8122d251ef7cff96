//! The packages that a rollback never takes back. Their makers support no downgrade, or the machine or the rollback itself
//! depends on them.

use std::collections::BTreeMap;

use crate::error::Result;
use crate::manager::Installed;
use crate::patch::without_architecture;
use crate::patterns::Patterns;

/// What each row is, and the names of its packages in Debian's and Red Hat's families.
const NEVER_GOES_BACK: [(&str, &str); 9] = [
    (
        "a kernel or its modules",
        "linux-image-* linux-headers-* linux-modules-* linux-kbuild-* linux-generic* linux-virtual* proxmox-kernel-* \
         pve-kernel-* kernel kernel-* kmod-* *-kmod *-dkms",
    ),
    ("firmware", "firmware-* *-firmware linux-firmware* *-microcode microcode_ctl"),
    ("the boot loader", "grub-* grub2 grub2-* grubby shim shim-* systemd-boot* u-boot*"),
    ("libc", "libc6 libc-bin glibc glibc-*"),
    ("systemd", "systemd systemd-libs libsystemd0 udev"),
    ("dbus", "dbus dbus-broker dbus-daemon dbus-libs libdbus-1-3"),
    ("the SELinux policy", "selinux-policy selinux-policy-*"),
    ("the package manager", "apt dpkg dnf dnf5 libdnf libdnf5 rpm yum"),
    ("Rollcall", "rollcall rollcall-coordinator rollcall-node"),
];

/// The table, for the packages of one machine.
pub(crate) struct OneWay<'a> {
    installed: &'a Installed,
    rows: Vec<(&'static str, Patterns)>,
    /// The source packages of the installed packages that the table names.
    sources: BTreeMap<&'a str, &'static str>,
}

impl<'a> OneWay<'a> {
    pub fn on(installed: &'a Installed) -> Result<Self> {
        let rows = NEVER_GOES_BACK.iter().map(|(what, names)| Ok((*what, Patterns::new(names.split_whitespace())?)));
        let table = Self { installed, rows: rows.collect::<Result<_>>()?, sources: BTreeMap::new() };
        let named = installed.0.iter().filter_map(|(name, package)| Some((package.source_name(), table.row_of(name)?)));
        Ok(Self { sources: named.collect(), ..table })
    }

    fn row_of(&self, name: &str) -> Option<&'static str> {
        self.rows.iter().find(|(_, names)| names.matches(without_architecture(name))).map(|(what, _)| *what)
    }

    /// What the package is a part of, if it never goes back.
    pub fn part_of(&self, name: &str) -> Option<&'static str> {
        self.row_of(name).or_else(|| self.sources.get(self.installed.source_of(name)).copied())
    }
}
