//! The members that have no say in the versions of a scheduled upgrade, so that one of them does not hold up its group.

use super::{Group, Hops, Member};
use crate::{Inventory, Pins};

impl Group {
    /// The group as if its members in trouble had not answered. If all are in trouble, they keep their say.
    ///
    /// The cluster's own guards keep such a member from a hop that it may not take.
    #[must_use]
    pub fn without_members_in_trouble(&self, hops: &Hops, current: &Pins) -> Self {
        let mut group = self.clone();
        for member in group.members.iter_mut().filter(|_| self.is_scheduled) {
            if let Some(hop) = hop_to_group(member, hops, current) {
                member.release = None;
                member.answer = Err(hop);
            } else if let Some(trouble) = member.answer.as_ref().ok().and_then(|answer| trouble_in(answer, current)) {
                member.answer = Err(trouble);
            }
        }
        if group.survey(false).is_ok() { group } else { self.clone() }
    }
}

/// What keeps the member even from the version that its group has.
fn hop_to_group(member: &Member, hops: &Hops, current: &Pins) -> Option<String> {
    let own = &current.own;
    let (from, to) = match &member.answer {
        Ok(inventory) => (inventory.package(&own.package)?.version.as_str(), own.version_on(&inventory.platform)),
        Err(_) => (member.release.as_ref().filter(|release| !release.is_placeholder())?.version(), &*own.version),
    };
    hops.obstacle_without_consent(from, to)
}

fn trouble_in(inventory: &Inventory, current: &Pins) -> Option<String> {
    current.all().find_map(|pin| match inventory.package(&pin.package) {
        Some(installed) => installed.source_problem.clone(),
        None => Some(format!("{} is not installed", pin.package)),
    })
}
