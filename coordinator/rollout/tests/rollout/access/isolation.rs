//! No sequence of commands by a limited key changes what a group outside its limit runs or may run.
//!
//! Each history runs twice: with and without the commands of `web`, whose limit is `web.*`. `redis.default` must not differ.

use std::collections::BTreeSet;

use rollcall_ident::{Millis, Revision};
use rollcall_rollout::{Command, Proof, known_level};

use super::script::{Scenario, dice, fill};
use crate::support::{World, group};

const SETUP: &str = "secure-cluster
person web operator,approver groups=web.*
person dba operator groups=redis.*
ada create-channel prod
dba group progress_deadline=1000d healthy_deadline=1m
machine a
dba start 1 digest 1
settle healthy";

/// From level 7 on, an admin's run waits on a machine of another group.
const TASK_SETUP: &str = "person www operator,publisher,approver,patcher groups=web.*
in redis.second
ada group approval_required=true
machine m
manage m
ada task run m";

/// What both teams do. Upper-case words are replaced at random.
const COMMANDS: &[&str] = &[
    "group channel=CHANNEL",
    "group failure_action=rollback update_condition=track-channel",
    "start NUMBER",
    "start NUMBER digest NUMBER",
    "promote NUMBER into CHANNEL",
    "promote NUMBER into CHANNEL digest NUMBER",
    "demote NUMBER from CHANNEL",
    "quarantine NUMBER",
    "unquarantine NUMBER",
    "undo",
    "stop",
    "abort",
];

/// What only `web` tries.
const MORE_COMMANDS: &[&str] =
    &["delete-group", "delete-channel CHANNEL", "freeze all", "hold a", "set-health a unhealthy", "pause", "skip a"];

/// What `www` tries beside each command of `web`. It has the same limit, and every role but `admin`.
const TASK_COMMANDS: &[&str] = &[
    "task patch NODES",
    "task run NODES",
    "task drain NODES",
    "task on m approve",
    "task on m deny",
    "task on m pause",
    "task on m skip m",
    "task on m abort",
];

const CHOICES: [(&str, &[&str]); 3] =
    [("CHANNEL", &["stable", "prod"]), ("NUMBER", &["1", "2", "3"]), ("NODES", &["a", "m", "w", "aw"])];

/// What `redis.default` runs, fetches and is barred from, and the tasks on the machines of `redis.*`.
fn view(scenario: &mut Scenario) -> Vec<String> {
    scenario.expect("in redis.default");
    let of_group = ["target", "status", "running", "fetches a", "barred 1", "barred 2", "barred 3"];
    let of_tasks = ["tasks-on a", "tasks-on m"].into_iter().filter(|_| !scenario.world.state.tasks().is_empty());
    of_group.into_iter().chain(of_tasks).map(|it| scenario.query(it)).collect()
}

/// Runs the current group's rollout, and no other, until it pauses or ends. Only its first step can fail.
fn run_steps(world: &mut World, mut is_good: bool) {
    (world.proof, world.actor) = (Proof::Claimed, "rollcall".to_owned());
    let name = if world.group == group() { "a" } else { "w" };
    while let Some(rollout) = world.state.active_rollout(&world.group).filter(|it| it.status.is_moving()).cloned() {
        is_good |= rollout.going_back.is_some();
        let grant = Command::GrantToken { rollout: rollout.id, node: world.id(name), based_on: Revision(0) };
        if world.prefetch(name) || world.act(name, is_good) || world.propose(grant).outcome.is_ok() {
            continue;
        }
        if rollout.in_flight.is_empty() {
            return;
        }
        world.advance(Millis::from_secs(60));
    }
}

/// Runs a command in a group, and then the group's steps if `is_good` says how they end. Returns whether it was accepted.
fn perform(scenario: &mut Scenario, group: &str, line: &str, is_good: Option<bool>) -> bool {
    scenario.expect(&format!("in {group}"));
    let is_accepted = scenario.line(line).is_ok();
    if let Some(is_good) = is_good {
        run_steps(&mut scenario.world, is_good);
    }
    is_accepted
}

/// Whether the manual lists the command as a way to reach a team that shares the package.
fn is_exception(command: &str) -> bool {
    command.starts_with("demote") || (command.starts_with("promote") && command.contains("digest"))
}

/// Runs one history. Returns the accepted commands of `web`, or the history up to the first difference.
fn compare(fresh: &World, seed: u32) -> Result<BTreeSet<&'static str>, String> {
    let [mut alone, mut beside] = [(); 2].map(|()| Scenario { world: fresh.clone(), last: None });
    // With members, `web.extra` shares the package. A limited operator then needs the rights for both groups.
    let shares_package = seed % 2 == 1;
    if shares_package {
        beside.expect("in web.extra\nmachine w\nweb group failure_action=rollback");
    }
    let (mut accepted, mut history) = (BTreeSet::new(), Vec::new());
    for step in 0..60 {
        let mut dice = dice(seed, step);
        let is_web = !dice.next().unwrap().is_multiple_of(3);
        let commands = if is_web { [COMMANDS, COMMANDS, MORE_COMMANDS].concat() } else { COMMANDS.to_vec() };
        let command = commands[dice.next().unwrap() % commands.len()];
        let caller =
            if is_web { "web" } else { ["dba", "ada"][usize::from(shares_package) | (dice.next().unwrap() % 2)] };
        let is_good = [None, Some(true), Some(true), Some(false)][dice.next().unwrap() % 4];
        let line = fill(&format!("{caller} {command}"), &CHOICES, &mut dice);
        history.push(format!("{line} ({is_good:?})"));
        if !is_web {
            let is_accepted = perform(&mut alone, "redis.default", &line, is_good);
            if is_accepted && !perform(&mut beside, "redis.default", &line, is_good) {
                return Err(format!("seed {seed}: the last command is refused: {history:#?}"));
            } else if !is_accepted {
                beside.expect("in redis.default");
                is_good.into_iter().for_each(|is_good| run_steps(&mut beside.world, is_good));
            }
        } else if !(shares_package && is_exception(command))
            && (perform(&mut beside, "redis.default", &line, None) | perform(&mut beside, "web.extra", &line, is_good))
        {
            accepted.insert(command);
        }
        if is_web && !fresh.state.tasks().is_empty() {
            let command = TASK_COMMANDS[dice.next().unwrap() % TASK_COMMANDS.len()];
            let line = fill(&format!("www {command}"), &CHOICES, &mut dice);
            accepted.extend(beside.line(&line).is_ok().then_some(command));
            history.push(line);
        }
        let (expected, found) = (view(&mut alone), view(&mut beside));
        if expected != found {
            return Err(format!("seed {seed}: {found:?} instead of {expected:?} after {history:#?}"));
        }
    }
    Ok(accepted)
}

fn histories(level: u32) -> impl Iterator<Item = Result<BTreeSet<&'static str>, String>> {
    let mut fresh = Scenario { world: World::at_level(level), last: None };
    fresh.expect(&if level < 7 { SETUP.to_owned() } else { format!("{SETUP}\n{TASK_SETUP}") });
    (0..120).map(move |seed| compare(&fresh.world, seed))
}

#[test]
fn limited_key_changes_nothing_in_a_group_outside_its_limit() {
    let histories = histories(known_level()).map(|history| history.unwrap_or_else(|difference| panic!("{difference}")));
    let accepted: BTreeSet<_> = histories.flatten().collect();
    for command in COMMANDS.iter().filter(|command| !is_exception(command) && !command.starts_with("quarantine")) {
        assert!(accepted.contains(command), "no history has an accepted `{command}`");
    }
    assert!(accepted.contains("task patch NODES") && accepted.contains("task run NODES"), "{accepted:?}");
}

#[test]
fn comparison_finds_what_level_5_lets_a_limited_key_change() {
    assert!(histories(5).any(|history| history.is_err_and(|difference| difference.contains("instead of"))));
}
