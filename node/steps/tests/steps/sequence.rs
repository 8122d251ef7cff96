//! The orders and reports that [`Sequence`] derives for a node with the services `web` and `db`.

use rollcall_ident::{BootId, Fence};
use rollcall_steps::{
    Action, Baseline, Event, Facts, Failure, FailureReason, GroupOrders, Health, LockAnswer, LockCall, LockCallState,
    LockOrder, LockPhase, LockProgress, MachineOrders, Member, Outcome, Sequence, ServiceOrder, ServiceState, Stage,
    decide, wanted,
};

const BOOT: BootId = BootId([1; 16]);
const WEB: usize = 0;
const DB: usize = 1;

/// A node whose hooks end at once.
struct Node {
    sequence: Sequence,
    /// The service whose `drain` fails.
    failing: Option<usize>,
    /// The checks before commit point B do not end.
    has_slow_checks: bool,
}

impl Node {
    fn new() -> Self {
        let members = ["web", "db"].map(|name| {
            let current = format!("acme/{name}/1.0/20260101000000").parse().ok();
            let state = ServiceState::from_events(&[Event::Baseline(Baseline { current, ..Baseline::default() })]);
            let orders = Some(GroupOrders { are_current: true, ..GroupOrders::default() });
            Member {
                orders,
                health: Health::Healthy,
                ..Member::new(format!("{name}.main").parse().unwrap(), state.unwrap())
            }
        });
        let mut node = Self {
            sequence: Sequence { members: members.into(), ..Sequence::new(BOOT) },
            failing: None,
            has_slow_checks: false,
        };
        node.begin_turn(7);
        node
    }

    fn begin_turn(&mut self, id: u64) {
        self.sequence.lock_call = Some(LockCall {
            id,
            purpose: String::new(),
            skips_drain: false,
            state: LockCallState::Asking,
            detail: String::new(),
        });
    }

    fn set_turn(&mut self, state: LockCallState) {
        self.sequence.lock_call.as_mut().unwrap().state = state;
    }

    /// Orders the turn to `stage`, under a fence that equals its id. Returns the hooks that then run.
    fn order(&mut self, stage: Stage) -> Vec<String> {
        let id = self.sequence.lock_call.as_ref().unwrap().id;
        let (fence, phase, waiting_on) = (Fence(id), LockPhase::Held(stage), String::new());
        let lock =
            LockOrder { id, phase, fence, waiting_on, is_overdue: false, is_blocked: false, is_uncovered: false };
        let order = ServiceOrder::new(fence, stage);
        let services = self.sequence.members.iter().map(|it| (it.group.clone(), order)).collect();
        self.sequence.machine = Some(MachineOrders { lock: Some(lock), services, restored_at: Fence(0) });
        self.run()
    }

    /// Gives each service a chance to act, in the order that is hardest for the rule under test.
    fn run(&mut self) -> Vec<String> {
        let mut hooks = Vec::new();
        for index in [DB, WEB, WEB, DB].repeat(10) {
            let events = self.next_events(index, &mut hooks);
            events.iter().for_each(|event| self.sequence.members[index].state.apply(event).unwrap());
            if !self.has_slow_checks {
                self.check(index);
            }
        }
        hooks
    }

    /// Takes the check before commit point B. Returns whether it was due.
    fn check(&mut self, index: usize) -> bool {
        let due = self.sequence.check_due(&self.sequence.members[index].group);
        let member = &mut self.sequence.members[index];
        member.checked_after = due.or(member.checked_after);
        due.is_some()
    }

    fn next_events(&self, index: usize, hooks: &mut Vec<String>) -> Vec<Event> {
        let (orders, member) = (self.sequence.orders_for(index).unwrap(), &self.sequence.members[index]);
        let Some(step) = member.state.open_step() else {
            if member.state.drained.is_some() && orders.allow_undrain() {
                hooks.push(format!("{} undrain", member.group));
                return vec![Event::Undrained];
            }
            return orders.step.map(|step| Event::StepOpened(step.opened)).into_iter().collect();
        };
        match decide(step, &Facts { boot_id: BOOT }, wanted(step, Some(&orders), member.state.fence)) {
            Action::Run(phase) => {
                hooks.push(format!("{} {}", member.group, phase.name()));
                let failure = Failure {
                    reason: FailureReason::HookFailed,
                    detail: "no replica".to_owned(),
                    output: String::new(),
                };
                let fails = self.failing == Some(index) && phase.name() == "draining";
                let outcome = if fails { Outcome::Failed(failure) } else { Outcome::Done { hook_ran: true } };
                vec![Event::PhaseBegun { phase, boot_id: BOOT }, Event::PhaseEnded { phase, outcome }]
            }
            Action::End(ending) => vec![
                Event::EndBegun { ending, boot_id: BOOT },
                Event::StepClosed { ending, timings: Default::default() },
            ],
            _ => Vec::new(),
        }
    }

    fn progress(&self) -> Option<LockProgress> {
        self.sequence.claim().map(|claim| claim.progress)
    }

    fn run_command(&mut self) {
        for stage in [Stage::Ready, Stage::Drain, Stage::Act] {
            self.order(stage);
        }
        self.set_turn(LockCallState::Ended);
    }
}

#[test]
fn services_drain_in_order_and_undrain_in_reverse() {
    let mut node = Node::new();
    assert_eq!(node.order(Stage::Ready), ["web.main preparing", "db.main preparing"]);
    assert_eq!(node.progress(), Some(LockProgress::Prepared));
    assert_eq!(node.order(Stage::Drain), ["web.main draining", "db.main draining"]);
    assert_eq!((node.progress(), node.sequence.answer()), (Some(LockProgress::Drained), None));
    assert!(node.order(Stage::Act).is_empty());
    assert_eq!(node.sequence.answer(), Some(LockAnswer::Run(Fence(7))));
    node.set_turn(LockCallState::Ended);
    assert!(node.order(Stage::Verify).is_empty());
    assert_eq!(node.progress(), None);
    assert_eq!(node.order(Stage::Undrain), ["db.main undrain", "web.main undrain"]);
    assert_eq!((node.progress(), node.sequence.trouble()), (None, None));
}

#[test]
fn command_waits_for_the_drain_of_a_service_that_started_late() {
    let mut node = Node::new();
    node.sequence.members[DB].is_up = false;
    node.order(Stage::Ready);
    assert_eq!(node.order(Stage::Drain), ["web.main draining"]);
    node.sequence.members[DB].is_up = true;
    let opened = node.sequence.orders_for(DB).unwrap().step.unwrap().opened;
    node.sequence.members[DB].state.apply(&Event::StepOpened(opened)).unwrap();
    let machine = node.sequence.machine.as_mut().unwrap();
    machine.lock.as_mut().unwrap().phase = LockPhase::Held(Stage::Act);
    machine.services.values_mut().for_each(|order| order.stage = Stage::Act);
    assert_eq!(node.sequence.answer(), None);
    node.run();
    assert_eq!(node.sequence.answer(), Some(LockAnswer::Run(Fence(7))));
}

#[test]
fn lock_asks_for_commit_point_b_after_a_check_of_each_service() {
    let mut node = Node { has_slow_checks: true, ..Node::new() };
    node.order(Stage::Ready);
    assert!(!node.check(WEB), "it has not drained");
    node.order(Stage::Drain);
    assert!(node.check(WEB));
    assert_eq!(node.progress(), Some(LockProgress::Prepared));
    let has_drained = |node: &Node| node.sequence.report().unwrap().services.iter().all(|it| it.is_done);
    assert!(!has_drained(&node));

    node.sequence.members[DB].health = Health::Critical;
    assert!(node.check(DB));
    assert_eq!(node.progress(), Some(LockProgress::Drained), "a failed check is no veto");
    assert!(has_drained(&node));
    assert!(!node.check(WEB));
}

#[test]
fn late_drain_needs_new_checks() {
    let mut node = Node::new();
    node.sequence.members[DB].is_up = false;
    node.order(Stage::Ready);
    node.order(Stage::Drain);
    node.has_slow_checks = true;
    node.sequence.members[DB].is_up = true;
    assert_eq!(node.run(), ["db.main preparing", "db.main draining"]);
    assert_eq!(node.progress(), Some(LockProgress::Prepared));
    assert!(node.check(WEB) && node.check(DB));
    assert_eq!(node.progress(), Some(LockProgress::Drained));
}

#[test]
fn failed_drain_refuses_the_command_and_is_undone() {
    let mut node = Node { failing: Some(WEB), ..Node::new() };
    node.order(Stage::Ready);
    assert_eq!(node.order(Stage::Drain), ["web.main draining"]);
    assert!(matches!(node.sequence.answer(), Some(LockAnswer::Refused(why)) if why.ends_with("no replica")));
    node.set_turn(LockCallState::Withdrawn);
    assert_eq!(node.progress(), None);
    assert_eq!(node.order(Stage::Undrain), ["web.main undrain"]);
}

#[test]
fn service_that_is_not_running_is_neither_drained_nor_undrained() {
    let mut node = Node::new();
    node.sequence.members[WEB].is_up = false;
    node.run_command();
    assert_eq!(node.order(Stage::Undrain), ["db.main undrain"]);
}

#[test]
fn repair_skips_the_hooks_of_the_broken_service_only() {
    let mut node = Node::new();
    node.run_command();
    node.order(Stage::Verify);
    assert!(!node.sequence.may_begin_turn());
    node.sequence.members[WEB].health = Health::Critical;
    assert!(node.sequence.may_begin_turn());
    node.begin_turn(9);
    assert_eq!([node.order(Stage::Ready), node.order(Stage::Drain)], [["db.main preparing"], ["db.main draining"]]);
    assert_eq!(node.progress(), Some(LockProgress::Drained));
}

#[test]
fn drain_and_pending_reboot_survive_the_compaction_of_the_journal() {
    let mut node = Node::new();
    node.run_command();
    let state = &mut node.sequence.members[WEB].state;
    state.apply(&Event::RebootPending(Some((Fence(7), BOOT)))).unwrap();
    *state = ServiceState::from_events(&state.compacted()).unwrap();
    assert_eq!(node.sequence.report().unwrap().pending_reboot, Fence(7));
    node.sequence.boot_id = BootId([2; 16]);
    assert_eq!(node.sequence.report().unwrap().pending_reboot, Fence(0));
    assert_eq!(node.order(Stage::Undrain), ["db.main undrain", "web.main undrain"]);
}

#[test]
fn reboot_drains_the_others_although_the_cluster_has_not_ordered_it() {
    let mut node = Node::new();
    (node.sequence.lock_call, node.sequence.machine) = (None, Some(MachineOrders::default()));
    (node.sequence.members[WEB].needs_machine, node.sequence.members[WEB].state.fence) = (true, Fence(5));
    assert_eq!(node.sequence.drained_for_reboot(), None);
    assert!(node.run().contains(&"db.main draining".to_owned()));
    assert_eq!(node.sequence.drained_for_reboot(), Some(Ok(())));
    node.sequence.members[WEB].needs_machine = false;
    assert_eq!(node.run(), ["db.main undrain"]);
}
