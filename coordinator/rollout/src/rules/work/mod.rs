//! What the rules read of a rollout, a task or a turn, before any gate is asked.

pub(crate) mod aftermath;
pub(crate) mod candidate;
pub(crate) mod disruption;
pub(crate) mod needed_units;
pub(crate) mod order;
pub(crate) mod pace;
pub(crate) mod patch_terms;
pub(crate) mod repairs;
pub(crate) mod soak;
pub(crate) mod start_checks;
pub(crate) mod step_sets;
pub(crate) mod suspects;
pub(crate) mod turn_rules;
pub(crate) mod units;
