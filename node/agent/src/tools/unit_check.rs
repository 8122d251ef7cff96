//! Checks that the units which ran before a turn still run.

use std::collections::BTreeSet;
use std::time::Duration;

use rollcall_packages::{Breakage, CheckTime, Folders, UnitVerdict};
use tokio::time::Instant;

use crate::host::systemd::{is_running, until_booted};
use crate::host::task::spawn_blocking;
use crate::tools::logs::last_output;
use crate::tools::package_worker::{Question, ask};

/// BOUND: one look at the units. systemd answers nothing while it reloads.
const LOOK_LIMIT: Duration = Duration::from_secs(120);

/// BOUND: the broken units that a failure names, and the lines of the first one's log.
const MAX_NAMED: usize = 5;
const LOG_LINES: u32 = 20;

/// Why the units do not pass.
#[derive(Default)]
pub struct UnitsFailure {
    /// Names the units, or the reason why they can't be checked.
    pub detail: String,
    /// The end of the first one's log.
    pub output: String,
    /// What is broken, as far as that is known.
    pub breakage: Breakage,
    /// The units and the containers whose loss a person could accept.
    pub lost: BTreeSet<String>,
}

impl UnitsFailure {
    fn unknown(why: impl std::fmt::Display) -> Self {
        Self { detail: format!("can't check the units: {why}"), ..Self::default() }
    }
}

/// Begins the units' soak, after the restarts or the reboot of `rollout`.
///
/// # Errors
/// Their journal can't be read or written.
pub async fn begin_soak(folders: Folders, rollout: String) -> Result<(), UnitsFailure> {
    let begun = spawn_blocking(move || folders.begin_unit_soak(&rollout)).await;
    begun.map_err(UnitsFailure::unknown)?.map_err(UnitsFailure::unknown)
}

/// Waits until the journalled units pass, except `of_groups`, which have health checks. One that crashes has until
/// the `deadline` to run steadily.
///
/// # Errors
/// A unit is broken, or the check has no result.
pub async fn check_units(
    folders: Folders,
    time: CheckTime,
    of_groups: Vec<String>,
    deadline: Instant,
) -> Result<(), UnitsFailure> {
    if !is_running() {
        return Ok(());
    }
    until_booted().await;
    let broken = loop {
        let may_wait = Instant::now() < deadline;
        let question = Question::CheckUnits { folders: folders.clone(), time, of_groups: of_groups.clone(), may_wait };
        match ask(question, LOOK_LIMIT).await.map_err(UnitsFailure::unknown)? {
            UnitVerdict::Well => return Ok(()),
            UnitVerdict::NotYet(wait) => tokio::time::sleep(wait).await,
            UnitVerdict::Broken(units) => break units,
        }
    };
    let problems: Vec<String> = broken.iter().take(MAX_NAMED).map(|(unit, what)| format!("{unit} {what}")).collect();
    let first = broken.keys().next().map_or("", String::as_str);
    let detail = format!("{}; see `journalctl -u {first}`", problems.join(", "));
    let breakage = Breakage { units: broken.keys().cloned().collect(), ..Breakage::default() };
    Err(UnitsFailure {
        detail,
        output: last_output(first, LOG_LINES, None).await,
        breakage,
        lost: broken.keys().cloned().collect(),
    })
}
