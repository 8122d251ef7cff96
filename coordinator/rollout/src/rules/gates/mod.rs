//! The gates, which decide whether a node may go down, and what a step waits on. Start at `gate`.

pub(crate) mod alerts;
pub(crate) mod fetched;
pub(crate) mod finalization;
pub(crate) mod gate;
pub(crate) mod hooks;
pub(crate) mod lanes;
pub(crate) mod lock_queue;
pub(crate) mod node_gates;
pub(crate) mod package_plans;
pub(crate) mod primary_last;
pub(crate) mod recheck;
pub(crate) mod same_package;
pub(crate) mod task_step;
pub(crate) mod task_turns;
pub(crate) mod turn_queue;
pub(crate) mod waiter;
pub(crate) mod waiting;
