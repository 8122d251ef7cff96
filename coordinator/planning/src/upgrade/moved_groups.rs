//! Applies the hops of the other groups whose packages an upgrade changes.

use std::collections::BTreeSet;

use rollcall_ident::GroupName;
use rollcall_upgrades::upgrade::Hops;

use super::Subject;
use crate::{Cluster, Inspected, bare_release, hop_from_wire};

/// Returns whether a member's plan takes another group over a one-way hop. Fails if that group may not take a hop.
pub(super) async fn check_hops<C: Cluster>(
    mover: &GroupName,
    answers: &[Inspected],
    has_consent: bool,
    cluster: &C,
) -> Result<bool, C::Error> {
    let plans = || answers.iter().filter_map(|node| Some((node.name.as_str(), node.inventory.plan.as_ref()?)));
    let moved_groups: BTreeSet<&String> = plans().flat_map(|(_, plan)| &plan.moved_groups).collect();
    let mut is_one_way = false;
    for moved in moved_groups {
        let Ok(name) = moved.parse() else { continue };
        let Some(hops) = Subject::find(&name, cluster).await?.as_ref().and_then(logged_hops) else { continue };
        let mut moves = Vec::new();
        for (node, plan) in plans().filter(|(_, plan)| plan.moved_groups.contains(moved)) {
            let changes = plan.changes.iter().filter(|change| change.name == hops.package);
            let replacements = changes.filter(|change| !change.from.is_empty() && !change.to.is_empty());
            moves.extend(replacements.map(|change| (node, change.from.as_str(), change.to.as_str())));
        }
        is_one_way |= hops.check_moves(mover.as_str(), moves, has_consent)?;
    }
    Ok(is_one_way)
}

fn logged_hops(subject: &Subject) -> Option<Hops> {
    let record = subject.stored.record(&subject.release().ok()?)?;
    Some(Hops {
        group: subject.name.to_string(),
        package: record.settings.get("package")?.clone(),
        rules: record.hops.iter().cloned().map(hop_from_wire).collect(),
        tried_series: Vec::new(),
        finalized: bare_release(&subject.group.finalized).map(|release| release.version().to_owned()),
    })
}
