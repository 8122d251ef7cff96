//! Judges the messages of a history: their subjects, their words, and each command that they print.

use std::collections::BTreeSet;

use rollcall_ident::{GroupName, NodeId, ReleaseIdent, Revision};
use rollcall_rollout::{
    Action, Actor, Command, Event, Job, LeftReason, LogEntry, Message, Notice, PatchJob, PatchRollback, Phase,
    Proposal, Rollout, RolloutKind, RolloutStatus, StartTask, State, Topic, Upgrade,
};
use rollcall_upgrades::upgrade::{Choice, Group, History, Move, Record, Retry, Status};
use rollcall_upgrades::{Manager, NodeTexts, Pin, Pins};

use crate::maintenance::notify::records;
use crate::support::{World, release};

/// What the prefix of a cluster without a name leaves of a subject.
pub const SUBJECT_ROOM: usize = 90;

/// Checks each message when it is queued, and as if it were delivered only now.
pub fn assert_messages_are_sound(world: &World) {
    for (record, state) in records(world) {
        for notice in record.events.iter().filter_map(Event::notice) {
            assert_message_is_sound(notice, &state);
            assert_advice_works(&notice.letter(&world.state, SUBJECT_ROOM).message, &world.state);
        }
    }
}

fn assert_message_is_sound(notice: &Notice, state: &State) {
    let message = notice.letter(state, SUBJECT_ROOM).message;
    let Message { summary, cause, advice } = &message;
    let text = format!("{summary} | {cause} | {advice}");
    assert!(summary.chars().count() <= SUBJECT_ROOM && !summary.contains('…'), "{text}");
    let mut words = text.split('`').skip(1).step_by(2).flat_map(|command| command.split(' '));
    let is_placeholder =
        |word: &str| word.len() > 2 && word != "UTC" && word.bytes().all(|byte| byte.is_ascii_uppercase());
    assert!(!words.any(is_placeholder), "{text}");
    if let Some(facts) = notice.rollout().filter(|facts| state.store().releases().contains_key(&facts.target.bare())) {
        assert!(!format!("{summary} {cause}").contains(&facts.target.to_string()), "{text}");
    }
    if matches!(&notice.topic, Topic::Occurrence { result, .. } if result.needs_person) {
        let actions = || advice.as_slice().iter().map(|advice| &advice.action);
        assert!(
            actions().next().is_some_and(|best| best.command_line().is_none_or(|line| !line.contains("schedule list"))),
            "{text}"
        );
    }
    assert_advice_works(&message, state);
}

fn assert_advice_works(Message { summary, advice, .. }: &Message, state: &State) {
    for piece in advice.as_slice() {
        let outcome = match (&piece.action, piece.action.command(state)) {
            (Action::Run { line } | Action::Look { line }, _) => run_as_printed(state, line),
            (_, Some(command)) => apply(state, command, piece.action.command_words().contains(&"--reason".to_owned())),
            (_, None) => Ok(()),
        };
        assert_eq!(outcome, Ok(()), "{summary}: `{piece}` is refused, of: {advice}");
    }
}

fn apply(state: &State, command: Command, has_reason: bool) -> Result<(), String> {
    let reason = has_reason.then(|| "advised".to_owned());
    let proposal = Proposal { actor: Actor("second".to_owned()), reason, ..Proposal::internal(command) };
    let entry = LogEntry::new(state.now(), proposal);
    let outcome = state.clone().apply(Revision(state.revision().0 + 1), &entry).outcome;
    outcome.map(drop).map_err(|rejection| rejection.to_string())
}

/// Proposes what the CLI would. The other commands only read, or need a machine or a peer.
fn run_as_printed(state: &State, line: &str) -> Result<(), String> {
    let node = |name: &str| -> BTreeSet<NodeId> {
        state.node_named(&name.parse().unwrap()).iter().map(|node| node.id).collect()
    };
    let start = |job: PatchJob, name: &str| Command::StartTask(StartTask::new(Job::Patch(job), node(name)).into());
    let command = match Vec::from_iter(line.split(' ').skip(1))[..] {
        ["rollback", id, "--nodes", name] => {
            let rollback = PatchRollback { patch: id.parse().unwrap(), ..PatchRollback::default() };
            start(PatchJob::default().taken_back_by(rollback), name)
        }
        ["patch", "--nodes", name, ..] => start(PatchJob::default(), name),
        ["quarantine", "remove", id] => Command::FreeSuspects { rollout: id.parse().unwrap(), packages: Vec::new() },
        ["upgrade", group, "--to", version] => {
            let upgrade = Upgrade { is_named: true, ..Upgrade::new(group.parse().unwrap(), release(version)) };
            Command::StartUpgrade(upgrade.into())
        }
        ["upgrade", group] => return plan_upgrade(state, &group.parse().unwrap()),
        _ => return Ok(()),
    };
    apply(state, command, false)
}

/// Asks the peers' planner about the version that the last scans have found, or else about that of the latest rollout.
fn plan_upgrade(state: &State, name: &GroupName) -> Result<(), String> {
    if let Some(active) = state.active_rollout(name) {
        return Err(format!("it is refused, or only watches {}", active.id));
    }
    let group = &state.groups()[name];
    let schedules = || state.schedules().values();
    let remainders =
        state.members(group).flat_map(|(node, _)| schedules().flat_map(|schedule| schedule.remainders_of(node.id)));
    let mut adopted = remainders.filter(|remainder| matches!(remainder.reason, LeftReason::Adopted { .. }));
    let rollouts = state.rollouts_of(name);
    let scanned = adopted.find_map(|remainder| Some(remainder.updates.first()?.version.clone()));
    let version = scanned.unwrap_or_else(|| rollouts.last().unwrap().target.version().to_string());
    let target = release(&version);
    let planned =
        Group { name: name.to_string(), target: group.target.as_ref().map(ReleaseIdent::bare), ..Group::default() };
    let choice = Choice {
        pins: Pins { own: Pin::new("redis", &version), extra: Vec::new() },
        moves: [Move { package: "redis".to_owned(), platform: String::new(), version: version.clone() }].into(),
        keeps_release: planned.target.as_ref() == Some(&target),
        is_up_to_date: false,
        outdated: NodeTexts::default(),
        out_and_behind: Vec::new(),
        may_be_installed: true,
        doubts: NodeTexts::default(),
        phased: NodeTexts::default(),
        passed_over: NodeTexts::default(),
        manager: Manager::default(),
    };
    let records = rollouts.into_iter().rev().filter(|rollout| !rollout.has_changed_nothing()).map(record_of).collect();
    let retry = Retry { group: name.to_string(), version, quarantined: Vec::new(), is_suspect: false };
    let history = History { records, ..History::default() };
    history.check(&planned, &choice, &target, retry).map_err(|refusal| refusal.to_string())?;
    apply(state, Command::StartUpgrade(Upgrade::new(name.clone(), target).into()), false)
}

fn record_of(rollout: &Rollout) -> Record {
    Record {
        id: rollout.id.to_string(),
        group: rollout.group.to_string(),
        target: rollout.target.bare(),
        origins: rollout.previous.iter().map(ReleaseIdent::bare).collect(),
        status: match rollout.status {
            RolloutStatus::Succeeded => Status::Succeeded,
            RolloutStatus::Stopped => Status::Stopped,
            other => Status::Ended(other.to_string()),
        },
        is_update: matches!(rollout.kind, RolloutKind::Update | RolloutKind::Rollback),
        has_failed: rollout.steps.values().any(|step| step.phase == Phase::Failed),
        age: Default::default(),
        reached_by: Vec::new(),
        failed_on: Vec::new(),
        left_count: rollout.left_count() as usize,
    }
}
