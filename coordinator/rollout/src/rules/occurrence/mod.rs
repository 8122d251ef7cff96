//! How an occurrence of a schedule stands, and its result.

pub(crate) mod groups;
pub(crate) mod result;
pub(crate) mod shared_versions;
