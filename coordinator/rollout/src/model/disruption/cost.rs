//! What a disruption costs a budget. The queues of waiting locks store it.

use bincode::{Decode, Encode};

/// What a budget loses when a member goes down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) enum Cost {
    /// Its service does not run.
    Free,
    /// It waits for all members that are not known to be healthy.
    Healthy,
    /// It may still serve, so it waits for the open disruptions.
    Unhealthy,
    /// Its own disruption has left it broken. It waits only for work that still runs, so repairs can't block each other.
    Repair,
    /// It has never run the service.
    Unprovisioned,
}
