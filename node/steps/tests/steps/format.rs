//! Golden bytes of journal records. Journals are stored on disks, so released bytes never change.

use std::fmt::Write as _;

use bincode::Kind;
use rollcall_ident::{BootId, Digest, Fence, RolloutId};
use rollcall_steps::{
    Baseline, Drain, Ending, Event, Failure, FailureReason, Hook, Instance, Outcome, Phase, Reason, RunToken,
    StepOpened, Timings,
};

/// Written by version 0.1.0. Each line holds a record's bytes and its debug form.
const RECORDED: &str = include_str!("../format_1.txt");

const BOOT: BootId = BootId([1; 16]);

const PHASES: [Phase; 7] = [
    Phase::Preparing,
    Phase::Draining,
    Phase::Stopping,
    Phase::Installing,
    Phase::Rebooting,
    Phase::Starting,
    Phase::Verifying,
];

const REASONS: [FailureReason; 11] = [
    FailureReason::HookFailed,
    FailureReason::HookTimeout,
    FailureReason::HookNotExecutable,
    FailureReason::StopFailed,
    FailureReason::CrashLoop,
    FailureReason::MaxReboots,
    FailureReason::PackageUnavailable,
    FailureReason::OutcomeUnknown,
    FailureReason::Io,
    FailureReason::JournalBehind,
    FailureReason::RebootFailed,
];

fn samples() -> Vec<Event> {
    let release = |version| format!("acme/app/{version}/20260101000000").parse().unwrap();
    let opened = |reason| {
        Event::StepOpened(StepOpened {
            fence: Fence(7),
            attempt: 1,
            rollout: RolloutId(3),
            from: Some(release("1.0")),
            to: release("2.0"),
            digest: Some(Digest([9; 32])),
            reason,
            max_reboots: 3,
            reboots: 0,
        })
    };
    let baseline = Baseline {
        fence: Fence(300),
        current: Some(release("2.0")),
        previous: None,
        installed: [release("1.0"), release("2.0")].into(),
    };
    let timings = Timings { total_us: 5_000_000, hooks_us: 20_000, service_us: 300_000, soak_us: 4_000_000 };
    let instance = Instance { pid: 4711, start_time: 123_456, boot_id: BOOT, release: release("2.0") };
    let mut events = vec![
        Event::Baseline(baseline),
        Event::OldInstanceGone { killed: true },
        Event::RebootAsked { boot_id: BOOT },
        Event::Rebooted { from: BOOT, to: BootId([2; 16]), asked_for: true },
        Event::NewInstance(instance),
        Event::Reported { count: 5 },
        Event::ReleaseRemoved { release: release("1.0") },
        Event::LeftDown,
    ];
    events.extend([Reason::Update, Reason::Rollback, Reason::CatchUp].map(opened));
    events.extend(PHASES.map(|phase| Event::PhaseBegun { phase, boot_id: BOOT }));
    // `preflight` is never journalled.
    let hooks =
        Hook::ALL.into_iter().filter(|hook| !matches!(hook, Hook::Preflight | Hook::SwitchOver | Hook::Finalize));
    events.extend(hooks.clone().map(|hook| Event::HookStarted { hook, token: RunToken([4; 16]) }));
    events.extend(hooks.map(|hook| Event::HookEnded { hook }));
    let failed =
        |reason| Outcome::Failed(Failure { reason, detail: "why".to_owned(), output: "last words".to_owned() });
    let outcomes = REASONS.map(failed).into_iter().chain([Outcome::Done { hook_ran: true }, Outcome::Forced]);
    events.extend(outcomes.map(|outcome| Event::PhaseEnded { phase: Phase::Installing, outcome }));
    for ending in [Ending::Finished, Ending::Failed, Ending::TurnedBack, Ending::Withdrawn] {
        events.push(Event::EndBegun { ending, boot_id: BOOT });
        events.push(Event::StepClosed { ending, timings });
        events.push(Event::EndOrdered { ending });
    }
    events
}

#[test]
fn records_of_format_1_are_read_and_written_as_before() {
    let mut written = String::new();
    for event in samples() {
        let hex: String = bincode::seal(Kind::JOURNAL, &event).iter().map(|byte| format!("{byte:02x}")).collect();
        writeln!(written, "{hex} {event:?}").unwrap();
    }
    if std::env::var_os("RECORD_FORMAT").is_some() {
        print!("{written}");
    }
    for (written, recorded) in written.lines().zip(RECORDED.lines()) {
        assert_eq!(written, recorded);
        let hex = recorded.split_once(' ').unwrap().0;
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
        let event: Event = bincode::open(Kind::JOURNAL, &bytes).unwrap();
        assert!(recorded.ends_with(&format!(" {event:?}")), "{recorded}: {event:?}");
    }
    assert_eq!(written.lines().count(), RECORDED.lines().count());
}

/// Only a cluster at feature level 2 refuses reboots, so version 0.1.0 never wrote this record.
#[test]
fn refused_reboot_record_keeps_its_bytes() {
    let failure = Failure { reason: FailureReason::RebootRefused, detail: "why".to_owned(), output: String::new() };
    let event = Event::PhaseEnded { phase: Phase::Rebooting, outcome: Outcome::Failed(failure) };
    let bytes = bincode::seal(Kind::JOURNAL, &event);
    let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(hex, "c507010009000000306830240504010b0377687900");
    assert_eq!(bincode::open::<Event>(Kind::JOURNAL, &bytes).unwrap(), event);
}

#[test]
fn records_of_passive_services_and_pending_reboots_keep_their_bytes() {
    let drain = Drain { reason: Reason::Lock, is_complete: true, token: Some(RunToken([4; 16])) };
    let (undrained, pending) = (Event::Undrained, Event::RebootPending(Some((Fence(7), BOOT))));
    for (event, bytes) in [
        (Event::LeftDrained(Drain::begun(Reason::OtherReboot)), vec![16, 6, 0, 0]),
        (Event::LeftDrained(drain), [&[16, 5, 1, 1][..], &[4; 16]].concat()),
        (undrained, vec![17]),
        (pending, [&[18, 1, 7][..], &[1; 16]].concat()),
    ] {
        assert_eq!(bincode::seal(Kind::JOURNAL, &event)[bincode::HEADER_BYTES..], bytes, "{event:?}");
    }
}
