//! Who may change a schedule: whoever may patch its machines. To set an exclusive one, they need a run's rights there.
//! Its setter may always remove it, or replace it with one whose machines they may patch.

use rollcall_ident::Feature;

use super::Identity;
use super::authorize::{Rules, Verdict};
use crate::model::access::{AccessRejection, Proof, Role};
use crate::model::schedule::{Schedule, ScheduleCommand, ScheduleSpec, ScheduleVerb};
use crate::model::task::JobKind;

impl Rules<'_> {
    pub(super) fn may_change_schedule(&self, ScheduleCommand { name, verb }: &ScheduleCommand) -> Verdict {
        let present = self.state.schedules.get(name);
        let may_take_over = || present.map_or_else(|| self.may_operate([]), |schedule| self.may_take_over(schedule));
        let may_end = || match present {
            Some(schedule) if self.owns(schedule) => self.may_operate([]),
            _ => may_take_over(),
        };
        let is_setter = || present.is_some_and(|schedule| self.has_set(schedule));
        match verb {
            ScheduleVerb::Set(spec) | ScheduleVerb::SetWithPing(spec, _) => {
                // As with a receiver, the peers would call an address of the caller's choice.
                if matches!(verb, ScheduleVerb::SetWithPing(_, Some(_))) {
                    self.identity.require(Role::Admin)?;
                }
                let kind = if spec.is_exclusive { JobKind::Run } else { JobKind::Patch };
                // A follower reads their versions, and may upgrade a group that has members there.
                spec.stagings(self.state)
                    .try_for_each(|staging| self.may_start_on_all_of(&staging.spec, JobKind::Patch))?;
                self.may_start_on_all_of(spec, kind).and_then(|()| may_end())
            }
            ScheduleVerb::Remove => may_end(),
            ScheduleVerb::Start => may_take_over(),
            // The patch gets only the machines that this caller may patch.
            ScheduleVerb::StartPatch { .. } if is_setter() => Ok(()),
            ScheduleVerb::StartUpgrade(planned) if is_setter() => self.may_upgrade(&planned.upgrade),
            ScheduleVerb::StartPatch { .. }
            | ScheduleVerb::StartUpgrade(_)
            | ScheduleVerb::NoteGroup { .. }
            | ScheduleVerb::NoteNoWork { .. }
            | ScheduleVerb::NoteVersions { .. }
            | ScheduleVerb::NoteOffers { .. }
            | ScheduleVerb::NoteDependents { .. }
            | ScheduleVerb::NotePing { .. }
            | ScheduleVerb::NoteScans { .. }
            | ScheduleVerb::NoteProblem { .. } => Err(AccessRejection::CoordinatorOnly.into()),
        }
    }

    /// Somebody else's schedule without machines may be meant for any group.
    fn may_take_over(&self, schedule: &Schedule) -> Verdict {
        self.may_start_on_all_of(&schedule.spec, JobKind::Patch)?;
        if self.has_set(schedule) || schedule.machines_in(self.state).next().is_some() {
            Ok(())
        } else {
            self.covers(None)
        }
    }

    /// Whether the caller has set it. A person may have done that with a key that was revoked since.
    fn owns(&self, schedule: &Schedule) -> bool {
        let is_same_person = matches!(
            (self.identity, schedule.proof),
            (Identity::User { name, .. }, Proof::Key(_)) if name.as_str() == schedule.set_by.0
        );
        self.state.has(Feature::OwnSchedules) && (is_same_person || self.has_set(schedule))
    }

    fn has_set(&self, schedule: &Schedule) -> bool {
        self.state.identify(schedule.proof, self.state.now) == Ok(self.identity)
    }

    fn may_start_on_all_of(&self, spec: &ScheduleSpec, kind: JobKind) -> Verdict {
        let selected = self.state.nodes.values().filter(|node| spec.matches(node));
        self.may_start_task(kind, selected.map(|node| &node.id))
    }
}
