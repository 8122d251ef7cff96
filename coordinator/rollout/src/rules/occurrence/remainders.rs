//! Turns a machine's scan into what remains there, and compares that with the occurrence before.
//!
//! INVARIANT I-81: a machine counts as patched only by a scan that follows the occurrence's refresh and its installations.

use std::mem::discriminant;

use rollcall_ident::{Feature, GroupName, StableSort as _, WallTime};

use crate::model::schedule::{
    GroupOutcome, LackedUpdate, LeftReason, MachineScan, MissingKernel, Occurrence, Offer, Remainder, RemainderKind,
    Remainders, ScannedUpdate, Schedule, SharedRemainder, StagingWait, UpdateObstacle, WaitCause,
};
use crate::model::state::{Node, SkipCause, State};
use crate::model::task::{PatchPlan, RebootRule};
use crate::rules::concerns::nights::Leftover;

/// BOUND: the remainders of one result, the machines of each, and the updates of all. Each message stores them too.
const MAX_LISTED: usize = 64;
const MAX_NODES: usize = 100;
const MAX_UPDATES: usize = 2_000;

/// BOUND: the sources, files or scripts in one reason.
const MAX_IN_REASON: usize = 8;

/// What an occurrence knows of one machine at its end.
pub(super) struct MachineFacts<'a> {
    pub state: &'a State,
    pub schedule: &'a Schedule,
    pub occurrence: &'a Occurrence,
    pub node: &'a Node,
    /// The latest plan of its step in the patch.
    pub plan: Option<&'a PatchPlan>,
    /// Why the patch has not finished it.
    pub left_by_patch: Option<LeftReason>,
    /// Why the upgrades of its groups have not.
    pub left_by_upgrades: Vec<(&'a GroupName, LeftReason)>,
    /// It has refreshed its lists for this occurrence.
    pub has_refreshed: bool,
    /// A window or a freeze has kept it closed.
    pub was_closed: bool,
    /// What the occurrence before has left on it.
    pub earlier: &'a [Remainder],
}

impl MachineFacts<'_> {
    /// Worst first. An agent that can't scan has only those for the work that was not finished.
    pub fn remainders(&self, is_scanned: bool) -> Vec<Remainder> {
        let scan = self.occurrence.scans.get(&self.node.id).map(|scan| &**scan);
        let mut found = Vec::new();
        if is_scanned {
            self.add_updates(scan, &mut found);
            self.add_put_off(scan, &mut found);
            let missing = self.missing_kernel(scan).cloned().map(LeftReason::MissingKernel);
            found.extend(missing.map(|reason| self.remainder(RemainderKind::PutOff, reason)));
            found.extend(self.why_unknown(scan).map(|reason| self.remainder(RemainderKind::Unknown, reason)));
        }
        let upgrades = self.left_by_upgrades.iter().map(|(_, reason)| reason);
        let upgrades = upgrades.filter(|reason| **reason != LeftReason::Skipped(SkipCause::TakenBack));
        // The result tells of a rollback itself.
        let of_patch = self.left_by_patch.iter().filter(|reason| **reason != LeftReason::Skipped(SkipCause::TakenBack));
        for reason in of_patch.chain(upgrades) {
            if !found.iter().any(|other| other.kind.is_trouble() && other.reason == *reason) {
                found.push(self.remainder(RemainderKind::Unfinished, reason.clone()));
            }
        }
        found.extend(self.remarks(scan).map(|reason| self.remainder(RemainderKind::Remark, reason)));
        found.iter_mut().for_each(|remainder| self.compare_with_earlier(remainder));
        found.stable_sort_by_key(|remainder| remainder.kind);
        if found.iter().any(|remainder| remainder.kind == RemainderKind::Unknown) {
            let has_scan = scan.is_some_and(|scan| scan.problem.is_none());
            // A source that fails may take its updates out of the scan, and they must keep their age.
            let is_unseen = |earlier: &&Remainder| match earlier.kind {
                RemainderKind::Unknown | RemainderKind::Unfinished => false,
                RemainderKind::PutOff | RemainderKind::Remark => !has_scan,
                _ => !found.iter().any(|remainder| shares_package(earlier, remainder)),
            };
            let unseen = self.earlier.iter().filter(is_unseen);
            let unseen =
                Vec::from_iter(unseen.map(|it| Remainder { is_unconfirmed: true, is_new: false, ..it.clone() }));
            found.extend(unseen);
        }
        found
    }

    fn remainder(&self, kind: RemainderKind, reason: LeftReason) -> Remainder {
        Remainder::new(kind, reason, self.state.now.wall_time)
    }

    /// One remainder for each kind and reason.
    fn add_updates(&self, scan: Option<&MachineScan>, found: &mut Vec<Remainder>) {
        let Some(scan) = scan else { return };
        // Without any marks every update is unmarked, and the machine is unknown.
        let updates = scan.updates.iter().map(|update| self.with_known_class(update));
        for update in &Vec::from_iter(updates.filter(|update| update.is_security || !self.lacks_marks(scan))) {
            let reason = self.why_lacked(update, scan);
            if matches!(update.obstacle, Some(UpdateObstacle::Staging(_))) && !matches!(reason, LeftReason::Staging(_))
            {
                continue;
            }
            let kind = match &reason {
                reason if reason.is_planned() => RemainderKind::AwaitedUpdates,
                LeftReason::Staging(_) if !update.is_security => RemainderKind::PutOff,
                _ => update.kind(),
            };
            let place =
                found.iter().position(|other| other.kind == kind && other.reason == reason).unwrap_or_else(|| {
                    found.push(self.remainder(kind, reason));
                    found.len() - 1
                });
            found[place].updates.push(update.update.clone());
        }
        // The remainder that tells of the machine itself says enough about its unmarked updates.
        found.retain(|it| it.kind == RemainderKind::SecurityUpdates || Some(&it.reason) != self.left_by_patch.as_ref());
        let of_security = found.iter_mut().filter(|remainder| remainder.kind == RemainderKind::SecurityUpdates);
        if let Some(largest) = of_security.max_by_key(|remainder| remainder.updates.len()) {
            largest.more_update_count = scan.more_security_count;
        }
    }

    /// A security update stays one if the machine loses the source that has marked it.
    fn with_known_class(&self, scanned: &ScannedUpdate) -> ScannedUpdate {
        let of_security = || self.earlier.iter().filter(|earlier| earlier.kind == RemainderKind::SecurityUpdates);
        let is_security = scanned.is_security || of_security().any(|it| it.updates.contains(&scanned.update));
        ScannedUpdate { is_security, ..scanned.clone() }
    }

    /// Updates that wait without any old code get a remainder too, unless they are named as security updates.
    fn add_put_off(&self, scan: Option<&MachineScan>, found: &mut Vec<Remainder>) {
        // With `--security`, the night would have left the other updates out anyway.
        let counts_all = self.state.has(Feature::WithheldUpdates) && !self.schedule.spec.patch.rules.is_security_only;
        for put_off in scan.iter().flat_map(|scan| &scan.put_off) {
            let reason = LeftReason::PutOff(Box::new(put_off.clone()));
            let is_named = |remainder: &Remainder| remainder.reason == reason;
            let is_trouble = found.iter().any(|remainder| is_named(remainder) && remainder.kind.is_trouble());
            if put_off.keeps_old_code() || (counts_all && !is_trouble) {
                found.push(self.remainder(RemainderKind::PutOff, reason));
            } else if !found.iter().any(is_named) {
                found.push(self.remainder(RemainderKind::Remark, reason));
            }
        }
    }

    /// A kernel that no boot has passed over may wait for the schedule's `--reboot never`, a risk or the machine's turn.
    fn missing_kernel<'s>(&self, scan: Option<&'s MachineScan>) -> Option<&'s MissingKernel> {
        let scan = scan?;
        let is_explained = self.schedule.spec.patch.rules.reboot == RebootRule::Never
            || self.left_by_patch.is_some()
            || scan.put_off.iter().any(|put_off| put_off.is_reboot_due);
        scan.missing_kernel.as_ref().filter(|kernel| kernel.is_passed_over || !is_explained)
    }

    fn why_lacked(
        &self,
        ScannedUpdate { update, is_security, obstacle }: &ScannedUpdate,
        scan: &MachineScan,
    ) -> LeftReason {
        let is_suspect =
            || self.state.suspects_for(self.node).any(|(_, suspects)| suspects.contains(&update.name, &update.version));
        let wait = self.wait_for_staging(&update.name, obstacle.as_ref());
        match obstacle {
            Some(UpdateObstacle::Held) => LeftReason::Held,
            Some(UpdateObstacle::Excluded) => LeftReason::Excluded,
            Some(UpdateObstacle::Phased) => LeftReason::Phased,
            _ if let Some(reason) = wait.filter(|_| *is_security || !is_suspect()) => reason,
            _ if is_suspect() => LeftReason::Suspect,
            // Like the next night, it waits for a newer version.
            Some(UpdateObstacle::Adopted(group)) if self.has_taken_back(group) => {
                LeftReason::Adopted { group: group.clone(), outcome: Some(GroupOutcome::Waiting) }
            }
            Some(UpdateObstacle::Adopted(group)) => {
                let of_member = self.left_by_upgrades.iter().find(|(own, _)| *own == group).map(|(_, why)| why.clone());
                let outcome = self.occurrence.groups.get(group).map(|part| part.outcome);
                let of_machine = self.left_by_patch.clone().filter(|why| *why == LeftReason::Skipped(SkipCause::Out));
                of_member.or(of_machine).unwrap_or_else(|| LeftReason::Adopted { group: group.clone(), outcome })
            }
            _ if !is_security && self.schedule.spec.patch.rules.is_security_only => LeftReason::Unmarked,
            Some(UpdateObstacle::Blocked(cause)) => LeftReason::Blocked(cause.clone()),
            None | Some(UpdateObstacle::Staging(_)) => {
                let put_off = scan.put_off.iter().find(|put_off| put_off.packages.contains(&update.name));
                let of_risk = put_off.map(|put_off| LeftReason::PutOff(Box::new(put_off.clone())));
                let reason = of_risk.or_else(|| self.left_by_patch.clone()).or_else(|| self.dead_sources(Some(scan)));
                reason.unwrap_or(LeftReason::Unplanned)
            }
        }
    }

    /// Why a follower has not taken the update, or why staging leaves it to one. Work that has not finished the machine says more.
    fn wait_for_staging(&self, name: &str, obstacle: Option<&UpdateObstacle>) -> Option<LeftReason> {
        let group = match obstacle {
            Some(UpdateObstacle::Adopted(group) | UpdateObstacle::Staging(Some(group))) => Some(group),
            _ => None,
        };
        let is_unfinished = match group.map(|group| (group, self.occurrence.groups.get(group))) {
            None => self.left_by_patch.is_some(),
            Some((_, Some(part))) => part.outcome.is_trouble(),
            Some((group, None)) => {
                let follower = self.state.follower_upgrading(group)?.clone();
                return Some(LeftReason::LeftToFollower { group: group.clone(), follower });
            }
        };
        let offer = self.schedule.offer_on(self.node, name, group).filter(|_| self.occurrence.staged.is_some())?;
        offer.wait.clone().filter(|_| !is_unfinished).map(|wait| match wait.cause {
            WaitCause::Phased => LeftReason::Phased,
            _ => LeftReason::Staging(Box::new(wait)),
        })
    }

    /// Since when the machine has waited for staging with these packages, and whether the night before had no end date either.
    fn past_of_wait(&self, remainder: &Remainder, wait: &StagingWait) -> (Option<WallTime>, bool) {
        let has_moved = |update: &LackedUpdate| {
            let mut groups = [None].into_iter().chain(self.node.services.keys().map(Some));
            let offer = groups.find_map(|group| self.schedule.offer_on(self.node, &update.name, group));
            offer.is_some_and(Offer::has_passed_newer_version) && wait.cause != WaitCause::Dependency
        };
        // A package that has just got a newer version begins a new wait.
        let unmoved = Vec::from_iter(remainder.updates.iter().filter(|update| !has_moved(update)));
        let has_one = |earlier: &&Remainder| {
            earlier.kind.can_be_overdue()
                && earlier.updates.iter().any(|own| unmoved.iter().any(|update| update.name == own.name))
        };
        let was_open = |earlier: &Remainder| match &earlier.reason {
            LeftReason::Staging(before) => {
                before.until.is_none() || (before.cause == wait.cause && wait.cause == WaitCause::NotInstalled)
            }
            _ => false,
        };
        let earlier = || self.earlier.iter().filter(has_one);
        (earlier().map(|earlier| earlier.since).min(), earlier().any(was_open))
    }

    /// Whether the night has taken the group's upgrade back, and its members are well again.
    fn has_taken_back(&self, group: &GroupName) -> bool {
        let upgrade = self.occurrence.groups.get(group).and_then(|part| self.state.rollouts.get(&part.rollout?));
        self.state.has(Feature::TypedConcerns) && upgrade.is_some_and(|upgrade| upgrade.taken_back_for().is_some())
    }

    fn why_unknown(&self, scan: Option<&MachineScan>) -> Option<LeftReason> {
        let no_scan = || LeftReason::NoScan(scan.and_then(|scan| scan.problem.clone()));
        let Some(scan) = scan.filter(|scan| scan.problem.is_none()) else {
            let of_absence =
                self.left_by_patch.clone().filter(|_| self.node.session().is_none() || !self.has_refreshed);
            return Some(
                of_absence.or_else(|| self.why_not_asked().filter(|_| scan.is_none())).unwrap_or_else(no_scan),
            );
        };
        if !self.has_refreshed {
            return Some(self.left_by_patch.clone().unwrap_or(LeftReason::SelectedLater));
        }
        self.dead_sources(Some(scan))
            .or_else(|| scan.unoffered_system_package.clone().map(LeftReason::NoSystemSource))
            .or(self.lacks_marks(scan).then_some(LeftReason::NoSecuritySource))
    }

    /// Why the leader has not asked the machine for a scan.
    fn why_not_asked(&self) -> Option<LeftReason> {
        let of_rights = (!self.schedule.may_patch(self.state, self.node)).then_some(LeftReason::BeyondRights);
        let reason = of_rights.or_else(|| self.state.inability_of(self.node).map(LeftReason::Skipped));
        reason.filter(|_| self.state.has(Feature::TypedConcerns))
    }

    fn lacks_marks(&self, scan: &MachineScan) -> bool {
        scan.lacks_security_source && self.schedule.spec.patch.rules.is_security_only
    }

    fn dead_sources(&self, scan: Option<&MachineScan>) -> Option<LeftReason> {
        let named = first_of(self.plan.map(|plan| &plan.dead_sources));
        (named.is_some() || scan.is_some_and(|scan| scan.has_dead_source))
            .then(|| LeftReason::DeadSources(named.unwrap_or_default()))
    }

    fn remarks(&self, scan: Option<&MachineScan>) -> impl Iterator<Item = LeftReason> {
        // What is put off has a remainder of its own.
        let put_off = || scan.iter().flat_map(|scan| &scan.put_off);
        let reboot = scan.and_then(|scan| scan.reboot.clone()).filter(|_| !put_off().any(|it| it.is_reboot_due));
        let reboot = reboot.filter(|_| self.missing_kernel(scan).is_none());
        let is_named = |unit: &&String| put_off().any(|it| it.units.contains(unit));
        let stale_units = scan.iter().flat_map(|scan| &scan.stale_units).filter(|unit| !is_named(unit));
        let losses = self.node.losses.iter().flat_map(|losses| losses.iter());
        let failed_units = losses.filter_map(|loss| Some(format!("{} ({})", loss.names.join(", "), loss.patch?)));
        [
            first_of(Some(&failed_units.collect())).map(LeftReason::FailedUnits),
            first_of(self.plan.map(|plan| &plan.unchecked)).map(LeftReason::Unchecked),
            reboot.map(LeftReason::RebootDue),
            first_of(scan.map(|scan| &scan.interrupted_jobs)).map(LeftReason::InterruptedJobs),
            first_of(self.plan.map(|plan| &plan.failed_scripts)).map(LeftReason::FailedScripts),
            first_of(self.plan.map(|plan| &plan.new_config_files)).map(LeftReason::NewConfigFiles),
            first_of(Some(&stale_units.cloned().collect())).map(LeftReason::OldCode),
        ]
        .into_iter()
        .flatten()
    }

    /// Sets since when it lasts, whether it needs a person, and whether it is news.
    fn compare_with_earlier(&self, remainder: &mut Remainder) {
        let goes_on = |earlier: &&Remainder| match remainder.kind {
            RemainderKind::SecurityUpdates | RemainderKind::AwaitedUpdates => {
                matches!(earlier.kind, RemainderKind::SecurityUpdates | RemainderKind::AwaitedUpdates)
                    && shares_package(earlier, remainder)
            }
            RemainderKind::DeferredUpdates | RemainderKind::UnmarkedUpdates => {
                earlier.kind == remainder.kind && shares_package(earlier, remainder)
            }
            RemainderKind::Unknown | RemainderKind::PutOff => earlier.kind == remainder.kind,
            RemainderKind::Unfinished => earlier.kind.is_trouble(),
            RemainderKind::Remark => has_same_cause(&earlier.reason, &remainder.reason),
        };
        let first_found_at: Option<WallTime> = self.earlier.iter().filter(goes_on).map(|earlier| earlier.since).min();
        let has_caught_up = self.left_by_patch.as_ref() == Some(&remainder.reason) && self.is_finished_elsewhere();
        let first_found_at = first_found_at.filter(|_| !has_caught_up);
        // A planned wait is no trouble that could repeat itself.
        let is_repeated =
            first_found_at.is_some() && self.earlier.iter().filter(goes_on).any(|earlier| !earlier.reason.is_planned());
        let (first_found_at, is_repeated) = match &remainder.reason {
            LeftReason::Staging(wait) => self.past_of_wait(remainder, wait),
            _ => (first_found_at, is_repeated),
        };
        remainder.since = first_found_at.map_or(remainder.since, |at| at.min(remainder.since));
        let Self { state, schedule, node, was_closed, .. } = *self;
        remainder.needs_person = Leftover { state, schedule, node, remainder, is_repeated, was_closed }.needs_person();
        let is_told = !remainder.reason.is_planned() || remainder.needs_person;
        remainder.is_new = is_told
            && !self.earlier.iter().any(|earlier| {
                earlier.kind == remainder.kind
                    && has_same_cause(&earlier.reason, &remainder.reason)
                    && earlier.needs_person >= remainder.needs_person
                    && earlier.more_update_count >= remainder.more_update_count
                    && remainder.updates.iter().all(|update| earlier.updates.contains(update))
            });
    }

    fn is_finished_elsewhere(&self) -> bool {
        self.schedule.is_finished_elsewhere(self.state, self.node)
    }
}

fn shares_package(left: &Remainder, right: &Remainder) -> bool {
    left.updates.iter().any(|update| right.updates.iter().any(|other| other.name == update.name))
}

/// The address in a package manager's message about a source, or else its first word.
fn address_in(message: &str) -> Option<&str> {
    message.split(' ').find(|word| word.contains(":/")).or_else(|| message.split(' ').next())
}

fn first_of(names: Option<&Vec<String>>) -> Option<Vec<String>> {
    names.filter(|names| !names.is_empty()).map(|names| names.iter().take(MAX_IN_REASON).cloned().collect())
}

/// Whether `now` tells nothing that `earlier` has not. The words of an error may differ each night, and don't count.
fn has_same_cause(earlier: &LeftReason, now: &LeftReason) -> bool {
    match (earlier, now) {
        (LeftReason::OldCode(earlier), LeftReason::OldCode(now)) => now.iter().all(|unit| earlier.contains(unit)),
        (LeftReason::DeadSources(earlier), LeftReason::DeadSources(now)) => {
            now.iter().all(|source| earlier.iter().any(|known| address_in(known) == address_in(source)))
        }
        (LeftReason::LeftForLater(earlier), LeftReason::LeftForLater(now)) => {
            earlier.waited_on.name() == now.waited_on.name()
        }
        (LeftReason::Adopted { group, .. }, LeftReason::Adopted { group: now, .. })
        | (LeftReason::NotUpgraded { group, .. }, LeftReason::NotUpgraded { group: now, .. }) => group == now,
        (LeftReason::Staging(earlier), LeftReason::Staging(now)) => {
            discriminant(&earlier.cause) == discriminant(&now.cause)
        }
        (LeftReason::PutOff(earlier), LeftReason::PutOff(now)) => {
            (&earlier.risk, &earlier.subject) == (&now.risk, &now.subject) && earlier.is_reboot_due >= now.is_reboot_due
        }
        (
            LeftReason::Skipped(_) | LeftReason::RebootDue(_) | LeftReason::MissingKernel(_) | LeftReason::Unchecked(_),
            _,
        ) => earlier == now,
        // Each installation that leaves them is news.
        (LeftReason::NewConfigFiles(_) | LeftReason::FailedScripts(_) | LeftReason::InterruptedJobs(_), _) => false,
        _ => discriminant(earlier) == discriminant(now),
    }
}

/// Sums up the remainders of all machines, which are in the order of their names.
pub(super) fn sum_up(machines: &[(&Node, Vec<Remainder>)]) -> Remainders {
    let count = |holds: &dyn Fn(&Remainder) -> bool| {
        let with_one = machines.iter().filter(|(_, own)| own.iter().any(holds));
        u32::try_from(with_one.count()).unwrap_or(u32::MAX)
    };
    let mut all: Vec<(&Node, &Remainder)> = machines
        .iter()
        .flat_map(|(node, own)| own.iter().filter(|it| !it.is_unconfirmed).map(|it| (*node, it)))
        .collect();
    all.stable_sort_by_key(|(_, remainder)| (!remainder.is_new, !remainder.needs_person, remainder.kind));
    let is_put_off = |remainder: &Remainder| remainder.kind == RemainderKind::PutOff && !remainder.is_unconfirmed;
    let has_fallen_back = |remainder: &Remainder| match &remainder.reason {
        LeftReason::MissingKernel(kernel) if is_put_off(remainder) => Some(kernel.failure.is_some()),
        _ => None,
    };
    let put_off_count = count(&is_put_off);
    let risk_count = count(&|remainder| is_put_off(remainder) && has_fallen_back(remainder).is_none());
    let mut sum = Remainders {
        lacking_count: count(&|it| it.kind == RemainderKind::SecurityUpdates && !it.is_unconfirmed),
        unknown_count: count(&|remainder| remainder.kind == RemainderKind::Unknown),
        put_off_count,
        fallback_count: count(&|remainder| has_fallen_back(remainder) == Some(true)),
        unbooted_count: count(&|remainder| has_fallen_back(remainder) == Some(false)),
        kernel_only_count: put_off_count - risk_count,
        waiting_count: count(&|remainder| remainder.kind == RemainderKind::AwaitedUpdates && !remainder.is_unconfirmed),
        // A night without a scan does not end the need for a person.
        needing_person_count: count(&|remainder| remainder.needs_person),
        ..Remainders::default()
    };
    let mut update_count = 0;
    for (node, remainder) in all {
        let has_room = sum.listed.len() < MAX_LISTED && update_count + remainder.updates.len() <= MAX_UPDATES;
        match sum.listed.iter_mut().find(|shared| is_alike(&shared.remainder, remainder)) {
            Some(shared) => {
                shared.remainder.since = shared.remainder.since.min(remainder.since);
                if shared.nodes.len() < MAX_NODES {
                    shared.nodes.push(node.name.clone());
                } else {
                    shared.more_node_count += 1;
                }
            }
            None if has_room => {
                update_count += remainder.updates.len();
                let nodes = vec![node.name.clone()];
                sum.listed.push(SharedRemainder { nodes, more_node_count: 0, remainder: remainder.clone() });
            }
            None => sum.more_count += 1,
        }
    }
    sum
}

fn is_alike(left: &Remainder, right: &Remainder) -> bool {
    let is_same_reason = match (&left.reason, &right.reason) {
        (LeftReason::LeftForLater(left), LeftReason::LeftForLater(right)) => left.is_like(right),
        (left, right) => left == right,
    };
    is_same_reason
        && (left.kind, left.is_new, left.needs_person) == (right.kind, right.is_new, right.needs_person)
        && (&left.updates, left.more_update_count) == (&right.updates, right.more_update_count)
}
