//! Shows what the installation would do to the members' machines.

use rollcall_proto::v1;
use serde::Serialize;

use crate::display::output::{Page, key_values};

/// What an installation does to the members that have the same plan.
#[derive(Debug, Serialize)]
pub(super) struct PackagePlanView {
    nodes: Vec<String>,
    changes: Vec<PackageChangeView>,
    more_changes: u32,
    restarted_units: Vec<String>,
    affected_groups: Vec<String>,
    moved_groups: Vec<String>,
    stale_units: Vec<String>,
}

#[derive(Debug, Serialize)]
struct PackageChangeView {
    name: String,
    /// `None` for a new package.
    from: Option<String>,
    /// `None` for a removal.
    to: Option<String>,
}

impl PackagePlanView {
    pub fn of(v1::SharedPackagePlan { nodes, plan }: v1::SharedPackagePlan) -> Self {
        let v1::PackagePlan {
            changes, more_changes, restarted_units, affected_groups, moved_groups, stale_units, ..
        } = plan.unwrap_or_default();
        let changes = changes.into_iter().map(|change| {
            let [from, to] = [change.from, change.to].map(|version| Some(version).filter(|text| !text.is_empty()));
            PackageChangeView { name: change.name, from, to }
        });
        Self {
            nodes,
            changes: changes.collect(),
            more_changes,
            restarted_units,
            affected_groups,
            moved_groups,
            stale_units,
        }
    }

    pub fn to_text(&self, page: &Page) -> String {
        let changes = self.changes.iter().map(|PackageChangeView { name, from, to }| match (from, to) {
            (Some(from), Some(to)) => format!("{name} {from} → {to}"),
            (None, Some(to)) => format!("{name} {to} (new)"),
            (from, None) => format!("{name} {} (removed)", from.as_deref().unwrap_or_default()),
        });
        let more = (self.more_changes > 0).then(|| format!("and {} more", self.more_changes));
        let rows = [
            ("on", crate::display::table::some_of(page, &self.nodes, " ")),
            ("packages", changes.chain(more).collect::<Vec<_>>().join("\n")),
            ("also restarts", self.restarted_units.join(", ")),
            ("also affects", self.affected_groups.join(", ")),
            ("also moves", self.moved_groups.join(", ")),
            ("on old files", self.stale_units.join(", ")),
        ];
        key_values(page, rows)
    }
}
