//! The state of one service on this node, folded from its whole journal: its releases, the highest fence, the step.

use std::collections::BTreeSet;

use rollcall_ident::{BootId, Fence, ReleaseIdent};

use crate::{Baseline, Drain, Ending, Event, Hook, Impossible, Outcome, Phase, Status, StepOpened, StepState};

/// One service, folded from its journal.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ServiceState {
    /// The highest fence in the journal.
    pub fence: Fence,
    /// The release that runs, or would be started. It changes when starting begins, and in a swap of hooks.
    pub current: Option<ReleaseIdent>,
    /// The previous release, which stays on disk.
    pub previous: Option<ReleaseIdent>,
    /// Releases whose `install` has succeeded here.
    pub installed: BTreeSet<ReleaseIdent>,
    /// Orders ended a step after the stop. The service stays down until another step starts it or fails.
    pub is_left_down: bool,
    /// Set from the start of `drain` until `undrain` has succeeded, across steps and reboots.
    pub drained: Option<Drain>,
    /// The step that last ordered a reboot, and the boot that it is to end.
    pub pending_reboot: Option<(Fence, BootId)>,
    /// The last step, open or closed.
    pub step: Option<StepState>,
}

/// Why an ordered step cannot be opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum OpenRefusal {
    /// A higher fence was seen on this node.
    #[error("fence {ordered} is below {highest}, the highest that this node has seen")]
    StaleFence {
        /// The order's fence.
        ordered: Fence,
        /// The node's highest fence.
        highest: Fence,
    },
    /// The step with this fence is over.
    #[error("the step with fence {fence} is over on this node")]
    AlreadyClosed {
        /// Its fence.
        fence: Fence,
    },
}

impl ServiceState {
    /// Folds a journal.
    ///
    /// # Errors
    /// [`Impossible`] for an invalid sequence of events.
    pub fn from_events<'a>(events: impl IntoIterator<Item = &'a Event>) -> Result<Self, Impossible> {
        let mut state = Self::default();
        events.into_iter().try_for_each(|event| state.apply(event))?;
        Ok(state)
    }

    /// The step, if one is open.
    #[must_use]
    pub fn open_step(&self) -> Option<&StepState> {
        self.step.as_ref().filter(|step| !step.is_closed())
    }

    /// Whether an installation has begun, and has no outcome yet.
    #[must_use]
    pub fn is_installing(&self) -> bool {
        self.step.as_ref().is_some_and(|step| matches!(step.status, Status::Begun { phase: Phase::Installing, .. }))
    }

    /// Whether the stopping phase runs `post-stop`. It does not if an earlier step left the service down and already ran
    /// it. A `pre-stop` record shows that there was a process before an agent crash.
    #[must_use]
    pub fn owes_post_stop(&self, found_process: bool) -> bool {
        let ran_pre_stop = self.open_step().is_some_and(|step| step.hooks_started.contains(&Hook::PreStop));
        found_process || ran_pre_stop || !self.is_left_down
    }

    /// Folds one event.
    ///
    /// # Errors
    /// [`Impossible`] if the event is invalid here. The state is then unchanged.
    pub fn apply(&mut self, event: &Event) -> Result<(), Impossible> {
        match event {
            Event::Baseline(baseline) => self.apply_baseline(baseline, event)?,
            Event::StepOpened(opened) => self.apply_opened(opened, event)?,
            Event::LeftDown if self.step.is_some() => return Err(self.impossible(event)),
            Event::LeftDown => self.is_left_down = true,
            Event::ReleaseRemoved { release } => {
                self.step.iter_mut().try_for_each(|step| step.apply(event))?;
                self.installed.remove(release);
            }
            Event::LeftDrained(drain) => {
                self.step.iter_mut().try_for_each(|step| step.apply(event))?;
                self.drained = Some(*drain);
            }
            Event::HooksSwapped(_) if self.open_step().is_some() => return Err(self.impossible(event)),
            Event::HooksSwapped(release) => {
                self.installed.insert(release.bare());
                self.previous = self.current.replace(release.clone());
            }
            Event::Undrained => self.drained = None,
            Event::RebootPending(pending) => self.pending_reboot = *pending,
            event => self.apply_to_step(event)?,
        }
        Ok(())
    }

    fn apply_to_step(&mut self, event: &Event) -> Result<(), Impossible> {
        let Some(step) = self.step.as_mut() else { return Err(self.impossible(event)) };
        let was_switched = step.switched;
        step.apply(event)?;
        let (to, reason) = (step.opened.to.clone(), step.opened.reason);
        match event {
            Event::PhaseBegun { phase: Phase::Draining | Phase::Stopping, .. } => {
                self.drained = Some(Drain::begun(reason))
            }
            Event::PhaseEnded { phase: Phase::Draining, outcome: Outcome::Done { .. } } if reason.is_passive() => {
                self.drained = Some(Drain { is_complete: true, ..Drain::begun(reason) });
            }
            Event::StepClosed { ending, .. } if !reason.is_passive() => {
                self.drained.take_if(|_| step.undrains());
                if step.stop_begun || *ending == Ending::Failed {
                    self.is_left_down = step.leaves_service_as_is();
                }
            }
            _ => {}
        }
        if step.installed {
            // A new configuration does not need a new installation.
            self.installed.insert(to.bare());
        }
        if step.switched && !was_switched && self.current.as_ref() != Some(&to) {
            self.previous = self.current.replace(to);
        }
        Ok(())
    }

    fn impossible(&self, event: &Event) -> Impossible {
        Impossible { status: self.step.as_ref().map(|step| step.status.clone()), event: format!("{event:?}") }
    }

    fn apply_baseline(&mut self, baseline: &Baseline, event: &Event) -> Result<(), Impossible> {
        if *self != Self::default() {
            return Err(self.impossible(event));
        }
        let Baseline { fence, current, previous, installed } = baseline.clone();
        *self = Self { fence, current, previous, installed, ..Self::default() };
        Ok(())
    }

    /// INVARIANT: the fences of a journal rise strictly, except that a retry may be a new attempt under the same grant.
    fn apply_opened(&mut self, opened: &StepOpened, event: &Event) -> Result<(), Impossible> {
        if self.open_step().is_some() || check_open(self, self.fence, opened.fence, opened.attempt).is_err() {
            return Err(self.impossible(event));
        }
        self.fence = opened.fence;
        self.step = Some(StepState::open(opened.clone()));
        Ok(())
    }

    /// The events that start a compacted journal.
    #[must_use]
    pub fn compacted(&self) -> Vec<Event> {
        let baseline = Baseline {
            fence: self.fence,
            current: self.current.clone(),
            previous: self.previous.clone(),
            installed: self.installed.clone(),
        };
        let left_down = self.is_left_down.then_some(Event::LeftDown);
        let reboot = self.pending_reboot.map(|pending| Event::RebootPending(Some(pending)));
        [Some(Event::Baseline(baseline)), left_down, self.drained.map(Event::LeftDrained), reboot]
            .into_iter()
            .flatten()
            .collect()
    }
}

/// Checks that a step may be opened. `highest` is the highest fence across the node's services. A node holds at most
/// one token, so any lower fence is stale.
///
/// # Errors
/// [`OpenRefusal`] says why not.
pub fn check_open(state: &ServiceState, highest: Fence, fence: Fence, attempt: u32) -> Result<(), OpenRefusal> {
    if fence < highest {
        return Err(OpenRefusal::StaleFence { ordered: fence, highest });
    }
    match &state.step {
        Some(step) if step.opened.fence == fence && step.opened.attempt >= attempt => {
            Err(OpenRefusal::AlreadyClosed { fence })
        }
        // The baseline of a compacted or salvaged journal covers this fence. Only a later attempt can be new.
        None if state.fence == fence && fence != Fence::default() && attempt <= 1 => {
            Err(OpenRefusal::AlreadyClosed { fence })
        }
        _ => Ok(()),
    }
}
