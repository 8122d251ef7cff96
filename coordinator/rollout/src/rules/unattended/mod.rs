//! Work that goes on past trouble: who waits for a slow turn, and why a machine is left for later.

pub(crate) mod leaving;
pub(crate) mod passing_over;
pub(crate) mod slow_turn;
