//! The fifth floor: carries out the steps, locks and tasks that the cluster orders, on the services of the roster.

pub mod lock;
pub mod roster;
pub(crate) mod step;
pub mod task;
