//! The second floor: functions that read the state and decide.
//!
//! A rule says whether a node may go down, which step is next, what it waits on, or who may run a command. `apply` enforces
//! the answers, and the planner and `explain` ask the same functions. Nothing here changes the state. The rules import only
//! the model, and no two of these modules import each other, directly or through others.
//!
//! Start at `gates`, which has [`gates::waiter::Waiter::admit`].

pub(crate) mod access;
pub(crate) mod blame;
pub(crate) mod budget;
pub(crate) mod cluster;
pub(crate) mod concerns;
pub(crate) mod gates;
pub(crate) mod invariants;
pub(crate) mod occurrence;
pub(crate) mod releases;
pub(crate) mod schedule;
pub(crate) mod store;
pub(crate) mod unattended;
pub(crate) mod work;
