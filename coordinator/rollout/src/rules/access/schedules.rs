//! Who may change a schedule: whoever may patch its machines.

use super::authorize::{Rules, Verdict};
use crate::model::access::AccessRejection;
use crate::model::schedule::{Schedule, ScheduleCommand, ScheduleSpec, ScheduleVerb};
use crate::model::task::JobKind;

impl Rules<'_> {
    pub(super) fn may_change_schedule(&self, ScheduleCommand { name, verb }: &ScheduleCommand) -> Verdict {
        let present = self.state.schedules.get(name);
        let may_take_over = || present.map_or_else(|| self.may_operate([]), |schedule| self.may_take_over(schedule));
        match verb {
            ScheduleVerb::Set(spec) => self.may_patch_all_of(spec).and_then(|()| may_take_over()),
            ScheduleVerb::Remove | ScheduleVerb::Start => may_take_over(),
            // The patch gets only the machines that this caller may patch.
            ScheduleVerb::StartPatch { .. } if present.is_some_and(|schedule| self.has_set(schedule)) => Ok(()),
            ScheduleVerb::StartPatch { .. } | ScheduleVerb::NoteNoWork { .. } | ScheduleVerb::NoteProblem { .. } => {
                Err(AccessRejection::CoordinatorOnly.into())
            }
        }
    }

    /// Somebody else's schedule without machines may be meant for any group.
    fn may_take_over(&self, schedule: &Schedule) -> Verdict {
        self.may_patch_all_of(&schedule.spec)?;
        if self.has_set(schedule) || schedule.machines_in(self.state).next().is_some() {
            Ok(())
        } else {
            self.covers(None)
        }
    }

    fn has_set(&self, schedule: &Schedule) -> bool {
        self.state.identify(schedule.proof, self.state.now) == Ok(self.identity)
    }

    fn may_patch_all_of(&self, spec: &ScheduleSpec) -> Verdict {
        let selected = self.state.nodes.values().filter(|node| spec.selects(node));
        self.may_start_task(JobKind::Patch, selected.map(|node| &node.id))
    }
}
