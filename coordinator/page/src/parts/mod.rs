//! The pieces that several views share.

pub mod ahead;
mod axis;
pub mod bar;
pub mod chain;
pub mod changes;
pub mod codes;
pub mod concerns;
pub mod events;
pub mod filters;
pub mod job;
pub mod patch;
pub mod picture;
pub mod timeline;
pub mod words;
