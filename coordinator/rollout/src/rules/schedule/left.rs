//! What has become of the machines and the groups that a schedule's last night has left.

use rollcall_ident::GroupName;

use crate::model::schedule::{LeftReason, Remainder, RemainderKind, Schedule};
use crate::model::state::{Node, Rollout, RolloutKind, RolloutStatus, SkipCause, State};

impl Schedule {
    /// How many occurrences in a row have left the machine, unless other work has patched it since.
    pub(crate) fn times_left(&self, state: &State, node: &Node) -> u32 {
        let count = self.left_counts.get(&node.id).copied();
        count.filter(|_| !self.is_finished_elsewhere(state, node)).unwrap_or_default()
    }

    /// How many occurrences in a row have left the group, unless a person's update of it has succeeded since.
    pub(crate) fn times_group_left(&self, state: &State, group: &GroupName) -> u32 {
        let count = self.group_left_counts.get(group).copied();
        count.filter(|_| self.updates_by_hand(state, group).next().is_none()).unwrap_or_default()
    }

    /// The updates of the group by a person that have succeeded since the last occurrence that has run.
    pub(crate) fn updates_by_hand<'a>(
        &'a self,
        state: &'a State,
        group: &GroupName,
    ) -> impl Iterator<Item = &'a Rollout> {
        let last_run = self.last_run();
        state.rollouts_of(group).into_iter().filter(move |rollout| {
            rollout.status == RolloutStatus::Succeeded
                && rollout.kind == RolloutKind::Update
                && rollout.upgrade_terms.is_none()
                && last_run.is_some_and(|run| rollout.started_at.wall_time >= run.ended_at)
        })
    }

    /// Whether the machine's reports, or a change of the schedule, show by now that the remainder's cause is gone.
    pub(crate) fn is_remainder_gone(&self, state: &State, node: &Node, remainder: &Remainder) -> bool {
        let report = node.pending.as_deref().filter(|report| report.problem.is_empty() && node.session().is_some());
        if remainder.kind == RemainderKind::SecurityUpdates {
            let is_excluded = self.spec.exclusion_test();
            let are_all_excluded =
                remainder.more_update_count == 0 && remainder.updates.iter().all(|it| is_excluded(&it.name));
            let has_none = node.pending.as_deref().is_some_and(|report| {
                let may_hide_one =
                    report.lacks_security_source && report.unclassified_count + report.left_out_unclassified_count > 0;
                report.problem.is_empty()
                    && report.security_count == 0
                    && report.left_out_security_count == 0
                    && !may_hide_one
                    && !report.has_dead_source
                    && report.unoffered_system_package.is_none()
            });
            return are_all_excluded || has_none;
        }
        match remainder.reason {
            LeftReason::NoSecuritySource => {
                !self.spec.patch.rules.is_security_only || report.is_some_and(|report| !report.lacks_security_source)
            }
            LeftReason::NoSystemSource(_) => report.is_some_and(|report| report.unoffered_system_package.is_none()),
            LeftReason::DeadSources(_) => report.is_some_and(|report| !report.has_dead_source),
            LeftReason::Skipped(SkipCause::Out) => node.out.is_none(),
            LeftReason::NoScan(_) => false,
            LeftReason::MissingKernel(_) => report.is_some_and(|report| report.reboot.is_empty()),
            LeftReason::PutOff(ref put_off) => report.is_some_and(|report| {
                let is_stale = put_off.units.iter().any(|unit| report.stale_units.contains(unit));
                !is_stale && (!put_off.is_reboot_due || report.reboot.is_empty())
            }),
            _ => self.is_finished_elsewhere(state, node),
        }
    }
}

impl State {
    /// Whether the machine's counts may hide updates, however new its package lists are.
    #[must_use]
    pub fn has_unknown_updates(&self, node: &Node) -> bool {
        node.session().is_none()
            || node.pending.as_deref().is_none_or(|report| {
                !report.problem.is_empty() || report.has_dead_source || report.unoffered_system_package.is_some()
            })
            || self.is_unknown_to_schedule(node)
    }

    /// Whether a night could not tell what is pending on the machine, and nothing has shown that since.
    #[must_use]
    pub fn is_unknown_to_schedule(&self, node: &Node) -> bool {
        let refreshed_at = node.pending.as_deref().and_then(|report| report.lists_refreshed_at);
        self.schedules.values().any(|schedule| {
            let is_refreshed = || schedule.last_run().is_some_and(|run| refreshed_at > Some(run.ended_at));
            let still_holds = |remainder: &Remainder| {
                let is_of_sources = matches!(
                    remainder.reason,
                    LeftReason::DeadSources(_) | LeftReason::NoSecuritySource | LeftReason::NoSystemSource(_)
                );
                remainder.kind == RemainderKind::Unknown
                    && !schedule.is_remainder_gone(self, node, remainder)
                    && (is_of_sources || !is_refreshed())
            };
            schedule.remainders_of(node.id).iter().any(still_holds) && schedule.spec.selects(self, node)
        })
    }
}
