//! What a disruption costs a budget. The queues of waiting locks store it.

use bincode::{Decode, Encode};

/// What a budget loses when a member goes down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) enum Cost {
    /// Its service does not run.
    Free,
    /// It waits for all members that are not known to be healthy.
    Healthy,
    /// It is unhealthy, and waits only for the open disruptions: its node is out, or an operator has let it go. At level 6,
    /// this is every unhealthy member that runs.
    Unhealthy,
    /// Its own disruption has left it broken. It waits only for work that still runs, so repairs can't block each other.
    Repair,
    /// It has never run the service.
    Unprovisioned,
    /// It warns, and may still serve. It waits for the open disruptions, and for the members that are critical or down.
    Warning,
    /// Its check fails, but it may still serve. It waits for the open disruptions, and for the members that are down.
    Critical,
}
