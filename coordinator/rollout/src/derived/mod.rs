//! The top floor: what is computed from the state for the leader, the agents and people.
//!
//! Plans, orders, advice, explanations, findings and messages belong here. None of them is stored, and `apply` can't see them, so they
//! may change without a feature level. A condition that keeps a service safe belongs in `rules`. These modules may import all
//! other floors, and no two of them import each other, directly or through others.

pub(crate) mod advice;
pub(crate) mod concerns;
pub(crate) mod doctor;
pub(crate) mod downgrades;
pub(crate) mod explain;
pub(crate) mod letter;
pub(crate) mod masked;
pub(crate) mod message;
pub(crate) mod night;
pub(crate) mod orders;
pub(crate) mod plan;
pub(crate) mod remarks;
pub(crate) mod remedies;
pub(crate) mod schedule;
pub(crate) mod schedule_history;
pub(crate) mod schedule_warnings;
pub(crate) mod shorten;
pub(crate) mod staging;
pub(crate) mod status;
