//! A group as the planner reads it.

use rollcall_ident::{GroupName, ReleaseIdent, StableSort as _, natural_key};
use rollcall_proto::v1;
use rollcall_upgrades::Refusal;

use crate::{Cluster, Stored, bare_release};

/// A group, and the stored releases of its package.
#[derive(Debug)]
pub struct Subject {
    /// Its name.
    pub name: GroupName,
    /// Its members are in the order of their names.
    pub group: v1::Group,
    /// The releases of its package.
    pub stored: Stored,
    pub(super) revision: u64,
    pub(super) policy: v1::Policy,
    /// The other groups whose failures count for it.
    pub(super) trusted: Vec<GroupName>,
}

impl Subject {
    /// Reads a group that must exist.
    pub async fn read<C: Cluster>(name: &GroupName, cluster: &C) -> Result<Self, C::Error> {
        Self::find(name, cluster).await?.ok_or_else(|| Refusal::UnknownGroup(name.to_string()).into())
    }

    pub(super) async fn find<C: Cluster>(name: &GroupName, cluster: &C) -> Result<Option<Self>, C::Error> {
        let Some(found) = cluster.group(name).await? else { return Ok(None) };
        let mut group = found.group.unwrap_or_default();
        group.members.stable_sort_by_key(|member| natural_key(&member.node_name));
        group.left_out_nodes.stable_sort_by_key(|name| natural_key(name));
        let spec = group.spec.clone().unwrap_or_default();
        let stored = cluster.stored(spec.package()).await?;
        let trusted = found.trusted_groups.iter().filter_map(|other| other.parse().ok()).collect();
        let policy = spec.policy.unwrap_or_default();
        Ok(Some(Self { name: name.clone(), group, stored, revision: found.revision, policy, trusted }))
    }

    /// The stored release that holds its settings.
    pub fn release(&self) -> Result<ReleaseIdent, Refusal> {
        let name = self.name.to_string();
        match (&self.group.members[..], &self.group.proposed_assignment) {
            ([], Some(_)) => Err(Refusal::AdoptionWaits(name)),
            ([], None) => Err(Refusal::NoMembers(name)),
            _ => self.stored.release_of(&self.group.target, self.running()).ok_or(Refusal::NotAdopted(name)),
        }
    }

    /// The release of each member that runs one.
    pub(super) fn running(&self) -> impl Iterator<Item = ReleaseIdent> {
        self.group.members.iter().filter_map(|member| bare_release(&member.release))
    }
}

pub(super) fn is_present(member: &v1::Member) -> bool {
    member.presence == "present"
}
