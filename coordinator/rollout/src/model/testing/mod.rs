//! Switches with which tests change a debug build, and the scale test's counter. They have no effect in a release build.

pub(crate) mod counter;
#[cfg(debug_assertions)]
pub(crate) mod next_release;
pub(crate) mod planted;
