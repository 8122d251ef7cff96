//! What agents and operators are told about a lock, a disruption, or a node that is out.

mod disruption;
pub(crate) mod lock;
mod proof;
mod redundancy;

pub use disruption::{SequenceOrder, ServiceOrder};
pub use lock::{LockOrder, lock_waits_for};
pub use proof::{outage_in, trouble_in};
pub use redundancy::{Redundancy, redundancy_without};
