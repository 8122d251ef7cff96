//! Binds a start to the plan that was shown. An id grants nothing, so it needs no secret.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use rollcall_ident::{Millis, WallTime};
use rollcall_proto::v1;
use rollcall_rollout::{State, Upgrade};
use tonic::{Code, Status};

use crate::messages::convert::{self, FieldError};

/// BOUND: the time in an id becomes a release's timestamp, so a caller must not choose it freely.
const MAX_AGE: Millis = Millis::from_secs(24 * 3600);
const MAX_CLOCK_SKEW: Millis = Millis::from_secs(3600);

/// When a plan was made, and the hash of what it does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PlanId {
    pub made_at: WallTime,
    hash: blake3::Hash,
}

impl PlanId {
    /// It leaves out what changes without a decision, such as the order of the members and their stale units.
    pub fn of(plan: &v1::UpgradePlan, upgrade: &Upgrade, state: &State, made_at: WallTime) -> Self {
        let group = &state.groups()[&upgrade.group];
        let rollouts = [group.latest_rollout, group.active_rollout];
        let release = upgrade.copy.as_ref().map(|copy| (copy.base.clone(), copy.archive.contents));
        let rounds = plan.rollout.iter().flat_map(|rollout| &rollout.rounds);
        let steps: BTreeSet<_> =
            rounds.flat_map(|round| &round.steps).map(|step| (&step.node_name, &step.from)).collect();
        let installations = plan.package_plans.iter().flat_map(|shared| &shared.plan).map(|plan| {
            let changes: Vec<_> = plan.changes.iter().map(|change| (&change.name, &change.from, &change.to)).collect();
            (changes, plan.more_changes, &plan.restarted_units, &plan.affected_groups, &plan.moved_groups)
        });
        let installations: BTreeSet<_> = installations.collect();
        let marks = [plan.routine, plan.one_way, upgrade.is_named];
        let all = (&group.name, group.modified_revision, rollouts, release, steps, installations, marks);
        Self { made_at, hash: blake3::hash(&bincode::seal(bincode::Kind::SNAPSHOT, &all)) }
    }

    pub fn check_age(&self, now: WallTime) -> Result<(), Status> {
        if (now.0.saturating_sub(MAX_AGE.0)..=now.0 + MAX_CLOCK_SKEW.0).contains(&self.made_at.0) {
            return Ok(());
        }
        Err(convert::problem(Code::Aborted, "plan_changed", "the plan is not from the last day; plan again"))
    }
}

impl fmt::Display for PlanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.made_at.0, self.hash)
    }
}

impl FromStr for PlanId {
    type Err = FieldError;

    fn from_str(text: &str) -> Result<Self, FieldError> {
        let parse =
            |(time, hash): (&str, &str)| Some(Self { made_at: WallTime(time.parse().ok()?), hash: hash.parse().ok()? });
        let id = text.trim().split_once('-').and_then(parse);
        id.ok_or_else(|| FieldError::new("plan_id", "must be that of a plan whose verdict is READY"))
    }
}
