//! The part of a [`Host`] that suffers from bad versions, and takes patches back.

use std::collections::BTreeMap;
use std::sync::Arc;

use rollcall_ident::RolloutId;
use rollcall_rollout::{LeftOutPackage, PatchChange, PatchPlan, PatchRollback, Scope, Stage, TaskOrder, TaskProgress};

use super::host::{Host, failure};
use crate::support::{World, agent, group};

/// What patches and rollbacks have done to a machine's packages.
#[derive(Clone, Default)]
pub struct Packages {
    /// The present version of each package that has ever changed.
    pub versions: BTreeMap<String, String>,
    /// What each patch has begun to install, and what it restarts.
    kept: BTreeMap<RolloutId, PatchPlan>,
    /// The first plan of each rollback.
    chosen: BTreeMap<RolloutId, Arc<PatchPlan>>,
}

impl Packages {
    pub fn install(&mut self, id: RolloutId, plan: &PatchPlan) {
        self.versions.extend(plan.changes.iter().map(|change| (change.name.clone(), change.to.clone())));
        if !plan.changes.is_empty() {
            self.kept.entry(id).or_insert_with(|| plan.clone());
        }
    }

    pub fn has(&self, name: &str, version: &str) -> bool {
        self.versions.get(name).is_some_and(|installed| installed == version)
    }
}

impl Host {
    /// The packages that its course has as `KIND:NAME[=VERSION]`, and that are installed in that version.
    pub(super) fn bad_packages(&self, kind: &str) -> Vec<String> {
        let listed = self.course.iter().filter_map(|word| word.strip_prefix(kind)?.strip_prefix(':'));
        let versions = listed.map(|package| package.split_once('=').unwrap_or((package, "2.0")));
        versions.filter(|(name, version)| self.packages.has(name, version)).map(|(name, _)| name.to_owned()).collect()
    }

    /// Lets the first group's service follow the packages that make it sick.
    pub(super) fn follow_packages(&self, world: &mut World, name: &str) {
        let service = world.machine(name).services.get_mut(&group());
        if let Some(service) = service.filter(|_| self.course.iter().any(|word| word.starts_with("sickens:"))) {
            service.is_sick = !self.bad_packages("sickens").is_empty();
        }
    }

    /// A person installs the first version of the package, and holds it.
    pub fn downgrade(&mut self, world: &mut World, name: &str, package: &str) {
        self.packages.versions.insert(package.to_owned(), "1.0".to_owned());
        self.needs.changes.retain(|change| change.name != package);
        self.follow_packages(world, name);
    }

    /// `None` if nothing can go back by itself.
    fn way_back(&mut self, order: &TaskOrder, rollback: &PatchRollback) -> Option<Arc<PatchPlan>> {
        if let Some(plan) = self.packages.chosen.get(&order.rollout) {
            return Some(plan.clone());
        }
        let patch = self.packages.kept.get(&rollback.patch).cloned().unwrap_or_default();
        let evidence = [self.bad_packages("script"), self.bad_packages("names")].concat();
        let named = if rollback.follows_evidence { &evidence } else { &rollback.packages };
        let reboot =
            if order.repair.is_some_and(|repair| repair.reboots) { "it has broken after a reboot" } else { "" };
        let mut plan =
            PatchPlan { changes: Vec::new(), left_out: Vec::new(), reboot: reboot.to_owned(), ..patch.clone() };
        for PatchChange { name, from, to, .. } in patch.changes {
            let reason = match &name {
                _ if !named.is_empty() && !named.contains(&name) => continue,
                _ if self.packages.has(&name, &from) => "already_back",
                _ if self.bad_packages("no-copy").contains(&name) => "no_copy",
                _ => {
                    plan.changes.push(PatchChange { name, from: to, to: from, class: "suspect".to_owned() });
                    continue;
                }
            };
            plan.left_out.push(LeftOutPackage { name, version: to, reason: reason.into(), detail: String::new() });
        }
        let plan = Some(Arc::new(plan)).filter(|plan| !rollback.is_automatic || !plan.changes.is_empty())?;
        self.packages.chosen.insert(order.rollout, plan.clone());
        Some(plan)
    }

    pub(super) fn go_back(&mut self, world: &mut World, name: &str, order: &TaskOrder) -> Option<TaskProgress> {
        if order.turn.is_none() && (!order.wants_plan || self.goes("no-plan-back")) {
            return None;
        }
        let Some(plan) = self.way_back(order, order.job.rollback()?) else {
            return Some(failure("not_prepared", "no further package of the patch can go back", None));
        };
        let turn = match &order.turn {
            None => return Some(TaskProgress::Planned(plan)),
            Some(turn) if !turn.is_accepted => return Some(TaskProgress::Accepted(Some(plan))),
            Some(turn) => Some(turn).filter(|turn| turn.stage == Stage::Act)?,
        };
        let reboots = !plan.reboot.is_empty();
        let stopped = if reboots { Scope::Machine } else { Scope::Services(plan.groups.clone()) };
        if let Some((_, _, Some(outcome))) = self.begun.as_ref().filter(|(fence, ..)| *fence == turn.fence) {
            return Some(outcome.clone());
        }
        self.begun = Some((turn.fence, stopped.clone(), None));
        self.packages.versions.extend(plan.changes.iter().map(|change| (change.name.clone(), change.to.clone())));
        if reboots && !turn.is_rebooting {
            return Some(TaskProgress::Rebooting);
        }
        if self.goes("slow-back") {
            return None;
        }
        self.follow_packages(world, name);
        if reboots {
            agent::boot(world, name);
        } else {
            self.note_kills(world, name, order, &stopped);
        }
        let outcome = TaskProgress::Done(Some(plan));
        self.begun = Some((turn.fence, stopped, Some(outcome.clone())));
        Some(outcome)
    }
}
