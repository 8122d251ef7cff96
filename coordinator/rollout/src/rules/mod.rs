//! The second floor: functions that read the state and decide.
//!
//! A rule says whether a node may go down, which step is next, what it waits on, or who may run a command. `apply` enforces
//! the answers, and the planner and `explain` ask the same functions. Nothing here changes the state. The rules import only
//! the model, and no two of these modules import each other, directly or through others.
//!
//! Start at `gate`, which has [`waiter::Waiter::admit`].

pub(crate) mod access;
pub(crate) mod aftermath;
pub(crate) mod alerts;
pub(crate) mod assignment;
pub(crate) mod budget;
pub(crate) mod candidate;
pub(crate) mod concerns;
pub(crate) mod digests;
pub(crate) mod disruption;
pub(crate) mod downgrade;
pub(crate) mod drains;
pub(crate) mod exclusive;
pub(crate) mod fetched;
pub(crate) mod finalization;
pub(crate) mod follow;
pub(crate) mod gate;
pub(crate) mod hooks;
pub(crate) mod hops;
mod host_address;
pub(crate) mod invariants;
pub(crate) mod lanes;
pub(crate) mod layout;
pub(crate) mod leaving;
pub(crate) mod level;
pub(crate) mod lock_queue;
pub(crate) mod members;
pub(crate) mod needed_units;
pub(crate) mod node_gates;
pub(crate) mod notices;
pub(crate) mod occurrence_groups;
pub(crate) mod occurrence_result;
pub(crate) mod order;
pub(crate) mod outage;
pub(crate) mod pace;
pub(crate) mod package_order;
pub(crate) mod package_plans;
pub(crate) mod passing_over;
pub(crate) mod patch_terms;
pub(crate) mod primary_last;
pub(crate) mod quorum;
pub(crate) mod recheck;
pub(crate) mod routine_upgrade;
pub(crate) mod same_package;
pub(crate) mod schedule;
pub(crate) mod shared_versions;
pub(crate) mod soak;
pub(crate) mod start_checks;
pub(crate) mod step_sets;
pub(crate) mod store;
pub(crate) mod suspects;
pub(crate) mod task_step;
pub(crate) mod task_turns;
pub(crate) mod turn_queue;
pub(crate) mod turn_rules;
pub(crate) mod units;
pub(crate) mod upgrade_terms;
pub(crate) mod waiter;
pub(crate) mod waiting;
pub(crate) mod way_back;
