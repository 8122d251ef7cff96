//! Applies agents' reports. A duplicate is accepted without effect, so an agent can resend everything after a
//! reconnect. A report that contradicts the state is rejected.

use std::cmp::Ordering;

use rollcall_ident::{Fence, NodeId, RolloutId};

use crate::apply::Transition;
use crate::apply::turn::CommitPoint;
use crate::model::answer::{Rejection, Reply};
use crate::model::log::{NodeReport, Report, StepEvent, StepReport};
use crate::model::state::{AfterTurnBack, FetchFacts, Phase, ServiceFacts, SkipCause, StepFailure};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::cluster::level::feature_of_report;

impl Transition<'_> {
    /// Applies a batch of reports. Each is accepted or rejected on its own.
    pub(in crate::apply) fn apply_reports(&mut self, reports: &[NodeReport]) -> Reply {
        Reply::Reported(reports.iter().map(|report| self.apply_report(report)).collect())
    }

    fn apply_report(&mut self, report: &NodeReport) -> Result<(), Rejection> {
        let node = self.state.nodes.get(&report.node).ok_or_else(|| Rejection::UnknownNode(report.node.to_string()))?;
        let highest = node.highest_fence;
        let current = node.session().map_or_else(Default::default, |session| session.epoch);
        if current != report.epoch {
            return Err(Rejection::StaleSession { node: report.node, given: report.epoch, current });
        }
        if is_planted(Planted::PauseForgotten) {
            let paused: Vec<_> = self.state.rollouts.keys().copied().collect();
            paused.into_iter().for_each(|id| self.remove_pause_causes(id, |_| true));
        }
        feature_of_report(&report.report).map_or(Ok(()), |feature| self.expect_feature(feature))?;
        match &report.report {
            Report::Status(status) => self.update_service(report.node, status, Some(&ServiceFacts::default())),
            Report::Checked(checked) => self.apply_checked_status(report.node, checked, &ServiceFacts::default()),
            Report::Described(checked, facts) => self.apply_checked_status(report.node, checked, facts),
            Report::Step(step) => self.apply_step_report(report.node, highest, step),
            Report::Prefetch(prefetch) => self.apply_prefetch(report.node, prefetch, false, &FetchFacts::default()),
            Report::FetchedToReboot(prefetch) => {
                self.apply_prefetch(report.node, prefetch, true, &FetchFacts::default())
            }
            Report::Fetched(fetched) => {
                self.apply_prefetch(report.node, &fetched.prefetch, fetched.reboots, &fetched.facts)
            }
            Report::Downloading(download) => self.apply_download(report.node, download),
            Report::Machine(claim) => self.apply_claim(report.node, report.epoch, claim.as_ref()),
            Report::Sequence(sequence) => self.apply_sequence_report(report.node, report.epoch, sequence),
            Report::TaskSupport(support) => {
                self.node_mut(report.node).map(|node| node.task_support = Some(support.clone()))
            }
            Report::Task(task) => self.apply_task_report(report.node, task, &[]),
            Report::TaskAfterKill(task, killed) => self.apply_task_report(report.node, task, killed),
            Report::Units(units) => {
                self.apply_unit_report(report.node, units, &[]);
                Ok(())
            }
            Report::UnitsWithout(units, missing) => {
                self.apply_unit_report(report.node, units, missing);
                Ok(())
            }
            Report::Pending(pending) => self.note_pending(report.node, pending),
            Report::Losses(losses) => {
                self.suspect_versions_of_losses(report.node, losses);
                self.node_mut(report.node)?.losses = (!losses.is_empty()).then(|| losses.clone().into());
                Ok(())
            }
            Report::Installed(installation) => self.note_installation(report.node, installation, &[]),
            Report::InstalledOffers(installation, offers) => self.note_installation(report.node, installation, offers),
            Report::HeardAfter(revision) => {
                self.note_copies(report.node, |claimant| claimant.first_refusal <= *revision);
                Ok(())
            }
            Report::AheadOfLog(revision) => {
                self.node_mut(report.node).map(|node| node.forgotten_revision = Some(*revision))
            }
            Report::LeftBehind(groups) => {
                self.node_mut(report.node)?.left_behind.clone_from(groups);
                Ok(())
            }
        }
    }

    /// INVARIANT I-04: only a report with the step's current fence changes the step.
    fn apply_step_report(&mut self, node: NodeId, highest: Fence, report: &StepReport) -> Result<(), Rejection> {
        let id = report.rollout;
        let rollout = self.state.rollouts.get(&id).ok_or(Rejection::UnknownRollout(id))?;
        let step = rollout.steps.get(&node).ok_or(Rejection::NoSuchStep { node, rollout: id })?;
        let is_current = step.fence == Some(report.fence) && step.attempt == report.attempt;
        if !is_current && !is_planted(Planted::NoFence) {
            return Err(Rejection::StaleFence { given: report.fence, current: step.fence.unwrap_or_default() });
        }
        if !step.phase.holds_token() {
            // The step has ended. Accept only duplicates of the reports that led there.
            let is_repeated = match report.event {
                StepEvent::Failed { .. } => step.phase == Phase::Failed,
                StepEvent::TurnedBack => step.phase != Phase::Succeeded,
                _ => step.phase == Phase::Succeeded,
            };
            let refusal = Rejection::StaleFence { given: report.fence, current: Fence(0) };
            return if is_repeated { Ok(()) } else { Err(refusal) };
        }
        let (phase, turn) = (step.phase, step.turn.clone());
        if highest < report.fence
            && let Some(known) = self.state.nodes.get_mut(&node)
        {
            known.highest_fence = report.fence;
        }
        self.move_step(id, node, phase, turn, &report.event)?;
        self.go_past_hooks(id, node);
        Ok(())
    }

    fn move_step(
        &mut self,
        id: RolloutId,
        node: NodeId,
        phase: Phase,
        turn: Option<AfterTurnBack>,
        event: &StepEvent,
    ) -> Result<(), Rejection> {
        let refused = || {
            let name: &'static str = event.into();
            Rejection::NotInThisPhase { event: name.to_owned(), phase }
        };
        match event {
            StepEvent::Accepted => self.advance(id, node, phase, Phase::Granted, Phase::Preparing),
            StepEvent::Prepared => {
                if phase == Phase::Granted {
                    self.enter(id, node, Phase::Preparing);
                }
                if phase.is_before_a() {
                    self.pass_commit_point(node, CommitPoint::A);
                }
                Ok(())
            }
            StepEvent::Drained if phase == Phase::Draining => {
                if turn.is_none() {
                    self.pass_commit_point(node, CommitPoint::B);
                }
                Ok(())
            }
            StepEvent::Drained if phase.is_past_b() => Ok(()),
            StepEvent::Stopped { killed } => {
                if *killed {
                    self.note_killed(id, node);
                }
                self.advance(id, node, phase, Phase::Stopping, Phase::Installing)
            }
            StepEvent::Installed { .. } => {
                if phase == Phase::Rebooting {
                    self.enter(id, node, Phase::Installing);
                }
                let phase = if phase == Phase::Rebooting { Phase::Installing } else { phase };
                // A step that turns back does not start the service. The agent reports `TurnedBack` next.
                if turn.is_some() && phase == Phase::Installing {
                    return Ok(());
                }
                self.advance(id, node, phase, Phase::Installing, Phase::Starting)
            }
            StepEvent::RebootWanted { boot_id } if phase.is_past_b() => {
                self.decide_reboot(id, node, *boot_id);
                Ok(())
            }
            StepEvent::RebootBegun { boot_id } if phase.is_past_b() => {
                self.note_target_reboots(id, node);
                self.note_rebooting(id, node);
                self.end_past_reboot(id, node, *boot_id);
                Ok(())
            }
            StepEvent::Started { instance } => {
                let rollout = self.state.rollouts.get(&id);
                let target = rollout.and_then(|it| Some(it.target_of(it.steps.get(&node)?).clone()));
                if let Some(target) = target.filter(|target| *target != instance.release) {
                    return Err(Rejection::NotTheTarget { given: instance.release.clone(), target });
                }
                // The agent had begun the start before the order to turn back reached it.
                if turn.is_some() && phase == Phase::Installing {
                    self.enter(id, node, Phase::Starting);
                } else if !matches!(phase, Phase::Starting | Phase::Verifying) {
                    return Err(refused());
                }
                self.note_started(id, node, instance);
                Ok(())
            }
            StepEvent::Finished { timings } => {
                let step = self.step_mut(id, node);
                if phase != Phase::Verifying || !step.is_finishing {
                    return Err(refused());
                }
                step.timings = Some(*timings);
                self.note_finished(id, node);
                if self.is_obsolete(id, node) {
                    self.end_obsolete_step(id, node);
                }
                Ok(())
            }
            StepEvent::TurnedBack => self.note_turned_back(id, node, turn).ok_or_else(refused),
            StepEvent::Failed { reason, .. } if self.requeue_refused_reboot(id, node, reason) => Ok(()),
            StepEvent::Failed { phase, reason, detail, output } => {
                let (reason, detail, output) = (reason.clone(), detail.as_str().into(), output.clone());
                self.fail_step(id, node, StepFailure { phase: *phase, reason, detail, output });
                Ok(())
            }
            StepEvent::Drained | StepEvent::RebootBegun { .. } | StepEvent::RebootWanted { .. } => Err(refused()),
        }
    }

    /// Moves a step from `at` to `next`. Does nothing if the step is past `at`, and rejects the report if it is before.
    fn advance(&mut self, id: RolloutId, node: NodeId, phase: Phase, at: Phase, next: Phase) -> Result<(), Rejection> {
        match phase.cmp(&at) {
            Ordering::Less => Err(Rejection::NotInThisPhase { event: next.to_string(), phase }),
            Ordering::Equal => {
                self.enter(id, node, next);
                Ok(())
            }
            Ordering::Greater => Ok(()),
        }
    }

    fn note_turned_back(&mut self, id: RolloutId, node: NodeId, turn: Option<AfterTurnBack>) -> Option<()> {
        match turn? {
            AfterTurnBack::GiveBack => self.enter(id, node, Phase::Queued),
            AfterTurnBack::Skip => self.skip_step(id, node, SkipCause::Operator),
            AfterTurnBack::Fail { reason, detail } => self.fail_step_for(id, node, &reason, detail),
        }
        Some(())
    }
}
