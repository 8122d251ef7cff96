//! Finds the databases without a group that replicate, keep nothing on disk, or can't be asked.

use rollcall_ident::{Risk, mask_secrets};
use rollcall_packages::RunningUnit;

use super::{Answer, FoundRisk, MAX_QUOTED_CHARS, Search, is_left_to_pacemaker, state_of};
use crate::host::process::Exit;
use crate::service::built_in_script::{Script, run_for_unit, user_of_hooks};
use crate::service::discovery::is_unit_of_pack;

/// Each pack, with a script that uses its files. The script exits with 0 if a restart is safe. With 1, its last line
/// completes a sentence about the server. With any other code, that line says why it can't tell.
const QUESTIONS: [(&str, &str); 6] = [
    ("redis", include_str!("databases/redis.sh")),
    ("postgresql", include_str!("databases/postgresql.sh")),
    ("mariadb", include_str!("databases/mariadb.sh")),
    ("etcd", include_str!("databases/etcd.sh")),
    ("rabbitmq", include_str!("databases/rabbitmq.sh")),
    // Patroni exists for replication.
    ("patroni", "echo replicates; exit 1"),
];

pub(super) fn is_database(unit: &RunningUnit) -> bool {
    QUESTIONS.iter().any(|(pack, _)| is_unit_of_pack(&unit.name, pack))
}

impl Search {
    pub(super) async fn unguarded_database(&self, unit: &RunningUnit) -> Answer {
        let question = QUESTIONS.iter().find(|(pack, _)| is_unit_of_pack(&unit.name, pack));
        let Some((pack, script)) = question else { return Ok(Vec::new()) };
        let state = state_of(&unit.name).await?;
        if self.node.group_of(&state).is_some() || is_left_to_pacemaker(unit).await? {
            return Ok(Vec::new());
        }
        let asked = async {
            let user = user_of_hooks(pack, &state.command.user, state.main_pid)?;
            run_for_unit(&self.node, pack, Script::Text(script), &state, user).await
        };
        let finding = match asked.await {
            Ok(end) if end.exit == Exit::Code(0) => return Ok(Vec::new()),
            Ok(end) if end.exit == Exit::Code(1) => end.last_line().unwrap_or("can't be asked").to_owned(),
            Ok(end) => {
                format!("can't be asked: {}", end.last_line().map_or_else(|| end.exit.to_string(), str::to_owned))
            }
            Err(why) => format!("can't be asked: {why}"),
        };
        let finding: String = mask_secrets(&finding).chars().take(MAX_QUOTED_CHARS).collect();
        let cause = format!("the database {} has no group, and {finding}", unit.name);
        let risk =
            FoundRisk::new(Risk::UnguardedDatabase, &unit.name, cause, "run `rollcall discover --adopt`".to_owned());
        Ok(vec![self.with_units(risk, &[unit]).await?])
    }
}
