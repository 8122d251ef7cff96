//! The decisions of `adopt`: which package and unit are the service, and what becomes of each node.

mod placement;
mod search;

pub use placement::{CatchUp, Effect, Placement};
pub use search::{Finding, Search};
