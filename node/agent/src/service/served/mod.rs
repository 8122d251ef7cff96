//! Notes what the machine serves before a turn, and checks that all of it is back: its units, its
//! containers, its listeners and its sites. The sites of a group are judged by its health check, with the same rule.
//!
//! # Invariants
//! - The note is on disk after the drains and before the work, so what a drain has ended does not count.
//! - What has not come back stays required in each retry of the rollout.
//! - Nothing connects to a port, unless a proxy's configuration declares it as HTTP.

mod check;
mod crash_loops;
mod earlier;
mod folders;
mod listeners;
mod losses;
mod ports;
mod proxies;
mod record;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::Accepted;
use rollcall_packages::{Containers, Folders, RunningUnit, Workload};
use tokio::time::Instant;

use super::risks::{ConfigTest, real_names, test_configs};
use super::sites::{TurnOfWork, forget_accepted_sites, forget_proxies, make_first_answers_strict, note_proxies};
use crate::context::node::NodeContext;
use crate::host::disk::create_dir;
use crate::host::process::Listeners;
use crate::host::systemd::{Bus, is_running};
use crate::host::task::spawn_blocking;
use crate::tools::package_worker::{Question, ask};
pub(crate) use check::MachineCheck;
pub(crate) use earlier::{begin_unverified_work, dead_since, end_unverified_work, revive_required_units};
pub(crate) use folders::{discard_note, folders_of_command};
use listeners::NotedListeners;
pub(crate) use losses::{note_loss_of_lock, note_restarts, report_losses};
use record::{Served, file_in};

/// BOUND: one look at the units and the containers.
const LOOK_LIMIT: Duration = Duration::from_secs(120);

/// What a turn may change on purpose.
#[derive(Debug, Default)]
pub(crate) struct Leeway {
    /// The units that the turn does not look at.
    pub unchecked_units: Vec<String>,
    /// The units whose listeners may move, because the turn may change their release or their configuration.
    pub changed_units: Vec<String>,
    /// It may stop a unit cleanly, or remove it.
    pub excuses_stops: bool,
    /// It brings a user's own release, which may answer with an error below 500 where a page was.
    pub is_own_release: bool,
    pub accepted: Accepted,
    /// A rollback may follow, so the note is kept.
    pub has_way_back: bool,
    /// What ran before this work must run afterwards too.
    pub earlier_work: Option<String>,
}

/// Forgets what is lost and now accepted. Every turn calls it, also one that compares nothing.
pub(crate) async fn forget_accepted_losses(node: &NodeContext, accepted: &Accepted) {
    if !accepted.is_empty() {
        forget_accepted_sites(node, accepted).await;
        losses::accept(node, accepted);
    }
}

/// Notes the containers, the listeners, the configurations and the sites. Returns what stays unknown.
async fn note_served(
    node: &Arc<NodeContext>,
    folders: &Folders,
    rollout: String,
    leeway: &Leeway,
) -> Result<Vec<String>, String> {
    let begun = Instant::now();
    forget_accepted_losses(node, &leeway.accepted).await;
    if !leeway.is_own_release {
        make_first_answers_strict(node).await;
    }
    if !is_running() || leeway.accepted.has_any_loss() {
        return Ok(Vec::new());
    }
    let failed = |why: String| format!("can't note what the machine serves: {why}");
    let (boot, excuses_stops) = (node.boot_id.to_string(), leeway.excuses_stops);
    let mut served = Served { rollout, boot, excuses_stops, ..Served::default() };
    let file = file_in(folders);
    // A damaged note has failed the earlier try, and this one replaces it.
    let mut earlier = Served::load(&file).unwrap_or_default().unwrap_or_default();
    earlier.move_sites_to_their_record(node, &file).map_err(failed)?;
    let work = served.rollout.clone();
    let turn = TurnOfWork { work: &work, is_retry: earlier.is_open_for(&work), is_strict: !leeway.is_own_release };
    let containers = ask::<Containers>(Question::Containers, LOOK_LIMIT);
    let (containers, unknown_sites) =
        tokio::try_join!(containers, note_units(node, leeway, turn, &mut served)).map_err(failed)?;
    served.unknown = unknown_sites.into_iter().chain(containers.unknown).collect();
    served.containers = containers.kept;
    served.containers.retain(|it| it.unit.as_ref().is_none_or(|unit| !leeway.unchecked_units.contains(unit)));
    let replaced_work = earlier.rollout.clone();
    if let Some(other) = leeway.earlier_work.as_ref().filter(|other| **other != work) {
        let is_open = earlier.is_open_for(other);
        earlier::require_earlier(node, folders, (other, is_open), leeway, &mut served).await.map_err(failed)?;
    }
    if leeway.has_way_back {
        earlier::keep_note(node, folders, &served).map_err(failed)?;
    }
    served.inherit(earlier);
    served.store(&file).map_err(failed)?;
    if replaced_work != work {
        forget_proxies(node, &replaced_work);
    }
    tracing::info!(rollout = served.rollout, took = ?begun.elapsed(), "noted what the machine serves");
    Ok(served.unknown.into_iter().collect())
}

/// What the turns of this work could not list, and thus have not checked.
pub(crate) fn unknown_in_note(folders: &Folders, work: &str) -> Vec<String> {
    let served = Served::load(&file_in(folders)).unwrap_or_default().filter(|served| served.rollout == work);
    served.into_iter().flat_map(|served| served.unknown).collect()
}

/// Notes what the machine serves now, and journals its running units. Returns what stays unknown, and is thus not checked.
///
/// # Errors
/// systemd can't be asked, or a record can't be stored.
pub(crate) async fn note_machine(
    node: &Arc<NodeContext>,
    folders: &Folders,
    rollout: String,
    leeway: &Leeway,
) -> Result<Vec<String>, String> {
    let is_compared = is_running() && !leeway.accepted.has_any_loss();
    if is_compared {
        create_dir(&folders.records).map_err(|error| format!("can't note what the machine serves: {error}"))?;
    }
    let (own_folders, own_rollout, work) = (folders.clone(), rollout.clone(), rollout.clone());
    let units = spawn_blocking(move || if is_compared { own_folders.note_running_units(&own_rollout) } else { Ok(()) });
    let (units, unknown) = tokio::join!(units, note_served(node, folders, rollout, leeway));
    let noted = units.map_err(|error| error.to_string()).and_then(|noted| noted.map_err(|error| error.to_string()));
    let require_revived = |()| {
        let served = Served::load(&file_in(folders)).ok().flatten().filter(|it| is_compared && it.rollout == work);
        folders.require_units(&work, &Vec::from_iter(served.unwrap_or_default().revived)).map_err(|it| it.to_string())
    };
    noted.and_then(require_revived).map_err(|why| format!("can't note the running units: {why}")).and(unknown)
}

/// Adds the units' configurations and listeners to the note, and stores the answers of their sites. Returns what stays unknown.
async fn note_units(
    node: &Arc<NodeContext>,
    leeway: &Leeway,
    turn: TurnOfWork<'_>,
    served: &mut Served,
) -> Result<Vec<String>, String> {
    let listeners = Listeners::read();
    let Workload { mut units, .. } = ask(Question::Workload, LOOK_LIMIT).await?;
    units.retain(|unit| !leeway.unchecked_units.contains(&unit.name));
    let changed = real_names(&leeway.changed_units).await;
    let unchanged = Vec::from_iter(units.iter().filter(|unit| !changed.contains(&unit.name)).cloned());
    served.listeners = NotedListeners::of(&unchanged, &listeners.still_open());
    let mut programs: BTreeMap<_, _> = units.iter().map(|unit| (unit.name.clone(), unit.program.clone())).collect();
    let (tests, unknown) = tokio::join!(test_configs(node, programs.clone()), note_sites(node, &units, turn));
    let steady = units.iter().filter(|unit| unit.is_steady);
    served.not_enabled = steady.clone().filter(|it| it.is_left_off_by_boot).map(|it| it.name.clone()).collect();
    served.invocations = steady.map(|unit| (unit.name.clone(), unit.invocation.clone())).collect();
    programs.retain(|unit, _| tests.get(unit) == Some(&ConfigTest::Passed));
    served.valid_configs = programs;
    unknown
}

/// Returns what stays unknown.
async fn note_sites(node: &NodeContext, units: &[RunningUnit], turn: TurnOfWork<'_>) -> Result<Vec<String>, String> {
    let mut bus = Bus::default();
    let (mut declared, mut unknown) = (BTreeMap::new(), Vec::new());
    for unit in units.iter().filter(|unit| unit.is_steady) {
        let sites = proxies::sites_of(node, &mut bus, &unit.name, &unit.program).await;
        unknown.extend(sites.why_incomplete.iter().map(|why| format!("the sites of {} are unknown: {why}", unit.name)));
        if !sites.known.is_empty() || sites.why_incomplete.is_some() {
            declared.insert(unit.name.clone(), sites);
        }
    }
    note_proxies(node, turn, declared).await?;
    Ok(unknown)
}

/// Fails if the work has broken the configuration of a unit that still runs. Call it before any restart.
///
/// # Errors
/// The unit, and what its test says.
pub(crate) async fn check_configs(node: &Arc<NodeContext>, folders: &Folders, rollout: &str) -> Result<(), String> {
    let Some((unit, problem)) = broken_config(node, folders, rollout).await else { return Ok(()) };
    Err(format!(
        "the configuration of {unit} was valid before the turn, and now fails its test, so nothing is \
         restarted: {problem}"
    ))
}

/// The first unit whose configuration has passed its test before, and what that test says now.
async fn broken_config(node: &Arc<NodeContext>, folders: &Folders, rollout: &str) -> Option<(String, String)> {
    let served = Served::load(&file_in(folders)).unwrap_or_default().filter(|served| served.rollout == rollout)?;
    let begun = Instant::now();
    let tests = test_configs(node, served.valid_configs).await;
    tracing::info!(rollout, took = ?begun.elapsed(), "tested the configurations again");
    tests
        .into_iter()
        .find_map(|(unit, test)| if let ConfigTest::Failed(problem) = test { Some((unit, problem)) } else { None })
}

/// Makes the next note keep all of the last one. The machine may have broken after all of it was back.
///
/// # Errors
/// The note can't be stored.
pub(crate) fn require_served_again(folders: &Folders) -> Result<(), String> {
    let file = file_in(folders);
    let served = Served::load(&file).unwrap_or_default().filter(|served| served.was_back);
    served.map_or(Ok(()), |served| Served { was_back: false, ..served }.store(&file))
}
