//! The times in which members were drained or under a command or a reboot, according to the witness.
//!
//! A disruption starts with the begin of a `drain`, a lock's command or a request for a reboot. It ends when `undrain`
//! has succeeded, the command has ended and the reboot has happened. A new grant that takes it over starts another.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::check::grants::revoked_fences;
use crate::history::{COMMAND, EventKind, REBOOT, Record};
use crate::hosts::evidence::Logged;

/// One member's disruption under one grant.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Disruption<'a> {
    /// The member's group.
    pub group: &'a str,
    /// The member's node.
    pub node: &'a str,
    /// The grant.
    pub fence: u64,
    /// The start.
    pub from: Duration,
    /// The end, or `None` if the run ended first.
    pub to: Option<Duration>,
    /// Whether the service had served since it started. One that does not run may go down at any time, and the cluster
    /// learns of its start late.
    pub had_served: bool,
    /// Whether an operator may have revoked the grant. That frees the budget before the node knows it.
    pub is_revoked: bool,
    /// When `ready-to-update` first began, if the service ran from then until its drain, whatever its check said. Commit
    /// point A lies between the two. A disruption that may repair the member's own last turn has none.
    pub asked_at: Option<Duration>,
    /// The command or reboot that hit the service while it served.
    pub work: Option<Work<'a>>,
}

/// A lock's command or a reboot, as one service of the machine saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Work<'a> {
    /// Its first record.
    pub begin: &'a Record,
    /// Whether the service had passed `ready-to-update` and `drain` by then.
    pub was_prepared: bool,
    /// When the command had ended and its reboot had happened.
    pub ended_at: Option<Duration>,
    /// The begin of the service's next `undrain`, unless a step of its own group came first.
    pub undrain: Option<&'a Record>,
}

/// Finds the disruptions of the members of `groups`. Each member's are in the order of time.
pub fn find<'a>(records: &'a [Record], log: &[Logged], groups: &[&'a str]) -> Vec<Disruption<'a>> {
    let revoked = revoked_fences(log);
    let revoked: Vec<&Logged> = log.iter().filter(|logged| revoked.contains(&logged.revision)).collect();
    let mut by_node: BTreeMap<&str, Vec<&Record>> = BTreeMap::new();
    records.iter().for_each(|record| by_node.entry(&record.node).or_default().push(record));
    let mut all = Vec::new();
    for (node, records) in by_node {
        let of_node = revoked.iter().filter(|grant| grant.granted.iter().any(|granted| granted == node));
        let revoked: BTreeSet<u64> = of_node.map(|grant| grant.revision).collect();
        let successes = log.iter().filter(|logged| logged.succeeded.iter().any(|succeeded| succeeded == node));
        let successes: BTreeSet<u64> = successes.map(|logged| logged.revision).collect();
        for group in groups {
            let mut member = Member { group, successes: successes.clone(), ..Member::default() };
            records.iter().for_each(|record| member.observe(record));
            // A grant that takes a disruption over can be revoked before it runs a hook.
            let mut next_fence = u64::MAX;
            for disruption in member.disruptions.iter_mut().rev() {
                disruption.is_revoked = revoked.range(disruption.fence..).next().is_some_and(|it| *it <= next_fence);
                next_fence = disruption.fence;
            }
            all.extend(member.disruptions);
        }
    }
    all
}

/// What the records so far say about one member.
#[derive(Default)]
struct Member<'a> {
    group: &'a str,
    disruptions: Vec<Disruption<'a>>,
    /// The node's highest fence. A request for a reboot does not carry one.
    fence: u64,
    is_healthy: bool,
    /// This process of the service has passed `ready-to-update` or `undrain` while it was healthy.
    has_served: bool,
    /// Good health checks in a row. The agent has seen all but the last.
    good_check_count: u32,
    is_under_check: bool,
    /// The revisions at which a step of the node succeeded.
    successes: BTreeSet<u64>,
    /// The highest fence under which the node has done more than ask, or 0.
    worked_fence: u64,
    /// The fence of the latest `ready-to-update`, and its [`Disruption::asked_at`].
    asked: (u64, Option<Duration>),
    ready_fence: Option<u64>,
    /// `ready-to-update` and `drain` have passed, and `undrain` has not. A repair need not call them again.
    is_prepared: bool,
    is_drained: bool,
    is_under_command: bool,
    awaits_reboot: bool,
    /// No hook of the service has reacted to the latest work yet.
    awaits_undrain: bool,
}

impl<'a> Member<'a> {
    fn observe(&mut self, record: &'a Record) {
        self.fence = self.fence.max(record.fence);
        let was_worked_on = self.is_worked_on();
        self.observe_health(record);
        if !matches!(record.hook.as_str(), "preflight" | "ready-to-update") {
            self.worked_fence = self.worked_fence.max(record.fence);
        }
        match (record.event, record.hook.as_str()) {
            (EventKind::Killed, "all") => {
                (self.is_healthy, self.has_served) = (false, false);
                (self.is_under_command, self.awaits_reboot) = (false, false);
            }
            (EventKind::Begin, COMMAND | REBOOT) => self.begin_work(record),
            (EventKind::End, COMMAND) => self.is_under_command = false,
            _ if record.group == self.group => self.observe_hook(record),
            _ => {}
        }
        let has_work_ended = was_worked_on && !self.is_worked_on();
        let is_back = !self.is_drained && !self.is_worked_on();
        let Some(open) = self.disruptions.last_mut().filter(|last| last.to.is_none()) else { return };
        if let Some(work) = open.work.as_mut().filter(|_| has_work_ended) {
            work.ended_at = Some(record.at);
        }
        open.to = is_back.then_some(record.at);
    }

    fn observe_health(&mut self, record: &Record) {
        let is_in_doubt = match (record.event, record.hook.as_str()) {
            (EventKind::Killed, _) => true,
            _ if record.group != self.group => false,
            // A check without an end has timed out.
            (EventKind::Begin, "health-check") => std::mem::replace(&mut self.is_under_check, true),
            (EventKind::End, "health-check") => {
                (self.is_under_check, self.good_check_count) = (false, self.good_check_count + 1);
                record.is_failure()
            }
            (EventKind::Begin, "ready-to-update") if self.asked.0 != record.fence => {
                let is_no_repair = self.good_check_count > 1 || self.was_back_before(record.fence);
                self.asked = (record.fence, is_no_repair.then_some(record.at));
                false
            }
            (EventKind::Begin, "pre-stop" | "post-stop" | "run") => true,
            _ => false,
        };
        if is_in_doubt {
            self.good_check_count = 0;
            if record.hook != "health-check" || !self.was_back_before(self.asked.0) {
                self.asked.1 = None;
            }
        }
    }

    /// Whether the member's last turn had certainly ended well before this grant. A bad check then has another cause.
    fn was_back_before(&self, fence: u64) -> bool {
        self.successes.range(self.worked_fence..).next().is_some_and(|success| *success < fence)
    }

    fn observe_hook(&mut self, record: &'a Record) {
        let has_passed = record.exit == Some(0);
        self.awaits_undrain &= record.rollout.is_empty();
        match (record.event, record.hook.as_str()) {
            (EventKind::Begin, "pre-stop" | "post-stop" | "run") => (self.is_healthy, self.has_served) = (false, false),
            (EventKind::End, "health-check") => self.is_healthy = has_passed,
            (EventKind::End, "ready-to-update") if has_passed => {
                self.ready_fence = Some(record.fence);
                self.has_served |= self.is_healthy;
            }
            (EventKind::Begin, "drain") => {
                self.is_drained = true;
                self.open(record, record.fence);
            }
            (EventKind::End, "drain") if has_passed => self.is_prepared |= self.ready_fence == Some(record.fence),
            (EventKind::Begin, "undrain") if std::mem::take(&mut self.awaits_undrain) => {
                if let Some(work) = self.disruptions.last_mut().and_then(|last| last.work.as_mut()) {
                    work.undrain = Some(record);
                }
            }
            (EventKind::End, "undrain") if has_passed => {
                (self.is_drained, self.is_prepared) = (false, false);
                self.has_served |= self.is_healthy;
            }
            _ => {}
        }
    }

    fn begin_work(&mut self, record: &'a Record) {
        let is_new = !self.is_worked_on();
        self.is_under_command |= record.hook == COMMAND;
        self.awaits_reboot |= record.hook == REBOOT;
        if is_new {
            let work = Work { begin: record, was_prepared: self.is_prepared, ended_at: None, undrain: None };
            let (work, fence) = (self.has_served.then_some(work), self.fence);
            self.open(record, fence).work = work;
            self.awaits_undrain = true;
        }
    }

    fn is_worked_on(&self) -> bool {
        self.is_under_command || self.awaits_reboot
    }

    /// Returns the open disruption under `fence`, which may start with this record.
    fn open(&mut self, record: &'a Record, fence: u64) -> &mut Disruption<'a> {
        let open = self.disruptions.last_mut().filter(|last| last.to.is_none());
        if open.as_ref().is_none_or(|open| open.fence != fence) {
            let had_served = self.has_served && open.as_ref().is_none_or(|open| open.had_served);
            let asked_at = self.asked.1.filter(|_| open.is_none() && self.asked.0 == fence);
            open.into_iter().for_each(|open| open.to = Some(record.at));
            let (group, node, from) = (self.group, record.node.as_str(), record.at);
            self.disruptions.push(Disruption {
                group,
                node,
                fence,
                from,
                had_served,
                asked_at,
                ..Disruption::default()
            });
        }
        self.disruptions.last_mut().expect("there is an open disruption")
    }
}

/// Made-up histories for the tests of the checks.
#[cfg(test)]
pub(crate) mod made_up {
    use super::*;

    /// Parses lines such as `a db drain=75 5`: node, group, hook with its exit code, and fence. Each hook takes one
    /// second, and the next begins a second later. `+hook` only begins, `-hook` only ends, and `killed` cuts the power.
    /// First, the services `web` and `db` serve on the nodes `a` and `b`.
    pub fn records(script: &str) -> Vec<Record> {
        let members = ["a web", "a db", "b web", "b db"];
        let start = members.map(|member| format!("{member} health-check; {member} undrain;")).concat();
        let mut records = Vec::new();
        for line in format!("{start}{script}").split(';').filter(|line| !line.trim().is_empty()) {
            let words: Vec<&str> = line.split_whitespace().collect();
            let (hook, exit) = words[2].split_once('=').unwrap_or((words[2], "0"));
            let (events, hook) = match hook.split_at(1) {
                ("+", hook) => (&[EventKind::Begin][..], hook),
                ("-", hook) => (&[EventKind::End][..], hook),
                _ if hook == "killed" => (&[EventKind::Killed][..], "all"),
                _ => (&[EventKind::Begin, EventKind::End][..], hook),
            };
            for event in events {
                records.push(Record {
                    group: words[1].to_owned(),
                    exit: exit.parse().ok().filter(|_| *event == EventKind::End),
                    fence: words.get(3).map_or(0, |fence| fence.parse().unwrap()),
                    ..Record::new(Duration::from_secs(records.len() as u64), *event, words[0], hook)
                });
            }
        }
        records
    }

    /// Like [`disruptions`], if a step on each of the `nodes` has succeeded at this revision.
    pub fn disruptions_after_success<'a>(records: &'a [Record], nodes: &[&str], revision: u64) -> Vec<Disruption<'a>> {
        let succeeded = nodes.iter().map(|node| (*node).to_owned()).collect();
        find(records, &[Logged { revision, succeeded, ..Logged::default() }], &["web", "db"])
    }

    /// The disruptions of `web` and `db`, without a revocation.
    pub fn disruptions(records: &[Record]) -> Vec<Disruption<'_>> {
        find(records, &[], &["web", "db"])
    }
}

#[cfg(test)]
mod tests {
    use super::made_up::{disruptions, disruptions_after_success, records};
    use super::*;

    #[test]
    fn new_grant_takes_a_disruption_over_without_a_gap() {
        let records = records("a db drain=75 5; a db drain 5; a db drain 8; a db undrain");
        let [first, second] = &disruptions(&records)[..] else { panic!("there are two grants") };
        assert_eq!((first.fence, first.to, second.fence), (5, Some(second.from), 8));
        assert_eq!(second.to, records.last().map(|record| record.at));
    }

    #[test]
    fn member_asks_in_good_health_only_without_a_doubtful_check_before_its_drain() {
        let asks_healthy = |before: &str, after: &str| {
            let records = records(&format!("{before}; a db ready-to-update 5; {after}; a db drain 5"));
            disruptions(&records).last().unwrap().asked_at.is_some()
        };
        assert!(asks_healthy("a db health-check", "a web health-check=2"));
        assert!(!asks_healthy("", ""), "the agent may not have seen its only check");
        assert!(!asks_healthy("a db health-check; a db drain 3", ""), "it takes a disruption over");
        for doubt in ["a db health-check=2", "a db +health-check; a db health-check", "a - killed"] {
            assert!(!asks_healthy("a db health-check", doubt), "{doubt}");
        }
    }

    #[test]
    fn bad_check_is_no_sign_of_a_repair_after_the_last_turn_has_succeeded() {
        let is_no_repair = |between: &str, success| {
            let turn = "a db drain 3; a db undrain 3; a db health-check=1";
            let records = records(&format!("{turn}; a db ready-to-update 9; {between}; a db drain 9"));
            disruptions_after_success(&records, &["a"], success).last().unwrap().asked_at.is_some()
        };
        assert!(is_no_repair("a db health-check=2", 4));
        assert!(!is_no_repair("", 2), "an earlier turn has succeeded");
        assert!(!is_no_repair("", 10), "only this turn has succeeded");
        assert!(!is_no_repair("a db +run", 4), "the service was down");
    }

    #[test]
    fn revocation_covers_the_disruption_that_its_grant_may_have_taken_over() {
        let records = records("a db drain 3; a db undrain; a db drain 5; a db undrain; a db drain 12; b db drain 6");
        let granted = Logged { revision: 8, granted: vec!["a".into()], ..Logged::default() };
        let revoked = Logged { revision: 9, revoked: vec!["a".into()], ..Logged::default() };
        let found = find(&records, &[granted, revoked], &["db"]);
        assert_eq!(found.iter().filter(|it| it.is_revoked).map(|it| it.fence).collect::<Vec<_>>(), [5]);
    }
}
