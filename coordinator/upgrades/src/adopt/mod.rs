//! The decisions of `adopt`: which package and unit are the service, and what becomes of each node.

mod account;
mod discovery;
mod grouping;
mod placement;
mod platforms;
mod search;

pub use account::Proposed;
pub use discovery::{Cluster, ExistingGroup, NotAdopted, clusters_among, pack_for};
pub use grouping::Sighting;
pub use placement::{CatchUp, Effect, Placement};
pub use platforms::pins_across_platforms;
pub use search::{Adoptee, Finding, Search};
