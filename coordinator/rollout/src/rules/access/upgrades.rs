//! Who may start an upgrade. A routine one needs only a patch's rights.

use rollcall_ident::GroupName;

use super::Identity;
use super::authorize::{Rules, Verdict, refuse_unless};
use crate::model::access::{AccessRejection, Proof, Role, SecurityMode};
use crate::model::log::{RolloutVerb, Stamp};
use crate::model::state::{Rollout, State, Upgrade};

impl State {
    /// Checks the rights that every upgrade of the group needs.
    ///
    /// # Errors
    /// The rejection names the missing right.
    pub fn authorize_routine_upgrade(&self, proof: Proof, now: Stamp, group: &GroupName) -> Verdict {
        if self.access().mode == SecurityMode::Open {
            return Ok(());
        }
        Rules { state: self, identity: self.identify(proof, now)? }.may_start_routine_upgrade(group)
    }
}

impl Rules<'_> {
    pub(super) fn may_upgrade(&self, upgrade: &Upgrade) -> Verdict {
        let Upgrade { group, target, .. } = upgrade;
        let Some(copy) = &upgrade.copy else {
            return if upgrade.is_only_retry() { self.may_operate([group]) } else { self.may_start(group) };
        };
        refuse_unless(self.identity != Identity::Claimed, || AccessRejection::CredentialRequired)?;
        if self.state.as_routine(upgrade).is_some() {
            self.may_start_routine_upgrade(group)?;
        } else {
            self.may_start(group)?;
            if copy.base != *target {
                self.may_publish(target)?;
            }
        }
        self.may_supply(target)
    }

    fn may_start_routine_upgrade(&self, group: &GroupName) -> Verdict {
        self.may_stop_members(group)?;
        if self.state.is_admin_only(group) { self.identity.require(Role::Patcher) } else { Ok(()) }
    }

    /// A patcher steers a routine upgrade on the peers' machines as they would a patch. An abort is a downgrade.
    pub(super) fn steers_as_patcher(&self, rollout: &Rollout, verb: &RolloutVerb) -> bool {
        rollout.is_routine_upgrade && *verb != RolloutVerb::Abort && self.identity.require(Role::Patcher).is_ok()
    }
}
