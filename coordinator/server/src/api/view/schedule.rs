//! The view of one schedule.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use rollcall_ident::{RolloutId, ScheduleName};
use rollcall_proto::v1;
use rollcall_rollout::{ScheduleRejection, State, upgraded_groups};
use tonic::Status;

use super::{Context, count, page_of};
use crate::host::mutex::lock;
use crate::messages::convert;

/// BOUND: each has a cell for each of up to 31 occurrences.
const MACHINES: usize = 20;

/// BOUND: the groups that the view names as upgraded.
const GROUPS: usize = 20;

/// What reads all machines of a schedule, for the schedules that views show at one revision.
#[derive(Default)]
pub struct ScheduleScans(Mutex<BTreeMap<ScheduleName, Arc<ScheduleScan>>>);

struct ScheduleScan {
    /// Without its machines.
    head: v1::Schedule,
    machines: Vec<v1::ScheduledMachine>,
    installs: String,
    upgraded_groups: Vec<String>,
}

impl ScheduleScans {
    fn of(&self, state: &State, name: &ScheduleName) -> Option<Arc<ScheduleScan>> {
        // The lock is held during the scan, so that other watchers wait for it and don't repeat it.
        let mut scans = lock(&self.0);
        if !scans.contains_key(name) {
            let schedule = state.schedules().get(name)?;
            let mut head = convert::schedule::named(state, name, state.now().wall_time, usize::MAX)?;
            clear_forgotten_rollouts(&mut head, state);
            let machines = std::mem::take(&mut head.machines);
            let installs = schedule.spec.patch.rules.in_words();
            let upgraded_groups = upgraded_groups(state, schedule).iter().map(|group| group.name.to_string()).collect();
            scans.insert(name.clone(), Arc::new(ScheduleScan { head, machines, installs, upgraded_groups }));
        }
        scans.get(name).cloned()
    }
}

impl Context<'_> {
    /// All schedules, each with its last result.
    pub(super) fn schedules(&self) -> Vec<v1::Schedule> {
        convert::schedule::all(self.state, self.state.now().wall_time)
    }

    pub(super) fn schedule(&self, query: &v1::ScheduleQuery) -> Result<v1::ScheduleView, Status> {
        let name: ScheduleName = convert::required("name", query.name.trim())?;
        let scan = self.census.schedule_scans.of(self.state, &name);
        let scan = scan.ok_or_else(|| convert::refused(&ScheduleRejection::UnknownSchedule(name).into()))?;
        let chosen = scan.machines.iter().filter(|machine| query.node.is_empty() || machine.node == query.node);
        let (machines, range) = page_of(chosen.collect(), query.from, MACHINES);
        let schedule = v1::Schedule { machines: machines.into_iter().cloned().collect(), ..scan.head.clone() };
        Ok(v1::ScheduleView {
            schedule: Some(schedule),
            range,
            installs: scan.installs.clone(),
            upgraded_groups: scan.upgraded_groups.iter().take(GROUPS).cloned().collect(),
            more_upgraded_groups: count(scan.upgraded_groups.len().saturating_sub(GROUPS)),
        })
    }
}

/// A result can outlast its rollouts, and the page must not link to those.
fn clear_forgotten_rollouts(schedule: &mut v1::Schedule, state: &State) {
    let is_kept = |id: RolloutId| state.tasks().contains_key(&id) || state.rollouts().contains_key(&id);
    for occurrence in &mut schedule.occurrences {
        let upgrades = occurrence.groups.iter_mut().map(|group| &mut group.rollout_id);
        let ids = upgrades.chain([&mut occurrence.rollout_id]);
        ids.filter(|id| !id.parse().is_ok_and(is_kept)).for_each(String::clear);
    }
}
