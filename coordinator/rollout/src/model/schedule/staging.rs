//! A schedule that follows another, its *staging*. Since feature level 11.
//!
//! ```text
//! staging's machines ─the leader asks→ StagingRecord ─┐
//!                                                     ├─the leader decides, once a night→ Offers → the patch and the upgrades
//! the follower's machines ─the leader asks→ updates ──┘
//! ```

use std::fmt;

use bincode::{Decode, Encode, record};
use rollcall_ident::{ClusterTime, GroupName, Millis, NodeId, NodeName, Revision, RolloutId, ScheduleName, WallTime};

use crate::model::map::{Map, boxed_keys};
use crate::model::policy::in_words;
use crate::model::state::Health;
use crate::model::task::PatchedVersion;

/// Shorter trouble restarts no age. An agent needs a moment to reconnect, and a service to restart after logrotate.
pub(crate) const SHORTEST_OUTAGE: Millis = Millis::from_secs(30);

/// The options `--follow` and `--min-age`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Follow {
    /// The schedule that goes first.
    pub staging: ScheduleName,
    /// How long a version must have run on its machines.
    pub min_age: Millis,
}

/// What the cluster knows of the machines of a schedule that has a follower.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StagingRecord {
    /// Each version that a machine has, with the first report that it is in use.
    pub versions: Map<PatchedVersion, Option<WallTime>>,
    /// The machines that are not out.
    pub(crate) machines: Map<NodeId, ()>,
    /// Those of them that are not well, and since when.
    pub(crate) unwell: Map<NodeId, ClusterTime>,
    /// The end of the last outage. The age of every version counts from then.
    pub(crate) outage_ended_at: Option<(Revision, WallTime)>,
    /// The last change of a machine. The leader then asks for the versions again.
    pub changed_at: Revision,
}

/// Why a machine, or a whole staging, proves no version now. It prints as a sentence.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
#[expect(missing_docs, reason = "the text of each says what it is")]
pub enum StagingTrouble {
    #[error("it has no machine that is in service")]
    Empty,
    #[error("{0} is away")]
    Away(NodeName),
    #[error("{rollout} is paused, and has changed {node}")]
    Paused { node: NodeName, rollout: RolloutId },
    #[error("{group} is {health} on {node}")]
    Unhealthy { node: NodeName, group: GroupName, health: Health },
    #[error("{unit} has failed on {node} since {patch} has restarted it")]
    FailedUnit { node: NodeName, unit: String, patch: RolloutId },
    #[error("the agent of {0} is older than version 0.8")]
    OldAgent(NodeName),
    #[error("{0} has not named its versions")]
    Silent(NodeName),
    #[error("it has had an outage since the night has chosen its versions")]
    RecentOutage,
}

/// A package for which a follower's machines have an update.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct OfferKey {
    /// That of the machines.
    pub platform: String,
    /// The package.
    pub name: String,
    /// The group that has adopted it there.
    pub group: Option<GroupName>,
}

/// What a follower's last night has decided about one package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Offer {
    /// The highest version on those machines. Empty for a new package.
    pub installed: String,
    /// The first night that has found an update for that version.
    pub behind_since: WallTime,
    /// The time since then for which it has waited as planned, without the days of staging's trouble.
    pub waited: Millis,
    /// The newest versions on offer, each with the first night that has found it.
    pub first_offers: Vec<(String, WallTime)>,
    /// The version that the night may install.
    pub passed: Option<String>,
    /// Staging can't try that version, so it has only been on offer for long enough.
    pub is_untried: bool,
    /// That version is too young, but the package has been behind for too long.
    pub is_waived: bool,
    /// Why the night may not install the newest version.
    pub wait: Option<StagingWait>,
}

/// Why updates wait for staging. It prints as a sentence about them.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct StagingWait {
    /// The followed schedule.
    pub staging: ScheduleName,
    /// What is missing.
    pub cause: WaitCause,
    /// The end of a planned wait. Without one, a person may have to act.
    pub until: Option<WallTime>,
}

/// What keeps a version from a follower's machines.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum WaitCause {
    /// Staging has not run it for long enough.
    Young,
    /// Staging can't try it, and it has not been on offer for long enough.
    Untried,
    /// Staging has not installed it.
    NotInstalled,
    /// Staging has installed it, but still runs the old code.
    NotInUse,
    /// The sources have dropped the version that staging runs.
    Withdrawn,
    /// It needs a version that waits.
    Dependency,
    /// Staging is not well.
    Trouble(StagingTrouble),
    /// It has broken a machine there.
    Suspect,
    /// The distribution's phased update has not reached staging.
    Phased,
}

boxed_keys!(OfferKey, PatchedVersion);

record! { StagingRecord {
    required: [],
    optional: [1 versions, 2 machines, 3 unwell, 4 outage_ended_at, 5 changed_at],
}}

record! { Offer {
    required: [behind_since],
    optional: [1 installed, 2 waited, 3 first_offers, 4 passed, 5 is_untried, 6 is_waived, 7 wait],
}}

impl StagingRecord {
    /// The versions of a package on the machines of one platform, each with the time since which it is in use.
    pub fn versions_of(&self, platform: &str, name: &str) -> Vec<(&String, Option<WallTime>)> {
        let first = PatchedVersion { name: name.to_owned(), version: String::new(), platform: String::new() };
        let of_package = self.versions.range(first..).take_while(|(known, _)| known.name == name);
        let of_platform = of_package.filter(|(known, _)| known.platform == platform);
        of_platform.map(|(known, since)| (&known.version, *since)).collect()
    }

    /// When a version that is in use since this time has run for `min_age` without an outage.
    pub(crate) fn aged_at(&self, in_use_since: WallTime, min_age: Millis) -> WallTime {
        let since = self.outage_ended_at.map_or(in_use_since, |(_, ended_at)| ended_at.max(in_use_since));
        WallTime(since.0.saturating_add(min_age.0))
    }
}

impl fmt::Display for StagingWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let staging = &self.staging;
        match &self.cause {
            WaitCause::Young => write!(f, "{staging} has not run them for long enough"),
            WaitCause::Untried => write!(f, "they are untried in {staging}, and are not old enough"),
            WaitCause::NotInstalled => write!(f, "{staging} has not installed them"),
            WaitCause::NotInUse => write!(f, "{staging} has them, but has not restarted or rebooted into them"),
            WaitCause::Withdrawn => write!(f, "the sources no longer have the versions that {staging} runs"),
            WaitCause::Dependency => write!(f, "they need packages that still wait for {staging}"),
            WaitCause::Trouble(trouble) => write!(f, "{staging} is not well: {trouble}"),
            WaitCause::Suspect => write!(f, "they are suspect, and have broken a machine of {staging}"),
            WaitCause::Phased => write!(f, "their phased update has not reached {staging}"),
        }?;
        let limit = if self.cause == WaitCause::Dependency { " at the latest" } else { "" };
        self.until.map_or(Ok(()), |until| write!(f, "; they wait until {}{limit}", in_words(until)))
    }
}

impl StagingWait {
    /// What has happened to staging. It completes a sentence about the follower.
    pub(crate) fn news_of_staging(&self) -> Option<String> {
        match self.cause {
            WaitCause::Trouble(_) => Some(format!("holds updates back, because {} is not well", self.staging)),
            WaitCause::Suspect => Some(format!("holds back an update that has failed in {}", self.staging)),
            _ => None,
        }
    }
}
