//! A model of a machine whose `install` orders a shutdown in any way, and which may go down at once.

use proptest::prelude::*;
use rollcall_ident::{BootId, Fence, RolloutId};
use rollcall_steps::{
    Action, Event, Facts, Failure, FailureReason, Hook, InstallExit, InstallVerdict, Outcome, Phase, Reason, RunToken,
    ServiceState, Shutdown, ShutdownKind, StepOpened, Wanted, decide, judge_install,
};

const FENCE: Fence = Fence(7);
const MAX_REBOOTS: u32 = 3;

/// One run of the hook.
#[derive(Debug, Clone, Copy)]
struct Run {
    exit: InstallExit,
    shutdown: Shutdown,
    /// The machine goes down before the agent has journalled anything about the run.
    is_cut_short: bool,
}

#[derive(Default)]
struct Machine {
    state: ServiceState,
    boot: u8,
    /// A shutdown will strike, whatever the agent does.
    is_doomed: bool,
    /// A run in this boot has ordered a reboot, or asked for one.
    needs_reboot: bool,
    /// A run has succeeded, and the agent has seen that.
    has_installed: bool,
}

impl Machine {
    fn stopped_for_update() -> Self {
        let mut machine = Self::default();
        machine.append(&Event::StepOpened(StepOpened {
            fence: FENCE,
            attempt: 1,
            rollout: RolloutId(3),
            from: None,
            to: "acme/app/2.0/20260102000000".parse().unwrap(),
            digest: None,
            reason: Reason::Update,
            max_reboots: MAX_REBOOTS,
            reboots: 0,
        }));
        for phase in [Phase::Preparing, Phase::Draining, Phase::Stopping] {
            machine.append(&Event::PhaseBegun { phase, boot_id: machine.boot_id() });
            if phase == Phase::Stopping {
                machine.append(&Event::OldInstanceGone { killed: false });
            }
            machine.append(&Event::PhaseEnded { phase, outcome: Outcome::Done { hook_ran: true } });
        }
        machine
    }

    fn boot_id(&self) -> BootId {
        BootId([self.boot; 16])
    }

    fn append(&mut self, event: &Event) {
        self.state.apply(event).unwrap();
    }

    fn reboot(&mut self) {
        self.boot += 1;
        self.is_doomed = false;
        self.needs_reboot = false;
    }

    fn fail(&mut self, reason: FailureReason) {
        let failure = Failure { reason, detail: String::new(), output: String::new() };
        self.append(&Event::PhaseEnded { phase: Phase::Installing, outcome: Outcome::Failed(failure) });
    }

    fn install(&mut self, Run { exit, shutdown, is_cut_short }: Run) {
        assert!(!self.has_installed, "a finished installation runs again");
        let boot_id = self.boot_id();
        self.append(&Event::PhaseBegun { phase: Phase::Installing, boot_id });
        self.append(&Event::HookStarted { hook: Hook::Install, token: RunToken::default() });
        self.is_doomed = matches!(shutdown, Shutdown::Scheduled(_) | Shutdown::Begun);
        self.needs_reboot = shutdown != Shutdown::None || exit == InstallExit::AsksForReboot;
        let has_succeeded = exit != InstallExit::Failed;
        if is_cut_short || shutdown.interrupts(has_succeeded) {
            assert!(is_cut_short || !has_succeeded, "the exit code of a finished hook is dropped");
            return self.reboot();
        }
        assert!(has_succeeded || shutdown != Shutdown::Begun, "a hook that a shutdown kills gets an outcome");
        self.has_installed = has_succeeded;
        if let Some(event) = shutdown.event(self.state.open_step().unwrap(), boot_id) {
            self.append(&event);
        }
        match judge_install(exit, shutdown) {
            InstallVerdict::Done => {
                self.append(&Event::PhaseEnded { phase: Phase::Installing, outcome: Outcome::Done { hook_ran: true } });
            }
            InstallVerdict::Reboot => self.append(&Event::RebootAsked { boot_id }),
            InstallVerdict::Failed | InstallVerdict::PowerOff => self.fail(FailureReason::HookFailed),
        }
    }
}

fn run() -> impl Strategy<Value = Run> {
    let exits = vec![InstallExit::Succeeded, InstallExit::AsksForReboot, InstallExit::Failed];
    let kinds = [ShutdownKind::Reboot, ShutdownKind::PowerOff];
    let shutdowns = [[Shutdown::None, Shutdown::Begun], kinds.map(Shutdown::Cancelled), kinds.map(Shutdown::Scheduled)];
    (prop::sample::select(exits), prop::sample::select(shutdowns.concat()), any::<bool>())
        .prop_map(|(exit, shutdown, is_cut_short)| Run { exit, shutdown, is_cut_short })
}

proptest! {
    #[test]
    fn install_that_orders_a_reboot_keeps_its_turn_and_starts_after_the_boot(
        mut runs in prop::collection::vec(run(), MAX_REBOOTS as usize + 1),
    ) {
        let mut machine = Machine::stopped_for_update();
        loop {
            let boot_id = machine.boot_id();
            match decide(machine.state.open_step().unwrap(), &Facts { boot_id }, Wanted::NoOrders) {
                Action::Run(Phase::Installing) | Action::Settle(Hook::Install) => {
                    machine.install(runs.pop().expect("max_reboots bounds the runs"));
                }
                Action::Reboot => machine.reboot(),
                Action::RecordReboot { from, asked_for } => machine.append(&Event::Rebooted { from, to: boot_id, asked_for }),
                Action::Fail(_, reason) => machine.fail(reason),
                Action::Run(Phase::Starting) => {
                    prop_assert!(machine.has_installed && !machine.needs_reboot && !machine.is_doomed);
                    break;
                }
                Action::End(_) => {
                    let restarted = ServiceState::from_events(&machine.state.compacted()).unwrap();
                    prop_assert_eq!(restarted.pending_reboot == Some((FENCE, boot_id)), machine.is_doomed);
                    break;
                }
                action => prop_assert!(false, "{action:?}"),
            }
        }
    }
}
