//! Plans a patch with the package worker, and works out what it means for the node's services.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::{Accepted, GroupName, LeftOutReason, RolloutId};
use rollcall_packages::{
    Adopted, Breakage, Folders, LeftOut, Matter, NoFallback, Omission, PatchCheck, PatchWish, Pin, RebootCause,
    Requester, RestartRules, RollbackWish, Urgency, Warning, platform,
};
use rollcall_steps::{LeftOutPackage, PatchChange, PatchJob, PatchPlan, PatchRules, RebootRule, VersionSet, Warnings};

use super::TaskFolder;
use super::risks::accepted_by_schedule;
use crate::context::node::NodeContext;
use crate::duties::roster::Services;
use crate::host::systemd::{self, Bus};
use crate::service::discovery::{Discovered, discover, may_hold_data};
use crate::service::risks::PutOff;
use crate::service::served::dead_since;
use crate::tools::package_worker::{Question, ask, pins_of};

/// BOUND: the time for a plan with a refresh, and for a scan of the machine. The peer waits a little longer.
const QUESTION_LIMIT: Duration = Duration::from_secs(300);

/// Stands for PID 1 among the restarted units.
const INIT: &str = "init.scope";

/// Knows the node's services at one moment.
pub(crate) struct Planner {
    pub(super) node: Arc<NodeContext>,
    pub(super) services: Services,
    pub(super) folders: Folders,
}

impl Planner {
    pub fn new(node: Arc<NodeContext>, services: Services, folder: &TaskFolder) -> Self {
        Self { node, services, folders: folder.packages() }
    }

    /// Refreshes the package lists, and downloads nothing. Without any set, each package takes its newest version.
    pub async fn plan(&self, rules: &PatchRules, sets: &[VersionSet]) -> Result<PatchPlan, String> {
        let put_off = self.find_put_off(rules, "").await?;
        let (restricted, wish) = self.restricted_wish(rules, &put_off).await?;
        let wish = PatchWish { versions: (!sets.is_empty() || wish.lists_all).then(|| own_versions(sets)), ..wish };
        let patch = ask(Question::PlanPatch(self.folders.clone(), wish), QUESTION_LIMIT).await?;
        let mut plan = self.describe(&patch, &restricted, BTreeSet::new()).await?;
        if !plan.reboot.is_empty() {
            plan.warnings.0.extend(Self::warnings_about_jobs(rules).await);
        }
        let matched_patterns = Warnings(patch.matched_patterns.clone());
        Ok(PatchPlan { put_off: sentences_about(&put_off, &patch, rules), matched_patterns, ..plan })
    }

    /// Plans and downloads the versions of a task. The services of `groups` restart in any case. Also returns the rules that
    /// the machine's risks leave.
    pub(super) async fn prepare(
        &self,
        rollout: RolloutId,
        PatchJob { rules, sets, .. }: &PatchJob,
        (breakage, groups): (Breakage, BTreeSet<GroupName>),
        limit: Duration,
    ) -> Result<(PatchPlan, PatchRules), String> {
        if rules.rollback.is_none() && !sets.iter().any(|set| set.platform == platform()) {
            return Err(format!("this patch has no versions for {}: skip this machine, and patch again", platform()));
        }
        let prepare_with = async |put_off: &PutOff| {
            let (restricted, wish) = self.restricted_wish(rules, put_off).await?;
            let rollback = wish.rollback.map(|rollback| RollbackWish { breakage: breakage.clone(), ..rollback });
            let wish = PatchWish { versions: Some(own_versions(sets)), occasion: occasion(rollout), rollback, ..wish };
            let patch = ask(Question::PreparePatch(self.folders.clone(), wish), limit).await?;
            Ok::<_, String>((patch, restricted))
        };
        // The other machines wait for a turn's plan, and its risks are mostly those of the download. So the plan assumes
        // those while the search runs, and is repeated if the search finds others.
        let assumed = self.last_put_off(rules).ok().filter(|_| self.has_prepared(rollout));
        let early_plan = async { Some(prepare_with(assumed.as_ref()?).await) };
        let name = rollout.to_string();
        let (put_off, early_plan) = tokio::join!(self.find_put_off(rules, &name), early_plan);
        let put_off = put_off?;
        let (patch, restricted) = match early_plan.filter(|_| assumed.as_ref() == Some(&put_off)) {
            Some(prepared) => prepared?,
            None => prepare_with(&put_off).await?,
        };
        let plan = self.describe(&patch, &restricted, groups).await?;
        Ok((PatchPlan { put_off: sentences_about(&put_off, &patch, rules), ..plan }, restricted))
    }

    /// Names the risks again after the installation, which may have asked for a reboot. `wanted` is the rule without them.
    pub(super) fn with_late_put_off(&self, plan: PatchPlan, rules: &PatchRules, wanted: RebootRule) -> PatchPlan {
        let Ok((put_off, Some(patch))) =
            self.last_put_off(rules).map(|it| (it, self.folders.prepared_patch().unwrap_or_default()))
        else {
            return plan;
        };
        let reboot =
            if plan.reboot_left_out.is_empty() || wanted == RebootRule::Never { wanted } else { RebootRule::Always };
        PatchPlan { put_off: sentences_about(&put_off, &patch, &PatchRules { reboot, ..rules.clone() }), ..plan }
    }

    pub(super) fn has_prepared(&self, rollout: RolloutId) -> bool {
        self.folders.prepared_patch().unwrap_or_default().is_some_and(|patch| patch.plan.occasion == occasion(rollout))
    }

    /// Removes the downloads of patches that have ended.
    pub(super) async fn discard(&self) {
        if self.folders.prepared_patch() != Ok(None)
            && let Err(error) = ask::<()>(Question::DiscardPatch(self.folders.clone()), QUESTION_LIMIT).await
        {
            tracing::warn!(%error, "can't remove the downloads of a patch");
        }
    }

    pub(super) async fn check(&self, rules: &PatchRules) -> Result<PatchCheck, String> {
        let rules = RestartRules { finishing_processes: self.finishing_processes().await, ..self.restart_rules(rules) };
        ask(Question::CheckPatch(self.folders.clone(), rules), QUESTION_LIMIT).await
    }

    /// Fails unless the agent knows the packages and units of all groups. A patch would treat them as nobody's.
    pub(super) async fn wish(&self, rules: &PatchRules) -> Result<PatchWish, String> {
        if let Some((group, problem)) = self.services.problems.first_key_value() {
            return Err(format!("the agent has not taken up {group}, so a patch could disturb it: {problem}"));
        }
        let mut adopted = Vec::new();
        for (group, service) in &self.services.managed {
            let release = service.state().current.map(|_| service.current_release()).transpose();
            let release = release.map_err(|why| format!("can't tell which packages {group} has adopted: {why}"))?;
            let pins = release.map(|release| pins_of(&release)).unwrap_or_default();
            adopted.extend(pins.into_iter().map(|pin| Adopted { group: group.to_string(), names: pin.names }));
        }
        let mut dead_units = Vec::new();
        if let Some(rollback) = &rules.rollback {
            let excused = [self.units(), self.started_units()].concat();
            let accepted = rules.guards.clone().unwrap_or_default();
            dead_units = dead_since(&self.folders, &rollback.patch.to_string(), &excused, &accepted).await?;
        }
        Ok(PatchWish {
            is_security_only: rules.is_security_only,
            packages: rules.packages.clone(),
            exclude: rules.exclude.clone(),
            adopted,
            no_restart: self.spared_units(rules),
            units_of_groups: self.units(),
            finishing_processes: self.finishing_processes().await,
            leaves_out_phased: rules.leaves_out_phased,
            removes_old_kernels: rules.removes_old_kernels,
            skips_dead_sources: rules.keep_going.is_some(),
            takes_unlisted: rules.keep_going.as_ref().is_some_and(|terms| terms.takes_unlisted),
            lists_all: rules.keep_going.as_ref().is_some_and(|terms| terms.lists_all),
            keeps_lists: rules.keep_going.as_ref().is_some_and(|terms| terms.keeps_lists),
            suspects: rules.suspects.iter().cloned().map(|(name, version)| Pin { name, version }).collect(),
            rollback: rules.rollback.as_ref().map(|rollback| RollbackWish {
                patch: rollback.patch.to_string(),
                packages: rollback.packages.clone(),
                is_automatic: rollback.is_automatic,
                follows_evidence: rollback.follows_evidence,
                breakage: Breakage::default(),
                dead_units,
            }),
            repairs: rules.repairs.map(|patch| patch.to_string()),
            ..PatchWish::default()
        })
    }

    /// The old workers of the services that switch in place. If they are unknown, they count like any other process.
    async fn finishing_processes(&self) -> Vec<u32> {
        let mut finishing = Vec::new();
        for service in self.services.managed.values() {
            if service.switches_in_place()
                && let Ok(release) = service.current_release()
                && let Ok(old) = service.context().old_processes(&release).await
            {
                finishing.extend(old.finishing);
            }
        }
        finishing
    }

    pub(super) fn restart_rules(&self, rules: &PatchRules) -> RestartRules {
        let accepted = rules.guards.as_ref().map(Accepted::names).unwrap_or_default();
        RestartRules {
            protected: self.units(),
            no_restart: self.spared_units(rules),
            accepted,
            suspects: rules.suspects.iter().cloned().map(|(name, version)| Pin { name, version }).collect(),
            is_rollback: rules.rollback.is_some(),
            ..RestartRules::default()
        }
    }

    /// The patterns of the patch, and those of the machine's config.
    pub(super) fn spared_units(&self, rules: &PatchRules) -> Vec<String> {
        [&rules.no_restart[..], &self.node.spared_units].concat()
    }

    /// The units of the services.
    pub(super) fn units(&self) -> Vec<String> {
        self.units_of(|_| true)
    }

    /// The units that the services start and stop themselves.
    pub(super) fn started_units(&self) -> Vec<String> {
        self.services.managed.values().flat_map(|service| service.context().started_units()).collect()
    }

    pub(super) fn units_of(&self, is_wanted: impl Fn(&GroupName) -> bool) -> Vec<String> {
        let wanted = self.services.managed.iter().filter(|(group, _)| is_wanted(group));
        wanted.filter_map(|(_, service)| Some(service.context().unit.as_ref()?.to_string())).collect()
    }

    /// The groups by the real names of their units.
    pub(super) async fn groups_by_unit(&self) -> Result<BTreeMap<String, GroupName>, String> {
        let mut bus = Bus::default();
        let mut groups = BTreeMap::new();
        for unit in self.units() {
            let state = bus.peek(&unit).await.map_err(|error| format!("{unit}: {error}"))?;
            groups.extend(self.node.group_of(&state).map(|group| (state.id, group)));
        }
        Ok(groups)
    }

    /// The supervised services that have one of these processes.
    pub(super) fn groups_with(&self, processes: &[u32]) -> BTreeSet<GroupName> {
        let supervised = self.services.managed.values().filter(|service| service.context().unit.is_none());
        let uses = |service: &&crate::duties::roster::Service| {
            let main = service.context().process.borrow().instance.as_ref().map(|instance| instance.pid);
            let members = service.context().containers().members().into_iter().map(|member| member.pid);
            members.chain(main).any(|pid| processes.contains(&pid))
        };
        supervised.filter(uses).map(|service| service.group().clone()).collect()
    }

    /// These groups, and the running ones whose units stop with theirs.
    pub(super) fn with_dependents(&self, groups: BTreeSet<GroupName>) -> BTreeSet<GroupName> {
        let process_of = |group: &GroupName| Some(self.services.managed.get(group)?.context().process.borrow().clone());
        let dependents = groups.iter().filter_map(process_of).flat_map(|process| process.dependents.groups);
        let running = dependents.filter(|group| process_of(group).is_some_and(|process| process.instance.is_some()));
        running.chain(groups.iter().cloned()).collect()
    }

    /// The group's unit, and those that stop with it.
    pub(super) fn units_stopped_with(&self, group: &GroupName) -> Vec<String> {
        self.services.managed.get(group).map(|service| service.context().units_of_stop()).unwrap_or_default()
    }

    /// Names the databases of no group that a patch would restart.
    async fn warnings_about_databases(&self, restarted: &[String], reboots: bool) -> Vec<String> {
        let of_groups = self.units();
        let is_at_risk = |unit: &str| {
            may_hold_data(unit)
                && !of_groups.iter().any(|it| it == unit)
                && (reboots || restarted.iter().any(|it| it == unit))
        };
        if !reboots && !restarted.iter().any(|unit| is_at_risk(unit)) {
            return Vec::new();
        }
        let warning = |found: Discovered| {
            let known = if found.pack.is_empty() { String::new() } else { format!(" (pack {})", found.pack) };
            format!(
                "{}{known} is a database that no group has adopted, so it restarts without a handover or a health check; \
                 run `rollcall discover` first",
                found.unit
            )
        };
        match discover(&self.node, is_at_risk).await {
            Ok(found) => found.into_iter().filter(|it| it.group.is_empty()).map(warning).collect(),
            Err(why) => vec![format!("it is unknown whether a database without a group restarts: {why}")],
        }
    }

    /// The plan as the cluster is told. The services of `groups` restart in any case.
    async fn describe(
        &self,
        patch: &rollcall_packages::PatchPlan,
        rules: &PatchRules,
        mut groups: BTreeSet<GroupName>,
    ) -> Result<PatchPlan, String> {
        let by_unit = self.groups_by_unit().await?;
        groups.extend(patch.restarted_units.iter().filter_map(|unit| by_unit.get(unit).cloned()));
        groups.extend(self.groups_with(&patch.processes));
        groups.extend(self.guards_of(&patch.restarted_units).await?);
        let others = patch.restarted_units.iter().filter(|unit| !by_unit.contains_key(*unit)).cloned();
        let init = (patch.is_init_stale && systemd::is_running()).then(|| INIT.to_owned());
        // A package that leaves while another returns may be its successor, which no night must install again.
        let is_successor = |change: &rollcall_packages::Change| {
            change.to.is_none() && patch.plan.changes.iter().any(|other| other.from.is_none())
        };
        let change = |change: &rollcall_packages::Change| PatchChange {
            name: change.name.clone(),
            from: change.from.clone().unwrap_or_default(),
            to: change.to.clone().unwrap_or_default(),
            class: match &patch.withdrawn {
                None => class_of(patch.urgencies.get(&change.name)),
                Some(_) if patch.withdraws(&change.name) && change.from != change.to => "suspect",
                Some(_) if is_successor(change) => "suspect",
                Some(_) => "dependent",
            }
            .to_owned(),
        };
        let has_work = !patch.is_empty() || !groups.is_empty() || patch.reboot.is_some() || rules.reboot.is_forced();
        let may_reboot = has_work && rules.reboot != RebootRule::Never;
        let applies = |warning: &&Warning| match warning.matter {
            // The agent starts the units of its groups itself.
            Matter::NotEnabled => {
                may_reboot
                    && !by_unit.contains_key(&warning.subject)
                    && !self.started_units().contains(&warning.subject)
            }
            Matter::NoFallback => may_reboot,
            Matter::SparedAndUpdated
            | Matter::SparedByNeedrestart
            | Matter::NewerRelease
            | Matter::UnknownRelease
            | Matter::KeptKernel
            | Matter::NoCopy => true,
        };
        let reboots = may_reboot && (patch.reboot.is_some() || rules.reboot.is_forced());
        let mut warnings = self.warnings_about_databases(&patch.restarted_units, reboots).await;
        warnings.extend(patch.warnings.iter().filter(applies).map(ToString::to_string));
        let expects_trial = matches!(patch.reboot, Some(RebootCause::Kernel(_)))
            && patch.warnings.iter().all(|warning| warning.matter != Matter::NoFallback);
        if reboots && expects_trial && !systemd::is_system_service() {
            warnings
                .push(Warning { subject: NoFallback::NoService.to_string(), matter: Matter::NoFallback }.to_string());
        }
        let plan = PatchPlan {
            warnings: Warnings(warnings),
            dead_sources: Warnings(patch.dead_sources.clone()),
            platform: platform(),
            changes: patch.plan.changes.iter().map(change).collect(),
            left_out: patch.left_out.iter().map(left_out).collect(),
            groups: self.with_dependents(groups).into_iter().collect(),
            restarted_units: others.chain(init).collect(),
            listed_units: without_containers(&patch.listed_units),
            ..PatchPlan::default()
        };
        let plan = plan.with_reboot(rules.reboot, patch.reboot.as_ref().map(ToString::to_string));
        if patch.is_empty() && plan.groups.is_empty() && !reboots && !plan.left_out.is_empty() {
            // The machine counts as done with this plan, and a schedule may end.
            self.node.scan_timing.until_reported().await;
        }
        Ok(plan.with_kernels(patch.expected_kernel.as_deref(), &rustix::system::uname().release().to_string_lossy()))
    }
}

/// What a person's patch leaves out because of a risk or a suspect version. A night's result has its own words for that.
fn sentences_about(put_off: &PutOff, patch: &rollcall_packages::PatchPlan, rules: &PatchRules) -> Warnings {
    let is_automatic = rules.rollback.as_ref().is_some_and(|rollback| rollback.is_automatic);
    if is_automatic || accepted_by_schedule(rules).is_some() || rules.guards.is_none() {
        return Warnings::default();
    }
    let wants_reboot = rules.reboot != RebootRule::Never && (patch.reboot.is_some() || rules.reboot.is_forced());
    let mut sentences = put_off.sentences_about(patch, wants_reboot);
    let suspects = patch.left_out.iter().filter(|update| update.reason == Omission::Suspect);
    let suspects = Vec::from_iter(suspects.map(|update| update.name.as_str()));
    if let Some(first) = suspects.first() {
        let more = if suspects.len() > 1 { format!(" and {} more", suspects.len() - 1) } else { String::new() };
        sentences.push(format!(
            "the suspect versions of {first}{more} are left out: see `rollcall quarantine list`, or pass `--accept \
             suspect-versions`"
        ));
    }
    Warnings(sentences)
}

/// The scope of a supervised service restarts with that service.
pub(super) fn without_containers(units: &[String]) -> Vec<String> {
    units.iter().filter(|unit| !(unit.starts_with("rollcall-") && unit.ends_with(".scope"))).cloned().collect()
}

pub(super) fn occasion(rollout: RolloutId) -> Requester {
    Requester { rollout: rollout.to_string(), release: String::new() }
}

fn own_versions(sets: &[VersionSet]) -> Vec<Pin> {
    let versions = sets.iter().filter(|set| set.platform == platform()).flat_map(|set| set.versions.clone());
    versions.map(|(name, version)| Pin { name, version }).collect()
}

pub(crate) fn class_of(urgency: Option<&Urgency>) -> &'static str {
    match urgency {
        Some(Urgency::Security) => "security",
        Some(Urgency::Other) => "other",
        Some(Urgency::Unclassified) | None => "unclassified",
    }
}

fn left_out(update: &LeftOut) -> LeftOutPackage {
    let (reason, detail) = match &update.reason {
        Omission::Held => (LeftOutReason::Held, String::new()),
        Omission::Excluded => (LeftOutReason::Excluded, String::new()),
        Omission::Phased => (LeftOutReason::Phased, String::new()),
        Omission::Blocked(cause) => (LeftOutReason::Blocked, cause.clone()),
        Omission::Removes(names) => (LeftOutReason::Removes, names.join(" ")),
        Omission::Adopted(group) => (LeftOutReason::Adopted, group.clone()),
        Omission::NotSecurity if update.urgency == Urgency::Unclassified => {
            (LeftOutReason::NotSecurity, "unclassified".to_owned())
        }
        Omission::NotSecurity => (LeftOutReason::NotSecurity, String::new()),
        Omission::NotOffered => (LeftOutReason::NotOffered, String::new()),
        Omission::Suspect => (LeftOutReason::Suspect, String::new()),
        Omission::DeadSource => (LeftOutReason::DeadSource, String::new()),
        Omission::PutOff => (LeftOutReason::PutOff, String::new()),
        Omission::NeverGoesBack(what) => (LeftOutReason::OneWay, what.clone()),
        Omission::ChangedSince(state) => (LeftOutReason::ChangedSince, state.clone()),
        Omission::AlreadyBack => (LeftOutReason::AlreadyBack, String::new()),
        Omission::NoCopy => (LeftOutReason::NoCopy, String::new()),
        Omission::OtherSeries => (LeftOutReason::OtherSeries, String::new()),
        Omission::OfDatabase => (LeftOutReason::Database, String::new()),
        Omission::OfRunningService(unit) => (LeftOutReason::RunningService, unit.clone()),
        Omission::NotListed => (LeftOutReason::NotInSet, String::new()),
    };
    LeftOutPackage { name: update.name.clone(), version: update.to.clone(), reason, detail }
}
