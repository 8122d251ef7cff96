//! The golden scripts' commands, with restores and package versions. Only questions and refusals print something.

use std::fmt::Write as _;

use rollcall_ident::{ClusterId, PeerId};
use rollcall_rollout::{
    Actor, Adoption, AssignmentPatch, Command, PackageManager, PackageVersion, Recovery, Severity, State, Upgrade,
    diagnose, downgrade_warnings, preview,
};

use crate::access::releases;
use crate::golden;
use crate::level_change::restored;
use crate::support::{World, release};

pub struct Story {
    pub world: World,
    snapshot: Option<State>,
}

impl Story {
    /// A group that follows the channel `stable`, and has no members yet.
    pub fn at_level(level: u32) -> Self {
        let mut story = Self { world: World::at_level(level), snapshot: None };
        story.world.confirms = true;
        story.run("group channel=stable min_healthy_time=1s");
        story
    }

    /// Runs one command, and returns its output.
    pub fn run(&mut self, line: &str) -> String {
        abbreviated(&self.output_of(line))
    }

    fn output_of(&mut self, line: &str) -> String {
        let world = &mut self.world;
        let words: Vec<&str> = line.split_whitespace().collect();
        if let Some(command) = releases::command(world, &words) {
            return world
                .propose(command)
                .outcome
                .err()
                .map(|refusal| format!("refused: {refusal}\n"))
                .unwrap_or_default();
        }
        match words[..] {
            ["new"] => *self = Self::at_level(rollcall_rollout::known_level()),
            ["new", "at", "level", level] => *self = Self::at_level(level.parse().unwrap()),
            ["raise-level"] => world.raise_level(),
            ["snapshot"] => self.snapshot = Some(restored(&world.state)),
            ["restore"] => self.restore(),
            ["lift"] => {
                for freeze in world.state.freezes().keys().copied().collect::<Vec<_>>() {
                    world.propose(Command::LiftFreeze { freeze }).outcome.unwrap();
                }
            }
            // A new member that runs this release already.
            ["arrives", name, version] => {
                world.connect(name);
                self.output_of(&format!("runs {name} {version}"));
            }
            // The member's agent says that its release has `rollback = false`.
            ["says-one-way", name] => {
                world.service(name).facts.is_one_way = true;
                world.report_status(name).unwrap();
                world.service(name).facts.is_one_way = false;
            }
            ["drifts", name] => {
                world.service(name).facts.drift = "another version is installed".to_owned();
                world.report_status(name).unwrap();
                world.service(name).facts.drift.clear();
            }
            ["errors"] => {
                let errors = diagnose(&world.state, world.state.now())
                    .into_iter()
                    .filter(|finding| finding.severity == Severity::Error);
                return errors.map(|finding| format!("{}: {}\n", finding.check, finding.text)).collect();
            }
            ["config"] => return format!("{:?}\n", world.state.groups()[&world.group].config_text()),
            ["adopt", name, manager, version] => self.adopt(name, manager, version),
            ["upgrade", manager, version, ref options @ ..] => {
                return self.upgrade(manager, version, options.contains(&"--to"));
            }
            ["undo", "to", version] => {
                let id = world.state.rollouts().values().find(|rollout| rollout.target == release(version)).unwrap().id;
                return self.output_of(&format!("undo {id}"));
            }
            ["releases"] => return self.releases(),
            ["result"] => return self.result(),
            ["notes", version] => {
                let notes = preview(&world.state, &world.group, &release(version)).unwrap().notes;
                return notes.iter().map(|note| format!("{} {}: {}\n", note.kind, note.nodes, note.text)).collect();
            }
            ["warnings"] => {
                let warnings = downgrade_warnings(&world.state, world.state.latest_rollout(&world.group).unwrap());
                return warnings.iter().map(|warning| format!("{warning}\n")).collect();
            }
            ["explain" | "status", ..] => return golden::run(world, line),
            _ => {
                let output = golden::run(world, line);
                let refusals =
                    output.lines().filter(|line| line.starts_with("refused") || line.contains("can't go back"));
                return refusals
                    .map(|line| format!("{}\n", line.trim_start_matches(char::is_numeric).trim()))
                    .collect();
            }
        }
        String::new()
    }

    /// Makes a new cluster from the snapshot. The machines stay as they are, and connect again with `back`.
    fn restore(&mut self) {
        let mut state = self.snapshot.clone().unwrap();
        let cluster_id = ClusterId([8 + u8::try_from(state.former_clusters().len()).unwrap(); 16]);
        let recovery = Recovery { cluster_id, peer: Some(PeerId(1)), address: String::new() };
        state.recover(self.world.state.revision(), self.world.wall_time(), &Actor::coordinator(), None, &recovery);
        self.world.state = restored(&state);
        self.world.log.clear();
        self.world.machines.values_mut().for_each(|machine| machine.connected = false);
    }

    fn adopt(&mut self, name: &str, manager: &str, version: &str) {
        let version = package_version(manager, version);
        let adopted = release(&version.version);
        self.world.connect(name);
        let names = vec!["*".parse().unwrap()];
        let mut patch = AssignmentPatch { names: Some(names), unit: Some("redis".to_owned()), ..Default::default() };
        patch.adopted.insert(self.world.id(name), Adoption { unit: "redis".to_owned(), release: adopted.clone() });
        if manager != "unknown" {
            patch.versions.insert(adopted, version.clone());
        }
        let group = self.world.group.clone();
        self.world.propose(Command::Assign { group, patch: Box::new(patch) }).outcome.unwrap();
        self.output_of(&format!("runs {name} {}", version.version));
    }

    fn upgrade(&mut self, manager: &str, version: &str, is_named: bool) -> String {
        let version = package_version(manager, version);
        let group = self.world.group.clone();
        let target = release(&version.version);
        let upgrade = Upgrade { version: Some(version), is_named, ..Upgrade::new(group, target) };
        let outcome = self.world.propose(Command::StartUpgrade(Box::new(upgrade))).outcome;
        outcome.err().map(|refusal| format!("refused: {refusal}\n")).unwrap_or_default()
    }

    fn releases(&self) -> String {
        let releases = self.world.machines.iter().map(|(name, machine)| {
            let release = machine.services[&self.world.group].release.as_ref();
            format!("{name} {}", release.map_or("-".to_owned(), ToString::to_string))
        });
        releases.collect::<Vec<_>>().join(", ") + "\n"
    }

    fn result(&self) -> String {
        let rollout = self.world.state.latest_rollout(&self.world.group).unwrap();
        let mut out = format!("{} to {} is {}", rollout.kind, rollout.target, rollout.status);
        if let Some(ended) = &rollout.ended {
            write!(out, ": {}", ended.why).unwrap();
        }
        out + "\n"
    }
}

fn package_version(manager: &str, text: &str) -> PackageVersion {
    let manager = if manager == "rpm" { PackageManager::Rpm } else { PackageManager::Dpkg };
    let (epoch, version) = text.split_once(':').unwrap_or(("0", text));
    PackageVersion { manager, epoch: epoch.parse().ok(), version: version.to_owned() }
}

/// Leaves only the version of each ident, and hides revisions, which other rules shift.
fn abbreviated(text: &str) -> String {
    let text = text.replace("acme/redis/", "").replace("/20260101000000", "");
    let mut out = String::new();
    for character in text.chars() {
        let follows_prefix = [" r", "@c"].iter().any(|prefix| out.ends_with(prefix));
        match character {
            '0'..='9' if follows_prefix => out.push('N'),
            '0'..='9' if out.ends_with('N') => {}
            _ => out.push(character),
        }
    }
    out
}
