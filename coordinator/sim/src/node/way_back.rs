//! What a machine keeps of its patches, and which of their packages a rollback takes back.

use rollcall_ident::RolloutId;
use rollcall_steps::{LeftOutPackage, PatchRollback};

use super::system::{Package, PackageVersions, System};

/// BOUND: the patches of which a machine keeps copies.
const KEPT_PATCH_COUNT: usize = 2;

/// The machine's record of its last patches, and of its last rollback.
#[derive(Default)]
pub struct Kept {
    patches: Vec<KeptPatch>,
    /// The rollback that was last planned, and the packages that it was asked for. Its later plans keep that choice.
    withdrawn: Option<(RolloutId, Vec<Package>)>,
}

#[derive(Clone, Copy, Default)]
struct KeptPatch {
    id: RolloutId,
    before: PackageVersions,
    /// Only the packages that it changes.
    after: PackageVersions,
}

impl System {
    /// Keeps what the stored transaction of this patch replaces.
    pub fn keep_copies(&mut self, id: RolloutId) {
        let mut patch = self.kept_patch(id);
        for package in self.installed.below(self.transaction) {
            (patch.before[package], patch.after[package]) = (self.installed[package], self.transaction[package]);
        }
        if patch.after != PackageVersions::default() {
            let patches = &mut self.kept.patches;
            patches.retain(|other| other.id != id);
            patches.push(patch);
            patches.drain(..patches.len().saturating_sub(KEPT_PATCH_COUNT));
        }
    }

    fn kept_patch(&self, id: RolloutId) -> KeptPatch {
        self.kept.patches.iter().copied().find(|patch| patch.id == id).unwrap_or(KeptPatch { id, ..Default::default() })
    }

    /// Chooses the packages of the rollback `id`. Returns false if it can't do anything.
    pub fn choose_way_back(&mut self, id: RolloutId, rollback: &PatchRollback) -> bool {
        if self.kept.withdrawn.as_ref().is_some_and(|(planned, _)| *planned == id) {
            return true;
        }
        let patch = self.kept_patch(rollback.patch);
        let all: Vec<Package> = patch.before.below(patch.after).collect();
        let can_go_back = |package: &Package| all.contains(package) && self.obstacle_to(&patch, *package).is_none();
        let broken = self.defect.as_ref().filter(|defect| defect.caused_by.is_some() && rollback.follows_evidence);
        let withdrawn = match broken.and_then(|defect| defect.update.evidence).filter(can_go_back) {
            _ if !rollback.is_automatic => all,
            _ if self.half_configured.is_some_and(|package| !can_go_back(&package)) => Vec::new(),
            Some(named) => vec![named],
            None if all.iter().any(can_go_back) => all,
            None => Vec::new(),
        };
        self.kept.withdrawn = (!withdrawn.is_empty()).then_some((id, withdrawn));
        self.kept.withdrawn.is_some()
    }

    /// The versions that the chosen rollback installs now, and the packages that it leaves.
    pub fn way_back(&self, rollback: &PatchRollback) -> (PackageVersions, Vec<LeftOutPackage>) {
        let patch = self.kept_patch(rollback.patch);
        let (mut versions, mut left) = (PackageVersions::default(), Vec::new());
        for &package in self.kept.withdrawn.iter().flat_map(|(_, packages)| packages) {
            match self.obstacle_to(&patch, package) {
                Some(reason) => left.push(left_out(package, patch.after[package], reason)),
                None => versions[package] = patch.before[package],
            }
        }
        (versions, left)
    }

    fn obstacle_to(&self, patch: &KeptPatch, package: Package) -> Option<&'static str> {
        let lacks_copy = self.defect.as_ref().is_some_and(|it| it.update.package == package && !it.update.has_copy);
        match self.installed[package] {
            version if version == patch.before[package] => Some("already_back"),
            version if version != patch.after[package] => Some("changed_since"),
            _ if Package::BOOTED.contains(&package) => Some("one_way"),
            _ => lacks_copy.then_some("no_copy"),
        }
    }

    /// Whether the stored transaction is a downgrade.
    pub fn is_going_back(&self) -> bool {
        self.transaction.below(self.installed).next().is_some()
    }
}

pub(super) fn left_out(package: Package, version: u32, reason: &str) -> LeftOutPackage {
    let (name, version) = (package.to_string(), version.to_string());
    LeftOutPackage { name, version, reason: reason.into(), detail: String::new() }
}
