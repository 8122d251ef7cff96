//! Keeps the note from before each installation, so that its rollback is judged by what ran then.
//!
//! What a person has stopped, disabled or removed since does not count.

use std::fs;
use std::path::PathBuf;

use rollcall_ident::{Accepted, StableSort as _};
use rollcall_packages::{CheckTime, Folders, dead_among, revive_units};

use super::record::{Served, file_in};
use super::{LOOK_LIMIT, Leeway, MachineCheck};
use crate::context::node::NodeContext;
use crate::host::disk::{create_dir, read_optional, write_atomic};
use crate::host::systemd::{Bus, is_running};
use crate::host::task::spawn_blocking;
use crate::service::sites::{proxies_of, require_earlier_answers};
use crate::tools::package_worker::{Question, ask};

/// BOUND: the notes in one folder of records. The oldest give way.
const MAX_KEPT: usize = 128;

/// Names the first upgrade since the machine has last passed a comparison.
const UNVERIFIED_FILE: &str = "unverified-work";

fn kept_notes(folders: &Folders) -> PathBuf {
    folders.records.join("served-before")
}

fn file_of(folders: &Folders, work: &str) -> PathBuf {
    kept_notes(folders).join(format!("{work}.json"))
}

/// A missing or damaged note requires nothing.
fn note_before(folders: &Folders, work: &str) -> Option<Served> {
    Served::load(&file_of(folders, work)).ok().flatten()
}

/// Keeps the first note of a piece of work.
pub(super) fn keep_note(node: &NodeContext, folders: &Folders, served: &Served) -> Result<(), String> {
    let (folder, file) = (kept_notes(folders), file_of(folders, &served.rollout));
    if file.exists() {
        return Ok(());
    }
    create_dir(&folder).map_err(|error| error.to_string())?;
    let mut notes: Vec<PathBuf> = fs::read_dir(&folder).into_iter().flatten().flatten().map(|it| it.path()).collect();
    notes.stable_sort_by_key(|path| path.metadata().and_then(|found| found.modified()).ok());
    notes.iter().rev().skip(MAX_KEPT - 1).for_each(|oldest| drop(fs::remove_file(oldest)));
    Served { proxies: proxies_of(node, &served.rollout), ..served.clone() }.store(&file)
}

/// The units that ran before `work`, and that have ended by themselves.
///
/// # Errors
/// systemd can't be asked.
pub(crate) async fn dead_since(
    folders: &Folders,
    work: &str,
    excused: &[String],
    accepted: &Accepted,
) -> Result<Vec<String>, String> {
    let Some(before) = note_before(folders, work).filter(|_| is_running()) else { return Ok(Vec::new()) };
    let mut names = Vec::from_iter(before.invocations.into_keys());
    names.retain(|unit| !excused.contains(unit) && !accepted.has_loss(unit));
    let found = spawn_blocking(move || dead_among(&names)).await.map_err(|error| error.to_string())?;
    let (mut bus, mut dead) = (Bus::default(), Vec::new());
    for unit in found.map_err(|error| error.to_string())? {
        if before.not_enabled.contains(&unit) || !bus.peek(&unit).await.is_ok_and(|state| state.is_disabled()) {
            dead.push(unit);
        }
    }
    Ok(dead)
}

/// Adds to a new note what the machine has lost since `work` began. `is_open` says that it has never got all of that back.
pub(super) async fn require_earlier(
    node: &NodeContext,
    folders: &Folders,
    (work, is_open): (&str, bool),
    leeway: &Leeway,
    served: &mut Served,
) -> Result<(), String> {
    let Some(mut before) = note_before(folders, work) else { return Ok(()) };
    let excused = [node.units_of_groups(), leeway.unchecked_units.clone()].concat();
    before.revived = dead_since(folders, work, &excused, &leeway.accepted).await?.into_iter().collect();
    let is_dead = |unit: &String| before.revived.contains(unit);
    require_earlier_answers(node, &served.rollout, std::mem::take(&mut before.proxies), is_dead)?;
    // Since a turn that has passed, a person may have moved the listeners of a unit that runs.
    if !is_open {
        before.listeners.retain_units(is_dead);
        before.invocations.retain(|unit, _| is_dead(unit));
        before.valid_configs.clear();
    }
    // A container that a person has removed has no problem.
    if !before.containers.is_empty() {
        let question = Question::CheckContainers(before.containers.clone(), CheckTime::Later);
        let mut problems = ask::<Vec<Option<String>>>(question, LOOK_LIMIT).await?.into_iter();
        before.containers.retain(|_| problems.next().flatten().is_some());
    }
    served.inherit(Served { rollout: served.rollout.clone(), boot: served.boot.clone(), was_back: false, ..before });
    Ok(())
}

/// Starts the dead units that the check requires. It then judges them like any other.
pub(crate) async fn revive_required_units(check: &MachineCheck<'_>) {
    let served = Served::load(&file_in(&check.folders)).ok().flatten().filter(|it| it.rollout == check.rollout);
    let mut units = Vec::from_iter(served.unwrap_or_default().revived);
    units.retain(|unit| !check.accepted.has_loss(unit));
    if !units.is_empty() {
        let _ = spawn_blocking(move || revive_units(&units)).await;
    }
}

/// Returns an earlier upgrade that has not passed its comparison. Without one, `work` takes that place.
///
/// # Errors
/// The record can't be read or written.
pub(crate) fn begin_unverified_work(folders: &Folders, work: &str) -> Result<Option<String>, String> {
    let file = folders.records.join(UNVERIFIED_FILE);
    let begin = || match read_optional(&file)? {
        Some(earlier) => Ok(Some(String::from_utf8_lossy(&earlier).into_owned()).filter(|earlier| earlier != work)),
        None => write_atomic(&file, work.as_bytes()).map(|()| None),
    };
    begin().map_err(|error| format!("{}: {error}", file.display()))
}

/// Call it once the machine has passed the comparison after an installation.
pub(crate) fn end_unverified_work(folders: &Folders) {
    let _ = fs::remove_file(folders.records.join(UNVERIFIED_FILE));
}
