//! The rules for stored releases. Their hooks run as root on the members of every group that uses the package.

use rollcall_ident::ReleaseIdent;

use super::Identity;
use super::authorize::{Rules, Verdict, refuse_unless};
use crate::model::access::{AccessRejection, Proof, Role, SecurityMode};
use crate::model::state::State;
use crate::model::store::{Need, StoreCommand};
use crate::rules::budget::members::has_say;

impl State {
    /// Checks that a person or a program may download the release, which may hold secrets. [`State::may_fetch`] has the
    /// rule for nodes.
    ///
    /// # Errors
    /// The rejection names the missing right.
    pub fn authorize_download(&self, proof: Proof, release: &ReleaseIdent) -> Verdict {
        if !self.store.restricts_downloads || self.access().mode == SecurityMode::Open {
            return Ok(());
        }
        let identity = self.identify(proof, self.now)?;
        let has_role = |role| identity.require(role);
        has_role(Role::Publisher).or(has_role(Role::Approver)).or(has_role(Role::Operator))?;
        Rules { state: self, identity }.covers_any(self.groups_running(release).filter(has_say))
    }
}

impl Rules<'_> {
    pub(super) fn may_change_store(&self, command: &StoreCommand) -> Verdict {
        refuse_unless(self.identity != Identity::Claimed, || AccessRejection::CredentialRequired)?;
        match command {
            StoreCommand::Record { release, .. }
            | StoreCommand::RecordWithSettings { release, .. }
            | StoreCommand::RecordWithHops { release, .. } => {
                self.may_publish(release).and_then(|()| self.may_supply(release))
            }
            StoreCommand::NoteHops { .. } => Err(AccessRejection::CoordinatorOnly.into()),
            StoreCommand::Remove { release } => self.may_publish(release),
            StoreCommand::SetLimits { .. } | StoreCommand::RestrictDownloads { .. } => {
                self.identity.require(Role::Admin)
            }
        }
    }

    /// Needs the role for each group that has a say in the package, and for at least one of its groups.
    pub(super) fn may_publish(&self, release: &ReleaseIdent) -> Verdict {
        self.identity.require(Role::Publisher)?;
        self.state.groups_running(release).filter(has_say).try_for_each(|group| self.covers(Some(&group.name)))?;
        self.covers_any(self.state.groups_running(release))
    }

    /// The first archive of a release that a group already uses runs without another command.
    pub(super) fn may_supply(&self, release: &ReleaseIdent) -> Verdict {
        if self.state.store.digest_of(release).is_some() {
            return Ok(());
        }
        let needs = self.state.needs_for(release.package()).remove(&release.bare()).unwrap_or_default();
        self.may_change_on_peers(needs.iter().filter_map(Need::group))
    }
}
