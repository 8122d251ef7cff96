//! The risks for which a restart or a reboot is put off or refused.

use std::fmt;
use std::str::FromStr;

/// Why a turn does not restart a service or reboot a machine. `--accept` takes these names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Risk {
    /// A unit or a container runs, and no boot would start it, as after `systemctl enable --runtime`. The reboot waits. A
    /// container without a restart policy counts if it has run for a day, and publishes a port or listens in the machine's network.
    NoAutostart,
    /// The configuration of a running sshd, nginx, HAProxy, Apache, PHP-FPM or BIND fails the program's own test, or that test
    /// takes over 20 seconds. Its updates, its restart and the reboot wait.
    BrokenConfig,
    /// A job of a timer or of cron is at work. The reboot waits, with a schedule for two nights. Jobs that are over a day old, that call
    /// Rollcall, or that are the distribution's housekeeping don't count.
    RunningJob,
    /// Nothing guards a member of Kubernetes, Nomad, Swarm, Ceph, Pacemaker, Proxmox or Vault that may have partners. Its
    /// updates, its restart and the reboot wait. A group with a command or a URL as its `--check`, or with a `--drain`, ends
    /// the risk. A further unit of the member that has a group of its own needs that too.
    UnguardedCluster,
    /// Nothing guards the machine's QEMU or LXC guests. The updates of their program and their manager, the manager's restart
    /// and the reboot wait. A group with a check or a drain ends the risk. It must have the unit that manages the guests, or
    /// the service that runs one by itself.
    RunningGuests,
    /// A database without a group replicates, keeps nothing on disk, or can't be asked. Its updates, its restart and the reboot
    /// wait. Adopting it ends the risk.
    UnguardedDatabase,
    /// The next boot would wait for a person. `fstab` names a missing local device or file without `nofail` or `noauto`,
    /// or the root is encrypted without a key file, a key script or a token. The reboot waits.
    BlockedBoot,
}

impl Risk {
    /// All kinds.
    pub const ALL: &[Self] = &[
        Self::NoAutostart,
        Self::BrokenConfig,
        Self::RunningJob,
        Self::UnguardedCluster,
        Self::RunningGuests,
        Self::UnguardedDatabase,
        Self::BlockedBoot,
    ];

    /// Its name in commands and in the API.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::NoAutostart => "no-autostart",
            Self::BrokenConfig => "broken-config",
            Self::RunningJob => "running-job",
            Self::UnguardedCluster => "unguarded-cluster",
            Self::RunningGuests => "running-guests",
            Self::UnguardedDatabase => "unguarded-database",
            Self::BlockedBoot => "blocked-boot",
        }
    }
}

impl fmt::Display for Risk {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

impl FromStr for Risk {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let name = text.trim().to_ascii_lowercase().replace('_', "-");
        let names = || Vec::from_iter(Self::ALL.iter().map(|risk| risk.name())).join(", ");
        Self::ALL.iter().copied().find(|risk| risk.name() == name).ok_or_else(|| format!("expected one of {}", names()))
    }
}
