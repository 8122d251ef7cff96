//! Watches what work that has ended may have cost the machine, and tells the cluster: what a lock's command has lost, and
//! the units that fail after a patch has restarted them. The record is `served/losses.json`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rollcall_ident::{Accepted, Feature, RolloutId};
use rollcall_packages::{CheckTime, Folders};
use rollcall_steps::{Loss, Report, ReportReply};
use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use super::crash_loops::CrashLoops;
use super::folders::{MAX_KEPT, root_of};
use super::record::{Served, file_in};
use super::{MachineCheck, discard_note, folders_of_command};
use crate::context::node::NodeContext;
use crate::host::disk::{create_dir, patch_records, read_optional, write_private};
use crate::host::systemd::Bus;
use crate::tools::unit_check::UnitsFailure;

/// How long the failure of a unit counts against the patch that has restarted it. Only the hours in which the agent runs
/// count, because nothing on the node depends on wall time.
const WATCHED_HOURS: u32 = 7 * 24;
const HOUR: Duration = Duration::from_secs(3600);

/// A shorter failure needs no person.
const LASTING_AFTER: Duration = Duration::from_secs(600);

/// The time between two looks while nothing is lost, and while something is.
const USUAL_INTERVAL: Duration = Duration::from_secs(60);
const SHORT_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Watched {
    /// Oldest first.
    locks: Vec<LossOfLock>,
    /// By unit: the last patch that has restarted it, and the hours for which it is still watched.
    restarts: BTreeMap<String, (String, u32)>,
    /// The cluster may know of a loss.
    is_reported: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct LossOfLock {
    /// The name of its note.
    work: String,
    purpose: String,
    /// What its comparison has missed, and nobody has accepted.
    names: BTreeSet<String>,
    detail: String,
}

impl LossOfLock {
    /// The words of the comparison are no longer true once a part of the loss has ended.
    fn keep_only(&mut self, is_lost: impl Fn(&String) -> bool) {
        if !self.names.iter().all(&is_lost) {
            self.names.retain(is_lost);
            self.detail = format!("still not back: {}", Vec::from_iter(self.names.clone()).join(", "));
        }
    }
}

impl Watched {
    fn file_of(node: &NodeContext) -> PathBuf {
        root_of(node).join("losses.json")
    }

    /// A missing or damaged file has nothing to watch.
    fn load(node: &NodeContext) -> Self {
        let bytes = read_optional(&Self::file_of(node)).ok().flatten();
        bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
    }

    /// Call it only on the runtime's thread, which orders the changes.
    fn update(node: &NodeContext, change: impl FnOnce(&mut Self)) {
        let before = Self::load(node);
        let mut after = before.clone();
        change(&mut after);
        if after == before {
            return;
        }
        let bytes = serde_json::to_vec(&after).expect("strings and numbers always serialise");
        match create_dir(&root_of(node)).and_then(|()| write_private(&Self::file_of(node), &bytes)) {
            Ok(()) => node.losses_changed.notify_one(),
            Err(error) => tracing::error!(%error, "can't record what the machine has lost, or may lose"),
        }
    }
}

/// Watches what the comparison of a lock has missed, until it is back or accepted.
pub(crate) fn note_loss_of_lock(node: &NodeContext, work: &str, purpose: &str, failure: &UnitsFailure) {
    let (names, detail) = (failure.lost.clone(), failure.detail.clone());
    Watched::update(node, |watched| {
        watched.locks.retain(|lock| lock.work != work);
        watched.locks.push(LossOfLock { work: work.to_owned(), purpose: purpose.to_owned(), names, detail });
        watched.locks.drain(..watched.locks.len().saturating_sub(MAX_KEPT));
    });
}

/// Watches the steady units outside the groups that have a new run since the patch's note.
pub(crate) async fn note_restarts(check: &MachineCheck<'_>, patch: RolloutId) {
    let (node, served) = (check.node, Served::load(&file_in(&check.folders)).ok().flatten());
    let mut noted = served.filter(|served| served.rollout == check.rollout).unwrap_or_default().invocations;
    noted.retain(|unit, _| !check.accepted.has_loss(unit));
    let (mut bus, mut restarts) = (Bus::default(), BTreeMap::new());
    for (unit, run) in noted {
        if bus.peek(&unit).await.is_ok_and(|state| state.invocation != run && node.group_of(&state).is_none()) {
            restarts.insert(unit, (patch.to_string(), WATCHED_HOURS));
        }
    }
    Watched::update(node, |watched| watched.restarts.extend(restarts));
}

pub(super) fn accept(node: &NodeContext, accepted: &Accepted) {
    Watched::update(node, |watched| {
        watched.locks.iter_mut().for_each(|lock| lock.keep_only(|name| !accepted.has_loss(name)));
        watched.locks.retain(|lock| !lock.names.is_empty());
        watched.restarts.retain(|unit, _| !accepted.named_losses().contains(unit));
    });
}

/// Tells the cluster of each change. It never returns.
pub(crate) async fn report_losses(node: Arc<NodeContext>) {
    let (mut level, mut repeat_requests) = (node.feature_level.subscribe(), node.outbox.repeat_requests());
    let (mut reported, mut hour_began) = (None, Instant::now());
    let mut crash_loops = CrashLoops::default();
    loop {
        let _ = level.wait_for(|level| Feature::TurnGuards.is_in(*level)).await;
        // A turn takes things down on purpose.
        node.sequencer.until(|sequence| is_quiet(&node, sequence).then_some(())).await;
        if hour_began.elapsed() >= HOUR {
            hour_began = Instant::now();
            let count_hour = |(_, hours): &mut (String, u32)| *hours = hours.saturating_sub(1);
            Watched::update(&node, |watched| watched.restarts.values_mut().for_each(count_hour));
        }
        let mut losses = losses_of_locks(&node).await;
        losses.extend(failed_units(&node, &mut crash_loops).await);
        let is_known = reported.as_ref() == Some(&losses) || (losses.is_empty() && !Watched::load(&node).is_reported);
        if !is_known && report(&node, &losses).await {
            reported = Some(losses.clone());
        }
        let is_idle = Watched::load(&node) == Watched::default();
        tokio::select! {
            () = tokio::time::sleep(if losses.is_empty() { USUAL_INTERVAL } else { SHORT_INTERVAL }), if !is_idle => {}
            () = node.losses_changed.notified() => {}
            _ = repeat_requests.changed() => reported = None,
        }
    }
}

/// A service that stays drained keeps no loss from being reported.
fn is_quiet(node: &NodeContext, sequence: &rollcall_steps::Sequence) -> bool {
    let has_step = sequence.members.iter().any(|member| member.state.open_step().is_some());
    !has_step && sequence.lock_call.is_none() && !sequence.tasks.is_working(node.boot_id)
}

/// Returns whether the cluster has taken the report.
async fn report(node: &NodeContext, losses: &[Loss]) -> bool {
    // CRASH: the next agent must know that it has a report to withdraw.
    Watched::update(node, |watched| watched.is_reported = true);
    let (replied, reply) = oneshot::channel();
    let on_reply = Box::new(move |reply: &ReportReply| _ = replied.send(reply.refusal.is_empty()));
    node.outbox.push(Report::Losses(losses.to_vec()), Some(on_reply));
    let is_taken = reply.await.unwrap_or_default();
    if is_taken && losses.is_empty() {
        Watched::update(node, |watched| watched.is_reported = false);
    }
    is_taken
}

async fn losses_of_locks(node: &Arc<NodeContext>) -> Vec<Loss> {
    for LossOfLock { work, names, .. } in Watched::load(node).locks {
        let missing = still_missing(node, &work, names).await;
        Watched::update(node, |watched| {
            let own = watched.locks.iter_mut().filter(|lock| lock.work == work);
            own.for_each(|lock| lock.keep_only(|name| missing.contains(name)));
            watched.locks.retain(|lock| !lock.names.is_empty());
        });
        if missing.is_empty() {
            discard_note(node, &work);
        }
    }
    let loss_of = |LossOfLock { purpose, names, detail, .. }| {
        let detail = format!("after the lock for `{purpose}`: {detail}");
        Loss { names: names.into_iter().collect(), detail, patch: None, is_lasting: true, packages: Vec::new() }
    };
    Watched::load(node).locks.into_iter().map(loss_of).collect()
}

/// Those of `names` that are neither back nor switched off by a person. All of them if the comparison has no result.
async fn still_missing(node: &Arc<NodeContext>, work: &str, names: BTreeSet<String>) -> BTreeSet<String> {
    let check = MachineCheck {
        node,
        folders: folders_of_command(node, work),
        rollout: work.to_owned(),
        time: CheckTime::InTurn,
        units_of_groups: node.units_of_groups(),
        accepted: Accepted::default(),
        accepting_command: None,
    };
    let lost = match check.run(Duration::ZERO).await {
        Ok(()) => BTreeSet::new(),
        Err(unknown) if unknown.lost.is_empty() => return names,
        Err(first) => check.with_further_findings(first, Duration::ZERO).await.lost,
    };
    let (mut bus, mut missing) = (Bus::default(), BTreeSet::new());
    for name in lost.intersection(&names) {
        if !bus.peek(name).await.is_ok_and(|unit| unit.is_disabled() && unit.is_at_rest() && !unit.has_failed()) {
            missing.insert(name.clone());
        }
    }
    missing
}

async fn failed_units(node: &NodeContext, crash_loops: &mut CrashLoops) -> Vec<Loss> {
    let (mut bus, mut losses) = (Bus::default(), Vec::new());
    let now: Duration = clock_gettime(ClockId::Monotonic).try_into().unwrap_or_default();
    for (unit, (patch, hours_left)) in Watched::load(node).restarts {
        let Ok(state) = bus.peek(&unit).await else { continue };
        let loops_since =
            crash_loops.observe(&unit, state.restart_count, state.uptime(now).unwrap_or(Duration::MAX), now);
        let failure = state.has_failed().then(|| (Duration::from_micros(state.inactive_since_us), "has failed"));
        if let Some((since, words)) = failure.or(loops_since.map(|since| (since, "keeps crashing"))) {
            let is_lasting = now.saturating_sub(since) >= LASTING_AFTER;
            let detail = format!("{unit} {words}");
            let packages =
                Vec::from_iter(Folders::for_patches(patch_records(&node.data_dir)).packages_used_by(&patch, &unit));
            losses.push(Loss { names: vec![unit], detail, patch: patch.parse().ok(), is_lasting, packages });
        } else if hours_left == 0 {
            Watched::update(node, |watched| drop(watched.restarts.remove(&unit)));
        }
    }
    losses
}
