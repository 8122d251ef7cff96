//! Records what has caused a pause.

use rollcall_ident::{Feature, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::Reason;
use crate::model::history::Event;
use crate::model::state::{PauseCause, PauseOrigin, RolloutOf};
use crate::model::task::StepChange;
use crate::rules::gates::waiting::away_members;

impl Transition<'_> {
    /// ORDER: after the event that tells of the trouble, and before the pause gives any turn back.
    pub(in crate::apply) fn note_pause_origin<Of: RolloutOf>(&mut self, id: RolloutId, cause: PauseCause) {
        if !self.state.has(Feature::PauseOrigins) {
            return;
        }
        let work = &Of::table(self.state)[&id];
        let blank = PauseOrigin { at: self.now, node: None, detail: Reason::default(), waiting: None };
        let of_member = |(node, detail)| PauseOrigin { node: Some(self.state.name_of(node)), detail, ..blank.clone() };
        let mut latest_events = self.events.iter().rev().filter(|event| event.rollout() == Some(id));
        let origin = match cause {
            PauseCause::MemberUnhealthy | PauseCause::FailureRatio | PauseCause::RollbackFailed => {
                latest_events.find_map(member_gone_bad).map(of_member)
            }
            PauseCause::NodeAway => {
                let in_flight = work.in_flight.values().copied().find(|node| !self.is_connected(*node));
                let queued = || away_members(self.state, self.state.rollouts.get(&id)?).first().copied();
                in_flight.or_else(queued).map(|node| of_member((node, Reason::default())))
            }
            PauseCause::ProgressDeadline => {
                work.waiting.as_ref().map(|waiting| PauseOrigin { waiting: Some(waiting.on.clone()), ..blank.clone() })
            }
            // The steps, the alerts and the operator's command keep these.
            PauseCause::Operator
            | PauseCause::StepFailed
            | PauseCause::ServiceKilled
            | PauseCause::AlertFiring
            | PauseCause::StarterRemoved
            | PauseCause::NoWayBack => None,
        };
        if let Some((origin, work)) = origin.zip(Of::table_mut(self.state).get_mut(&id)) {
            work.pause_origins.insert(cause, origin);
        }
    }
}

fn member_gone_bad(event: &Event) -> Option<(NodeId, Reason)> {
    if let Event::MemberWentBad { node, detail, .. } = event {
        return Some((*node, detail.clone()));
    }
    let Event::Task(event) = event else { return None };
    let (node, _, StepChange::WentBad(detail)) = event.step()? else { return None };
    Some((node, detail.clone()))
}
