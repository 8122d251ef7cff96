//! The two commands that declared a group: one for the keys of level 1, and one that adds `kill_action`.

use std::borrow::Cow;

use rollcall_ident::{ChannelName, GroupName, PackageName};

use super::convert::{Released, released};
use super::policy::PolicyPatch;
use crate::model::log::Command;
use crate::model::policy::{KillAction, UpdateCondition, Window};

released! {
    /// The keys of level 1 that a group file sets.
    GroupPatch {
        name: GroupName,
        package: Option<PackageName>,
        channel: Option<Option<ChannelName>>,
        update_condition: Option<UpdateCondition>,
        policy [converted]: PolicyPatch,
        config: Option<Option<String>>,
        windows: Option<Vec<Window>>,
    }
    lacks []
}

/// The released command for `patch`, without the keys that it can't carry.
pub(crate) fn group_command(patch: &crate::model::state::GroupPatch) -> Command {
    let (kill_action, patch) = (patch.policy.kill_action, Box::new(GroupPatch::from_current(patch)));
    match kill_action {
        None => Command::ApplyGroup { patch },
        Some(kill_action) => Command::ApplyGroupWith { patch, kill_action },
    }
}

/// What either command sets.
pub(crate) fn group_patch(patch: &GroupPatch, kill_action: Option<KillAction>) -> crate::model::state::GroupPatch {
    let mut current = patch.to_current();
    current.policy.kill_action = kill_action;
    current
}

/// The released command that means the same, if there is one. A retry is then recognised although the level has risen
/// since the first attempt.
pub(crate) fn oldest_form(command: &Command) -> Cow<'_, Command> {
    match command {
        Command::DeclareGroup { patch }
            if group_patch(&GroupPatch::from_current(patch), patch.policy.kill_action) == **patch =>
        {
            Cow::Owned(group_command(patch))
        }
        _ => Cow::Borrowed(command),
    }
}
