//! Validates a policy's values and their combinations.

use rollcall_ident::{Millis, StableSort as _};

use super::{Amount, FailureAction, Order, Policy, Ratio};
use crate::model::answer::{Cause, Reason};

impl Policy {
    /// Checks the policy.
    ///
    /// # Errors
    /// The first invalid field, and a description of the problem.
    pub fn validate(&self) -> Result<(), (&'static str, Reason)> {
        let positive = [
            ("success_threshold", self.success_threshold),
            ("failure_threshold", self.failure_threshold),
            ("max_attempts", self.max_attempts),
            ("revision_history_limit", self.revision_history_limit),
        ];
        if let Some((field, _)) = positive.into_iter().find(|(_, value)| *value == 0) {
            return Err((field, Cause::BelowOne.into()));
        }
        let limits = [("max_parallel", self.max_parallel), ("max_unavailable", self.max_unavailable)];
        let limits = limits.into_iter().chain(self.max_unavailable_per_set.0.map(|it| ("max_unavailable_per_set", it)));
        for (field, amount) in limits.chain(self.batches.iter().map(|amount| ("batches", *amount))) {
            amount.to_string().parse::<Amount>().map_err(|_| (field, Cause::InvalidAmount { amount }.into()))?;
        }
        if self.batch_per_domain && self.failure_domain.is_empty() {
            return Err(("batch_per_domain", Cause::NeedsFailureDomain.into()));
        }
        if self.order == Order::Inventory && self.inventory.is_empty() {
            return Err(("inventory", Cause::InventoryEmpty.into()));
        }
        let mut names: Vec<&String> = self.inventory.iter().collect();
        names.stable_sort();
        if let Some(pair) = names.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(("inventory", Cause::NamedTwice { name: pair[0].clone() }.into()));
        }
        if self.max_failure_ratio > Ratio::NONE && self.failure_action != FailureAction::Continue {
            return Err(("max_failure_ratio", Cause::RatioUnused { action: self.failure_action }.into()));
        }
        let ascending = [
            ("min_healthy_time", self.min_healthy_time),
            ("healthy_deadline", self.healthy_deadline),
            ("progress_deadline", self.progress_deadline),
        ];
        ascends(&ascending)?;
        ascends(&[("stale_after", self.stale_after), ("lost_after", self.lost_after)])?;
        let timeouts = [
            ("ready_timeout", self.ready_timeout),
            ("drain_timeout", self.drain_timeout),
            ("reboot_timeout", self.reboot_timeout),
            ("stale_after", self.stale_after),
        ];
        match timeouts.into_iter().find(|(_, timeout)| timeout.0 == 0) {
            Some((field, _)) => Err((field, Cause::ZeroDuration.into())),
            None => Ok(()),
        }
    }
}

/// Each duration must be shorter than the next.
fn ascends(durations: &[(&'static str, Millis)]) -> Result<(), (&'static str, Reason)> {
    match durations.windows(2).find(|pair| pair[0].1 >= pair[1].1) {
        Some(pair) => {
            let ((shorter, short), (longer, long)) = (pair[0], pair[1]);
            Err((longer, Cause::NotLonger { value: long, other_key: shorter.to_owned(), other: short }.into()))
        }
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deadlines_out_of_order_are_named() {
        assert_eq!(Policy::default().validate(), Ok(()));
        let policy = Policy { healthy_deadline: Millis::from_secs(5), ..Policy::default() };
        let (field, problem) = policy.validate().unwrap_err();
        assert_eq!(field, "healthy_deadline");
        assert_eq!(problem.to_string(), "is 5s, and must be longer than min_healthy_time, which is 10s");
    }
}
