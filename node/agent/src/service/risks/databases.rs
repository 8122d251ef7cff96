//! Finds the databases without a group that replicate, keep nothing on disk, or can't be asked.

use rollcall_ident::{Risk, mask_secrets};
use rollcall_packages::RunningUnit;

use super::{FoundRisk, MAX_QUOTED_CHARS, Search};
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

impl Search<'_> {
    pub(super) async fn unguarded_database(&mut self, unit: &RunningUnit) -> Option<FoundRisk> {
        let (pack, script) = QUESTIONS.iter().find(|(pack, _)| is_unit_of_pack(&unit.name, pack))?;
        let state = self.bus.peek(&unit.name).await.ok().filter(|state| self.node.group_of(state).is_none())?;
        let asked = async {
            let user = user_of_hooks(pack, &state.command.user)?;
            run_for_unit(self.node, pack, Script::Text(script), &state, user).await
        };
        let finding = match asked.await {
            Ok(end) if end.exit == Exit::Code(0) => return None,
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
        Some(self.with_units(risk, &[unit]).await)
    }
}
