//! Looks at the machines between ticks, and tells the judge what has really changed.

use std::cell::RefCell;
use std::rc::Rc;

use rollcall_ident::Fence;

use crate::groups::GROUPS;
use crate::judge::{Condition, Culprit, Judge, NO_GROUP, PatchLevel};
use crate::nights::Harm;
use crate::node::Machine;

/// What was last seen of each machine's services.
#[derive(Default)]
pub(crate) struct Observer {
    services: Vec<[Seen; NO_GROUP + 1]>,
    systems: Vec<SeenSystem>,
}

/// What was last seen of a machine in a run with tasks.
#[derive(Default)]
struct SeenSystem {
    level: Option<PatchLevel>,
    /// The grant of the last `node drain` that has succeeded.
    drained_under: Option<Fence>,
}

#[derive(Clone, Copy, Default)]
struct Seen {
    condition: Condition,
    is_stopped: bool,
}

impl Observer {
    /// If `depends_on_neighbours`, a stopped service also makes the checks of the other members of its group fail.
    pub fn observe(&mut self, machines: &[Rc<RefCell<Machine>>], judge: &Judge, depends_on_neighbours: bool) {
        self.services.resize_with(machines.len(), Default::default);
        self.systems.resize_with(machines.len(), Default::default);
        for (machine, seen) in machines.iter().zip(&mut self.systems).filter(|(it, _)| it.borrow().has_joined) {
            seen.observe(&mut machine.borrow_mut(), judge);
        }
        let now_ms = judge.now_ms();
        let has_stopped: [bool; GROUPS.len()] =
            std::array::from_fn(|group| self.services.iter().any(|seen| seen[group].is_stopped));
        for (machine, seen) in
            machines.iter().zip(&mut self.services).filter(|(machine, _)| machine.borrow().has_joined)
        {
            let machine = &mut *machine.borrow_mut();
            machine.command.take_if(|(_, ends_at_ms)| *ends_at_ms <= now_ms);
            if machine.services.is_empty() {
                let condition = Condition { works: true, passes: true, taken_under: machine.taken_by() };
                tell(judge, NO_GROUP, &machine.name, &mut seen[NO_GROUP], Seen { condition, is_stopped: false });
            }
            for (group, service) in machine.services.iter().enumerate() {
                let service = &mut *service.borrow_mut();
                if let Some((task, _)) = service.breaks_later.take_if(|(_, at_ms)| *at_ms <= now_ms)
                    && service.break_running()
                {
                    judge.count("services that a run breaks later");
                    judge.for_group(group).broken_by(&machine.name, Culprit::Run(task));
                }
                service.misses_neighbour = depends_on_neighbours && has_stopped[group];
                let condition = Condition {
                    passes: service.is_well(now_ms),
                    works: service.works(now_ms),
                    taken_under: service.traffic.drained_by.max(machine.taken_by()),
                };
                let now = Seen { condition, is_stopped: service.process.is_none() };
                tell(judge, group, &machine.name, &mut seen[group], now);
            }
        }
    }
}

impl SeenSystem {
    fn observe(&mut self, machine: &mut Machine, judge: &Judge) {
        let pids = machine.pids();
        let Some(system) = &mut machine.system else { return };
        system.advance(judge.now_ms(), pids);
        let has_changed = system.follow_defect(judge.now_ms(), pids);
        let harm = system.harm();
        let level = PatchLevel { installed: system.installed, in_use: system.in_use(pids) };
        if self.level.replace(level) != Some(level) {
            judge.patched_to(&machine.name, level);
        }
        if has_changed {
            judge.suffers_from(&machine.name, harm.map(|(_, patch)| patch));
            let service = &mut *machine.services[0].borrow_mut();
            service.has_bad_package = harm.is_some_and(|(harm, _)| harm.breaks_service());
            if let Some((Harm::ServiceLater, patch)) = harm.filter(|_| service.process.is_some()) {
                judge.for_group(0).broken_by(&machine.name, Culprit::Run(patch));
            }
        }
        // The operator may now switch the machine off.
        if let Some(fence) = judge.drained_under(&machine.name).filter(|fence| Some(*fence) > self.drained_under) {
            self.drained_under = Some(fence);
            judge.count("nodes drained");
            machine.show_disturbance(judge, fence, |_| true, false);
        }
    }
}

fn tell(judge: &Judge, group: usize, node: &str, seen: &mut Seen, now: Seen) {
    let before = std::mem::replace(seen, now);
    if before.condition != now.condition {
        judge.for_group(group).observed(node, now.condition);
    }
    if before.is_stopped != now.is_stopped {
        judge.for_group(group).turns(|turns, at_ms| {
            turns.runs(node, !now.is_stopped, at_ms);
            None
        });
    }
}
