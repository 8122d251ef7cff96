//! The files in `data_dir/tasks` and `data_dir/tasks-now`. Only the agent's user can enter these folders.

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use bincode::Kind;
use rollcall_ident::{RolloutId, StableSort as _};
use rollcall_packages::Folders;
use rollcall_steps::{Progress, TaskId, TaskJournal, TaskKills, TaskLane, TaskOrder};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::duties::lock::LockFolder;
use crate::host::disk::{
    DiskError, Layout, PATCH_RECORDS, append_private, create_dir, protect, read_optional, read_sealed_text, seal_text,
    tasks_folder, write_private,
};

/// BOUND: the tries whose output is kept, beside those in use. Each has at most 16 MiB.
const KEPT_TRIES: usize = 16;

/// The folder of all tasks of one lane.
#[derive(Debug, Clone)]
pub(crate) struct TaskFolder(PathBuf);

/// The folder of one try.
#[derive(Debug, Clone)]
pub(super) struct TryFolder(pub PathBuf);

impl TaskFolder {
    /// That of the jobs that take a turn.
    pub fn of(layout: &Layout) -> Self {
        Self(tasks_folder(layout.root()))
    }

    /// The commands without a turn have a folder of their own.
    pub(super) fn of_lane(layout: &Layout, lane: TaskLane) -> Self {
        match lane {
            TaskLane::InTurn => Self::of(layout),
            TaskLane::Now => Self(layout.root().join("tasks-now")),
        }
    }

    /// Has the file that a job's keeper holds, as the caller of a lock holds its own. `rollcall-node lock` takes only that
    /// of the turns for a turn.
    pub(super) fn for_locks(&self, lane: TaskLane, id: TaskId) -> LockFolder {
        LockFolder::at(match lane {
            TaskLane::InTurn => self.0.clone(),
            TaskLane::Now => self.of_try(id).0,
        })
    }

    /// A damaged journal counts as empty. The orders then show which grant it lacks.
    pub fn load_journal(&self) -> Result<TaskJournal, DiskError> {
        let Some(bytes) = read_optional(&self.journal())? else { return Ok(TaskJournal::default()) };
        Ok(bincode::open(Kind::TASK_JOURNAL, &bytes).unwrap_or_else(|error| {
            tracing::error!(path = %self.journal().display(), %error, "ignoring a damaged journal");
            TaskJournal::default()
        }))
    }

    pub(super) fn store_journal(&self, journal: &TaskJournal) -> Result<(), DiskError> {
        self.create()?;
        write_private(&self.journal(), &bincode::seal(Kind::TASK_JOURNAL, journal))
    }

    /// A damaged file counts as empty.
    pub(super) fn load_kills(&self) -> Result<TaskKills, DiskError> {
        let text = read_sealed_text(&self.kills())?.unwrap_or_default();
        let kill = |line: &str| {
            let (name, group) = line.split_once(' ')?;
            Some((try_named(name)?, group.parse().ok()?))
        };
        Ok(text.lines().filter_map(kill).collect())
    }

    /// Writes one line for each kill, such as `r42.0 redis.default`.
    pub(super) fn store_kills(&self, kills: &TaskKills) -> Result<(), DiskError> {
        let lines: Vec<String> = kills.iter().map(|(id, group)| format!("{} {group}", name_of_try(*id))).collect();
        write_private(&self.kills(), seal_text(&lines.join("\n")).as_bytes())
    }

    pub(super) fn create(&self) -> Result<(), DiskError> {
        create_dir(&self.0)?;
        protect(&self.0);
        Ok(())
    }

    /// The records of the patches' transactions.
    pub fn packages(&self) -> Folders {
        Folders::for_patches(self.0.join(PATCH_RECORDS))
    }

    pub(super) fn of_try(&self, id: TaskId) -> TryFolder {
        TryFolder(self.0.join(name_of_try(id)))
    }

    /// The last try of a task that has a folder.
    pub(super) fn last_try(&self, rollout: RolloutId) -> Option<TaskId> {
        self.tries().into_iter().filter(|id| id.rollout == rollout).max()
    }

    /// Removes the folders of all but the journal's last tries, and those that are ordered or still run.
    pub(super) fn remove_old_tries(&self, journal: &TaskJournal, orders: &[TaskOrder]) {
        let is_in_use = |id: &TaskId| {
            orders.iter().any(|order| order.id == *id)
                || journal.get(*id).is_some_and(|record| matches!(record.progress, Progress::Working { .. }))
        };
        let mut tries = self.tries();
        // A try that the journal has forgotten is older than those that it has.
        tries.stable_sort_by_key(|id| (journal.records.iter().position(|record| record.id == *id), *id));
        for id in tries.into_iter().rev().skip(KEPT_TRIES).filter(|id| !is_in_use(id)) {
            if let Err(error) = fs::remove_dir_all(self.of_try(id).0) {
                tracing::warn!(rollout = %id.rollout, %error, "can't remove the output of an old task");
            }
        }
    }

    fn tries(&self) -> Vec<TaskId> {
        let entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        entries.filter_map(|entry| try_named(entry.file_name().to_str()?)).collect()
    }

    fn journal(&self) -> PathBuf {
        self.0.join("journal")
    }

    fn kills(&self) -> PathBuf {
        self.0.join("kills")
    }
}

fn name_of_try(id: TaskId) -> String {
    format!("{}.{}", id.rollout, id.retries)
}

fn try_named(name: &str) -> Option<TaskId> {
    let (rollout, retries) = name.split_once('.')?;
    Some(TaskId { rollout: rollout.parse().ok()?, retries: retries.parse().ok()? })
}

impl TryFolder {
    /// What the keeper runs.
    pub fn work(&self) -> PathBuf {
        self.0.join("work")
    }

    /// How that has ended.
    pub fn outcome(&self) -> PathBuf {
        self.0.join("outcome")
    }

    pub fn script(&self) -> PathBuf {
        self.0.join("script")
    }

    /// The output of the work, and the agent's remarks.
    pub fn output(&self) -> PathBuf {
        self.0.join("output.log")
    }

    /// The output of a patch's package manager.
    pub fn package_log(&self) -> PathBuf {
        self.0.join("packages.log")
    }

    /// Exists once the agent has restarted itself for a patch.
    pub fn agent_restart(&self) -> PathBuf {
        self.0.join("agent-restarted")
    }

    /// The shutdown that was scheduled before the command of a run began.
    pub fn earlier_shutdown(&self) -> PathBuf {
        self.0.join("earlier-shutdown")
    }

    /// The shutdowns that were scheduled before and during a patch's installation.
    pub fn shutdown_watch(&self) -> PathBuf {
        self.0.join("shutdown-watch")
    }

    /// A full disk loses the remark.
    pub fn append_remark(&self, text: &str) {
        let _ = fs::create_dir_all(&self.0)
            .and_then(|()| append_private(&self.output()))
            .and_then(|mut file| file.write_all(format!("rollcall-node: {text}\n").as_bytes()));
    }
}

pub(super) fn store_json(path: &Path, value: &impl Serialize) -> Result<(), DiskError> {
    let text = serde_json::to_string(value).map_err(io::Error::other).map_err(DiskError::new("write", path))?;
    write_private(path, seal_text(&text).as_bytes())
}

/// `None` if the file is missing or damaged.
pub(super) fn load_json<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_str(&read_sealed_text(path).ok()??).ok()
}
