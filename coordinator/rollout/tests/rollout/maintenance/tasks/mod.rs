//! Golden scripts for patches, runs and drains, in `tests/tasks`, and the commands and queries that they add to a [`Fleet`].
//!
//! Each letter of `NODES` is a node.

mod host;
mod keep_going;
mod needless_groups;
mod plans;
mod properties;
mod remainders;
mod reminder;
mod rollbacks;
mod same_package;
mod schedule_concerns;
mod schedule_year;
mod scheduled_upgrades;
pub mod schedules;
mod staging;
mod way_back;

use rollcall_ident::NodeId;
use rollcall_rollout::{
    Command, DrainJob, Job, PatchJob, PatchRollback, PatchTerms, PendingUpdates, Phase, Rejection, Report, RunJob,
    StartTask, Step, StepChange, Subject, Task, TaskEvent, task_notes,
};

pub use self::host::Host;
pub use self::properties::{TASK_FAULTS, TASKS};
pub use self::remainders::report_counts;
use super::fleet::Fleet;
use super::{Log, packages};
use crate::golden::{assert_golden, explained, scripts_in};
use crate::script;
use crate::support::{World, agent};

#[test]
fn task_scripts_match_their_golden_output() {
    assert_golden(scripts_in("tests/tasks"), |script| packages::replay(script).0);
}

pub fn logs() -> Vec<Log> {
    scripts_in("tests/tasks")
        .iter()
        .flat_map(|(_, script)| packages::replay(script).1)
        .chain([properties::turn_at_the_raise()])
        .chain(keep_going::logs())
        .chain(schedules::logs())
        .chain(needless_groups::logs())
        .chain(rollbacks::logs())
        .chain(remainders::logs())
        .chain(schedule_concerns::logs())
        .chain(staging::logs())
        .chain(scheduled_upgrades::upgrades_after_a_security_update())
        .chain([same_package::held_up_upgrade()])
        .collect()
}

fn each(names: &str) -> impl Iterator<Item = &str> {
    names.split_inclusive(char::is_alphabetic)
}

/// Parses what follows `task`: `patch NODES [PARALLEL] [--keep-going] [--until=TIME] [--unplanned] [--only=PATTERN]`,
/// `free [PACKAGE…]` for the oldest suspect versions, `run NODES [PARALLEL] [--group] [--restart] [--now] [--long]`,
/// `drain NODES [UNTIL] [--waive-majority]`, `rollback NODES [PACKAGE…]` for the latest patch, a verb for the latest task,
/// `first VERB` for the oldest, or `on NODE VERB` for the node's latest. `--accept=KIND` may end a line.
pub fn command(world: &World, words: &[&str]) -> Command {
    if let [before @ .., last] = words
        && let Some(kind) = last.strip_prefix("--accept=")
    {
        return command(world, before).accepting([kind].into_iter().collect()).unwrap();
    }
    let has = |option| words.contains(&option);
    let value = words.get(2).filter(|word| !word.starts_with("--"));
    let job = match words[0] {
        "patch" => {
            let versions = [("libssl3".to_owned(), "2.0".to_owned())].into();
            let mut job = PatchJob { sets: [("debian-12/amd64".to_owned(), versions)].into(), ..PatchJob::default() };
            let ungrouped = words.iter().find_map(|word| word.strip_prefix("--ungrouped-parallel="));
            job.rules.ungrouped_parallel = ungrouped.map_or(0, |count| count.parse().unwrap());
            job.rules.packages.extend(words.iter().filter_map(|word| word.strip_prefix("--only=")).map(str::to_owned));
            Job::Patch(job)
        }
        "rollback" => {
            let is_patch = |task: &&Task| matches!(*task.target, Job::Patch(_)) && task.target.rollback().is_none();
            let patch = world.state.tasks().values().rfind(|task| task.target.rollback().is_none());
            let patch = world.state.tasks().values().rfind(is_patch).or(patch);
            let packages = words[2..].iter().map(|name| (*name).to_owned()).collect();
            let patch = patch.map(|task| task.id).unwrap_or_default();
            Job::Patch(PatchJob::default().taken_back_by(PatchRollback { patch, packages, ..PatchRollback::default() }))
        }
        "run" => {
            let job = RunJob {
                arguments: vec!["fstrim".to_owned(), "two words".repeat(if has("--long") { 20 } else { 1 })],
                group: has("--group").then(|| world.group.clone()),
                restarts: has("--restart"),
                ..RunJob::default()
            };
            if has("--now") { Job::RunNow(job) } else { Job::Run(job) }
        }
        "drain" => {
            Job::Drain(DrainJob { until: value.map(|it| script::at(it)), waives_majority: has("--waive-majority") })
        }
        "free" => {
            let rollout = world.state.suspects().keys().next().copied().unwrap_or_default();
            return Command::FreeSuspects {
                rollout,
                packages: words[1..].iter().map(|name| (*name).to_owned()).collect(),
            };
        }
        _ => return steering(world, words),
    };
    let id = |name| world.machines.get(name).map_or(NodeId([99; 16]), |machine| machine.id);
    let nodes = each(words.get(1).unwrap_or(&"")).map(id).collect();
    let parallel = value.and_then(|count| count.parse().ok()).unwrap_or(1);
    let until = words.iter().find_map(|word| word.strip_prefix("--until=")).map(script::at);
    let terms = PatchTerms { keeps_going: has("--keep-going"), until, puts_off_risks: false };
    let mut start = StartTask { parallel, terms, ..StartTask::new(job, nodes) };
    if has("--unplanned") {
        start.unplanned_nodes.clone_from(&start.nodes);
    }
    Command::StartTask(start.into())
}

fn steering(world: &World, words: &[&str]) -> Command {
    let (node, words) = if let ["on", name, verb @ ..] = words { (Some(world.id(name)), verb) } else { (None, words) };
    let (is_first, words) = words.strip_prefix(&["first"]).map_or((false, words), |verb| (true, verb));
    let mut tasks = world.state.tasks().values().filter(|task| node.is_none_or(|node| task.steps.contains_key(&node)));
    let verb = script::verb(world, words).unwrap_or_else(|| panic!("unknown verb {words:?}"));
    let task = if is_first { tasks.next() } else { tasks.next_back() };
    Command::Steer { rollout: task.map(|task| task.id).unwrap_or_default(), verb }
}

/// Leaves out the phases that only lead to the job or follow it.
pub fn is_decisive(event: &TaskEvent) -> bool {
    use Phase::{Draining, Preparing, Verifying};
    !matches!(event.step(), Some((.., StepChange::Granted(_) | StepChange::Entered(Preparing | Draining | Verifying))))
}

impl Fleet {
    /// Performs `needs NODES WORDS` and `job NODES WORDS` of [`Host`], `pending NODES COUNT [UPDATER…]`, `unmanaged NODES`,
    /// `downgrade NODES PACKAGE`, and `old NODES` for an older agent.
    /// `joins NODES` adds members of the group, and `bare NODES` machines without one.
    pub fn perform_on_hosts(&mut self, words: &[&str]) -> Result<(), Rejection> {
        each(words[1]).try_for_each(|name| {
            let (world, host) = (&mut self.world, self.hosts.entry(name.to_owned()).or_default());
            match words[0] {
                "needs" => host.set_needs(&words[2..]),
                "job" => host.set_course(&words[2..]),
                "downgrade" => host.downgrade(world, name, words[2]),
                "unmanaged" => return host::support(world, name, false),
                "pending" => {
                    let other_updaters = words[3..].iter().map(|it| (*it).to_owned()).collect();
                    let update_count = words[2].parse().unwrap();
                    let pending = PendingUpdates { update_count, other_updaters, ..PendingUpdates::default() };
                    return world.report(name, Report::Pending(pending.into()));
                }
                "old" => {
                    world.machine(name).agent = None;
                    world.connect(name);
                }
                kind => {
                    let mut copy = world.clone();
                    copy.connect(name);
                    world.machines = copy.machines;
                    world.machine(name).services.retain(|_, _| kind == "joins");
                    agent::install(world, name);
                }
            }
            Ok(())
        })
    }

    /// Answers a query about the latest task, or about all machines.
    pub fn task_query(&self, query: &str) -> String {
        let (world, state) = (&self.world, &self.world.state);
        let task = || state.tasks().values().next_back().unwrap();
        let list = |text: &dyn Fn(&str, NodeId) -> Option<String>| {
            let texts = world.machines.iter().filter_map(|(name, it)| Some(format!("{name} {}", text(name, it.id)?)));
            format!("{query}: {}\n", texts.collect::<Vec<_>>().join(", "))
        };
        match query {
            "explain" => explained(world, &Subject::Rollout(task().id)),
            "explain-paused" => {
                let paused = state.tasks().values().find(|task| !task.pause_causes.is_empty()).unwrap();
                explained(world, &Subject::Rollout(paused.id))
            }
            "notes" => task_notes(state, task()).iter().map(|it| format!("{}: {}\n", it.kind, it.text)).collect(),
            "steps" => list(&|_, id| task().steps.get(&id).map(described)),
            "status" => {
                task().pause_causes.iter().fold(task().status.to_string(), |text, cause| format!("{text} {cause}"))
            }
            "left" => list(&|_, id| task().steps.get(&id)?.left_reason()),
            "suspects" => {
                format!("[{}]", Vec::from_iter(state.suspects().values().map(|record| record.summary())).join(" | "))
            }
            "installed" => list(&|name, _| Some(format!("[{}]", self.hosts.get(name)?.installed.join(" ")))),
            "versions" => list(&|name, _| {
                let versions = self.hosts.get(name)?.packages.versions.iter().filter(|(_, version)| *version != "1.0");
                Some(format!("[{}]", Vec::from_iter(versions.map(|(name, to)| format!("{name}={to}"))).join(" ")))
            }),
            "all" => {
                let kind = |task: &Task| if task.target.rollback().is_some() { "rollback" } else { "patch" };
                let all = state.tasks().values().map(|task| format!("{} {}", kind(task), task.status));
                format!("[{}]\n", Vec::from_iter(all).join(", "))
            }
            "explain-first" => explained(world, &Subject::Rollout(*state.tasks().keys().next().unwrap())),
            "starts" => list(&|name, _| Some(self.hosts.get(name)?.starts.get(&task().id)?.to_string())),
            "out" => list(&|_, id| {
                let node = state.nodes().get(&id)?;
                node.out.as_ref().map(|_| if node.is_drained() { "drained" } else { "not drained" }.to_owned())
            }),
            "pending" => list(&|_, id| Some(state.nodes()[&id].pending.as_ref()?.update_count.to_string())),
            _ => panic!("unknown query {query}"),
        }
    }
}

fn described(step: &Step) -> String {
    let machine = step.machine();
    let remarks = [
        machine.is_unchanged.then(|| "unchanged".to_owned()),
        step.skips_hooks.then(|| "no hooks".to_owned()),
        step.skipped.map(|cause| cause.to_string()),
        machine.exit_code.map(|code| format!("exit {code}")),
        step.failure.as_ref().filter(|_| step.phase == Phase::Failed).map(|it| format!("output {:?}", it.output)),
    ];
    remarks.into_iter().flatten().fold(step.phase.to_string(), |text, remark| format!("{text} ({remark})"))
}
