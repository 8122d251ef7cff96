//! The cluster and its nodes: feature levels, the quorum guard, assignments and layouts.

pub(crate) mod assignment;
pub(crate) mod host_address;
pub(crate) mod layout;
pub(crate) mod level;
pub(crate) mod quorum;
