//! The risks for which a schedule puts a restart or a reboot off.

use std::fmt;
use std::str::FromStr;

/// A kind of risk. A schedule can accept each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Risk {
    /// A unit or a container runs, and no boot would start it.
    NoAutostart,
    /// A running unit's configuration fails its test.
    BrokenConfig,
    /// A job of a timer or of cron is at work.
    RunningJob,
    /// Nothing guards a member of another cluster.
    UnguardedCluster,
    /// Nothing guards the machine's virtual machines and system containers.
    RunningGuests,
    /// A database without a group could lose data or its cluster.
    UnguardedDatabase,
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
