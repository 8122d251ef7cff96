//! A member's part in a scheduled upgrade: its inventory, and the release that breaks it.

use rollcall_ident::ReleaseIdent;
use rollcall_proto::v1;

use super::agent::Agent;
use super::service::Service;
use crate::groups::GROUPS;
use crate::upgrades::{FIRST_OFFER, PACKAGE};

impl Agent {
    /// The first group's package, if the query asks for it.
    pub(super) fn installed_package(&self, query: &v1::InventoryQuery) -> Option<v1::InstalledPackage> {
        let name = query.packages.iter().find(|name| *name == PACKAGE)?.clone();
        let current = self.current_release()?;
        let group = GROUPS[0];
        let newer = group.index_of(&current) + 1..=self.judge.offered_release();
        Some(v1::InstalledPackage {
            name,
            version: current.version().to_owned(),
            offered: newer.rev().map(|index| group.release(index).version().to_owned()).collect(),
            manager: "apt".to_owned(),
            ..Default::default()
        })
    }

    /// The scan's row for that package. Each of its newer versions is a security update.
    pub(super) fn adopted_update(&self) -> Option<v1::PackageUpdate> {
        let (group, offered) = (GROUPS[0], self.judge.offered_release());
        (group.index_of(&self.current_release()?) < offered).then(|| v1::PackageUpdate {
            name: PACKAGE.to_owned(),
            offered: group.release(offered).version().to_owned(),
            class: "security".to_owned(),
            status: "pending".to_owned(),
            group: group.name.to_owned(),
            ..Default::default()
        })
    }

    fn current_release(&self) -> Option<ReleaseIdent> {
        self.machine.borrow().services.first()?.borrow().journalled().current
    }
}

impl Service {
    /// Follows the start of a process.
    pub(super) fn suffer_bad_release(&self, release: &ReleaseIdent) {
        let Some(is_victim) = self.agent.machine.borrow().is_victim_of_upgrade else { return };
        if self.index == 0 && GROUPS[0].index_of(release) == FIRST_OFFER {
            self.judge.starts_bad_release(&self.name, self.state.borrow().fence, is_victim);
            if is_victim {
                self.model.borrow_mut().break_running();
            }
        }
    }
}
