//! The rejections of assignments.

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, NodeName, RolloutId};

/// Why a command about an assignment has no effect.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum AssignmentRejection {
    /// Not every peer knows level 6.
    #[error("assignments need feature level 6; upgrade the peers, and see `rollcall cluster status`")]
    LevelTooLow,
    /// The driver is `systemd`, and no unit is named.
    #[error("{0}: the driver systemd needs a unit, such as \"nginx.service\"")]
    UnitMissing(GroupName),
    /// The driver is `supervise`, and a unit is named.
    #[error("{0}: only the driver systemd has a unit")]
    UnitWithoutSystemd(GroupName),
    /// The members would keep their former process or unit.
    #[error(
        "{0} has members, so its driver can't change. Unassign them, run `rollcall-node retire {0}` on each, and assign \
         them again"
    )]
    DriverFixed(GroupName),
    /// A member would leave, or change its unit, during a rollout.
    #[error(
        "this would change {node} during rollout {rollout}; wait for its end, or run `rollcall rollout stop {rollout}`"
    )]
    RolloutActive {
        /// The member.
        node: NodeName,
        /// The group's rollout.
        rollout: RolloutId,
    },
    /// Another release would make the member drift from the group's target.
    #[error("{node} is a member of {group}, which has had a rollout; only another rollout changes its release")]
    AlreadyRolled {
        /// The member.
        node: NodeName,
        /// The group.
        group: GroupName,
    },
    /// There is nothing to approve.
    #[error("no adoption of {0} waits for an approval")]
    NothingToApprove(GroupName),
    /// The approver made the assignment, or uploaded one of its releases.
    #[error("{0} adopted these nodes or uploaded one of their releases, so another person must approve")]
    ApprovalBySamePerson(String),
    /// A member would leave before it is verified and undrained. Since feature level 9.
    #[error("{0} is drained or has not finished a turn, so it can't leave the group yet; see `rollcall explain {0}`")]
    MemberInTurn(NodeName),
}
