//! Which release a member may take: versions, hops, digests, channels and the way back.

pub(crate) mod digests;
pub(crate) mod downgrade;
pub(crate) mod follow;
pub(crate) mod hops;
pub(crate) mod package_order;
pub(crate) mod routine_upgrade;
pub(crate) mod way_back;
