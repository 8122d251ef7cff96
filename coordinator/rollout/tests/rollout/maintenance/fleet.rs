//! Four machines that two groups share, with agents that restart, reboot and take locks.
//!
//! A script is a list of commands, separated by `;` or line ends. `COMMAND => REASON` expects a rejection, and
//! `? QUERY => TEXT` expects the answer to contain the text, or with `=> not TEXT` to lack it. Agents are of version 0.2
//! until `upgrade` replaces them.

use std::collections::BTreeMap;

use rollcall_ident::{Digest, GroupName, Millis, ReleaseIdent};
use rollcall_rollout::{
    Command, Health, LastingErrors, LockClaim, LockOrder, LockPhase, LockProgress, Phase, PlannedRound, Rejection,
    Report, RolloutKind, Stage, StepEvent, Subject, diagnose, known_level, orders_for, preview, preview_rollback,
    redundancy_without,
};

use super::tasks::Host;
use crate::support::agent::{self, Caller, Effect, HookFault, Suffers};
use crate::support::shared_machines::{self, NAMES, etcd};
use crate::support::{World, group, release};
use crate::{advice, expectation, script};

#[derive(Clone)]
pub struct Fleet {
    pub world: World,
    /// The locks of the agents of version 0.2.
    pub jobs: BTreeMap<String, Job>,
    /// What tasks find and do on the machines of upgraded agents.
    pub hosts: BTreeMap<String, Host>,
    /// The reboot command of an upgraded agent only schedules the reboot.
    delays_reboots: bool,
    /// What the leader remembers of its runs of `doctor`.
    errors: LastingErrors,
}

/// What an agent knows about its lock.
#[derive(Clone)]
pub struct Job {
    claim: LockClaim,
    pub is_drained: bool,
    pub is_running: bool,
}

pub fn groups() -> [GroupName; 2] {
    [group(), etcd()]
}

/// Like `aborts [ab 2 → 1] later 0`.
fn rollback_in_words(world: &World) -> String {
    let preview = preview_rollback(&world.state, &world.group, None).unwrap();
    let moves = preview.moves.iter().map(|it| {
        let names: String = it.nodes.named().iter().map(|name| name.as_str()).collect();
        format!("{names} {} → {}", it.from.as_ref().unwrap().version(), it.to.version())
    });
    let how = if preview.aborts {
        "aborts"
    } else if preview.continues {
        "continues"
    } else {
        "starts"
    };
    format!("{how} [{}] later {}", moves.collect::<Vec<_>>().join(", "), preview.later_tasks.len())
}

impl Fleet {
    pub fn new() -> Self {
        Self::at_level(known_level())
    }

    pub fn at_level(level: u32) -> Self {
        let world = shared_machines::populate(World::at_level(level), &NAMES, Default::default());
        let mut fleet = Self {
            world,
            jobs: BTreeMap::new(),
            hosts: BTreeMap::new(),
            delays_reboots: false,
            errors: LastingErrors::default(),
        };
        fleet.world.confirms = true;
        fleet.expect("start 1; claim a; claim b; claim c; claim d");
        fleet
    }

    pub fn expect(&mut self, script: &str) {
        let lines = script.lines().filter(|line| !line.starts_with('#')).flat_map(|line| line.split(';'));
        for line in lines.map(str::trim).filter(|line| !line.is_empty()) {
            let (asked, expected) = line.split_once(" => ").unwrap_or((line, "accepted"));
            let answer = match asked.strip_prefix("? ") {
                Some(query) => self.query(query),
                None => {
                    self.perform(asked).map_or_else(|it| format!("{}: {it}", it.name()), |()| "accepted".to_owned())
                }
            };
            assert!(expectation::holds(asked, &answer, expected), "`{line}` gives: {answer}\nin: {script}");
        }
    }

    pub fn perform(&mut self, line: &str) -> Result<(), Rejection> {
        let words: Vec<&str> = line.split(' ').collect();
        if words.get(1).is_some_and(|name| self.is_upgraded(name)) && self.perform_upgraded(&words).is_some() {
            return Ok(());
        }
        match words[..] {
            ["upgrade", ref names @ ..] => names.iter().for_each(|name| self.upgrade(name)),
            ["need-neighbours"] => self.world.suffers = Suffers::FromBrokenNeighbour,
            ["delay-reboots"] => self.delays_reboots = true,
            ["announce"] => shared_machines::announce(&mut self.world),
            // Only the fixture of the upgraded agent has these faults.
            ["hook" | "fail" | "silent" | "answers" | "loses-journal", ..] => {}
            ["in", name] => self.world.group = name.parse().unwrap(),
            ["as", actor] => self.world.actor = actor.to_owned(),
            ["because"] => self.world.reason = Some("a reason".to_owned()),
            ["plan"] => drop(self.world.plan()),
            ["act", name] => drop(self.act(name)),
            ["until", name, phase] => self.act_until(name, phase.parse().unwrap()),
            ["run"] => self.run(),
            ["new-leader"] => {
                self.errors = LastingErrors::default();
                self.world.state = crate::level_change::restored(&self.world.state);
            }
            ["examine"] => {
                let state = &self.world.state;
                let changes = self.errors.follow(state, state.clock(), &diagnose(state, state.now()));
                return self.world.propose(Command::NoteProblems(Box::new(changes))).outcome.map(drop);
            }
            ["run-all"] => self.world.run_to_end(true),
            ["settle"] => self.settle(),
            ["says" | "fetches" | "downloads", ..] => return self.perform_fact(&words),
            ["needs" | "job" | "downgrade" | "pending" | "unmanaged" | "old" | "bare" | "joins", ..] => {
                return self.perform_on_hosts(&words);
            }
            [how @ ("stopping" | "stopped" | "crashed"), name] => return self.end_process(how, name),
            ["slow-stop", name] => self.world.service(name).stops_slowly = true,
            ["version-0.4" | "other-version", name] => {
                agent::of(&mut self.world, name).version = Some("0.4.0");
                self.world.connect(name);
            }
            ["version-0.7", name] => {
                agent::of(&mut self.world, name).is_of_0_7 = true;
                return agent::report(&mut self.world, name);
            }
            ["counts", name, ref findings @ ..] => return super::tasks::report_counts(&mut self.world, name, findings),
            ["claim", name] => return self.report_claim(name),
            ["old-report", name] => return self.world.report(name, Report::Machine(None)),
            ["connect", name] => return self.world.connect(name).outcome.map(drop),
            ["zones", ref zones @ ..] => {
                for (name, zone) in NAMES.into_iter().zip(zones) {
                    self.world.machine(name).zone = Some((*zone).to_owned()).filter(|zone| zone != "-");
                    self.expect(&format!("connect {name}; claim {name}"));
                }
            }
            ["lock", name, ..] => {
                let (id, purpose) = (self.world.state.revision().0, "apt".to_owned());
                let claim = LockClaim { id, purpose, progress: LockProgress::Requested, detail: String::new() };
                self.jobs.entry(name.to_owned()).or_insert(Job { claim, is_drained: false, is_running: false });
                return self.report_claim(name);
            }
            ["end", name] => {
                if let Some(job) = self.jobs.get_mut(name).filter(|job| job.is_running) {
                    (job.is_running, job.claim.progress) = (false, LockProgress::Ended);
                }
                return self.report_claim(name);
            }
            ["forget", name] => {
                self.jobs.remove(name);
                return self.report_claim(name);
            }
            [health @ ("sick" | "well"), name] if self.world.service(name).instance.is_some() => {
                self.world.service(name).health = if health == "sick" { Health::Critical } else { Health::Healthy };
                return self.world.report_status(name);
            }
            ["sick" | "well", _] => {}
            ["warns", name] => {
                self.world.service(name).health = Health::Warning;
                return self.world.report_status(name);
            }
            ["runs", name, version] => drop(self.world.start_process(name, &release(version))),
            ["fails", name, reason, ref detail @ ..] => return self.fail_with(name, reason, &detail.join(" ")),
            ["cheat", name] => return self.skip_stop_and_reboot(name),
            ["start-with-digest", version] => {
                let (target, digest, kind) = (release(version), Some(Digest([0xab; 32])), RolloutKind::Update);
                return self
                    .world
                    .propose(Command::StartRollout { group: group(), target, digest, kind })
                    .outcome
                    .map(drop);
            }
            _ => return script::run(&mut self.world, line).outcome.map(drop),
        }
        Ok(())
    }

    fn is_upgraded(&self, name: &str) -> bool {
        self.world.machines.get(name).is_some_and(|machine| machine.agent.is_some())
    }

    /// Performs a command that an upgraded agent handles in its own way.
    fn perform_upgraded(&mut self, words: &[&str]) -> Option<()> {
        let (world, name) = (&mut self.world, words[1]);
        match (words[0], &words[2..]) {
            ("lock", options) => {
                let effects = [("damages", Effect::Damages), ("repairs", Effect::Repairs)];
                let effect = effects.into_iter().find(|it| options.contains(&it.0)).unwrap_or_default().1;
                let caller = Caller { effect, skips_drain: options.contains(&"--skip-drain"), ..Caller::default() };
                agent::of(world, name).caller.get_or_insert(caller);
                agent::act(world, name);
            }
            ("claim", []) => {}
            ("end", []) => drop(agent::end_command(world, name)),
            ("forget", []) => agent::of(world, name).caller = None,
            (how @ ("silent" | "answers"), []) => agent::of(world, name).is_silent = how == "silent",
            ("loses-journal", []) => world.service(name).has_lost_drain = world.service(name).is_drained,
            ("reinstalled", []) => drop(world.start_process(name, &ReleaseIdent::PLACEHOLDER.parse().unwrap())),
            ("reboot", []) => agent::boot(world, name),
            ("fail", []) => drop(agent::fail_step(world, name, "hook_failed")),
            (health @ ("sick" | "warns" | "well"), []) => {
                world.service(name).is_sick = health == "sick";
                world.service(name).is_degraded = health == "warns";
            }
            ("hook", ["passes"]) => world.machine(name).services.values_mut().for_each(|it| it.bad_hook = None),
            ("hook", [hook, setback]) => {
                let stages = [("ready", Stage::Ready), ("drain", Stage::Drain), ("undrain", Stage::Undrain)];
                let setback = if *setback == "waits" { HookFault::Waits } else { HookFault::Fails };
                world.service(name).bad_hook = Some((stages.into_iter().find(|it| it.0 == *hook)?.1, setback));
            }
            _ => return None,
        }
        agent::check_health(world, name);
        agent::report_change(world, name);
        Some(())
    }

    /// Replaces an agent of version 0.2. The new one reads from the journal what is drained and what runs.
    fn upgrade(&mut self, name: &str) {
        let (job, lock_fence) = (self.jobs.remove(name), self.order(name).and_then(|order| order.fence));
        for group in groups() {
            self.world.within(&group, |world| {
                let step = world.orders(name).and_then(|orders| orders.step).filter(|step| step.phase.is_past_b());
                let own = step.map(|step| step.fence).filter(|fence| world.machines[name].finished != Some(*fence));
                let fence = own.or(lock_fence.filter(|_| job.as_ref().is_some_and(|job| job.is_drained)));
                let service = world.service(name);
                (service.is_drained, service.passed) = (fence.is_some(), fence.map(|fence| (fence, Stage::Drain)));
            });
        }
        agent::install(&mut self.world, name);
        agent::of(&mut self.world, name).caller = job
            .filter(|job| job.claim.progress != LockProgress::Ended)
            .map(|job| Caller { id: Some(job.claim.id), is_running: job.is_running, ..Caller::default() });
        agent::report_change(&mut self.world, name);
    }

    /// The members of the group that are drained, stopped or unhealthy.
    pub fn down(&mut self, group: &GroupName) -> Vec<&'static str> {
        let unhealthy = shared_machines::down(&mut self.world, group);
        let is_drained = |name: &str| self.jobs.get(name).is_some_and(|job| job.is_drained);
        let is_at_work = |name: &str| self.hosts.get(name).is_some_and(|host| host.stops(group));
        let is_down = |name: &&str| {
            unhealthy.contains(name)
                || is_drained(name)
                || is_at_work(name)
                || self.world.machines[*name].is_down(group)
        };
        NAMES.into_iter().filter(is_down).collect()
    }

    pub fn query(&self, query: &str) -> String {
        let (world, state) = (&self.world, &self.world.state);
        let rollout = || state.latest_rollout(&world.group).unwrap();
        let each = |text: &dyn Fn(&str) -> String| NAMES.map(text).join(" ");
        let service = |name: &str| &world.machines[name].services[&world.group];
        let step = |name: &str| &rollout().steps[&world.id(name)];
        match query.split_once(' ').unwrap_or((query, "")) {
            ("locks", _) => each(&|name| self.order(name).map_or("-".to_owned(), |order| order.phase.to_string())),
            ("waits", name) => self.order(name).unwrap().waiting_on,
            ("steps", _) => each(&|name| step(name).phase.to_string()),
            ("boots", _) => each(&|name| world.machines[name].boot.to_string()),
            ("versions", _) => each(&|name| service(name).release.as_ref().unwrap().version().to_string()),
            ("release", name) => service(name).release.as_ref().unwrap().version().to_string(),
            ("rollout", _) => format!("{} {}", rollout().kind, rollout().status),
            ("ended", _) => {
                state.rollouts().values().filter_map(|it| it.ended.as_ref()).map(|it| format!("{}; ", it.why)).collect()
            }
            ("drained", _) => each(&|name| if service(name).is_drained { name } else { "-" }.to_owned()),
            ("open", _) => {
                each(&|name| if state.disruptions().contains_key(&world.id(name)) { name } else { "-" }.to_owned())
            }
            ("health", _) => each(&|name| state.nodes()[&world.id(name)].services[&world.group].health.to_string()),
            ("trouble", _) => {
                rollcall_rollout::trouble_in(state, &state.groups()[&world.group]).unwrap_or("none".to_owned())
            }
            ("shown", name) => {
                let node = &state.nodes()[&world.id(name)];
                format!(
                    "{} {}",
                    node.shown_health_of(&node.services[&world.group]),
                    node.drain_problem().unwrap_or_default()
                )
            }
            ("plan", version) => format!("{:?}", preview(state, &world.group, &release(version))),
            ("waves", version) => {
                let rounds = preview(state, &world.group, &release(version)).unwrap().rounds;
                let names =
                    |round: &PlannedRound| round.steps.iter().map(|step| step.node.as_str()).collect::<String>();
                format!("[{}]", rounds.iter().map(names).collect::<Vec<_>>().join(" "))
            }
            ("redundancy", name) => {
                let (all, _) = redundancy_without(state, &state.nodes()[&world.id(name)]);
                let own = all.iter().filter(|it| it.group.as_ref() == Some(&world.group));
                own.map(|it| format!("{} {}/{} needs {}, ", it.kind, it.up, it.members, it.needed)).collect()
            }
            ("grants", name) => {
                let own =
                    state.rollouts().values().filter(|it| it.group == world.group && it.target == rollout().target);
                own.filter_map(|it| it.steps.get(&world.id(name))).map(|step| step.attempt).sum::<u32>().to_string()
            }
            ("rollback", _) => rollback_in_words(world),
            ("outage", _) => state.groups()[&world.group]
                .outage_ended_at
                .map_or("none".to_owned(), |at| format!("ended {} ago", state.clock().since(at.cluster_time))),
            ("blocked", _) => rollout().is_blocked(state).to_string(),
            ("concerns", _) => super::concerns::listed(state),
            ("concern", _) => super::concerns::first_in_words(state),
            ("queue", name) => super::notify::queue(world, name),
            (which @ ("message" | "first-message"), name) => super::notify::message(world, name, which != "message"),
            ("digest", _) => rollout().digest.map_or("none".to_owned(), |digest| digest.to_string()),
            ("quarantined", _) => state.quarantine().len().to_string(),
            ("quarantine", _) => {
                let entries = state.quarantine().iter();
                entries.map(|(release, entry)| format!("{}: {}; ", release.version(), entry.reason)).collect()
            }
            ("alarm", _) => format!("{:?}", state.next_alarm().map(|at| at.0 - world.wall_time().0)),
            ("doctor", _) => advice::findings(state),
            ("explain", "") => advice::chain(state, &Subject::Group(world.group.clone())),
            ("explain", name) => advice::chain(state, &Subject::Node(world.id(name))),
            ("advice", _) => advice::actions(state, rollout().id),
            ("watched", _) => {
                format!("[{}]", Vec::from_iter(state.alerting().watches.keys().map(GroupName::as_str)).join(" "))
            }
            ("silences", _) => super::alerts::silences(world),
            ("silence-comments", _) => {
                state.alerting().silences.values().map(|it| format!("{}; ", it.comment)).collect()
            }
            ("schedule", query) => super::tasks::schedules::query(world, query),
            ("task", query) => self.task_query(query),
            _ => panic!("unknown query {query}"),
        }
    }

    fn order(&self, name: &str) -> Option<Box<LockOrder>> {
        orders_for(&self.world.state, self.world.id(name))?.machine.lock
    }

    fn report_claim(&mut self, name: &str) -> Result<(), Rejection> {
        self.world.report(name, Report::Machine(self.jobs.get(name).map(|job| job.claim.clone())))
    }

    fn fail_with(&mut self, name: &str, reason: &str, detail: &str) -> Result<(), Rejection> {
        let phase = self.world.orders(name).unwrap().step.unwrap().phase;
        let event = StepEvent::Failed { phase, reason: reason.into(), detail: detail.into(), output: String::new() };
        self.world.report_step(name, event)
    }

    /// Reports a start of the process that runs now, as a faulty agent would.
    fn skip_stop_and_reboot(&mut self, name: &str) -> Result<(), Rejection> {
        let instance = self.world.service(name).instance.clone().unwrap();
        [
            StepEvent::Stopped { killed: false },
            StepEvent::Installed { hook_ran: false },
            StepEvent::Started { instance },
        ]
        .into_iter()
        .try_for_each(|event| self.world.report_step(name, event))
    }

    /// Takes the agent's next action for its lock and for each service. Returns false if there is none.
    fn act(&mut self, name: &str) -> bool {
        if !self.world.machines[name].connected {
            return false;
        }
        if self.is_upgraded(name) {
            let boots = self.world.machines[name].awaits_reboot() && !self.delays_reboots;
            return boots.then(|| agent::boot(&mut self.world, name)).is_some()
                || agent::act(&mut self.world, name)
                || self.hosts.entry(name.to_owned()).or_default().act(&mut self.world, name);
        }
        let boot = self.world.machines[name].boot;
        let mut is_busy = self.act_for_lock(name);
        let asked = self.order(name).and_then(|order| order.confirm);
        for group in groups() {
            is_busy |= self.world.within(&group, |world| {
                let (step, service) = (world.orders(name).and_then(|orders| orders.step), world.service(name));
                if let Some(asked) =
                    asked.filter(|asked| service.health == Health::Healthy && service.confirmed != *asked)
                {
                    service.confirmed = asked;
                    world.report_status(name).is_ok()
                } else if step
                    .is_some_and(|it| (it.kind, it.phase, it.reboots) == (RolloutKind::Reboot, Phase::Installing, 0))
                {
                    let boot_id = world.state.nodes()[&world.id(name)].boot_id;
                    world.report_step(name, StepEvent::RebootWanted { boot_id }).is_ok()
                } else {
                    shared_machines::act(world, name)
                }
            });
        }
        if self.world.machines[name].boot != boot {
            self.report_claim(name).unwrap();
        }
        is_busy
    }

    fn act_for_lock(&mut self, name: &str) -> bool {
        let order = self.order(name);
        let Some(job) = self.jobs.get_mut(name) else { return false };
        match order.map(|order| (order.id == job.claim.id, order.phase, job.claim.progress)) {
            None => {}
            Some((true, LockPhase::Preparing, _)) => job.claim.progress = LockProgress::Prepared,
            Some((true, LockPhase::Draining, _)) => {
                (job.is_drained, job.claim.progress) = (true, LockProgress::Drained)
            }
            Some((true, LockPhase::Running, LockProgress::Drained)) if !job.is_running => job.is_running = true,
            Some((true, LockPhase::Finishing | LockPhase::TurningBack | LockPhase::Revoked, _)) => {
                drop(self.jobs.remove(name))
            }
            Some(_) => return false,
        }
        self.report_claim(name).unwrap();
        true
    }

    fn act_until(&mut self, name: &str, phase: Phase) {
        self.world.plan();
        while self.world.orders(name).unwrap().step.unwrap().phase != phase {
            assert!(self.act(name), "{name} does not reach {phase}");
        }
    }

    /// Runs the planner and the agents until they are idle.
    fn run(&mut self) {
        let acts = |name: &&String| NAMES.contains(&name.as_str()) || self.hosts.contains_key(*name);
        let names: Vec<String> = self.world.machines.keys().filter(acts).cloned().collect();
        let is_idle =
            (0..500).any(|_| self.world.plan().is_empty() & (names.iter().filter(|name| self.act(name)).count() == 0));
        assert!(is_idle, "the cluster never becomes idle");
    }

    /// Like `run`, and lets the soaks pass.
    fn settle(&mut self) {
        self.run();
        while self.world.state.next_deadline().is_some_and(|at| at.since(self.world.clock) <= Millis::from_secs(10)) {
            self.expect("clock 10s; run");
        }
    }
}
