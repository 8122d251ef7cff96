//! Switches with which tests change a debug build. They have no effect in a release build.

#[cfg(debug_assertions)]
pub(crate) mod next_release;
pub(crate) mod planted;
