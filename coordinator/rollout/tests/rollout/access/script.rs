//! The language of the scenarios in `tests/access`.
//!
//! A line is `CALLER COMMAND`, which must be accepted, or `CALLER COMMAND => REASON`, which must be refused. A caller is `local`,
//! `rollcall`, `claim:ACTOR`, `bearer:SECRET` or the name of a key. Keys and secrets are hashes of their names. `? QUERY => TEXT`
//! expects the answer to contain the text, and `=> not TEXT` expects it not to.

use rollcall_ident::{ClusterId, Digest, KeyId, Millis, NodeId, PeerId, SecretHash, SessionEpoch, WallTime};
use rollcall_rollout::{
    AccessCommand, Actor, Applicant, Applied, CaCertificates, Command, Enrolment, Grant, HistoryRecord, Invitee, NewCa,
    Patterns, PendingCaller, PrefetchReport, Proof, Recovery, Rejection, Report, RolloutKind, Subject, diagnose,
    explain,
};
use rollcall_rollout::{SequenceReport, Task, TaskSupport, Upgrade, known_level};

use super::releases::{self, digest};
use crate::support::{MIDNIGHT, World, agent, release};
use crate::{expectation, script};

/// A secure cluster with the admin `ada`.
pub const SECURE: &str = "local init\nlocal invite for-ada user ada admin\nrollcall enrol ada for-ada user";

pub fn key(name: &str) -> KeyId {
    KeyId(*blake3::hash(name.as_bytes()).as_bytes())
}

fn secret(name: &str) -> SecretHash {
    SecretHash(key(name).0)
}

fn ca(name: &str) -> CaCertificates {
    CaCertificates { pin: key(name), chain: vec![name.into()], expires_at: WallTime(MIDNIGHT + 7_305 * 86_400_000) }
}

pub struct Scenario {
    pub world: World,
    /// The record of the latest command.
    pub last: Option<HistoryRecord>,
}

impl Scenario {
    pub fn run(script: &str) -> Self {
        let mut scenario = Self { world: World::new(), last: None };
        scenario.expect(script);
        scenario
    }

    pub fn expect(&mut self, script: &str) {
        for (number, line) in (1..).zip(script.lines()).filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
            let (asked, expected) = line.split_once(" => ").unwrap_or((line, "ok"));
            if let Some(query) = asked.strip_prefix("? ") {
                let answer = self.query(query);
                assert!(expectation::holds(asked, &answer, expected), "line {number}: {line}\n{answer}");
            } else {
                let outcome = self.line(asked);
                assert_eq!(
                    outcome.as_ref().map_or_else(Rejection::name, |()| "ok"),
                    expected,
                    "line {number}: {line}\n{outcome:?}"
                );
            }
        }
    }

    pub fn line(&mut self, line: &str) -> Result<(), Rejection> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let world = &mut self.world;
        (world.proof, world.actor) = (Proof::Claimed, "rollcall".to_owned());
        match words[..] {
            ["secure-cluster"] => self.expect(SECURE),
            ["person", name, ref grant @ ..] => self.expect(&format!(
                "local invite for-{name} user {name} {}\nrollcall enrol {name} for-{name} user",
                grant.join(" ")
            )),
            ["machine", name] => self.expect(&format!(
                "local invite for-{name} node\nrollcall enrol {name} for-{name} node {name}\n{name} connect {name}"
            )),
            ["in", group] => world.group = group.parse().unwrap(),
            ["configure", name, group] => world.configure(name, &group.parse().unwrap(), true),
            ["settle", health] => world.run_to_end(health == "healthy"),
            ["claims", name, peer] => world.machine(name).hosts_peer = Some(peer.to_owned()).filter(|peer| peer != "-"),
            ["zone", name, zone] => world.machine(name).zone = Some(zone.to_owned()),
            ["announce", name] => {
                let (group, release) = (world.group.clone(), world.orders(name).unwrap().prefetch.unwrap().release);
                let fetched = PrefetchReport { group, release, outcome: Ok(digest("1")), rollback: true };
                return world.report(name, Report::FetchedToReboot(fetched));
            }
            ["plans", name, ref plan @ ..] => {
                world.machine(name).agent.get_or_insert_default();
                agent::report_change(world, name);
                world.plan_packages(name, plan);
            }
            ["manage", name] => {
                world.machine(name).agent.get_or_insert_default();
                self.expect(&format!("{name} connect {name}"));
                (self.world.proof, self.world.actor) = (Proof::Claimed, "rollcall".to_owned());
                self.world.report(name, Report::Machine(None))?;
                let support = TaskSupport { is_managed: true, ..TaskSupport::default() };
                return self.world.report(name, Report::TaskSupport(support));
            }
            ["newest-agent", name] => {
                let (number, agent_level) = (world.state.revision().0, known_level());
                let report = SequenceReport { number, agent_level, ..SequenceReport::default() };
                return world.report(name, Report::Sequence(Box::new(report)));
            }
            ["installation-fails", name] => {
                let mut host = crate::maintenance::tasks::Host::default();
                host.set_needs(&[]);
                host.set_course(&["fails"]);
                let names: Vec<String> = world.machines.keys().cloned().collect();
                let any_agent_acts = |world: &mut World| names.iter().any(|name| agent::act(world, name));
                while host.act(world, name) || any_agent_acts(world) || !world.plan().is_empty() {}
            }
            ["patch-agents"] => {
                let mut hosts: Vec<_> = world
                    .machines
                    .keys()
                    .map(|name| (name.clone(), crate::maintenance::tasks::Host::default()))
                    .collect();
                hosts.iter_mut().for_each(|(_, host)| host.set_needs(&["app.service"]));
                while hosts.iter_mut().any(|(name, host)| host.act(world, name)) || !world.plan().is_empty() {}
            }
            ["because"] => world.reason = Some("a reason".to_owned()),
            ["run"] => world.run(true),
            ["plan"] => drop(world.plan()),
            ["report", name] => return world.report_status(name),
            ["recover"] => self.recover(None),
            ["recover", "rotated", name] => self.recover(Some(&NewCa::Successor(ca(name)))),
            ["recover", name] => self.recover(Some(&NewCa::Unrelated { ca: ca(name), invitation: secret("rejoin") })),
            _ => {
                let applied = self.call(words[0], &words[1..]);
                self.last = Some(applied.record);
                applied.outcome?;
            }
        }
        Ok(())
    }

    fn call(&mut self, caller: &str, words: &[&str]) -> Applied {
        let (caller, claimed) = caller.split_once('/').unwrap_or((caller, "root"));
        let (proof, actor) = match caller.split_once(':').unwrap_or((caller, "")) {
            ("rollcall", _) => (Proof::Claimed, caller),
            ("claim", actor) => (Proof::Claimed, actor),
            ("local", _) => (Proof::Local, claimed),
            ("bearer", name) => (Proof::Bearer(key(name)), claimed),
            (name, _) => (Proof::Key(key(name)), claimed),
        };
        let world = &mut self.world;
        (world.proof, world.actor) = (proof, actor.to_owned());
        if let Some(command) = access_command(world, words) {
            return propose_access(world, command);
        }
        if let Some(command) = releases::command(world, words) {
            return world.propose(command);
        }
        if let Some(command) = super::assignments::command(world, words) {
            return world.propose(command);
        }
        match *words {
            ["connect", name] => world.connect(name),
            ["connect", name, "as", other] => {
                let hello = rollcall_rollout::Hello { name: other.parse().unwrap(), ..world.hello(name) };
                let applied = world.propose(Command::OpenSession { host: PeerId(1), hello });
                if let Ok(rollcall_rollout::Reply::SessionOpened(epoch)) = applied.outcome {
                    world.machine(name).epoch = epoch;
                }
                applied
            }
            ["catch-up", version] => {
                let (group, target) = (world.group.clone(), release(version));
                world.propose(Command::StartRollout { group, target, digest: None, kind: RolloutKind::CatchUp })
            }
            ["start", version, "digest", number] => {
                let (group, target, digest) = (world.group.clone(), release(version), Some(digest(number)));
                world.propose(Command::StartRollout { group, target, digest, kind: RolloutKind::Update })
            }
            ["upgrade", version] => {
                let group = world.group.clone();
                let upgrade = Upgrade { is_named: true, ..Upgrade::new(group, release(version)) };
                world.propose(Command::StartUpgrade(Box::new(upgrade)))
            }
            ["promote", version, "into", channel, ref number @ ..] => {
                let releases = vec![(release(version), number.last().map(|number| digest(number)))];
                world.propose(Command::Promote { releases, channel: channel.parse().unwrap() })
            }
            ["demote", version, "from", channel] => {
                world.propose(Command::Demote { releases: vec![release(version)], channel: channel.parse().unwrap() })
            }
            ["confirm-peer", name] => world.propose(Command::ConfirmPeerHost { node: world.id(name) }),
            ["lift"] => world.propose(Command::LiftFreeze { freeze: *world.state.freezes().first().unwrap().0 }),
            ["remove-peer", address] => world.propose(Command::RemovePeer { peer: peer_at(world, address) }),
            ["move-peer", from, to] => {
                world.propose(Command::MovePeer { peer: peer_at(world, from), address: to.into() })
            }
            _ => script::run(world, &words.join(" ")),
        }
    }

    fn recover(&mut self, new_ca: Option<&NewCa>) {
        let (now, state) = (self.world.wall_time(), &mut self.world.state);
        let recovery = Recovery { cluster_id: ClusterId([8; 16]), peer: Some(PeerId(1)), address: "p1".to_owned() };
        let actor = Actor("root".to_owned());
        self.last = Some(state.recover_with(state.revision(), now, &actor, None, &recovery, new_ca).record);
    }

    pub fn query(&self, query: &str) -> String {
        let (world, state) = (&self.world, &self.world.state);
        let names = |callers: Vec<PendingCaller>| callers.iter().map(|it| format!("{} {}", it.kind, it.name)).collect();
        let chain = |subject| {
            explain(state, &subject).unwrap().iter().map(|it| format!("{}: {}", it.reason, it.advice)).collect()
        };
        let items: Vec<String> = match query.split_once(' ').unwrap_or((query, "")) {
            ("doctor", _) => {
                diagnose(state, state.now()).iter().map(|it| format!("{} {}", it.severity, it.check)).collect()
            }
            ("concerns", _) => {
                let listed = rollcall_rollout::concerns(state, state.clock()).into_iter();
                listed.map(|concern| format!("{} {}", concern.severity, concern.text(state).message.cause)).collect()
            }
            ("findings", _) => diagnose(state, state.now()).into_iter().map(|finding| finding.text).collect(),
            ("assigned", _) => super::assignments::assigned(world),
            ("without-key", _) => names(state.callers_without_key(state.now())),
            ("on-old-ca", _) => names(state.callers_on_old_ca()),
            ("explain", "") => chain(Subject::Group(world.group.clone())),
            ("explain", node) => chain(Subject::Node(world.id(node))),
            ("running", _) => {
                let services = state.nodes().values().filter_map(|node| node.services.get(&world.group));
                let releases = services.filter_map(|service| service.release.as_ref());
                releases.map(|release| release.to_string().split('/').nth(2).unwrap().to_owned()).collect()
            }
            ("target", _) => state.groups()[&world.group].target.iter().map(|it| it.version().to_string()).collect(),
            ("status", _) => state.latest_rollout(&world.group).iter().map(|it| it.status.to_string()).collect(),
            ("fetches", name) => {
                let orders = world.orders(name).and_then(|orders| orders.prefetch).into_iter();
                let digest = |digest: Option<Digest>| digest.map_or("none".to_owned(), |it| it.0[0].to_string());
                orders.map(|it| format!("{} digest {}", it.release.version(), digest(it.digest))).collect()
            }
            ("tasks-on", name) => {
                let own = state.tasks().values().filter_map(|task| Some((task, task.steps.get(&world.id(name))?)));
                let waits_on = |task: &Task| task.waiting.as_ref().map_or("-", |waiting| waiting.on.name());
                own.map(|(task, step)| format!("{} {} {} {}", task.kind, task.status, step.phase, waits_on(task)))
                    .collect()
            }
            ("schedule", query) => vec![crate::maintenance::tasks::schedules::query(world, query)],
            ("suspects-on", name) => state.barred_versions_on(&state.nodes()[&world.id(name)]).into_keys().collect(),
            ("stored", _) => state.store().releases().keys().map(|it| it.version().to_owned()).collect(),
            ("channel", _) => {
                let promoted = state.channels().values().flat_map(|channel| channel.releases.keys());
                promoted.map(|release| release.version().to_owned()).collect()
            }
            ("settings", version) => state.store().releases()[&release(version)].settings.values().cloned().collect(),
            ("trusted", _) => {
                state.groups_trusted_by(&state.groups()[&world.group]).iter().map(ToString::to_string).collect()
            }
            ("needs", version) => {
                let needs = state.needs_for(release(version).package()).remove(&release(version));
                needs.iter().flatten().map(ToString::to_string).collect()
            }
            ("alike", version) => state
                .stored_alike(&release(version), digest(version))
                .iter()
                .map(|it| it.version().to_owned())
                .collect(),
            ("may-fetch", asked) => {
                let (name, version) = asked.split_once(' ').unwrap();
                vec![state.may_fetch(world.id(name), &release(version)).to_string()]
            }
            ("download", asked) => {
                let (name, version) = asked.split_once(' ').unwrap();
                let verdict = state.authorize_download(Proof::Key(key(name)), &release(version));
                vec![verdict.as_ref().map_or_else(Rejection::name, |()| "ok").to_owned()]
            }
            ("barred", version) => vec![state.quarantined(&world.group, &release(version)).is_some().to_string()],
            ("peers-on", name) => {
                state.peers_on(&state.nodes()[&world.id(name)]).iter().map(PeerId::to_string).collect()
            }
            ("events", _) => {
                self.last.iter().flat_map(|last| &last.events).map(|event| event.name().to_owned()).collect()
            }
            ("actor", _) => {
                let last = self.last.as_ref().unwrap();
                [last.actor.0.clone()].into_iter().chain(last.proof().map(|proof| proof.to_string())).collect()
            }
            _ => panic!("unknown query {query}"),
        };
        format!("[{}]", items.join(", "))
    }
}

/// Proposes the command. For an enrolment, also checks that the dry run predicts the entry.
fn propose_access(world: &mut World, command: AccessCommand) -> Applied {
    let AccessCommand::Enrol(enrolment) = &command else { return world.propose(command.into()) };
    let (before, predicted) = (world.state.access().clone(), world.state.check_enrolment(enrolment, world.state.now()));
    let applied = world.propose(command.into());
    if world.actor == "rollcall" {
        assert_eq!(predicted == Ok(None), *world.state.access() != before, "{predicted:?}");
        if let Some(predicted) = predicted.transpose() {
            assert_eq!(predicted.map(rollcall_rollout::Reply::Enrolled), applied.outcome);
        }
    }
    applied
}

fn peer_at(world: &World, address: &str) -> PeerId {
    world.state.peers().values().find(|peer| peer.address == address).map_or(PeerId(0), |peer| peer.id)
}

/// The id of a machine, which is created if it is new.
fn machine_id(world: &mut World, name: &str) -> NodeId {
    if !world.machines.contains_key(name) {
        let mut copy = world.clone();
        copy.connect(name);
        world.machines = copy.machines;
        world.machine(name).connected = false;
    }
    world.machine(name).id
}

/// The digest and the contents of an upload default to the version's number.
fn access_command(world: &mut World, words: &[&str]) -> Option<AccessCommand> {
    let option = |name: &str| words.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    let patterns =
        |name| Patterns(option(name).iter().flat_map(|list| list.split(',')).map(|it| it.parse().unwrap()).collect());
    let grant = |roles: &str| Grant {
        roles: roles.split(',').map(|it| it.parse().unwrap()).collect(),
        groups: patterns("groups"),
    };
    let ttl = || option("ttl").map(|ttl| ttl.parse().unwrap());
    let plain: Vec<&str> = words.iter().copied().filter(|word| !word.contains('=')).collect();
    Some(match plain[..] {
        [verb @ ("init" | "secure")] => {
            AccessCommand::Secure { ca: ca("ca1"), peer: PeerId(1), peer_key: key("p1"), at_once: verb == "init" }
        }
        ["finish", ref force @ ..] => AccessCommand::FinishSecuring { force: !force.is_empty() },
        ["rotate", from, to] => AccessCommand::RotateCa { previous: key(from), ca: ca(to) },
        ["export", name] => AccessCommand::NoteCaExported { pin: key(name) },
        ["followed", name, ref keys @ ..] => {
            AccessCommand::NoteCaFollowed { pin: key(name), keys: keys.iter().copied().map(key).collect() }
        }
        ["peer-key", name] => AccessCommand::SetPeerKey { peer: PeerId(1), key: key(name) },
        ["invite", name, ref invitee @ ..] => {
            let invitee = match *invitee {
                ["node"] => Invitee::Node { names: patterns("names"), groups: patterns("groups") },
                ["replace", node] => Invitee::Replacement { node: machine_id(world, node), groups: patterns("groups") },
                ["user", user, ref roles @ ..] => {
                    Invitee::User { name: user.parse().unwrap(), grant: roles.first().copied().map(grant) }
                }
                ["peer"] => Invitee::Peer,
                ["peer", node] => Invitee::PeerOfReplacement(machine_id(world, node)),
                _ => return None,
            };
            let uses = option("uses").map_or(1, |uses| uses.parse().unwrap());
            let (secret, ttl) = (secret(name), ttl().unwrap_or(Millis::from_secs(3600)));
            match option("at") {
                Some(at) => AccessCommand::InviteAtPeer { peer: peer_at(world, at), secret, invitee, uses, ttl },
                None => AccessCommand::Invite { secret, invitee, uses, ttl },
            }
        }
        ["uninvite", name] => AccessCommand::RevokeInvitation(secret(name)),
        ["enrol", name, invitation, ref applicant @ ..] => {
            let applicant = match *applicant {
                ["node", node] => Applicant::Node {
                    id: machine_id(world, node),
                    name: option("name").unwrap_or(node).parse().unwrap(),
                    last_epoch: option("epoch")
                        .map_or(world.machine(node).epoch, |it| SessionEpoch(it.parse().unwrap())),
                },
                ["blank-peer", address] => Applicant::Peer { id: None, address: address.to_owned() },
                ["peer", address] => Applicant::Peer { id: Some(peer_at(world, address)), address: address.to_owned() },
                ["user"] => Applicant::User,
                _ => return None,
            };
            AccessCommand::Enrol(Enrolment {
                key: key(name),
                secret: (invitation != "-").then(|| secret(invitation)),
                applicant,
            })
        }
        ["create-key", name, roles] => AccessCommand::CreateKey {
            key: key(option("secret").unwrap_or(name)),
            name: name.parse().unwrap(),
            grant: grant(roles),
            ttl: ttl(),
        },
        ["revoke-key", name] => AccessCommand::RevokeKey(key(name)),
        ["role", user, roles] => AccessCommand::SetRoles { user: user.parse().unwrap(), grant: grant(roles) },
        ["remove-user", user] => AccessCommand::RemoveUser(user.parse().unwrap()),
        ["confirm", user] => AccessCommand::ConfirmUser(user.parse().unwrap()),
        ["confirm", user, ref keys @ ..] => AccessCommand::ConfirmUserKeeping {
            user: user.parse().unwrap(),
            keys: keys.iter().copied().map(key).collect(),
        },
        ["allow-clear", node] => AccessCommand::AllowClear(machine_id(world, node)),
        ["allow-operators", allow] => {
            AccessCommand::AllowOperators { group: world.group.clone(), allow: allow == "yes" }
        }
        _ => return None,
    })
}

/// Random numbers that the seed and the step determine.
pub fn dice(seed: u32, step: u32) -> impl Iterator<Item = usize> {
    key(&format!("{seed} {step}")).0.into_iter().map(usize::from)
}

/// Replaces each word of `choices` in the line with one of its values.
pub fn fill(line: &str, choices: &[(&str, &[&str])], dice: &mut impl Iterator<Item = usize>) -> String {
    let mut line = line.to_owned();
    for (word, values) in choices {
        while line.contains(word) {
            line = line.replacen(word, values[dice.next().unwrap() % values.len()], 1);
        }
    }
    line
}
