//! How an occurrence of a schedule stands, and its result.

mod counts;
pub(crate) mod groups;
mod remainders;
pub(crate) mod result;
pub(crate) mod shared_versions;
