//! Why a command does not go ahead.

use rollcall_ident::Millis;

use crate::NodeTexts;
use crate::upgrade::{Fate, Retry};

/// A decision against a command. Its text tells an operator what to do, and its name is part of the API.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, strum::IntoStaticStr, strum::VariantNames)]
#[strum(serialize_all = "snake_case")]
#[allow(missing_docs, reason = "each has its message")]
pub enum Refusal {
    #[error("can't adopt these nodes as {group}; nothing was changed{problems}")]
    NotAdoptable { group: String, problems: NodeTexts },
    #[error("can't tell which versions these members of {group} are offered{problems}")]
    NoAnswer { group: String, problems: NodeTexts },
    #[error("a package is missing{0}")]
    PackageMissing(NodeTexts),
    #[error("no version of {package} is offered to all members; check their repositories and pins{offers}")]
    NoCommonVersion { package: String, offers: NodeTexts },
    #[error("no version {version} of {package} is offered to all members; check their repositories and pins{offers}")]
    VersionNotOffered { package: String, version: String, offers: NodeTexts },
    #[error("{group} may lack a newer version{causes}")]
    MayBeBehind { group: String, causes: NodeTexts },
    #[error(
        "{group} is not up to date, and no rollout would repair that yet{causes}\n  \
         try again after the next health check, or run `rollcall rollout restart {group}`"
    )]
    NotRepaired { group: String, causes: NodeTexts },
    #[error(
        "{group} has the rollout {rollout}, which is {status}\n  \
         wait for its end, or replace it with {retry}"
    )]
    RolloutActive { group: String, rollout: String, status: String, retry: Box<Retry> },
    #[error(
        "{version} is the newest version, but its rollout {rollout}{} {fate}\n  \
         wait for a newer one, try again with {retry}, or {}",
        other_group.as_ref().map(|other| format!(" in {other}")).unwrap_or_default(),
        if *is_scheduled { "exclude the package from the schedule" } else { "name the installed version with --to" }
    )]
    VersionFailed {
        retry: Box<Retry>,
        version: String,
        rollout: String,
        other_group: Option<Box<str>>,
        fate: Fate,
        is_scheduled: bool,
    },
    #[error(
        "the rollout {rollout} of {group} ended as stopped, and some members lack its release\n  \
         finish it with {retry}, or go back with `rollcall rollback {group}`"
    )]
    RolloutStopped { group: String, rollout: String, retry: Box<Retry> },
    #[error("{cause}; nothing was changed\n  let somebody who is an operator of both groups run this upgrade")]
    RightsMissing { cause: String },
    #[error(
        "no version has run on all members of {other_group} for {min_age}{}",
        since_outage.map(|since| format!(" since its last outage ended {since} ago")).unwrap_or_default()
    )]
    NothingProven { other_group: String, min_age: Millis, since_outage: Option<Millis> },
    #[error("{other_group} proves no version: {missing}")]
    Unproven { other_group: String, missing: String },
    #[error("{other_group} does not run the package {package}")]
    OtherPackage { other_group: String, package: String },
    #[error("these members of {group} can't take that version; nothing was changed{problems}")]
    HopRefused { group: String, problems: NodeTexts },
    #[error("{group} is offered a newer version, and stays as it is\n  {next}")]
    HopWaits { group: String, next: String },
    #[error("these members of {group} would refuse the packages; nothing was changed{problems}")]
    PlanRefused { group: String, problems: NodeTexts },
    #[error("there is no group {0}; `rollcall group list` lists them, and `rollcall adopt` makes one")]
    UnknownGroup(String),
    #[error("{0} has no members; `rollcall adopt` adds some")]
    NoMembers(String),
    #[error("{0} has no members; its adoption waits for `rollcall adopt {0} --approve`")]
    AdoptionWaits(String),
    #[error(
        "the peers do not store the release of {0}, so its settings are unknown\n  `upgrade` is for groups that \
         `rollcall adopt` has made; for others, use `rollcall package upload` or `rollcall rollout start`"
    )]
    NotAdopted(String),
    /// The group that the policy follows proves no version yet. Nobody has to act.
    #[error("{0}")]
    NothingToTake(String),
    #[error("not every machine can plan the patch; repair these, choose others with --nodes, or pass --keep-going{0}")]
    NotPlanned(NodeTexts),
    #[error("no machine that has answered has a package {}; nothing was changed", .0.join(" or "))]
    NoSuchPackage(Vec<String>),
    #[error("versions of that patch are gone; leave their packages out with --exclude{0}")]
    VersionsWithdrawn(NodeTexts),
    #[error("no machine that takes part has an update that this patch can install")]
    NothingToPatch,
    #[error("no machine that takes part has work, and the updates of {} are unknown", .0.join(", "))]
    MachinesMissed(Vec<String>),
    #[error("no update can be installed, and those of a source that can't be read are unknown on {}", .0.join(", "))]
    SourcesUnread(Vec<String>),
}

impl Refusal {
    /// Its reason in the API.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.into()
    }

    /// Whether a refusal has this name.
    #[must_use]
    pub fn has_name(name: &str) -> bool {
        <Self as strum::VariantNames>::VARIANTS.contains(&name)
    }
}
