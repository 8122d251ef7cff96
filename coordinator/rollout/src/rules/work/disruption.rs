//! How far each service of a disruption may go, and what the disruption waits for.

use rollcall_ident::{GroupName, NodeId, Revision};

use crate::model::answer::{Cause, Reason};
use crate::model::disruption::{Disruption, Soak, Stage};
use crate::model::state::{Node, State};

impl Disruption {
    /// The stage of a passive service, or `None` if the record asks nothing of it.
    pub(crate) fn stage_of(&self, node: &Node, group: &GroupName) -> Option<Stage> {
        node.services.get(group).filter(|service| service.release.is_some() && !self.updates(group))?;
        if self.works_on(group) && self.stage <= Stage::Verify {
            return Some(self.stage);
        }
        Some(if self.services.get(group)?.soak.has_passed() && !node.is_returning() {
            Stage::Undrain
        } else {
            Stage::Verify
        })
    }

    /// What the work waits for in its passive services. After the work, what the record waits for.
    pub(crate) fn waits_for(&self, node: &Node) -> Option<Reason> {
        match (&self.awaited, self.stage) {
            (Some(hook), stage) => Some(hook_of(&hook.group, stage, &hook.says)),
            (None, Stage::Ready | Stage::Drain | Stage::Act) => None,
            (None, _) if self.awaits_reboot && self.is_work_over() => Some(Cause::RebootPending.into()),
            (None, stage) => {
                let open = self.services.iter().filter(|(group, service)| {
                    let is_due = !service.soak.has_passed() || (stage != Stage::Verify && !service.is_back(node));
                    is_due && (stage == Stage::Ended || (self.awaits(group, service) && !self.updates(group)))
                });
                let (group, _) = open.min_by_key(|(_, it)| (it.soak != Soak::NotBegun, it.undrain_says.is_empty()))?;
                Some(self.waits_for_service(node, group))
            }
        }
    }

    /// What an affected service still lacks.
    pub(crate) fn waits_for_service(&self, node: &Node, group: &GroupName) -> Reason {
        let service = &self.services[group];
        let detail = node.services.get(group).map(|it| it.health_detail.causes());
        match service.soak {
            Soak::NotBegun => Cause::NotHealthyYet { group: group.clone() }.because(detail.unwrap_or_default()),
            Soak::NotNeeded | Soak::Complete if service.lacks_undrain_proof() => {
                Cause::UndrainUnconfirmed { group: group.clone() }.into()
            }
            Soak::NotNeeded | Soak::Complete => hook_of(group, Stage::Undrain, &service.undrain_says),
            Soak::FirstCheck(_) | Soak::Running(_) | Soak::LastCheck(_) => Cause::Soaks { group: group.clone() }.into(),
        }
    }
}

impl State {
    /// The open request of the node's step for a health check of its neighbour in `group`.
    pub(crate) fn neighbour_request(&self, node: NodeId, group: &GroupName) -> Option<Revision> {
        self.step_in(self.work_of(node)?, node)?.neighbours.get(group)?.soak.request()
    }
}

fn hook_of(group: &GroupName, stage: Stage, says: &str) -> Reason {
    Cause::HookOf { hook: stage.hook().to_owned(), group: group.clone() }.because(Reason::from(says).causes())
}
