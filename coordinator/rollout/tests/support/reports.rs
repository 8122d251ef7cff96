//! The machines' reports on their services and on fetched releases.

use std::sync::Arc;

use rollcall_ident::{Digest, GroupName};
use rollcall_rollout::{
    CheckedStatus, Command, FetchFacts, FetchedReport, NodeReport, PackageChange, PackagePlan, PrefetchReport,
    Rejection, Reply, Report, ServiceFacts, ServiceStatus,
};

use super::World;

impl World {
    pub fn status_of(&self, name: &str, group: &GroupName) -> ServiceStatus {
        let service = &self.machines[name].services[group];
        ServiceStatus {
            group: group.clone(),
            release: service.release.clone(),
            instance: service.instance.clone(),
            health: service.health,
            health_detail: String::new(),
            primary: service.primary,
            priority: service.priority,
        }
    }

    /// Reports the status of the machine's service.
    pub fn report_status(&mut self, name: &str) -> Result<(), Rejection> {
        let status = self.status_of(name, &self.group);
        if !self.confirms {
            return self.report(name, Report::Status(status));
        }
        let (confirmed, facts) = (Some(self.service(name).confirmed), self.service(name).facts.clone());
        let checked = CheckedStatus { status, confirmed, hook_says: self.service(name).hook_says.clone() };
        let has_facts = facts != ServiceFacts::default();
        self.report(
            name,
            if has_facts { Report::Described(checked, Box::new(facts)) } else { Report::Checked(checked) },
        )
    }

    pub fn report(&mut self, name: &str, report: Report) -> Result<(), Rejection> {
        let machine = self.machine(name);
        let report = NodeReport { node: machine.id, epoch: machine.epoch, report };
        match self.propose(Command::Reports { reports: vec![report] }).outcome {
            Ok(Reply::Reported(answers)) => answers.into_iter().next().unwrap(),
            other => panic!("{other:?}"),
        }
    }

    /// Performs and reports the ordered prefetch. Returns false if there is none to do.
    pub fn prefetch(&mut self, name: &str) -> bool {
        let Some(order) = self.orders(name).and_then(|orders| orders.prefetch) else { return false };
        let rollout = order.report_to.filter(|_| self.machines[name].agent.is_some()).map(|(rollout, _)| rollout);
        let known = self.state.nodes().get(&self.id(name)).and_then(|node| node.services.get(&self.group));
        let is_known = known.is_some_and(|service| {
            service.prefetch.as_ref().is_some_and(|done| done.release == order.release)
                && (rollout.is_none() || service.fetched.rollout == rollout)
                && service.fetched.is_before_approval == order.awaits_approval
        });
        if is_known || !self.machines[name].connected || self.service(name).is_downloading {
            return false;
        }
        self.report_prefetch(name);
        true
    }

    /// Sets the machine's package plan, and reports it if a prefetch is ordered. The words are `nothing`, or any of
    /// `affects=GROUP`, `moves=GROUP`, `stale=UNIT`, `name=PACKAGE`, `from=VERSION`, `to=VERSION` and `more=COUNT`.
    pub fn plan_packages(&mut self, name: &str, words: &[&str]) {
        let values = |key: &'static str| words.iter().filter_map(move |word| word.strip_prefix(key));
        let moved_groups: Vec<GroupName> = values("moves=").map(|group| group.parse().unwrap()).collect();
        let affected = values("affects=").map(|group| group.parse().unwrap());
        let from = values("from=").next().unwrap_or("1.0").to_owned();
        let to = values("to=").next().unwrap_or("2.0").to_owned();
        let package = values("name=").next().unwrap_or("libssl3").to_owned();
        let plan = PackagePlan {
            changes: vec![PackageChange { name: package, from: Some(from), to: Some(to) }],
            more_change_count: values("more=").map(|count| count.parse::<u32>().unwrap()).sum(),
            restarted_units: values("affects=").map(|group| format!("{group}.service")).collect(),
            affected_groups: affected.chain(moved_groups.clone()).collect(),
            moved_groups,
            stale_units: values("stale=").map(str::to_owned).collect(),
            held: values("held=").map(str::to_owned).collect(),
        };
        self.service(name).fetches.plan = (words != ["nothing"]).then(|| Arc::new(plan));
        self.report_prefetch(name);
    }

    /// Reports the result of the ordered prefetch, if there is one.
    pub fn report_prefetch(&mut self, name: &str) {
        let orders = self.orders(name).filter(|_| self.machines[name].connected);
        let Some(order) = orders.and_then(|orders| orders.prefetch) else { return };
        let service = self.service(name).clone();
        let outcome = match service.prefetch_failure {
            Some(failure) => Err(failure),
            None if service.can_prefetch => Ok(Digest([1; 32])),
            None => Err(("not_found".to_owned(), "no such release".to_owned())),
        };
        let (group, rollback) = (self.group.clone(), !self.one_way.contains(&order.release));
        let prefetch = PrefetchReport { group, rollback, release: order.release, outcome };
        let report = match order.report_to.filter(|_| self.machines[name].agent.is_some()) {
            Some((rollout, _)) => {
                let facts =
                    FetchFacts { rollout: Some(rollout), is_before_approval: order.awaits_approval, ..service.fetches };
                Report::Fetched(Box::new(FetchedReport { prefetch, reboots: false, facts }))
            }
            None => Report::Prefetch(prefetch),
        };
        self.report(name, report).unwrap();
    }
}
