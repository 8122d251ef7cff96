//! Golden scripts for package plans, in `tests/packages`. They run on a [`Fleet`], as those of tasks do.
//!
//! A command prints its refusal, and the events that decide a step or a rollout. `? QUERY` prints the whole answer, and
//! `in GROUP: COMMAND` runs one command in another group.

use rollcall_ident::{NodeId, Revision};
use rollcall_rollout::{Event, Phase, PlanNote, State, Subject, diagnose, package_notes, preview};

use super::fleet::Fleet;
use super::{Log, UPGRADE, tasks};
use crate::golden::{assert_golden, explained, previewed, replay_with, scripts_in};
use crate::support::{World, agent, release};

#[test]
fn package_scripts_match_their_golden_output() {
    assert_golden(scripts_in("tests/packages"), |script| replay(script).0);
}

pub fn logs() -> Vec<Log> {
    scripts_in("tests/packages").iter().flat_map(|(_, script)| replay(script).1).collect()
}

/// Returns the output, and the log of each fleet. The command `new` begins with a fresh one.
pub fn replay(script: &str) -> (String, Vec<Log>) {
    let mut fresh = Fleet::new();
    fresh.expect(UPGRADE);
    fresh.expect("group min_healthy_time=0s; in etcd.main; group min_healthy_time=0s; in redis.default");
    let mut fleets: Vec<Fleet> = Vec::new();
    let output = replay_with(script, |line| {
        if line == "new" {
            fleets.push(fresh.clone());
            return String::new();
        }
        run(fleets.last_mut().expect("a script begins with `new`"), line)
    });
    (output, fleets.into_iter().map(|fleet| fleet.world.log).collect())
}

fn run(fleet: &mut Fleet, line: &str) -> String {
    if let Some((group, command)) = line.strip_prefix("in ").and_then(|rest| rest.split_once(": ")) {
        let before = std::mem::replace(&mut fleet.world.group, group.parse().unwrap());
        let output = run(fleet, command);
        fleet.world.group = before;
        return output;
    }
    if let Some(query) = line.strip_prefix("? ") {
        return answer(fleet, query);
    }
    let before = fleet.world.state.clone();
    let refusal = perform(fleet, line).err().map(|refusal| format!("refused: {}: {refusal}\n", refusal.name()));
    refusal.unwrap_or_default() + &decisive_events(&fleet.world, before)
}

fn perform(fleet: &mut Fleet, line: &str) -> Result<(), rollcall_rollout::Rejection> {
    let world = &mut fleet.world;
    match line.split(' ').collect::<Vec<_>>()[..] {
        ["plans", names, ref words @ ..] => {
            names.split_inclusive(char::is_alphabetic).for_each(|name| world.plan_packages(name, words));
        }
        [verb @ ("flaky" | "steady"), name] => world.service(name).is_flaky = verb == "flaky",
        ["fetch"] => crate::support::shared_machines::NAMES.into_iter().for_each(|name| world.report_prefetch(name)),
        ["unconfigure", name] => {
            world.configure(name, &world.group.clone(), false);
            world.connect(name).outcome?;
            agent::report_change(world, name);
        }
        _ => fleet.perform(line)?,
    }
    Ok(())
}

fn answer(fleet: &Fleet, query: &str) -> String {
    let (world, state) = (&fleet.world, &fleet.world.state);
    let rollout = || state.latest_rollout(&world.group).unwrap();
    let notes = |notes: Vec<PlanNote>| -> String {
        notes.iter().map(|note| format!("{} on {}: {}\n", note.kind, note.nodes, note.text)).collect()
    };
    match query.split_once(' ').unwrap_or((query, "")) {
        ("explain", "") => explained(world, &Subject::Rollout(rollout().id)),
        ("explain", name) => explained(world, &Subject::Node(world.id(name))),
        ("notes", _) => notes(package_notes(state, rollout())),
        ("plan", version) => {
            previewed(world, version) + &notes(preview(state, &world.group, &release(version)).unwrap().notes)
        }
        ("doctor", check) => {
            let findings = diagnose(state, state.now()).into_iter().filter(|finding| finding.check == check);
            findings.map(|it| format!("{} {}: {} → {}\n", it.severity, it.subject, it.text, it.advice)).collect()
        }
        ("task", query) => fleet.task_query(query),
        ("scope", name) => format!("scope of {name}: {}\n", scope(state, world.id(name))),
        ("asked", name) => {
            format!("{name} must check {}: {}\n", world.group, world.orders(name).unwrap().check_request.is_some())
        }
        _ => format!("{query} in {}: {}\n", world.group, fleet.query(query)),
    }
}

fn scope(state: &State, node: NodeId) -> String {
    let is_in_scope = |group: &&_| state.disruptions().get(&node).is_some_and(|open| open.scope.contains(group));
    let groups = state.nodes()[&node].services.keys().filter(is_in_scope);
    format!("[{}]", groups.map(ToString::to_string).collect::<Vec<_>>().join(" "))
}

/// The events since `state`, without those of a step's ordinary course.
fn decisive_events(world: &World, mut state: State) -> String {
    let since: Revision = state.revision();
    let entries = world.log.iter().filter(|(revision, _)| *revision > since);
    let events = entries.flat_map(|(revision, entry)| state.apply(*revision, entry).record.events);
    let is_decisive = |event: &Event| match event {
        Event::StepEntered { phase, .. } => matches!(phase, Phase::Granted | Phase::Queued | Phase::Succeeded),
        Event::Task(event) => tasks::is_decisive(event),
        Event::RecheckMissed { .. } | Event::NodeReturning { .. } => true,
        other => ["rollout_", "rollback_", "move_", "step_failed"].iter().any(|kind| other.name().starts_with(kind)),
    };
    events.filter(is_decisive).map(|event| format!("{event}\n")).collect()
}
