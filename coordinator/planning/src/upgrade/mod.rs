//! Plans the upgrade of one group. A host goes through these steps:
//!
//! 1. [`Base::read`] finds the release to build on.
//! 2. [`Planning::begin`] asks the members, chooses the versions, and checks the hops of each group that they move.
//! 3. Unless the group is up to date, the host writes any [`Edition`] and finds its ident.
//! 4. [`Planning::complete`] checks the history and the members' package plans.

mod base;
mod completion;
mod edition;
mod history;
mod members;
mod moved_groups;
mod planning;
mod subject;
mod wanted_versions;

pub use base::Base;
pub use edition::{Edition, Edits};
pub use planning::{Lists, Planning, WAIVED_AGE};
pub use subject::Subject;

/// The reason with which a peer refuses an upgrade whose release it can't read or copy. The CLI then plans it.
pub const NEEDS_UPLOAD: &str = "needs_upload";
