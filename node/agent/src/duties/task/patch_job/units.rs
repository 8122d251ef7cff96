//! Checks that the units which ran before a patch still run, for the cluster or before the patch reports its end.

use std::time::Duration;

use rollcall_packages::{CheckTime, UnitVerdict};
use rollcall_steps::{TaskFailure, TaskFault, TaskOrder};

use crate::duties::task::TaskRunner;
use crate::host::systemd::{is_running, last_output, until_booted};
use crate::tools::package_worker::{Question, ask};

/// BOUND: one look at the units. systemd answers nothing while it reloads.
const LOOK_LIMIT: Duration = Duration::from_secs(120);

/// BOUND: the broken units that a failure names, and the lines of the first one's log.
const MAX_NAMED: usize = 5;
const LOG_LINES: u32 = 20;

fn unknown(why: impl std::fmt::Display) -> TaskFailure {
    TaskFailure::new(TaskFault::UnitFailed, format!("can't check the units: {why}"))
}

impl TaskRunner {
    /// Answers the cluster's requests. Runs until the agent ends.
    pub(in crate::duties::task) async fn answer_unit_checks(&self) {
        self.node.confirmed().await;
        let sequencer = &self.node.sequencer;
        loop {
            let check = sequencer.until(|sequence| sequence.tasks.due_unit_check()).await;
            let time = if check.is_in_turn { CheckTime::InTurn } else { CheckTime::Later };
            let withdrawn = sequencer.until(|sequence| (sequence.tasks.due_unit_check() != Some(check)).then_some(()));
            tokio::select! {
                () = withdrawn => {}
                result = self.check_units(time) => sequencer.change(|sequence| sequence.tasks.note_unit_check(check, result)),
            }
        }
    }

    /// Begins the units' soak, after the restarts or the reboot. A cluster that asks for no check gets its result now.
    pub(super) async fn soak_units(&self, order: &TaskOrder) -> Result<(), TaskFailure> {
        let (folders, rollout) = (self.folder.packages(), order.id.rollout.to_string());
        let begun = tokio::task::spawn_blocking(move || folders.begin_unit_soak(&rollout)).await;
        begun.map_err(unknown)?.map_err(unknown)?;
        if order.checks_units { Ok(()) } else { self.check_units(CheckTime::InTurn).await }
    }

    async fn check_units(&self, time: CheckTime) -> Result<(), TaskFailure> {
        if !is_running() {
            return Ok(());
        }
        until_booted().await;
        let broken = loop {
            let question = Question::CheckUnits(self.folder.packages(), time, self.planner().units());
            match ask(question, LOOK_LIMIT).await.map_err(unknown)? {
                UnitVerdict::Well => return Ok(()),
                UnitVerdict::NotYet(wait) => tokio::time::sleep(wait).await,
                UnitVerdict::Broken(units) => break units,
            }
        };
        let problems: Vec<String> =
            broken.iter().take(MAX_NAMED).map(|(unit, what)| format!("{unit} {what}")).collect();
        let first = broken.keys().next().map_or("", String::as_str);
        let detail = format!("{}; see `journalctl -u {first}`", problems.join(", "));
        Err(TaskFailure {
            output: last_output(first, LOG_LINES).await,
            ..TaskFailure::new(TaskFault::UnitFailed, detail)
        })
    }
}
