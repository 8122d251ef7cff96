//! What an operator can do: each action with its arguments, its command line and its command for the log.

use rollcall_ident::{FreezeId, GroupName, Millis, NodeName, ReleaseIdent, RolloutId, WallTime};

use super::Guarantee;
use crate::model::answer::Time;
use crate::model::log::{Command, Proposal, RolloutVerb};
use crate::model::state::{Rollout, RolloutKind, State};

/// The days for which advice takes a node out.
const OUT_DAYS: u64 = 7;

/// The `action` of a piece of advice in JSON. Its `command` has the command line. The names are part of the API.
#[derive(Debug, Clone, PartialEq, Eq, strum::IntoStaticStr, strum::VariantNames)]
#[strum(serialize_all = "snake_case")]
#[expect(missing_docs, reason = "the fields are the arguments of the command")]
pub enum Action {
    /// Nothing needs to be done.
    None,
    /// The wait ends by itself.
    Wait,
    /// Work that only the advice's text describes.
    Manual,
    /// Repair a member's service on its machine.
    Repair { node: NodeName, group: GroupName },
    /// Start a node's agent, and its machine if that is off.
    StartAgent { node: NodeName },
    /// `rollout resume`
    Resume { rollout: RolloutId },
    /// `rollout retry`
    Retry { rollout: RolloutId },
    /// `rollout promote`
    Promote { rollout: RolloutId },
    /// `rollout next`
    Next { rollout: RolloutId },
    /// `rollout approve`
    Approve { rollout: RolloutId },
    /// `rollback` of the group that is named. Without one, `rollout abort`: a catch-up, a repair or a rollback is no update.
    Abort { rollout: RolloutId, update_of: Option<GroupName> },
    /// `rollout stop`
    Stop { rollout: RolloutId },
    /// `rollout skip`
    Skip { rollout: RolloutId, node: NodeName },
    /// `rollout retry --skip-drain`
    SkipDrain { rollout: RolloutId, node: NodeName },
    /// `rollout retry --kill`
    Kill { rollout: RolloutId, node: NodeName },
    /// `rollout pass-alert`
    PassAlert { rollout: RolloutId, alert: String },
    /// `rollout start`. Without a release, the operator chooses one, and there is no command.
    StartRollout { group: GroupName, release: Option<ReleaseIdent> },
    /// `rollback`, after the update has ended.
    Undo { group: GroupName },
    /// `adopt --approve`
    ApproveAdoption { group: GroupName },
    /// `node release`
    Release { node: NodeName },
    /// `node out`, for a week.
    Out { node: NodeName },
    /// `node out --waive-majority`
    WaiveMajority { node: NodeName, until: Option<WallTime> },
    /// `node in`
    In { node: NodeName },
    /// `node in --force`
    ForceIn { node: NodeName },
    /// `node remove`
    Remove { node: NodeName, force: bool },
    /// `node set-health NODE healthy`
    SetHealthy { node: NodeName },
    /// `node set-health NODE auto`
    ClearHealth { node: NodeName },
    /// `token revoke`
    Revoke { node: NodeName, force: bool },
    /// `node confirm-peer`
    ConfirmPeer { node: NodeName },
    /// `node let-go`
    LetGo { node: NodeName },
    /// `freeze lift`
    LiftFreeze { freeze: FreezeId },
    /// `quarantine remove`
    RemoveQuarantine { release: ReleaseIdent },
    /// `cluster transfer-leader`
    TransferLeader,
    /// A command line that only reads.
    Look { line: String },
    /// Any other command line.
    Run { line: String },
}

impl Action {
    /// How long [`Action::Out`] takes a node out.
    pub const OUT_FOR: Millis = Millis::from_secs(OUT_DAYS * 86_400);

    /// Takes an active rollout back.
    pub(crate) fn abort(state: &State, rollout: &Rollout) -> Self {
        let update_of = state.is_taken_back_by_rollback(rollout).then(|| rollout.group.clone());
        Self::Abort { rollout: rollout.id, update_of }
    }

    /// The action's name, in snake_case.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.into()
    }

    /// The command line, if a command performs the action. It has no placeholder, and no argument contains a space.
    #[must_use]
    pub fn command_line(&self) -> Option<String> {
        let flag = |force: &bool| if *force { " --force" } else { "" };
        let arguments = match self {
            Self::None
            | Self::Wait
            | Self::Manual
            | Self::Repair { .. }
            | Self::StartAgent { .. }
            | Self::StartRollout { release: None, .. } => return None,
            Self::Look { line } | Self::Run { line } => return Some(line.clone()),
            Self::Resume { rollout }
            | Self::Retry { rollout }
            | Self::Promote { rollout }
            | Self::Next { rollout }
            | Self::Approve { rollout }
            | Self::Abort { rollout, update_of: None }
            | Self::Stop { rollout } => format!("rollout {} {rollout}", self.name()),
            Self::Skip { rollout, node } => format!("rollout skip {rollout} --node {node}"),
            Self::SkipDrain { rollout, node } => format!("rollout retry {rollout} --skip-drain --node {node}"),
            Self::Kill { rollout, node } => format!("rollout retry {rollout} --kill --node {node}"),
            Self::PassAlert { rollout, alert } => {
                // The name comes from outside, and people paste this line into a shell.
                let is_plain = alert.starts_with(|c: char| c.is_ascii_alphanumeric())
                    && alert.chars().all(|c| c.is_ascii_alphanumeric() || "_-.:".contains(c));
                is_plain.then(|| format!("rollout pass-alert {rollout} {alert} --reason unrelated"))?
            }
            Self::StartRollout { group, release: Some(release) } => format!("rollout start {group} --to {release}"),
            Self::Abort { update_of: Some(group), .. } | Self::Undo { group } => format!("rollback {group}"),
            Self::ApproveAdoption { group } => format!("adopt {group} --approve"),
            Self::Release { node } => format!("node release {node}"),
            Self::Out { node } => format!("node out {node} --until {OUT_DAYS}d --reason repair"),
            Self::WaiveMajority { node, until } => {
                let until = until.map(|at| format!(" --until {}", Time(at))).unwrap_or_default();
                format!("node out {node}{until} --waive-majority")
            }
            Self::In { node } => format!("node in {node}"),
            Self::ForceIn { node } => format!("node in {node} --force"),
            Self::Remove { node, force } => format!("node remove {node}{}", flag(force)),
            Self::SetHealthy { node } => format!("node set-health {node} healthy"),
            Self::ClearHealth { node } => format!("node set-health {node} auto"),
            Self::Revoke { node, force } => format!("token revoke {node}{}", flag(force)),
            Self::ConfirmPeer { node } => format!("node confirm-peer {node}"),
            Self::LetGo { node } => format!("node let-go {node}"),
            Self::LiftFreeze { freeze } => format!("freeze lift {freeze}"),
            Self::RemoveQuarantine { release } => format!("quarantine remove {release}"),
            Self::TransferLeader => "cluster transfer-leader".to_owned(),
        };
        Some(format!("rollcall {arguments}"))
    }

    /// The words of the command line. Empty if there is none.
    #[must_use]
    pub fn command_words(&self) -> Vec<String> {
        self.command_line().unwrap_or_default().split_whitespace().map(str::to_owned).collect()
    }

    /// The guarantee that the action gives up in every state.
    pub(super) fn gives_up(&self) -> Option<Guarantee> {
        match self {
            Self::SkipDrain { .. } => Some(Guarantee::Drain),
            Self::Kill { .. } => Some(Guarantee::UnsavedData),
            Self::Remove { force: true, .. } | Self::Revoke { force: true, .. } | Self::SetHealthy { .. } => {
                Some(Guarantee::Budget)
            }
            Self::WaiveMajority { .. } => Some(Guarantee::Majority),
            Self::LetGo { .. } => Some(Guarantee::Availability),
            Self::ForceIn { .. } => Some(Guarantee::MissedWork),
            Self::PassAlert { .. } => Some(Guarantee::NoAlerts),
            Self::RemoveQuarantine { .. } => Some(Guarantee::Quarantine),
            _ => None,
        }
    }

    /// Whether `apply` would accept its command now.
    pub(crate) fn is_accepted_by(&self, state: &State) -> bool {
        self.command(state).is_some_and(|command| state.would_accept(&Proposal::internal(command)))
    }

    /// The command that enters the log. `None` if there is none, or if the operator must choose an argument.
    #[must_use]
    pub fn command(&self, state: &State) -> Option<Command> {
        let id = |node: &NodeName| state.node_named(node).map(|node| node.id);
        let steer = |rollout: &RolloutId, verb| Command::Steer { rollout: *rollout, verb };
        Some(match self {
            Self::None
            | Self::Wait
            | Self::Manual
            | Self::Repair { .. }
            | Self::StartAgent { .. }
            | Self::TransferLeader
            | Self::Look { .. }
            | Self::Run { .. } => return None,
            Self::Resume { rollout } => steer(rollout, RolloutVerb::Resume { until: None }),
            Self::Retry { rollout } => steer(rollout, RolloutVerb::Retry { node: None }),
            Self::Promote { rollout } => steer(rollout, RolloutVerb::Promote { full: false }),
            Self::Next { rollout } => steer(rollout, RolloutVerb::Next),
            Self::Approve { rollout } => steer(rollout, RolloutVerb::Approve),
            Self::Abort { update_of: Some(group), .. } | Self::Undo { group } => {
                Command::TakeBack { group: group.clone(), update: None }
            }
            Self::Abort { rollout, .. } => steer(rollout, RolloutVerb::Abort),
            Self::Stop { rollout } => steer(rollout, RolloutVerb::Stop),
            Self::Skip { rollout, node } => steer(rollout, RolloutVerb::Skip { node: id(node)? }),
            Self::SkipDrain { rollout, node } => {
                steer(rollout, RolloutVerb::RetryPast { node: Some(id(node)?), skips_hooks: true, kills: false })
            }
            Self::Kill { rollout, node } => {
                steer(rollout, RolloutVerb::RetryPast { node: Some(id(node)?), skips_hooks: false, kills: true })
            }
            Self::PassAlert { rollout, alert } => steer(rollout, RolloutVerb::PassAlert { name: alert.clone() }),
            Self::StartRollout { group, release } => Command::StartRollout {
                group: group.clone(),
                target: release.clone()?,
                digest: None,
                kind: RolloutKind::Update,
            },
            Self::ApproveAdoption { group } => Command::ApproveAssignment { group: group.clone() },
            Self::Release { node } => Command::ReleaseNode { node: id(node)? },
            Self::Out { node } => {
                let until = Some(WallTime(state.now.wall_time.0 + Self::OUT_FOR.0));
                Command::TakeNodeOut { node: id(node)?, until, waives_majority: false }
            }
            Self::WaiveMajority { node, until } => {
                Command::TakeNodeOut { node: id(node)?, until: *until, waives_majority: true }
            }
            Self::In { node } => Command::BringNodeIn { node: id(node)? },
            Self::ForceIn { node } => Command::ForceNodeIn { node: id(node)? },
            Self::Remove { node, force } => Command::RemoveNode { node: id(node)?, force: *force },
            Self::SetHealthy { node } => Command::SetHealth { node: id(node)?, is_healthy: Some(true) },
            Self::ClearHealth { node } => Command::SetHealth { node: id(node)?, is_healthy: None },
            Self::Revoke { node, force } => Command::RevokeToken { node: id(node)?, force: *force },
            Self::ConfirmPeer { node } => Command::ConfirmPeerHost { node: id(node)? },
            Self::LetGo { node } => Command::LetNodeGo { node: id(node)? },
            Self::LiftFreeze { freeze } => Command::LiftFreeze { freeze: *freeze },
            Self::RemoveQuarantine { release } => Command::RemoveQuarantine { release: release.clone() },
        })
    }
}
