//! Recovers a journal with damage before its tail, such as a flipped bit or a lost page.
//!
//! A torn tail can be discarded, because the agent acts only after a sync. Damage followed by valid records is
//! different: the agent acted on an event that is now lost. The remaining records give the fence, the releases and
//! whether a step was open. An open step fails without repeating anything, and the operator can retry it.

use bincode::{CodecError, Kind};
use rollcall_ident::{BootId, Fence, ReleaseIdent};
use rollcall_steps::{
    Baseline, Drain, Event, Failure, FailureReason, Hook, Outcome, Phase, ServiceState, StepOpened, StepState,
};

use super::journal::{Record, read_events};

/// The result of reading a journal.
#[derive(Debug)]
pub(super) struct Salvaged {
    /// The journal's events, or their replacement if `is_rewritten` is set.
    pub events: Vec<Event>,
    /// The state after `events`.
    pub state: ServiceState,
    /// The length of the valid prefix in bytes.
    pub valid: usize,
    /// The journal is damaged before its tail. The caller must replace the file with `events`.
    pub is_rewritten: bool,
}

/// Reads a journal that may be damaged. `current` is the release in the backup file `current`.
///
/// # Errors
/// A newer agent wrote the journal.
pub(super) fn read_journal(bytes: &[u8], current: Option<ReleaseIdent>) -> Result<Salvaged, CodecError> {
    let (mut events, valid) = read_events(bytes)?;
    let mut state = ServiceState::default();
    let possible = events.iter().take_while(|event| state.apply(event).is_ok()).count();
    let mut later = events.split_off(possible);
    later.extend(scan_records(&bytes[valid..]));
    if later.is_empty() {
        return Ok(Salvaged { events, state, valid, is_rewritten: false });
    }
    let events = rebuild(&state, &later, current);
    let state = ServiceState::from_events(&events).expect("`rebuild` produces a valid sequence");
    Ok(Salvaged { events, state, valid, is_rewritten: true })
}

/// The highest readable fence in a journal that may be damaged.
pub(super) fn highest_fence_in(bytes: &[u8]) -> Fence {
    let Ok((events, valid)) = read_events(bytes) else { return Fence::default() };
    let fences = events.iter().chain(&scan_records(&bytes[valid..])).map(fence_of).max();
    fences.unwrap_or_default()
}

fn fence_of(event: &Event) -> Fence {
    match event {
        Event::Baseline(baseline) => baseline.fence,
        Event::StepOpened(opened) => opened.fence,
        _ => Fence::default(),
    }
}

/// Scans `bytes` for valid records at any offset.
fn scan_records(bytes: &[u8]) -> Vec<Event> {
    let mut records = Vec::new();
    let mut offset = 0;
    while offset < bytes.len() {
        let read = bincode::decode_envelope(Kind::JOURNAL, &bytes[offset..]).ok().and_then(|envelope| {
            let record: Record = bincode::open(Kind::JOURNAL, &bytes[offset..offset + envelope.consumed]).ok()?;
            Some((record.0, envelope.consumed))
        });
        match read {
            Some((event, consumed)) => {
                records.push(event);
                offset += consumed;
            }
            None => offset += 1,
        }
    }
    records
}

/// What the readable events show about the most recent step.
struct LastStep {
    opened: Option<StepOpened>,
    is_closed: bool,
    is_drained: bool,
    is_to_stay_down: bool,
}

impl LastStep {
    fn of(before: &ServiceState, later: &[Event]) -> Self {
        let step = before.open_step();
        let mut last = Self {
            opened: step.map(|step| step.opened.clone()),
            is_closed: step.is_none(),
            is_drained: step.is_some_and(|step| step.drain_begun),
            is_to_stay_down: before.is_left_down || step.is_some_and(StepState::leaves_service_as_is),
        };
        for event in later {
            match event {
                Event::StepOpened(opened) => {
                    let opened = Some(opened.clone());
                    last = Self { opened, is_closed: false, is_drained: false, ..last };
                }
                Event::StepClosed { .. } => last.is_closed = true,
                // Each of these implies that draining had begun.
                Event::PhaseBegun { phase, .. } | Event::PhaseEnded { phase, .. } if *phase >= Phase::Draining => {
                    last.is_drained = true;
                }
                Event::HookStarted { hook: Hook::Drain | Hook::PreStop, .. } => last.is_drained = true,
                Event::EndOrdered { .. } | Event::LeftDown => last.is_to_stay_down = true,
                Event::NewInstance(_) => last.is_to_stay_down = false,
                _ => {}
            }
        }
        last
    }
}

fn rebuild(before: &ServiceState, later: &[Event], current: Option<ReleaseIdent>) -> Vec<Event> {
    let last = LastStep::of(before, later);
    let started = later.iter().rev().find_map(|event| match event {
        Event::NewInstance(instance) => Some(instance.release.clone()),
        Event::Baseline(baseline) => baseline.current.clone(),
        _ => None,
    });
    let current = started.or(current).or_else(|| before.current.clone());
    let mut installed = before.installed.clone();
    // The current release must have been installed.
    installed.extend(current.clone());
    // An install can be attributed to a release only if its `StepOpened` survived.
    let mut opened: Option<StepOpened> = None;
    for event in later {
        match event {
            Event::Baseline(baseline) => installed.extend(baseline.installed.clone()),
            Event::StepOpened(step) => opened = Some(step.clone()),
            Event::PhaseEnded { phase: Phase::Installing, outcome: Outcome::Done { .. } } => {
                installed.extend(opened.as_ref().map(|opened| opened.to.clone()));
            }
            Event::ReleaseRemoved { release } => {
                installed.remove(release);
            }
            _ => {}
        }
    }
    let fence = later.iter().map(fence_of).max().unwrap_or_default().max(before.fence);
    let previous =
        before.current.clone().filter(|release| Some(release) != current.as_ref()).or(before.previous.clone());
    let was_open = last.opened.filter(|opened| !last.is_closed && opened.fence == fence && !last.is_to_stay_down);
    // A step at or below the baseline's fence cannot be opened, so keep the baseline below the open step's fence.
    let baseline_fence = if was_open.is_some() { Fence(fence.0.saturating_sub(1)) } else { fence };
    let mut events = vec![Event::Baseline(Baseline { fence: baseline_fence, current, previous, installed })];
    if last.is_to_stay_down {
        events.push(Event::LeftDown);
    }
    // The end of a drain may be lost, and `undrain` may always run again.
    let mut drains = later.iter().filter_map(|event| match event {
        Event::LeftDrained(drain) => Some(drain.reason),
        Event::StepOpened(opened) => Some(opened.reason).filter(|reason| reason.is_passive()),
        _ => None,
    });
    let drained = drains.next_back().or(before.drained.map(|drain| drain.reason));
    events.extend(drained.map(|reason| Event::LeftDrained(Drain::begun(reason))));
    if let Some(opened) = was_open {
        events.extend(failed(opened, last.is_drained));
    }
    events
}

/// Returns events that open a step and fail it, for a step whose progress is unknown.
fn failed(opened: StepOpened, is_drained: bool) -> Vec<Event> {
    // This id matches no boot, so no process of the step counts as running.
    let boot_id = BootId([0; 16]);
    let mut events = vec![Event::StepOpened(opened.clone())];
    if is_drained {
        events.push(Event::PhaseBegun { phase: Phase::Preparing, boot_id });
        events.push(Event::PhaseEnded { phase: Phase::Preparing, outcome: Outcome::Forced });
        events.push(Event::PhaseBegun { phase: Phase::Draining, boot_id });
    }
    let mut step = StepState::open(opened);
    for event in &events[1..] {
        step.apply(event).expect("the phases are in order");
    }
    let detail = "this node's journal was damaged in the middle of the step; nothing of it is repeated, and \
                  `rollout retry` begins another attempt"
        .to_owned();
    let failure = Failure { reason: FailureReason::JournalBehind, detail, output: String::new() };
    events.extend(step.failed_where_it_stands(failure, boot_id));
    events
}
