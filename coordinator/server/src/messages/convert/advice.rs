//! Advice, with the arguments of its action.

use rollcall_proto::v1;
use rollcall_rollout::{Action, Advice, AdviceList, Guarantee};

use super::timestamp;

/// A list of advice, best first.
pub fn advice_list(list: &AdviceList) -> Vec<v1::Advice> {
    list.as_slice().iter().map(advice).collect()
}

fn advice(advice: &Advice) -> v1::Advice {
    v1::Advice {
        action: advice.action.name().to_owned(),
        command: advice.action.command_words(),
        text: advice.to_string(),
        gives_up: advice.gives_up.map(Guarantee::name).unwrap_or_default().to_owned(),
        ..arguments(&advice.action)
    }
}

fn arguments(action: &Action) -> v1::Advice {
    let none = v1::Advice::default();
    match action {
        Action::None
        | Action::Wait
        | Action::Manual
        | Action::TransferLeader
        | Action::Look { .. }
        | Action::Run { .. } => none,
        Action::Resume { rollout }
        | Action::Retry { rollout }
        | Action::Promote { rollout }
        | Action::Next { rollout }
        | Action::Approve { rollout }
        | Action::PassAlert { rollout, .. }
        | Action::Stop { rollout } => v1::Advice { rollout_id: rollout.to_string(), ..none },
        Action::Abort { rollout, update_of } => {
            let group = update_of.as_ref().map(ToString::to_string).unwrap_or_default();
            v1::Advice { rollout_id: rollout.to_string(), group, ..none }
        }
        Action::Skip { rollout, node } | Action::SkipDrain { rollout, node } | Action::Kill { rollout, node } => {
            v1::Advice { rollout_id: rollout.to_string(), node: node.to_string(), ..none }
        }
        Action::StartRollout { group, release } => {
            let release = release.as_ref().map(ToString::to_string).unwrap_or_default();
            v1::Advice { group: group.to_string(), release, ..none }
        }
        Action::Undo { group } | Action::ApproveAdoption { group } => v1::Advice { group: group.to_string(), ..none },
        Action::Repair { node, group } => v1::Advice { node: node.to_string(), group: group.to_string(), ..none },
        Action::StartAgent { node }
        | Action::Release { node }
        | Action::In { node }
        | Action::SetHealthy { node }
        | Action::ClearHealth { node }
        | Action::ConfirmPeer { node }
        | Action::LetGo { node } => v1::Advice { node: node.to_string(), ..none },
        Action::ForceIn { node } => v1::Advice { node: node.to_string(), force: true, ..none },
        Action::Out { node } => v1::Advice { node: node.to_string(), duration_ms: Some(Action::OUT_FOR.0), ..none },
        Action::WaiveMajority { node, until } => {
            v1::Advice { node: node.to_string(), until: until.map(timestamp), ..none }
        }
        Action::Remove { node, force } | Action::Revoke { node, force } => {
            v1::Advice { node: node.to_string(), force: *force, ..none }
        }
        Action::LiftFreeze { freeze } => v1::Advice { freeze_id: freeze.to_string(), ..none },
        Action::RemoveQuarantine { release } => v1::Advice { release: release.to_string(), ..none },
    }
}
