//! Tracks the leader, detects its failure, and runs cluster time while this peer leads.

mod clock;
mod detector;
mod observe;

pub use clock::ClusterClock;
pub use detector::FailureDetector;
pub use observe::watch_leadership;
