//! Keeps the answers that grow with a group within the size that their caller accepts.
//!
//! A client refuses a larger answer even if its write has taken effect. An answer that fits is never changed.

use std::mem::take;

use prost::Message;
use rollcall_proto::{ANSWER_LIMIT_HEADER, v1};
use tonic::Request;

use super::facts::count_beyond;
use super::page::PAGE_BYTES;

/// What a gRPC client accepts unless it is told otherwise.
const DEFAULT_BYTES: usize = 4 << 20;

/// BOUND: the small fields beside the rollout or the group, such as the revision.
const ENVELOPE_BYTES: usize = 1 << 10;

/// The bytes that one rollout or group may take in an answer.
#[derive(Debug, Clone, Copy)]
pub struct AnswerLimit(usize);

impl AnswerLimit {
    /// The limit of the caller. A header that is no number is ignored.
    pub fn of<T>(request: &Request<T>) -> Self {
        let stated = request.metadata().get(ANSWER_LIMIT_HEADER).and_then(|value| value.to_str().ok()?.parse().ok());
        Self(stated.unwrap_or(DEFAULT_BYTES)).less(ENVELOPE_BYTES)
    }

    /// The limit that remains beside another part of the answer.
    #[must_use]
    pub fn beside(self, part: &impl Message) -> Self {
        self.less(part.encoded_len())
    }

    /// The limit for an item of a list. A page ends with the item that fills it.
    #[must_use]
    pub fn in_page(self) -> Self {
        self.less(PAGE_BYTES)
    }

    /// Whether `part` fits as it is.
    pub fn allows(self, part: &impl Message) -> bool {
        part.encoded_len() <= self.0
    }

    fn less(self, bytes: usize) -> Self {
        Self(self.0.saturating_sub(bytes))
    }

    /// Abridges steps, the last ones first, and omits steps only if that is not enough. Those that have failed or are in
    /// flight suffer last.
    #[must_use]
    pub fn fit_rollout(self, mut rollout: v1::Rollout) -> v1::Rollout {
        let mut excess = rollout.encoded_len().saturating_sub(self.0);
        let is_routine = |step: &v1::Step| !step.holds_token && step.phase() != v1::Phase::Failed;
        for wants_routine in [true, false] {
            for step in rollout.steps.iter_mut().rev().filter(|step| is_routine(step) == wants_routine) {
                if excess > 0 {
                    excess = excess.saturating_sub(abridge(step));
                }
            }
        }
        rollout.omitted_steps = omit_last(&mut rollout.steps, &mut excess, is_routine)
            + omit_last(&mut rollout.steps, &mut excess, |_| true);
        rollout
    }

    /// Omits the last members.
    #[must_use]
    pub fn fit_group(self, mut group: v1::Group) -> v1::Group {
        let mut excess = group.encoded_len().saturating_sub(self.0);
        group.omitted_members = omit_last(&mut group.members, &mut excess, |_| true);
        group
    }
}

/// Returns the bytes that this saves.
fn abridge(step: &mut v1::Step) -> usize {
    let before = step.encoded_len();
    step.history.clear();
    step.timings = None;
    step.member = None;
    step.waiting_on = None;
    if let Some(failure) = &mut step.failure {
        failure.output.clear();
    }
    if let Some(plan) = step.machine.as_mut().and_then(|machine| machine.plan.as_mut()) {
        plan.more_changes = plan.more_changes.saturating_add(count_beyond(&take(&mut plan.changes), 0));
        plan.more_left_out = plan.more_left_out.saturating_add(count_beyond(&take(&mut plan.left_out), 0));
    }
    step.abridged = true;
    before.saturating_sub(step.encoded_len())
}

/// Removes matching items from the end until `excess` bytes are saved. Returns their number.
fn omit_last<T: Message>(items: &mut Vec<T>, excess: &mut usize, may_omit: impl Fn(&T) -> bool) -> u32 {
    if *excess == 0 {
        return 0;
    }
    let before = items.len();
    items.reverse();
    items.retain(|item| {
        let is_omitted = *excess > 0 && may_omit(item);
        if is_omitted {
            *excess = excess.saturating_sub(item.encoded_len());
        }
        !is_omitted
    });
    items.reverse();
    u32::try_from(before - items.len()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 100 steps of about 1,000 bytes. The last one is in flight.
    fn rollout() -> v1::Rollout {
        let step = |index| v1::Step {
            node_name: format!("{index:0100}"),
            member: Some(v1::Member { node_name: "x".repeat(900), ..Default::default() }),
            holds_token: index == 99,
            ..Default::default()
        };
        v1::Rollout { steps: (0..100).map(step).collect(), ..Default::default() }
    }

    #[test]
    fn rollout_that_fits_is_unchanged() {
        assert_eq!(AnswerLimit(rollout().encoded_len()).fit_rollout(rollout()), rollout());
    }

    #[test]
    fn steps_are_abridged_before_any_is_omitted() {
        let fitted = AnswerLimit(50_000).fit_rollout(rollout());
        assert!(fitted.encoded_len() <= 50_000);
        assert_eq!((fitted.steps.len(), fitted.omitted_steps), (100, 0));
        assert_eq!([0, 98, 99].map(|index| fitted.steps[index].abridged), [false, true, false]);
    }

    #[test]
    fn omitted_steps_are_counted_and_the_step_in_flight_stays() {
        let fitted = AnswerLimit(5_000).fit_rollout(rollout());
        assert!(fitted.encoded_len() <= 5_000);
        assert_eq!(fitted.steps.len() + fitted.omitted_steps as usize, 100);
        assert!(fitted.steps.last().unwrap().holds_token);
    }
}
