//! Crosses every guard with every kind of work. `tests/matrix.txt` has the cells, and explains their format.

#![allow(clippy::disallowed_methods, reason = "the test may read files, the crate may not")]

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use rollcall_ident::{Fence, PeerId};
use rollcall_rollout::{JobKind, PauseCause, Reply, Rollout, RolloutKind, RolloutOf, Stage, TurnRule, WaitingOn};
use strum::VariantNames as _;

use super::fleet::Fleet;
use super::{Log, UPGRADE};
use crate::access::script::Scenario;
use crate::script;
use crate::support::{group, release};

/// A column of the matrix.
struct Kind {
    name: &'static str,
    /// What must have happened before such work can begin.
    preparation: &'static str,
    /// Starts work whose first machine is `a`. Except in a drain, the second is `b`.
    begin: &'static str,
}

const KINDS: [Kind; 17] = [
    Kind { name: "update", preparation: "", begin: "start 3" },
    Kind { name: "rollback", preparation: "start 3; settle", begin: "undo" },
    Kind { name: "catch-up", preparation: "", begin: "runs a 0; act a; runs b 0; act b" },
    Kind { name: "restart", preparation: "", begin: "rollout restart" },
    Kind { name: "reboot", preparation: "", begin: "rollout reboot" },
    Kind { name: "reload", preparation: "", begin: "rollout reload" },
    Kind { name: "finalize", preparation: "says abcd can_finalize", begin: "rollout finalize" },
    Kind { name: "swap", preparation: "fetches abcd swap", begin: "start 3" },
    Kind {
        name: "scheduled",
        preparation: "pending a 0; pending b 0; pending c 0; pending d 0; schedule store 1; schedule adopt; schedule set daily 20:00 8h",
        begin: "schedule start; schedule no-work; schedule upgrade 1 3",
    },
    Kind { name: "lock", preparation: "", begin: "lock a; lock b" },
    Kind { name: "patch", preparation: "needs abcd redis.default", begin: "task patch abcd" },
    Kind {
        name: "keep-going",
        preparation: "needs abcd redis.default",
        begin: "task patch abcd --keep-going --until=9h",
    },
    Kind {
        name: "patch-back",
        preparation: "schedule scanning abcd; needs abcd redis.default; task patch abcd; settle",
        begin: "task rollback abcd",
    },
    Kind { name: "run", preparation: "", begin: "task run abcd" },
    Kind { name: "run-restart", preparation: "", begin: "task run abcd --group --restart" },
    Kind { name: "drain", preparation: "", begin: "task drain a" },
    Kind { name: "run-now", preparation: "", begin: "task run abcd 4 --now" },
];

const SECURE_CLUSTER: &str = "secure-cluster
    person pia operator,publisher
    person wes operator,publisher groups=web.*
    ada group
    machine a
    machine b
    machine c
    machine d
    ada start 1
    settle healthy
    ada start 2
    settle healthy
    manage a
    manage b
    manage c
    manage d";

/// A new kind of rollout does not compile until it has a column.
fn column_of_rollout(kind: RolloutKind) -> &'static str {
    match kind {
        RolloutKind::Update => "update",
        RolloutKind::Rollback => "rollback",
        RolloutKind::CatchUp => "catch-up",
        RolloutKind::Restart => "restart",
        RolloutKind::Reboot => "reboot",
        RolloutKind::Reload => "reload",
        RolloutKind::Finalize => "finalize",
    }
}

/// The same for a kind of job.
fn columns_of_job(kind: JobKind) -> &'static [&'static str] {
    match kind {
        JobKind::Patch => &["patch", "keep-going", "patch-back"],
        JobKind::Run => &["run", "run-restart"],
        JobKind::Drain => &["drain"],
        JobKind::RunNow => &["run-now"],
    }
}

/// A row of the matrix.
struct Guard {
    name: String,
    /// The reasons to wait, causes of pauses and rules of turns that it stands for.
    covers: Vec<String>,
    cells: Vec<(Vec<String>, Cell)>,
}

enum Cell {
    Scenario(Vec<String>),
    SecureScenario(Vec<String>),
    /// Why the guard does not concern these kinds.
    Reason,
}

/// Returns the guards, and the names that the file declares to be none.
fn read_matrix() -> (Vec<Guard>, Vec<String>) {
    let text = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/matrix.txt")).unwrap();
    let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<String>>();
    let mut guards: Vec<Guard> = Vec::new();
    let mut others = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some(names) = line.strip_prefix("no guard: ") {
            others.extend(words(names));
        } else if let Some((name, covers)) = line.strip_prefix("guard ").and_then(|rest| rest.split_once(':')) {
            guards.push(Guard { name: name.to_owned(), covers: words(covers), cells: Vec::new() });
        } else if let Some(commands) = line.strip_prefix("    ") {
            let Some((_, Cell::Scenario(lines) | Cell::SecureScenario(lines))) =
                guards.last_mut().unwrap().cells.last_mut()
            else {
                panic!("`{line}` belongs to no scenario")
            };
            lines.extend(commands.split("; ").map(str::to_owned));
        } else {
            let (kinds, cell) = match line.split_once(' ') {
                Some(("for", kinds)) => (kinds, Cell::Scenario(Vec::new())),
                Some(("secure", kinds)) => (kinds, Cell::SecureScenario(Vec::new())),
                Some(("not", rest)) => (rest.split_once(": ").expect("a reason follows the kinds").0, Cell::Reason),
                _ => panic!("unknown line `{line}`"),
            };
            guards.last_mut().unwrap().cells.push((words(kinds).iter().flat_map(|it| expanded(it)).collect(), cell));
        }
    }
    (guards, others)
}

/// These lists are fixed, so that a new kind is in no cell.
fn expanded(name: &str) -> Vec<String> {
    let names = match name {
        "rollouts" => "update rollback catch-up restart reboot reload",
        "jobs" => "patch keep-going patch-back run run-restart",
        "plain-jobs" => "patch patch-back run run-restart",
        single => single,
    };
    names.split(' ').map(str::to_owned).collect()
}

#[test]
fn every_guard_has_one_cell_for_every_kind() {
    let (guards, others) = read_matrix();
    let mut all_kinds: Vec<&str> = KINDS.iter().map(|kind| kind.name).collect();
    all_kinds.sort_unstable();
    for guard in &guards {
        let mut kinds: Vec<&str> = guard.cells.iter().flat_map(|(kinds, _)| kinds).map(String::as_str).collect();
        kinds.sort_unstable();
        assert_eq!(kinds, all_kinds, "the cells of `{}`", guard.name);
        for (kinds, cell) in &guard.cells {
            let (Cell::Scenario(lines) | Cell::SecureScenario(lines)) = cell else { continue };
            assert!(lines.iter().any(|line| line.contains(" => ")), "`{}` expects nothing of {kinds:?}", guard.name);
        }
    }
    let listed: BTreeSet<&str> = guards.iter().flat_map(|it| &it.covers).chain(&others).map(String::as_str).collect();
    let known: BTreeSet<&str> =
        [WaitingOn::VARIANTS, PauseCause::VARIANTS, TurnRule::VARIANTS].concat().into_iter().collect();
    let different: Vec<_> = known.symmetric_difference(&listed).collect();
    assert!(different.is_empty(), "only the code or only the matrix has {different:?}");
}

/// One scenario for one kind.
struct Trial<'a> {
    kind: &'a Kind,
    fleet: Fleet,
    /// Only what is granted after this counts as begun.
    mark: Fence,
    /// The leader and the follower that `PEERS` has added.
    peers: Vec<PeerId>,
}

impl Trial<'_> {
    fn perform(&mut self, line: &str) {
        let (asked, expected) = line.split_once(" => ").unwrap_or((line, ""));
        match asked.split(' ').collect::<Vec<_>>()[..] {
            ["BEGIN"] => {
                self.perform("MARK");
                self.fleet.expect(self.kind.begin);
            }
            ["MARK"] => self.mark = Fence(self.fleet.world.state.revision().0),
            ["GO"] => self.fleet.expect("settle; end a; settle; end b; settle"),
            ["STEER", verb] => self.fleet.expect(&format!("{}{verb}", if self.is_task() { "task " } else { "" })),
            ["PACKAGES"] => self.fleet.world.plan_packages("a", &[]),
            ["PEERS", standing] => self.place_peers(standing),
            ["?", "begun", name] => assert_eq!(self.has_begun(name).to_string(), expected, "`{line}`"),
            ["?", "guarded", name] => assert_eq!(self.is_guarded(name).to_string(), expected, "`{line}`"),
            ["?", "status"] => assert_eq!(self.status(), expected, "`{line}`"),
            _ => self.fleet.expect(line),
        }
    }

    fn is_task(&self) -> bool {
        self.kind.begin.starts_with("task ")
    }

    fn place_peers(&mut self, standing: &str) {
        if self.peers.is_empty() {
            for address in ["p2", "p3"] {
                let added = script::run(&mut self.fleet.world, &format!("add-peer {address}")).outcome;
                let Ok(Reply::PeerAdded(peer)) = added else { panic!("{added:?}") };
                self.peers.push(peer);
            }
        }
        self.fleet.expect(&format!("peer 1 on a; leads {} 1 {}={standing}", self.peers[0].0, self.peers[1].0));
    }

    /// Asks the machine, and not the cluster, whether its service was drained or a command has started.
    fn has_begun(&self, name: &str) -> bool {
        if self.kind.name == "swap" {
            return self.fleet.world.machines[name].services[&group()].release == Some(release("3"));
        }
        let passed = self.fleet.world.machines[name].services[&group()].passed;
        let mut starts = self.fleet.hosts.get(name).into_iter().flat_map(|host| &host.starts);
        // A finalization drains nothing.
        let has_finalized = self.kind.name == "finalize" && self.fleet.world.machines[name].finished > Some(self.mark);
        passed.is_some_and(|(fence, stage)| fence > self.mark && stage == Stage::Drain)
            || has_finalized
            || starts.any(|(task, count)| task.0 > self.mark.0 && *count > 0)
    }

    fn is_guarded(&self, name: &str) -> bool {
        let orders = self.fleet.world.all_orders(name).expect("the machine is connected");
        let mut steps = orders.groups.iter().flat_map(|group| &group.step);
        steps.any(|step| step.guards.is_some()) || orders.tasks.iter().any(|task| task.guards.is_some())
    }

    fn status(&self) -> String {
        let state = &self.fleet.world.state;
        if self.is_task() {
            let task = state.tasks().values().next_back().unwrap();
            assert!(columns_of_job(task.kind).contains(&self.kind.name));
            return status_of(task);
        }
        let rollout = state.latest_rollout(&group()).unwrap();
        let has_swapped = rollout.steps.values().any(|step| step.is_swap);
        // The terms of a schedule end with its window.
        let is_scheduled = rollout.ends_by_itself()
            || state
                .schedules()
                .values()
                .flat_map(|schedule| schedule.results.iter())
                .flat_map(|result| &result.groups)
                .any(|part| part.rollout == Some(rollout.id));
        let column = match (has_swapped, is_scheduled) {
            (true, _) => "swap",
            (false, true) => "scheduled",
            (false, false) => column_of_rollout(rollout.kind),
        };
        assert_eq!(column, self.kind.name);
        status_of(rollout)
    }
}

fn status_of<Of: RolloutOf>(rollout: &Rollout<Of>) -> String {
    rollout.pause_causes.iter().fold(rollout.status.to_string(), |text, cause| format!("{text} {cause}"))
}

/// The logs to record: those of the work that nobody watches.
pub fn logs() -> Vec<Log> {
    ["scheduled", "keep-going"].into_iter().flat_map(assert_column_holds).collect()
}

/// Returns the log of each scenario.
fn assert_column_holds(name: &str) -> Vec<Log> {
    let kind = KINDS.iter().find(|kind| kind.name == name).unwrap();
    let mut fresh = Fleet::new();
    fresh.expect(UPGRADE);
    fresh.expect(kind.preparation);
    let run = |cell: &Cell| match cell {
        Cell::Scenario(lines) => {
            let mut trial = Trial { kind, fleet: fresh.clone(), mark: Fence(0), peers: Vec::new() };
            lines.iter().for_each(|line| trial.perform(line));
            Some(trial.fleet.world.log)
        }
        Cell::SecureScenario(lines) => {
            let mut scenario = Scenario::run(SECURE_CLUSTER);
            if kind.name == "patch-back" {
                scenario.expect("newest-agent a\nada task patch a\ninstallation-fails a");
            }
            scenario.expect(&lines.join("\n").replace("BEGIN", &kind.begin.replace("rollback abcd", "rollback a")));
            Some(scenario.world.log)
        }
        Cell::Reason => None,
    };
    let mut logs = Vec::new();
    let fails = |guard: &Guard| {
        let mut own = guard.cells.iter().filter(|(kinds, _)| kinds.iter().any(|it| it == name));
        own.any(|(_, cell)| catch_unwind(AssertUnwindSafe(|| logs.extend(run(cell)))).is_err())
    };
    let failed: Vec<String> = read_matrix().0.into_iter().filter(fails).map(|guard| guard.name).collect();
    assert!(failed.is_empty(), "{name} fails these guards: {failed:?}");
    logs
}

macro_rules! columns {
    ($($test:ident: $name:literal,)+) => {
        $(
            #[test]
            fn $test() {
                assert_column_holds($name);
            }
        )+

        #[test]
        fn every_kind_has_a_test() {
            assert_eq!([$($name),+], KINDS.map(|kind| kind.name));
        }
    };
}

columns! {
    update_meets_every_guard: "update",
    rollback_meets_every_guard: "rollback",
    catch_up_meets_every_guard: "catch-up",
    restart_meets_every_guard: "restart",
    reboot_meets_every_guard: "reboot",
    reload_meets_every_guard: "reload",
    finalize_meets_every_guard: "finalize",
    swap_meets_every_guard: "swap",
    scheduled_upgrade_meets_every_guard: "scheduled",
    lock_meets_every_guard: "lock",
    patch_meets_every_guard: "patch",
    patch_that_keeps_going_meets_every_guard: "keep-going",
    rollback_of_a_patch_meets_every_guard: "patch-back",
    run_meets_every_guard: "run",
    run_with_restart_meets_every_guard: "run-restart",
    drain_meets_every_guard: "drain",
    run_now_meets_every_guard: "run-now",
}
