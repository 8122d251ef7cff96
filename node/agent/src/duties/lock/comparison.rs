//! Compares the machine after a lock's command with what it served before. The groups' services have their health checks.

use std::time::Instant;

use rollcall_ident::Accepted;
use rollcall_packages::CheckTime;

use super::LockServer;
use super::folder::Record;
use crate::context::unit_record::UnitRecord;
use crate::service::served::{Leeway, MachineCheck, discard_note, folders_of_command, note_loss_of_lock, note_machine};

impl Record {
    fn name_of_note(&self) -> String {
        format!("lock-{}", self.id)
    }
}

impl LockServer {
    /// The units that the services start and stop themselves.
    fn started_units(&self) -> Vec<String> {
        let groups: Vec<_> = self.node.sequencer.read(|it| it.members.iter().map(|it| it.group.clone()).collect());
        groups.iter().flat_map(|group| UnitRecord::load(&self.layout.service(group)).started_units).collect()
    }

    /// Returns warnings. The command runs in any case, because it may be the repair.
    pub(super) async fn note_before_command(&self, record: &Record) -> Vec<String> {
        let leeway = Leeway {
            unchecked_units: self.started_units(),
            changed_units: self.node.units_of_groups(),
            excuses_stops: true,
            accepted: record.accepted.iter().collect(),
            ..Leeway::default()
        };
        let work = record.name_of_note();
        let noted = note_machine(&self.node, &folders_of_command(&self.node, &work), work.clone(), &leeway).await;
        noted.unwrap_or_else(|why| {
            discard_note(&self.node, &work);
            vec![why]
        })
    }

    /// Describes what is not back. The agent then watches it, and tells the cluster.
    pub(super) async fn compare_after_command(&self, record: &Record) -> Option<String> {
        let work = record.name_of_note();
        let check = MachineCheck {
            node: &self.node,
            folders: folders_of_command(&self.node, &work),
            rollout: work.clone(),
            time: CheckTime::InTurn,
            units_of_groups: [self.node.units_of_groups(), self.started_units()].concat(),
            accepted: Accepted::from_iter(&record.accepted),
            accepting_command: None,
        };
        let begun = Instant::now();
        let failure = match check.end_turn().await {
            Err(first) if !first.lost.is_empty() => {
                check.with_further_findings(first, self.node.serving_deadline.saturating_sub(begun.elapsed())).await
            }
            outcome => {
                discard_note(&self.node, &work);
                return outcome.err().map(|unknown| unknown.detail);
            }
        };
        tracing::error!(purpose = record.purpose, "{}", failure.detail);
        note_loss_of_lock(&self.node, &work, &record.purpose, &failure);
        let option = Accepted::losses_of(&failure.lost).as_option();
        Some(format!("{}. If that is meant, run `rollcall-node lock {option} -- true`", failure.detail))
    }
}
