//! The pieces that several views share.

pub mod bar;
pub mod chain;
pub mod events;
pub mod filters;
pub mod timeline;
pub mod words;
